"""Binds an existing claim to another volume. Its `volumeName` is immutable, so the claim is created again.

All functions raise CommandError, and the errors of the client.
"""

from contextlib import suppress
from dataclasses import dataclass

from kajitori.api.errors import AlreadyExists, Forbidden, NotFound
from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.api.meta import (
    Object,
    ObjectKey,
    annotations_of,
    controller_of,
    is_deleting,
    key_of,
    name_of,
    status_of,
    uid_of,
)
from kajitori.api.objects import local_path
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.well_known import (
    ANNOTATION_BIND_COMPLETED,
    ANNOTATION_BOUND_BY_CONTROLLER,
    ANNOTATION_SELECTED_NODE,
    FINALIZER_PVC_PROTECTION,
)
from kajitori.client.interface import Client
from kajitori.cluster.backup.claim_users import describe_stop
from kajitori.controllers.volumes.matching import class_of
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError

LIMIT_S = 120.0
POLL_S = 0.2
_OF_THE_BINDING = (ANNOTATION_BIND_COMPLETED, ANNOTATION_BOUND_BY_CONTROLLER, ANNOTATION_SELECTED_NODE)


@dataclass(frozen=True, slots=True)
class Target:
    """A claim that can be bound again, and the objects that its new volume depends on."""

    claim: Object
    storage_class: Object
    nodes: dict[str, Object]
    volumes: dict[str, Object]
    """All PersistentVolumes, by name."""


async def read_target(client: Client, key: ObjectKey) -> Target:
    """Read a claim, and reject one that cannot be replaced, or that a local-path volume cannot serve."""
    try:
        claim = await client.get(PERSISTENT_VOLUME_CLAIM, key.name, key.namespace)
    except NotFound as error:
        raise CommandError(f"there is no claim {key}: apply the manifests of its application first") from error
    if (owner := controller_of(claim)) is not None and owner["kind"] == POD.kind:
        raise CommandError(f"the claim {key} is deleted together with pod {owner['name']}: restore into another claim")
    if is_deleting(claim):
        raise CommandError(f"the claim {key} is being deleted: create it again when it is gone")
    finalizers = [each for each in claim["metadata"].get("finalizers") or () if each != FINALIZER_PVC_PROTECTION]
    if finalizers:
        raise CommandError(f"the claim {key} cannot be replaced while it has the finalizer {finalizers[0]}: remove it")
    classes = {name_of(each): each for each in (await client.list(STORAGE_CLASS)).items}
    storage_class = classes.get(class_of(claim), {})
    if storage_class.get("provisioner") != local_path.PROVISIONER or claim["spec"].get("volumeMode") == "Block":
        raise CommandError(
            f"the claim {key} cannot have a volume of {local_path.PROVISIONER}: name one with volumeMode Filesystem "
            f"and a class such as {local_path.CLASS}"
        )
    nodes = {name_of(each): each for each in (await client.list(NODE)).items}
    volumes = {name_of(each): each for each in (await client.list(PERSISTENT_VOLUME)).items}
    return Target(claim, storage_class, nodes, volumes)


async def reject_if_used(client: Client, key: ObjectKey) -> None:
    """Reject a claim that pods use, with the commands that stop them."""
    pods = (await client.list(POD, key.namespace)).items
    if users := [pod for pod in pods if any(name == key.name for _, name in claims_of(pod))]:
        raise CommandError(await describe_stop(client, key, users))


async def rebind(client: Client, clock: Clock, claim: Object, volume: Object) -> None:
    """Create `volume`, and replace `claim` with one that is bound to it.

    Both volumes are retained before the claim is deleted, so an interruption loses no data. The new one is reserved for
    the claim's name, so it also serves a claim that a controller or the owner creates instead.
    """
    key = key_of(claim)
    reserved = {"claimRef": {"namespace": key.namespace, "name": key.name}, "persistentVolumeReclaimPolicy": "Retain"}
    former = claim["spec"].get("volumeName")
    await client.create(PERSISTENT_VOLUME, volume | {"spec": volume["spec"] | reserved})
    if former:  # otherwise, the claim takes the reserved volume by itself
        with suppress(NotFound):
            await _set_policy(client, former, "Retain")
        await client.delete(PERSISTENT_VOLUME_CLAIM, key.name, key.namespace, uid=uid_of(claim))
    await _await_binding(client, clock, claim, name_of(volume))
    await _set_policy(client, name_of(volume), volume["spec"]["persistentVolumeReclaimPolicy"])


async def _await_binding(client: Client, clock: Clock, claim: Object, volume: str) -> None:
    """Create the claim again as soon as it is gone, and wait until it is bound to the volume."""
    key = key_of(claim)
    rejection = ""
    deadline_s = clock.monotonic() + LIMIT_S
    while clock.monotonic() < deadline_s:
        try:
            found = await client.get(PERSISTENT_VOLUME_CLAIM, key.name, key.namespace)
        except NotFound:
            try:
                await client.create(PERSISTENT_VOLUME_CLAIM, _successor(claim, volume))
            except (AlreadyExists, Forbidden) as error:  # a quota counts the deleted claim for a moment
                rejection = f" ({error})"
        else:
            if found["spec"].get("volumeName") == volume and status_of(found).get("phase") == "Bound":
                return
        await clock.sleep(POLL_S)
    raise CommandError(
        f"the claim {key} is not bound after {LIMIT_S:.0f} s{rejection}. Its data is in the PersistentVolume {volume}, "
        f"which is reserved for that name: see `kubectl -n {key.namespace} describe pvc {key.name}`, and apply the "
        "claim again if it is gone"
    )


def _successor(claim: Object, volume: str) -> Object:
    """The same claim with another volume, and without what the cluster has added to it."""
    kept = ("name", "namespace", "labels", "ownerReferences")
    metadata = {field: value for field, value in claim["metadata"].items() if field in kept}
    metadata["annotations"] = {key: value for key, value in annotations_of(claim).items() if key not in _OF_THE_BINDING}
    spec = claim["spec"] | {"volumeName": volume}
    return {"apiVersion": "v1", "kind": PERSISTENT_VOLUME_CLAIM.kind, "metadata": metadata, "spec": spec}


async def _set_policy(client: Client, volume: str, policy: str) -> None:
    await client.patch(PERSISTENT_VOLUME, volume, {"spec": {"persistentVolumeReclaimPolicy": policy}})
