"""Causes in the PersistentVolumeClaims and ResourceClaims of a pod."""

from kajitori.api.errors import NotFound
from kajitori.api.kinds import core, storage
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kajitori.api.meta import Object, annotations_of, is_deleting, name_of, namespace_of
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.why.explanation import Cause
from kajitori.why.reader import Reader

_SELECTED_NODE = "volume.kubernetes.io/selected-node"


async def claim_causes(pod: Object, reader: Reader) -> list[Cause]:
    found = []
    for name in dict.fromkeys(name for kind, _, name in targets_of_pod(pod) if kind == "persistentvolumeclaims"):
        try:
            claim = await reader.get(core.PERSISTENT_VOLUME_CLAIM, name, namespace_of(pod))
        except NotFound:
            message = f"PersistentVolumeClaim {name} does not exist"
            found.append(Cause("volume", "ClaimNotFound", message, "create it, or correct claimName"))
            continue
        if claim and (cause := await _unusable(claim, reader)):
            found.append(cause)
    return found


async def _unusable(claim: Object, reader: Reader) -> Cause | None:
    title, state = f"PersistentVolumeClaim {name_of(claim)}", (claim.get("status") or {}).get("phase")
    if is_deleting(claim):
        return Cause("volume", "ClaimTerminating", f"{title} is being deleted", "recreate the claim once it is gone")
    if state == "Bound":
        return None
    if state == "Lost":
        return Cause("volume", "ClaimLost", f"{title} has lost its volume", "restore the PersistentVolume")
    fix = "create a matching PersistentVolume, or recreate the claim with a storageClassName"
    if class_name := claim["spec"].get("storageClassName"):
        try:
            storage_class = await reader.get(storage.STORAGE_CLASS, class_name) or {}
        except NotFound:
            fix = "create the class, or recreate the claim with one from `kubectl get storageclasses`"
            message = f"{title} is not bound: StorageClass {class_name} does not exist"
            return Cause("volume", "StorageClassNotFound", message, fix)
        waits_for_pod = storage_class.get("volumeBindingMode") != "Immediate"
        if waits_for_pod and _SELECTED_NODE not in annotations_of(claim):
            return None
        if storage_class.get("provisioner") != "kubernetes.io/no-provisioner":
            fix = f"check that the provisioner {storage_class.get('provisioner') or 'of the class'} is running"
    event = next(iter(await reader.events(claim)), {})
    detail = f": {event['message']}" if event.get("message") else ""
    return Cause("volume", event.get("reason") or "ClaimPending", f"{title} is not bound{detail}", fix)


async def device_claim_causes(pod: Object, reader: Reader) -> list[Cause]:
    found = []
    created = {each["name"] for each in (pod.get("status") or {}).get("resourceClaimStatuses") or ()}
    for entry in pod["spec"].get("resourceClaims") or ():
        name = entry.get("resourceClaimName")
        resource, name = (
            (RESOURCE_CLAIM, name) if name else (RESOURCE_CLAIM_TEMPLATE, entry["resourceClaimTemplateName"])
        )
        try:
            if entry["name"] not in created:
                await reader.get(resource, name, namespace_of(pod))
        except NotFound:
            message = f"{resource.kind} {name} does not exist"
            found.append(Cause("device", "ClaimNotFound", message, "create it, or correct spec.resourceClaims"))
    return found
