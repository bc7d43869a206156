"""A driver's entry in the CSINode, and its labels and annotation on the Node."""

from unittest.mock import Mock

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.storage import CSI_NODE
from kajitori.api.meta import annotations_of, labels_of
from kajitori.kubelet.csi.node_info import NODE_IDS, NodeInfoWriter
from kajitori.kubelet.plugins.interface import PluginRejected
from tools.harness.fakes.cluster import ControlPlane


async def test_an_entry_follows_its_driver_and_leaves_the_others_alone():
    async with ControlPlane() as plane:
        await plane.add(
            {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n", "annotations": {NODE_IDS: "damaged"}}}
        )
        writer = NodeInfoWriter(plane.client, "n")
        for driver, node_id, topology, limit in [
            ("a", "old", {}, 1),
            ("b", "id", {}, 0),
            ("a", "new", {"zone": "x"}, 2**40),
        ]:
            await writer.install(driver, Mock(node_id=node_id, topology=topology, max_volumes=limit))
        for node_id, message in [("", "must not be empty"), ("id", "collision")]:
            with pytest.raises(PluginRejected, match=message):
                await writer.install("c", Mock(node_id=node_id, topology={"zone": "y"}, max_volumes=0))
        other, changed = (await plane.client.get(CSI_NODE, "n"))["spec"]["drivers"]
        assert changed == {"name": "a", "nodeID": "new", "topologyKeys": ["zone"], "allocatable": {"count": 2**31 - 1}}
        assert "allocatable" not in other
        for kept, annotation in [(["b", "a"], '{"a":"new","b":"id"}'), (["b"], '{"b":"id"}'), ([], None)]:
            assert await writer.retain(kept.__contains__) == kept
            node = await plane.client.get(NODE, "n")
            assert (annotations_of(node).get(NODE_IDS), labels_of(node)["zone"]) == (annotation, "x")
