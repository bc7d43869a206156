"""Expands volumes on the node: the last step of a resize, after the PersistentVolume's capacity has grown.

The external-resizer, the local-path provisioner or, for a `local` volume, an administrator raises the capacity. A node
whose pods use the volume then asks its plugin to grow the file system, and updates the claim.
"""

from collections.abc import Iterable, Iterator, Mapping

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import PERSISTENT_VOLUME_CLAIM
from kajitori.api.meta import Object, annotations_of, name_of, status_of, uid_of
from kajitori.api.objects.claim_resize import ON_NODE, grown, stage_of, with_resize_error, with_stage
from kajitori.api.objects.local_path import is_local_path, is_sized
from kajitori.api.values.quantity import compare, value
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.volumes.pod_volumes import MountedVolume
from kajitori.kubelet.volumes.problems import ExpansionInfeasible, ExpansionRejected, ExpansionWhileInUse

NOT_REQUIRED = "volume.kubernetes.io/node-expansion-not-required"
CONTROLLER_POLL_S, IDLE_POLL_S = 2.0, 10.0
"""A node does not watch claims, so it polls one that is smaller than its volume. The resizer updates the volume before
the claim, and does not update it at all when a user retries with a smaller size."""


class VolumeExpansion:
    def __init__(
        self, client: Client, clock: Clock, events: EventRecorder, node_name: str, workers: Mapping[str, PodWorker]
    ) -> None:
        self._client = client
        self._clock = clock
        self._events = events
        self._node_name = node_name
        self._workers = workers

    def concerns(self, volume: Object) -> bool:
        is_local_disk = "local" in volume["spec"] and not is_local_path(volume)
        is_expandable = is_local_disk or "csi" in volume["spec"] or is_sized(volume)
        return is_expandable and bool(volume["spec"].get("claimRef"))

    async def reconcile(self, volume: Object) -> float | None:
        """Expand the volume if a pod uses it here; otherwise it waits for the next pod. Raises OSError when it cannot
        grow."""
        user = next(_writers(volume, self._workers.values()), None)
        if user is None:
            return None
        reference = volume["spec"]["claimRef"]
        try:
            claim = await self._client.get(PERSISTENT_VOLUME_CLAIM, reference["name"], reference["namespace"])
        except NotFound:
            return None
        if uid_of(claim) != reference.get("uid"):
            return None
        if size := wanted_size(volume, claim):
            try:
                await self._expand(*user, claim, size)
            except ExpansionWhileInUse:
                return None
            except ExpansionInfeasible:
                return IDLE_POLL_S
        elif _is_behind_other_nodes(volume, claim, user[1]):
            await self._expand_file_system(user[1], _capacity(volume))
        if compare(size or _status_size(claim), _capacity(volume)) >= 0:
            return None
        return CONTROLLER_POLL_S if stage_of(claim) == "ControllerResizeInProgress" else IDLE_POLL_S

    async def _expand(self, worker: PodWorker, mounted: MountedVolume, claim: Object, size: str) -> None:
        if stage_of(claim) == ON_NODE[0]:
            claim = await self._write(with_stage(claim, ON_NODE[1]))
        try:
            await self._expand_file_system(mounted, size)
        except OSError as error:
            # If the user has changed the request after a failure, giving up lets the resizer try the new size.
            is_outdated = compare(claim["spec"]["resources"]["requests"]["storage"], size) != 0
            is_infeasible = isinstance(error, ExpansionInfeasible) or (
                isinstance(error, ExpansionRejected) and is_outdated
            )
            if stage_of(claim):
                failed = with_resize_error(claim, f"failed to expand pvc with {error}", self._clock.now())
                await self._write(with_stage(failed, "NodeResizeInfeasible") if is_infeasible else failed)
            why = f'NodeExpandVolume.NodeExpandVolume failed for volume "{mounted.use.name}" : {error}'
            worker.record_event(WARNING, "VolumeResizeFailed", why)
            raise
        done = f'MountVolume.NodeExpandVolume succeeded for volume "{mounted.use.name}" {self._node_name}'
        worker.record_event(NORMAL, "FileSystemResizeSuccessful", done)
        self._events.event(claim, NORMAL, "FileSystemResizeSuccessful", done)
        await self._write(grown(claim, size))

    async def _expand_file_system(self, mounted: MountedVolume, size: str) -> None:
        await mounted.plugin.expand(mounted.use, mounted.path, value(size))
        mounted.size = size

    async def _write(self, claim: Object) -> Object:
        return await self._client.update(PERSISTENT_VOLUME_CLAIM, claim, subresource="status")


def _writers(volume: Object, workers: Iterable[PodWorker]) -> Iterator[tuple[PodWorker, MountedVolume]]:
    """The workers of pods that may write to the volume, each with its mount."""
    for worker in workers:
        for mounted in worker.volumes.values():
            if mounted.use.persistent and mounted.use.name == name_of(volume) and not mounted.use.read_only:
                yield worker, mounted


def _capacity(volume: Object) -> str:
    return (volume["spec"].get("capacity") or {}).get("storage") or "0"


def _status_size(claim: Object) -> str:
    return (status_of(claim).get("capacity") or {}).get("storage") or "0"


def _is_behind_other_nodes(volume: Object, claim: Object, mounted: MountedVolume) -> bool:
    """Every node expands a ReadWriteMany volume, but only the first one finds the claim unfinished."""
    assert mounted.use.persistent is not None
    return (
        "ReadWriteMany" in (claim["spec"].get("accessModes") or ())
        and NOT_REQUIRED not in annotations_of(claim)
        and compare(mounted.size or _capacity(mounted.use.persistent), _capacity(volume)) < 0
        and compare(_status_size(claim), _capacity(volume)) >= 0
    )


def wanted_size(volume: Object, claim: Object) -> str:
    """The size that the claim does not show yet; "" when there is nothing to do, or it is not this node's turn."""
    allocated = status_of(claim).get("allocatedResources")
    size = _capacity(volume)
    if stage_of(claim) or allocated:
        if stage_of(claim) not in ON_NODE:
            return ""
        size = (allocated or {}).get("storage") or "0"
    return size if compare(_status_size(claim), size) < 0 else ""
