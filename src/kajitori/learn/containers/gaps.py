"""Finds the settings that the API accepts, but that have no effect in the playground. Pure."""

from collections.abc import Callable, Iterator

from kajitori.api.columns.cells import at
from kajitori.api.kinds import core, networking, storage
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of
from kajitori.api.objects import local_path
from kajitori.api.objects.ingresses import NGINX_PREFIX
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_HOSTNAME, NO_PROVISIONER
from kajitori.kit.translations import Message

_DNS_SETTINGS = ("coredns", "coredns-custom", "kube-dns")
_SIMULATED = {NGINX_PREFIX + name for name in ("rewrite-target", "use-regex")}


def _of_config_map(config_map: Object) -> Iterator[str]:
    if namespace_of(config_map) == "kube-system" and name_of(config_map) in _DNS_SETTINGS:
        yield Message(t"the DNS settings of {name_of(config_map)}")
    elif namespace_of(config_map) == "ingress-nginx" and name_of(config_map) != "kube-root-ca.crt":
        yield Message("the settings of ingress-nginx")


def _of_ingress(ingress: Object) -> Iterator[str]:
    for name, text in annotations_of(ingress).items():
        is_off = name.endswith("ssl-redirect") and text == "false"
        if ("ingress.kubernetes.io/" in name or name.startswith("nginx.org/")) and not (name in _SIMULATED or is_off):
            yield name
    if ingress["spec"].get("tls"):
        yield Message("spec.tls (certificates, the redirect to HTTPS)")


def _of_claim(claim: Object) -> Iterator[str]:
    if (name := claim["spec"].get("storageClassName")) in ("hostpath", "csi-hostpath-sc"):
        yield Message(t"the provisioner of the StorageClass {name} (use {local_path.CLASS})")


def _of_storage_class(storage_class: Object) -> Iterator[str]:
    if (name := storage_class["provisioner"]) not in (local_path.PROVISIONER, NO_PROVISIONER):
        yield Message(t"the provisioner {name} (use {local_path.PROVISIONER})")


GAPS: dict[Resource, Callable[[Object], Iterator[str]]] = {
    core.CONFIG_MAP: _of_config_map,
    networking.INGRESS: _of_ingress,
    core.PERSISTENT_VOLUME_CLAIM: _of_claim,
    storage.STORAGE_CLASS: _of_storage_class,
}


def wanted_nodes(pod: Object) -> Iterator[str]:
    """The names of nodes that its spec asks for."""
    spec = pod["spec"]
    yield from filter(None, (spec.get("nodeName"), (spec.get("nodeSelector") or {}).get(LABEL_HOSTNAME)))
    for term in at(spec, "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms", ()):
        for each in term.get("matchExpressions") or ():
            if each["key"] == LABEL_HOSTNAME:
                yield from each.get("values") or ()
