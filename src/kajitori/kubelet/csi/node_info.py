"""Publishes the node's CSI drivers: in its CSINode, and as topology labels and an annotation on its Node."""

import asyncio
import json
from collections.abc import Callable, Collection

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.storage import CSI_NODE
from kajitori.api.meta import Object, annotations_of, labels_of, spec_of, uid_of
from kajitori.api.objects.csi import new_csi_node
from kajitori.client.interface import Client
from kajitori.kubelet.csi.client import NodeInfo
from kajitori.kubelet.plugins.interface import PluginRejected

NODE_IDS = "csi.volume.kubernetes.io/nodeid"
COUNT_MAX = 2**31 - 1


class NodeInfoWriter:
    """All methods raise StatusError or Disconnected, and may be repeated."""

    def __init__(self, client: Client, node_name: str) -> None:
        self._client = client
        self._name = node_name
        self._lock = asyncio.Lock()

    async def install(self, driver: str, info: NodeInfo) -> None:
        """Also raises PluginRejected."""
        if not info.node_id:
            raise PluginRejected("error adding CSI driver node info: driverNodeID must not be empty")
        entry: Object = {"name": driver, "nodeID": info.node_id, "topologyKeys": sorted(info.topology) or None}
        if info.max_volumes > 0:
            entry["allocatable"] = {"count": min(info.max_volumes, COUNT_MAX)}
        async with self._lock:
            node = await self._client.get(NODE, self._name)
            for key, value in info.topology.items():
                if (old := labels_of(node).get(key, value)) != value:
                    raise PluginRejected(
                        f'detected topology value collision: driver reported "{key}":"{value}" '
                        f'but existing label is "{key}":"{old}"'
                    )
            await self._write_node(node, {**_node_ids(node), driver: info.node_id}, dict(info.topology))
            csi_node = await self._ensure(node)
            # An entry is immutable except for its limit, so one with another identity is removed first.
            stale = [e for e in _entries(csi_node) if e["name"] == driver and _identity(e) != _identity(entry)]
            if stale:
                csi_node = await self._write_entries(csi_node, [e for e in _entries(csi_node) if e not in stale])
            entries = {each["name"]: each for each in _entries(csi_node)} | {driver: entry}
            await self._write_entries(csi_node, list(entries.values()))

    async def retain(self, is_registered: Callable[[str], bool]) -> Collection[str]:
        """Create the CSINode if it is missing, and remove the other drivers. Returns the names that stay."""
        async with self._lock:
            node = await self._client.get(NODE, self._name)
            csi_node = await self._ensure(node)
            entries = [entry for entry in _entries(csi_node) if is_registered(entry["name"])]
            await self._write_entries(csi_node, entries)
            await self._write_node(node, {k: v for k, v in _node_ids(node).items() if is_registered(k)}, {})
            return [entry["name"] for entry in entries]

    async def _ensure(self, node: Object) -> Object:
        try:
            found = await self._client.get(CSI_NODE, self._name)
        except NotFound:
            return await self._client.create(CSI_NODE, new_csi_node(node))
        if any(owner["uid"] == uid_of(node) for owner in found["metadata"].get("ownerReferences") or ()):
            return found
        # The garbage collector is about to delete the CSINode of an earlier Node with this name.
        await self._client.delete(CSI_NODE, self._name, uid=uid_of(found))
        return await self._client.create(CSI_NODE, new_csi_node(node))

    async def _write_entries(self, csi_node: Object, entries: list[Object]) -> Object:
        if entries == _entries(csi_node):
            return csi_node
        return await self._client.update(CSI_NODE, {**csi_node, "spec": {"drivers": entries}})

    async def _write_node(self, node: Object, ids: dict[str, str], labels: dict[str, str]) -> None:
        if ids != _node_ids(node) or not labels.items() <= labels_of(node).items():
            text = json.dumps(ids, sort_keys=True, separators=(",", ":")) if ids else None
            await self._client.patch(
                NODE, self._name, {"metadata": {"annotations": {NODE_IDS: text}, "labels": labels}}
            )


def _entries(csi_node: Object) -> list[Object]:
    return list(spec_of(csi_node).get("drivers") or ())


def _identity(entry: Object) -> tuple[str, list[str]]:
    return entry["nodeID"], sorted(entry.get("topologyKeys") or ())


def _node_ids(node: Object) -> dict[str, str]:
    try:
        found = json.loads(annotations_of(node).get(NODE_IDS, "{}"))
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}
