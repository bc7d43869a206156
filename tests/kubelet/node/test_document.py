"""The Node's status, with the names and arithmetic of upstream's kubelet."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.values.quantity import value
from kajitori.kubelet.node.document import allocatable, node_status, pods_limits
from kajitori.kubelet.node.eviction import Pressure
from kajitori.kubelet.node.machine import read_machine


@pytest.fixture
def machine(tmp_path):
    return replace(
        read_machine(tmp_path),
        cpus=4,
        memory_bytes=2**30,
        disk_bytes=1024_000,
        huge_pages={2**21: 2**22},
        pids_max=1000,
        swap_bytes=5,
        machine_id="m",
        system_uuid="s",
        boot_id="b",
        kernel="k",
        os_image="o",
        architecture="arm64",
    )


async def test_allocatable_is_capacity_without_reservations_thresholds_and_huge_pages(node, machine):
    config = replace(
        node.config,
        capacity_overrides={},
        pods_per_core=2,
        system_reserved={"cpu": "1", "pid": "100"},
        kube_reserved={"cpu": "1", "memory": "20Mi"},
        eviction_hard={"memory.available": "100Mi", "nodefs.available": "50%"},
    )
    assert {name: value(text) for name, text in allocatable(machine, config).items()} == {
        "cpu": 2,
        "memory": 900 * 2**20,
        "ephemeral-storage": 512_000,
        "pods": 8,
        "hugepages-2Mi": 2**22,
    }
    assert pods_limits(machine, config) == {"cpu": 2000, "memory": 1004 * 2**20, "pids": 900, "hugepages-2Mi": 2**22}
    assert allocatable(machine, replace(config, kube_reserved={"cpu": "9"}))["cpu"] == "0"


async def test_the_status_describes_the_machine_and_its_fifty_largest_images(node, machine):
    images = [Mock(size_bytes=size, digests=["digest"], tags=["tag"]) for size in range(60)]
    status = node_status(
        machine,
        node.config,
        SimpleNamespace(name="containerd", version="2"),
        images,
        None,
        Pressure(disk=True),
        {},
        0,
        "node is shutting down",
    )
    assert status["images"] == [{"names": ["digest", "tag"], "sizeBytes": size} for size in range(59, 9, -1)]
    assert (
        status["nodeInfo"].items()
        >= {
            "machineID": "m",
            "systemUUID": "s",
            "bootID": "b",
            "kernelVersion": "k",
            "osImage": "o",
            "architecture": "arm64",
            "operatingSystem": "linux",
            "containerRuntimeVersion": "containerd://2",
            "kubeletVersion": node.config.version,
            "kubeProxyVersion": "",
            "swap": {"capacity": 5},
        }.items()
    )
    assert status["daemonEndpoints"] == {"kubeletEndpoint": {"Port": node.config.port}}
    assert status["addresses"][-1] == {"type": "Hostname", "address": node.config.node_name}
    assert [(each["type"], each["status"], each["reason"]) for each in status["conditions"]] == [
        ("MemoryPressure", "False", "KubeletHasSufficientMemory"),
        ("DiskPressure", "True", "KubeletHasDiskPressure"),
        ("PIDPressure", "False", "KubeletHasSufficientPID"),
        ("Ready", "False", "KubeletNotReady"),
    ]
    assert {each["lastHeartbeatTime"] for each in status["conditions"]} == {"1970-01-01T00:00:00Z"}
    assert status["conditions"][-1]["message"] == "[node is shutting down, container runtime is down]"


async def test_an_unchanged_status_is_written_only_every_five_minutes_as_upstream(node):
    versions = []
    for wait_s in (30, 200, 100):
        await node.advance(wait_s)
        versions.append((await node.client.get(NODE, node.config.node_name))["metadata"]["resourceVersion"])
    assert versions[0] == versions[1] != versions[2]


async def test_the_runtimes_order_of_images_and_names_does_not_change_the_status(node, machine):
    def list_images(order):
        images = [Mock(id=name, size_bytes=1, digests=[], tags=[f"{name}:{tag}" for tag in order]) for name in order]
        return node_status(machine, node.config, Mock(), images, None, Pressure(), {}, 0, "")["images"]

    assert list_images("abc") == list_images("cab")
