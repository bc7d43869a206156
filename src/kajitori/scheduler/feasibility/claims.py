"""A pod's PersistentVolumeClaims: which volumes could serve them, and which claims wait for the pod's node."""

from collections.abc import Iterator

from kajitori.api.meta import (
    Object,
    ObjectKey,
    annotations_of,
    is_deleting,
    key_of,
    labels_of,
    name_of,
    status_of,
    uid_of,
)
from kajitori.api.selectors import from_label_selector
from kajitori.api.values.quantity import value
from kajitori.api.well_known import (
    ANNOTATION_BIND_COMPLETED,
    ANNOTATION_SELECTED_NODE,
    ANNOTATION_STORAGE_CLASS,
    NO_PROVISIONER,
)
from kajitori.scheduler.framework import Cluster, Unschedulable
from kajitori.scheduler.model.pod_view import PodView

WAIT_FOR_CONSUMER = "WaitForFirstConsumer"


def claims_of(pod: PodView, cluster: Cluster) -> list[Object]:
    """The pod's claims. Raises Unschedulable when one is missing, not the pod's own, lost, or being deleted."""
    return [_get_usable_claim(pod, name, ephemeral, cluster) for name, ephemeral in pod.claims.items()]


def _get_usable_claim(pod: PodView, name: str, ephemeral: bool, cluster: Cluster) -> Object:
    claim = cluster.claims.get(ObjectKey(pod.namespace, name))
    if claim is None and ephemeral:
        raise Unschedulable(f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{name}"')
    if claim is None:
        raise Unschedulable(f'persistentvolumeclaim "{name}" not found')
    if status_of(claim).get("phase") == "Lost":
        volume = volume_name(claim)
        raise Unschedulable(f'persistentvolumeclaim "{name}" bound to non-existent persistentvolume "{volume}"')
    if is_deleting(claim):
        raise Unschedulable(f'persistentvolumeclaim "{name}" is being deleted')
    if ephemeral and not any(o.get("uid") == pod.uid for o in claim["metadata"].get("ownerReferences") or ()):
        where = f"{pod.namespace}/{name} was not created for pod {pod.namespace}/{pod.name}"
        raise Unschedulable(f"PVC {where} (pod is not owner)")
    return claim


def volume_name(claim: Object) -> str:
    """Name of the volume that the claim is bound to, or that the user wants it to be bound to."""
    return claim["spec"].get("volumeName") or ""


def is_bound(claim: Object) -> bool:
    """Whether the binding is complete. A claim that only names a volume is not bound: another claim may have it."""
    return bool(volume_name(claim)) and ANNOTATION_BIND_COMPLETED in annotations_of(claim)


def class_of(claim_or_volume: Object) -> str:
    annotated: str = annotations_of(claim_or_volume).get(ANNOTATION_STORAGE_CLASS, "")
    return annotated or claim_or_volume["spec"].get("storageClassName") or ""


def storage_class_of(claim: Object, cluster: Cluster) -> Object | None:
    return cluster.storage_classes.get(ObjectKey("", class_of(claim)))


def waits_for_pod(claim: Object, cluster: Cluster) -> bool:
    """Whether an unbound claim is bound only after its pod has a node."""
    if volume_name(claim):
        return False
    storage_class = storage_class_of(claim, cluster)
    return storage_class is not None and storage_class.get("volumeBindingMode") == WAIT_FOR_CONSUMER


def bound_volumes(pod: PodView, cluster: Cluster) -> Iterator[Object]:
    """Volumes behind the pod's claims, as far as they exist."""
    for name in pod.claims:
        claim = cluster.claims.get(ObjectKey(pod.namespace, name))
        volume = claim and cluster.volumes.get(ObjectKey("", volume_name(claim)))
        if volume:
            yield volume


def claims_to_place(pod: PodView, cluster: Cluster) -> list[Object]:
    """The pod's unbound claims: they must be annotated with the chosen node before the pod is bound to it."""
    claims = [cluster.claims.get(ObjectKey(pod.namespace, name)) for name in pod.claims]
    return [claim for claim in claims if claim is not None and not is_bound(claim)]


def provisioner_of(claim: Object, cluster: Cluster) -> str:
    """The provisioner of the claim's class; empty when no volumes can be made for it."""
    provisioner: str = (storage_class_of(claim, cluster) or {}).get("provisioner") or ""
    return "" if provisioner == NO_PROVISIONER else provisioner


def selected_node(claim: Object, cluster: Cluster) -> str:
    """The node where a volume is to be provisioned for the claim; empty if none is selected."""
    if not provisioner_of(claim, cluster):
        return ""
    return cluster.selected_nodes.get(key_of(claim)) or annotations_of(claim).get(ANNOTATION_SELECTED_NODE, "")


def size_asked(claim: Object) -> int:
    """The storage that the claim requests, in bytes."""
    requests = (claim["spec"].get("resources") or {}).get("requests") or {}
    return value(requests.get("storage") or 0)


def candidate_volumes(claim: Object, cluster: Cluster) -> list[Object]:
    """Existing volumes that would serve the claim, the smallest first; a volume reserved for it is the only choice."""
    volumes = [volume for volume in cluster.volumes.values() if _fits(volume, claim)]
    if reserved := [volume for volume in volumes if _is_reserved_for(volume, claim, cluster)]:
        return reserved[:1]
    free = [volume for volume in volumes if _is_free(volume, cluster) and _matches_modes_and_selector(volume, claim)]
    return sorted(free, key=lambda volume: (size_of(volume), name_of(volume)))


def _fits(volume: Object, claim: Object) -> bool:
    """Whether the volume meets the conditions that hold even for a volume reserved for the claim."""
    spec, wanted = volume["spec"], claim["spec"]
    return (
        class_of(volume) == class_of(claim)
        and not is_deleting(volume)
        and (spec.get("volumeMode") or "Filesystem") == (wanted.get("volumeMode") or "Filesystem")
        and (spec.get("volumeAttributesClassName") or "") == (wanted.get("volumeAttributesClassName") or "")
        and size_of(volume) >= size_asked(claim)
    )


def _matches_modes_and_selector(volume: Object, claim: Object) -> bool:
    wanted = claim["spec"]
    if not set(wanted.get("accessModes") or ()) <= set(volume["spec"].get("accessModes") or ()):
        return False
    return wanted.get("selector") is None or from_label_selector(wanted["selector"]).matches(labels_of(volume))


def _is_reserved_for(volume: Object, claim: Object, cluster: Cluster) -> bool:
    """Whether the volume is reserved for the claim: by this scheduler, or else by its `claimRef`."""
    if name_of(volume) in cluster.reserved_volumes:
        return cluster.reserved_volumes[name_of(volume)] == key_of(claim)
    reference = volume["spec"].get("claimRef")
    if not reference:
        return False
    same = ObjectKey(reference.get("namespace") or "", reference.get("name") or "") == key_of(claim)
    return same and reference.get("uid", "") in ("", uid_of(claim))


def _is_free(volume: Object, cluster: Cluster) -> bool:
    taken = volume["spec"].get("claimRef") or name_of(volume) in cluster.reserved_volumes
    return not taken and status_of(volume).get("phase") == "Available"


def size_of(volume: Object) -> int:
    return value((volume["spec"].get("capacity") or {}).get("storage") or 0)
