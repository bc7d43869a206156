"""The kubelet's half of the handshake with the attach-detach controller.

The kubelet adds a volume to `volumesInUse` and then reads `volumesAttached`; the controller removes it from
`volumesAttached` and then reads `volumesInUse`. So a volume is never detached between the check and the mount.
"""

import asyncio
from collections.abc import Callable

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.storage import VOLUME_ATTACHMENT
from kajitori.api.meta import Object, is_deleting, status_of
from kajitori.api.objects.csi import VolumeId, attached_names, names_in_use
from kajitori.client.interface import Client

RESOURCE_EXHAUSTED = 8
"""The gRPC code with which a driver reports that the node has reached its attachment limit."""


class Attachments:
    """`in_use` returns the sorted unique names of the attachable volumes. Methods raise StatusError or Disconnected."""

    def __init__(self, client: Client, node_name: str, in_use: Callable[[], list[str]]) -> None:
        self._client = client
        self._node_name = node_name
        self._in_use = in_use
        self._lock = asyncio.Lock()
        self._node: Object = {}

    def observe(self, node: Object) -> None:
        """Take in a version of the Node, from the watch or from a write; the newest one counts."""
        if not self._node or int(node["metadata"]["resourceVersion"]) > int(self._node["metadata"]["resourceVersion"]):
            self._node = node

    @property
    def is_reported(self) -> bool:
        return names_in_use(self._node) == self._in_use()

    def is_attached(self, volume: VolumeId) -> bool:
        return volume.unique_name in attached_names(self._node)

    async def report(self) -> None:
        async with self._lock:
            patch = {"status": {"volumesInUse": self._in_use() or None}}
            self.observe(await self._client.patch(NODE, self._node_name, patch, subresource="status"))

    async def publish_context(self, volume: VolumeId) -> dict[str, str] | None:
        """The metadata that the driver returned for the attachment; None unless the volume is attached."""
        found = await self._attachment(volume)
        status = status_of(found or {})
        if found is None or is_deleting(found) or not status.get("attached"):
            return None
        return dict(status.get("attachmentMetadata") or {})

    async def error(self, volume: VolumeId) -> Object:
        """The `attachError`; empty without one."""
        return status_of(await self._attachment(volume) or {}).get("attachError") or {}

    async def _attachment(self, volume: VolumeId) -> Object | None:
        try:
            return await self._client.get(VOLUME_ATTACHMENT, volume.attachment_name(self._node_name))
        except NotFound, Forbidden:  # The node authorizer forbids reading an attachment that does not exist.
            return None
