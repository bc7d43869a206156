"""CSI volumes on simulated nodes: the simulator plays both the external-attacher and the kubelet's part."""

from collections.abc import Container, Iterator, Mapping
from contextlib import suppress

from kajitori.api.errors import AlreadyExists, NotFound, StatusError
from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME
from kajitori.api.kinds.storage import CSI_DRIVER, CSI_NODE, VOLUME_ATTACHMENT
from kajitori.api.meta import Object, ObjectKey, is_deleting, name_of, namespace_of, spec_of, status_of, uid_of
from kajitori.api.objects import csi
from kajitori.api.objects.pod_claims import claims_of, used_volumes
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.client.cache import Cache, Informer
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.clock import Clock
from kajitori.kit.keyed_tasks import KeyedTasks
from kajitori.sim.node import failure_of

BY_CLAIM, BY_NODE = "claim of a CSI volume", "node with CSI volumes"


class SimulatedVolumes:
    def __init__(self, names: Container[str], client: Client, cache: Cache, pods: Informer, clock: Clock) -> None:
        """`names` are those of the simulated nodes."""
        self._names = names
        self._client = client
        self._nodes, self._pods = cache.informer(NODE), pods
        self._volumes, self._drivers = cache.informer(PERSISTENT_VOLUME), cache.informer(CSI_DRIVER)
        self._attachments = cache.informer(VOLUME_ATTACHMENT)
        self._volumes.add_index(BY_CLAIM, _claim_of)
        self._attachments.add_index(BY_NODE, lambda attachment: [attachment["spec"]["nodeName"]])
        self._pods.add_index(BY_NODE, lambda pod: [node_name(pod)] if any(claims_of(pod)) else [])
        self._tasks = KeyedTasks(clock, "volumes of node", self._reconcile, (StatusError, Disconnected))

    async def synced(self) -> None:
        for informer in (self._volumes, self._drivers, self._attachments):
            await informer.synced()

    async def run(self) -> None:
        """Runs until cancelled."""
        ends = [each.subscribe(self._changed) for each in (self._attachments, self._pods, self._nodes)]
        try:
            await self._tasks.run()
        finally:
            for end in ends:
                end()

    async def register(self, node: Object, drivers: Mapping[str, int]) -> None:
        """Create the node's CSINode. `drivers` has the attachment limit of each driver, or 0 for none."""
        entries = [
            {"name": name, "nodeID": name_of(node), **({"allocatable": {"count": limit}} if limit else {})}
            for name, limit in drivers.items()
        ]
        wanted = {**csi.new_csi_node(node), "spec": {"drivers": entries}}
        try:
            await self._client.create(CSI_NODE, wanted)
        except AlreadyExists:
            found = await self._client.get(CSI_NODE, name_of(node))
            if found["metadata"].get("ownerReferences") != wanted["metadata"]["ownerReferences"]:
                await self._client.delete(CSI_NODE, name_of(node), uid=uid_of(found))
                await self._client.create(CSI_NODE, wanted)

    def awaits_attachment(self, pod: Object) -> bool:
        needed = set(self._needed_by(pod))
        return bool(needed and needed - set(csi.attached_names(self._nodes.get(ObjectKey("", node_name(pod))) or {})))

    def _needed_by(self, pod: Object) -> Iterator[str]:
        """The unique names of the pod's volumes that must be attached."""
        for entry, claim in claims_of(pod):
            for volume in self._volumes.by_index(BY_CLAIM, f"{namespace_of(pod)}/{claim}"):
                found = csi.volume_id(volume)
                is_used = any(entry["name"] in names for names in used_volumes(pod))
                if found and is_used and csi.requires_attachment(self._drivers.get(ObjectKey("", found.driver))):
                    yield found.unique_name

    def _changed(self, _kind: WatchEventType, obj: Object, _old: Object | None) -> None:
        name = spec_of(obj).get("nodeName") or name_of(obj)
        has_volumes = self._attachments.by_index(BY_NODE, name) or csi.names_in_use(obj)
        if has_volumes and name in self._names:
            self._tasks.add(name)

    async def _reconcile(self, name: str) -> None:
        for attachment in list(self._attachments.by_index(BY_NODE, name)):
            if not attachment["status"].get("attached") and not is_deleting(attachment):
                patch = {"status": {"attached": True, "attachError": None}}
                with suppress(NotFound):
                    await self._client.patch(VOLUME_ATTACHMENT, name_of(attachment), patch, subresource="status")
        node = self._nodes.get(ObjectKey("", name))
        # A failed node does not release its volumes, so they are detached only by force.
        if node is None or failure_of(node):
            return
        pods = [pod for pod in self._pods.by_index(BY_NODE, name) if not is_terminal(pod)]
        in_use = sorted({volume for pod in pods for volume in self._needed_by(pod)})
        if in_use != csi.names_in_use(node):
            await self._client.patch(NODE, name, {"status": {"volumesInUse": in_use or None}}, subresource="status")


def _claim_of(volume: Object) -> list[str]:
    reference = volume["spec"].get("claimRef")
    if "csi" not in volume["spec"] or not reference or status_of(volume).get("phase") == "Released":
        return []
    return [f"{reference.get('namespace')}/{reference.get('name')}"]
