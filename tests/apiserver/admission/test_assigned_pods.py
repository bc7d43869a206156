"""Admission rules that depend on the node to which a pod is assigned."""

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from tests.support.apiserver.default_admission import DefaultAdmission, pod

ZONE = {"topology.kubernetes.io/zone": "a", "topology.kubernetes.io/region": "r"}


def admission_with(**labels):
    admission = DefaultAdmission()
    status = {"allocatable": {"cpu": "2", "memory": "1Gi"}}
    admission.objects.put(core.NODE, {"metadata": {"name": "n1", "labels": {**ZONE, **labels}}, "status": status})
    return admission


def sized(cpu, memory="1Mi", **spec):
    return pod(containers=[{"name": "c", "resources": {"requests": {"cpu": cpu, "memory": memory}}}], **spec)


def test_pod_with_a_node_name_gets_its_topology_labels():
    admission = admission_with(disk="ssd")
    assert admission.admit(core.POD, pod(nodeName="n1"))["metadata"]["labels"] == ZONE
    assert "labels" not in admission.admit(core.POD, pod())["metadata"]


def test_resize_is_limited_by_node_allocatable():
    admission = admission_with()
    old = sized("1", nodeName="n1")
    admission.admit(core.POD, sized("2", nodeName="n1"), old, subresource="resize")
    with pytest.raises(Forbidden) as rejected:
        admission.admit(core.POD, sized("3", "2Gi", nodeName="n1"), old, subresource="resize")
    assert rejected.value.message == (
        'pods "p" is forbidden: node didn\'t have enough allocatable resources: cpu, requested: 3000, '
        "allocatable: 2000; memory, requested: 2147483648, allocatable: 1073741824"
    )
    assert rejected.value.details["causes"] == [{"reason": "NodeCapacity"}]
    admission.admit(core.POD, sized("3"), sized("1"), subresource="resize")  # no node yet


def test_resize_is_allowed_only_on_linux_nodes():
    with pytest.raises(Forbidden, match='only supported on linux nodes, node "n1" is "windows"'):
        admission_with(**{"kubernetes.io/os": "windows"}).admit(
            core.POD, sized("2", nodeName="n1"), sized("1", nodeName="n1"), subresource="resize"
        )
