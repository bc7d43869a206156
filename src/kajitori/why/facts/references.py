"""The ConfigMaps and Secrets that a pod needs. Pure."""

from collections.abc import Iterator
from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of

_SOURCES = {"secret": "Secret", "secretRef": "Secret", "secretKeyRef": "Secret"}
_SOURCES |= {"configMap": "ConfigMap", "configMapRef": "ConfigMap", "configMapKeyRef": "ConfigMap"}


class Reference(NamedTuple):
    """`source` is the part of the pod spec that has the name, and `keyed` are those that have a `key`."""

    kind: str
    name: str
    source: Object
    keyed: list[Object]
    is_volume: bool


def references_of(spec: Object) -> Iterator[Reference]:
    """Those that are not optional."""
    volumes = spec.get("volumes") or []
    holders = [(each, True) for one in volumes for each in (one, *((one.get("projected") or {}).get("sources") or ()))]
    for container in containers_of(spec):
        entries = (*(container.get("envFrom") or ()), *(container.get("env") or ()))
        holders += [(each.get("valueFrom") or each, False) for each in entries]
    for holder, is_volume in holders:
        for key, source in holder.items():
            if key in _SOURCES and source and not source.get("optional"):
                name, keyed = source.get("name") or source.get("secretName", ""), source.get("items") or []
                if name != "kube-root-ca.crt":
                    yield Reference(_SOURCES[key], name, source, [source] if "key" in source else keyed, is_volume)
