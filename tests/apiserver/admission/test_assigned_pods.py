"""Admission rules that depend on the node to which a pod is assigned."""

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from tests.support.apiserver.admission_world import World, pod

ZONE = {"topology.kubernetes.io/zone": "a", "topology.kubernetes.io/region": "r"}


def world_with(**labels):
    world = World()
    status = {"allocatable": {"cpu": "2", "memory": "1Gi"}}
    world.objects.put(core.NODE, {"metadata": {"name": "n1", "labels": {**ZONE, **labels}}, "status": status})
    return world


def sized(cpu, memory="1Mi", **spec):
    return pod(containers=[{"name": "c", "resources": {"requests": {"cpu": cpu, "memory": memory}}}], **spec)


def test_pod_with_a_node_name_gets_its_topology_labels():
    world = world_with(disk="ssd")
    assert world.admit(core.POD, pod(nodeName="n1"))["metadata"]["labels"] == ZONE
    assert "labels" not in world.admit(core.POD, pod())["metadata"]


def test_resize_is_limited_by_node_allocatable():
    world = world_with()
    old = sized("1", nodeName="n1")
    world.admit(core.POD, sized("2", nodeName="n1"), old, subresource="resize")
    with pytest.raises(Forbidden) as rejected:
        world.admit(core.POD, sized("3", "2Gi", nodeName="n1"), old, subresource="resize")
    assert rejected.value.message == (
        'pods "p" is forbidden: node didn\'t have enough allocatable resources: cpu, requested: 3000, '
        "allocatable: 2000; memory, requested: 2147483648, allocatable: 1073741824"
    )
    assert rejected.value.details["causes"] == [{"reason": "NodeCapacity"}]
    world.admit(core.POD, sized("3"), sized("1"), subresource="resize")  # no node yet


def test_resize_is_allowed_only_on_linux_nodes():
    with pytest.raises(Forbidden, match='only supported on linux nodes, node "n1" is "windows"'):
        world_with(**{"kubernetes.io/os": "windows"}).admit(
            core.POD, sized("2", nodeName="n1"), sized("1", nodeName="n1"), subresource="resize"
        )
