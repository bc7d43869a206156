"""Finds the PersistentVolume behind a claim, and checks that the pod may use it."""

from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.meta import (
    Object,
    annotations_of,
    controller_uid_of,
    is_deleting,
    namespace_of,
    status_of,
    uid_of,
)
from kajitori.api.objects.node_fit import matches_terms
from kajitori.api.objects.pod_claims import claim_name
from kajitori.api.well_known import FINALIZER_PVC_PROTECTION
from kajitori.kit.numbers import unsigned
from kajitori.kubelet.object_source import ObjectSource
from kajitori.kubelet.volumes.payload import MissingPart

COMMON = frozenset(
    (
        "accessModes",
        "capacity",
        "claimRef",
        "mountOptions",
        "nodeAffinity",
        "persistentVolumeReclaimPolicy",
        "storageClassName",
        "volumeAttributesClassName",
        "volumeMode",
    )
)
"""Fields of a PersistentVolume that do not name its storage."""
GROUP_ANNOTATION = "pv.beta.kubernetes.io/gid"


async def persistent_volume(pod: Object, volume: Object, source: ObjectSource) -> Object:
    """The PersistentVolume behind a claim. Raises MissingPart while the claim or its volume is missing or not bound."""
    namespace, name = namespace_of(pod), claim_name(pod, volume)
    claim = await source.get(uid_of(pod), PERSISTENT_VOLUME_CLAIM, namespace, name)
    if claim is None:
        raise MissingPart(f'persistentvolumeclaim "{name}" not found')
    if "ephemeral" in volume and controller_uid_of(claim) != uid_of(pod):
        of_pod = f"{namespace}/{pod['metadata']['name']}"
        raise MissingPart(f"PVC {namespace}/{name} was not created for pod {of_pod} (pod is not owner)")
    if is_deleting(claim) and FINALIZER_PVC_PROTECTION not in (claim["metadata"].get("finalizers") or ()):
        raise MissingPart(f"error processing PVC {namespace}/{name}: PVC is being deleted")
    bound_to = claim["spec"].get("volumeName")
    if not bound_to or status_of(claim).get("phase") != "Bound":
        raise MissingPart(f"PVC {namespace}/{name} is not bound")
    found = await source.get(uid_of(pod), PERSISTENT_VOLUME, "", bound_to)
    if found is None:
        raise MissingPart(f'persistentvolume "{bound_to}" not found')
    reference = found["spec"].get("claimRef") or {}
    if reference.get("uid") != uid_of(claim):
        raise MissingPart(f"persistentvolume {bound_to} is bound to another claim than {namespace}/{name}")
    return found


def check_affinity(volume: Object, node: Object | None) -> None:
    """Raises MissingPart for a volume that other nodes have. While the Node is not known, every volume is accepted."""
    required = (volume["spec"].get("nodeAffinity") or {}).get("required")
    if required and node is not None and not matches_terms(required.get("nodeSelectorTerms") or (), node):
        raise MissingPart("NodeAffinity check failed: no matching NodeSelectorTerms")


def supplemental_group(volume: Object) -> int | None:
    return unsigned(annotations_of(volume).get(GROUP_ANNOTATION, ""), 2**31 - 1)
