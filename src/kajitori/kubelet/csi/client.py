"""Calls a driver's Node service. Every method raises CallFailed."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any

from kajitori.api.meta import Object
from kajitori.kubelet.plugins.interface import CallFailed, Endpoint

TIMEOUT_S = 120.0
STATS_TIMEOUT_S = 5.0
_IN_PROGRESS = frozenset(("Canceled", "DeadlineExceeded", "Unavailable", "ResourceExhausted", "Aborted"))
_ACCESS_MODES = {"ReadWriteOnce": 1, "ReadWriteOncePod": 1, "ReadOnlyMany": 3, "ReadWriteMany": 5}
_SINGLE_NODE_MODES = {"ReadWriteOncePod": 6, "ReadWriteOnce": 7}
"""The values for drivers that distinguish one writer from several on a node."""
_USAGE_FIELDS = {1: ("availableBytes", "capacityBytes", "usedBytes"), 2: ("inodesFree", "inodes", "inodesUsed")}


class Capability(IntEnum):
    STAGE = 1
    STATS = 2
    EXPAND = 3
    SINGLE_NODE_MULTI_WRITER = 5
    MOUNT_GROUP = 6


@dataclass(frozen=True, slots=True)
class NodeInfo:
    node_id: str
    max_volumes: int = 0
    topology: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """How a volume is used: the VolumeCapability of the specification."""

    mode: str
    is_block: bool
    fs_type: str
    mount_flags: tuple[str, ...]
    group: int | None


def is_final(error: CallFailed) -> bool:
    """False if the operation may still be running in the driver."""
    return error.code not in _IN_PROGRESS


class CsiClient:
    """Paths are those that the driver sees. Further keyword arguments are fields of the request."""

    def __init__(self, endpoint: Endpoint) -> None:
        # Imported here, so that a node without drivers does not load the messages.
        from kajitori.kubelet.plugins.api import csi_pb2

        self._pb: Any = csi_pb2
        self._endpoint = endpoint
        self._capabilities: frozenset[int] | None = None

    async def _call(self, method: str, request: Any, response: Any = None, timeout_s: float = TIMEOUT_S) -> Any:
        return await self._endpoint.call(f"/csi.v1.Node/{method}", request, response or self._pb.Empty, timeout_s)

    async def supports(self, capability: Capability) -> bool:
        if self._capabilities is None:
            found = await self._call("NodeGetCapabilities", self._pb.Empty(), self._pb.NodeGetCapabilitiesResponse)
            self._capabilities = frozenset(each.rpc.type for each in found.capabilities)
        return capability in self._capabilities

    async def node_info(self) -> NodeInfo:
        info = await self._call("NodeGetInfo", self._pb.Empty(), self._pb.NodeGetInfoResponse)
        return NodeInfo(info.node_id, info.max_volumes_per_node, dict(info.accessible_topology.segments))

    async def change(self, method: str, access: Access, **fields: Any) -> None:
        """`method` is NodeStageVolume, NodePublishVolume or NodeExpandVolume."""
        request = getattr(self._pb, f"{method}Request")(volume_capability=await self._capability(access), **fields)
        await self._call(method, request)

    async def unstage(self, handle: str, path: str) -> None:
        await self._call(
            "NodeUnstageVolume", self._pb.NodeUnstageVolumeRequest(volume_id=handle, staging_target_path=path)
        )

    async def unpublish(self, handle: str, path: str) -> None:
        await self._call("NodeUnpublishVolume", self._pb.NodeUnpublishVolumeRequest(volume_id=handle, target_path=path))

    async def stats(self, handle: str, path: str) -> Object | None:
        request = self._pb.NodeGetVolumeStatsRequest(volume_id=handle, volume_path=path)
        response = await self._call("NodeGetVolumeStats", request, self._pb.NodeGetVolumeStatsResponse, STATS_TIMEOUT_S)
        found = {name: 0 for names in _USAGE_FIELDS.values() for name in names}
        for usage in response.usage:
            found.update(
                zip(_USAGE_FIELDS.get(usage.unit, ()), (usage.available, usage.total, usage.used), strict=False)
            )
        return found if response.usage else None

    async def _capability(self, access: Access) -> Object:
        modes = _ACCESS_MODES | (_SINGLE_NODE_MODES if await self.supports(Capability.SINGLE_NODE_MULTI_WRITER) else {})
        capability: Object = {"access_mode": {"mode": modes.get(access.mode, 0)}}
        if access.is_block:
            return {**capability, "block": {}}
        group = access.group if await self.supports(Capability.MOUNT_GROUP) else None
        mount = {"fs_type": access.fs_type, "mount_flags": access.mount_flags}
        return {**capability, "mount": {**mount, "volume_mount_group": "" if group is None else str(group)}}
