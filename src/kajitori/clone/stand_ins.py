"""Adds the objects that pods need, if the source lacks them: a dump has only some kinds, and few users may read
Secrets. Without them, a pod could not be replaced in the copy although it could in the source."""

import posixpath
from collections.abc import Iterator

from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, POD, SECRET, SERVICE_ACCOUNT
from kajitori.api.kinds.node import RUNTIME_CLASS
from kajitori.api.kinds.scheduling import PRIORITY_CLASS
from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.pods import containers_of, node_name, phase
from kajitori.api.resource import Resource
from kajitori.apiserver.bootstrap.cluster import NAMESPACES
from kajitori.clone.inventory import Inventory
from kajitori.clone.secrets import PLACEHOLDER, encoded
from kajitori.sim import references

_UNREAD = "stand-ins for objects that pods use, of kinds that were not read"


def add_namespaces(inventory: Inventory) -> None:
    for name in sorted({namespace_of(obj) for _, obj in inventory} - {"", *NAMESPACES}):
        if inventory.get(NAMESPACE, name) is None:
            inventory.add(NAMESPACE, "namespaces that the source lacks", {"metadata": {"name": name}})


def add_nodes(inventory: Inventory) -> None:
    """The pods of a missing node would be deleted. Only the labels that they select are known, so it takes no other
    pods."""
    homeless: dict[str, list[Object]] = {}
    for pod in inventory.of(POD):
        if node_name(pod) and inventory.get(NODE, node_name(pod)) is None:
            homeless.setdefault(node_name(pod), []).append(pod)
    for name, pods in homeless.items():
        labels = {key: text for pod in pods for key, text in (pod["spec"].get("nodeSelector") or {}).items()}
        body = {"metadata": {"name": name, "labels": labels}, "spec": {"unschedulable": True}}
        reason = "cordoned stand-ins for nodes that have pods, but are not in the source"
        inventory.add(NODE, reason, body | {"status": {"capacity": {"pods": str(len(pods))}}})


def add_references(inventory: Inventory) -> None:
    """An object of a kind that was read is really missing, and stays so."""
    for pod in inventory.of(POD):
        namespace = namespace_of(pod)
        for resource, name, body in _needed_for_admission(pod["spec"]):
            if (
                name
                and not inventory.was_read(resource, namespace)
                and inventory.get(resource, name, namespace) is None
            ):
                inventory.add(resource, _UNREAD, {"metadata": {"name": name, "namespace": namespace}, **body})
        for each in references.references_of(pod) if _has_started(pod) else ():
            resource = SECRET if each.kind == references.SECRET else CONFIG_MAP
            if each.name and not inventory.was_read(resource, namespace):
                body = {"metadata": {"name": each.name, "namespace": namespace}}
                found = inventory.get(resource, each.name, namespace) or inventory.add(resource, _UNREAD, body)
                for key in [each.key] if each.key else _mounted_keys(pod["spec"], each.volume):
                    found.setdefault("data", {})[key] = encoded(PLACEHOLDER) if resource is SECRET else PLACEHOLDER


def _mounted_keys(spec: Object, volume: str) -> list[str]:
    """The keys that containers take from a volume with `subPath`."""
    mounts = (mount for container in containers_of(spec) for mount in container.get("volumeMounts") or ())
    paths = (posixpath.normpath(mount.get("subPath") or ".") for mount in mounts if mount["name"] == volume)
    return [path for path in paths if path != "." and "/" not in path]


def _has_started(pod: Object) -> bool:
    return phase(pod) in ("Running", "Succeeded")


def _needed_for_admission(spec: Object) -> Iterator[tuple[Resource, str, Object]]:
    yield SERVICE_ACCOUNT, spec.get("serviceAccountName", ""), {}
    if not (name := spec.get("priorityClassName", "")).startswith("system-"):
        policy = spec.get("preemptionPolicy") or "PreemptLowerPriority"
        yield PRIORITY_CLASS, name, {"value": spec.get("priority") or 0, "preemptionPolicy": policy}
    overhead = {"overhead": {"podFixed": spec["overhead"]}} if spec.get("overhead") else {}
    yield RUNTIME_CLASS, spec.get("runtimeClassName", ""), {"handler": "simulated", **overhead}
