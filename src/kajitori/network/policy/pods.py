"""The fields of a Pod that policies need. Every node caches all pods of the cluster, so it keeps nothing else."""

from collections.abc import Iterator, Sequence

from kajitori.api.meta import Object, annotations_of, labels_of, status_of, uid_of
from kajitori.api.objects.pods import is_terminal
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.network.family import IPV4, IPFamily
from kajitori.network.policy.selections import Pod

_METADATA = ("name", "namespace", "uid", "resourceVersion", "labels")


def identity_of(pod: Object) -> str:
    """The uid by which the pod's node knows it. For the mirror of a static pod that is not the mirror's own."""
    return annotations_of(pod).get(ANNOTATION_MIRROR_POD) or uid_of(pod)


def only_metadata(document: Object) -> Object:
    metadata = document["metadata"]
    return {"metadata": {field: metadata[field] for field in _METADATA if field in metadata}}


def trim(document: Object) -> Object:
    """A Pod with only the fields that are read here."""
    spec, status = document["spec"], status_of(document)
    named = [port for port in _ports(document) if port.get("name")]
    kept = only_metadata(document)
    if mirrored := annotations_of(document).get(ANNOTATION_MIRROR_POD):
        kept["metadata"]["annotations"] = {ANNOTATION_MIRROR_POD: mirrored}
    return {
        **kept,
        "spec": {
            **{field: spec[field] for field in ("nodeName", "hostNetwork") if field in spec},
            "containers": [{"ports": named}] if named else [],
        },
        "status": {field: status[field] for field in ("phase", "podIPs") if field in status},
    }


def pod_of(document: Object, ips: Sequence[str] = (), family: IPFamily = IPV4) -> Pod | None:
    """None for a pod without an address of its own in this family. `ips` are its addresses if the status does not have
    them yet."""
    spec = document["spec"]
    ips = ips or [entry["ip"] for entry in status_of(document).get("podIPs") or ()]
    ip = next((ip for ip in ips if family.has(ip)), "")
    if not ip or spec.get("hostNetwork") or is_terminal(document):
        return None
    ports: dict[tuple[str, str], int] = {}
    for port in _ports(document):
        if port.get("name"):
            ports.setdefault((port.get("protocol") or "TCP", port["name"]), port["containerPort"])
    return Pod(ip, spec.get("nodeName") or "", labels_of(document), ports)


def _ports(document: Object) -> Iterator[Object]:
    """The ports of containers that run as long as the pod does."""
    spec = document["spec"]
    sidecars = [each for each in spec.get("initContainers") or () if each.get("restartPolicy") == "Always"]
    for container in (*spec.get("containers", ()), *sidecars):
        yield from container.get("ports") or ()
