"""No CPU or device is given out twice, except that of an init container that has ended."""

from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kubelet.devices.cpu_manager import CpuManager, exclusive_counts
from kajitori.kubelet.devices.cpu_topology import Position
from kajitori.kubelet.devices.device_plugins import PluginDevice
from kajitori.kubelet.devices.edits import AllocationRejected, ContainerEdits, DeviceProblem
from kajitori.kubelet.devices.plugin_allocations import PluginAllocations
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.runtime.interface import Resources


def pod(uid, resource, first, *amounts):
    def container(name, amount):
        both = {"cpu": "1", "memory": "1Mi", resource: str(amount)}
        return {"name": name, "resources": {"limits": both, "requests": both}}

    return {
        "metadata": {"uid": uid},
        "spec": {
            "initContainers": [container("init", first)],
            "containers": list(map(container, "abc", amounts, strict=False)),
        },
    }


@pytest.fixture
def checkpoint():
    return SimpleNamespace(entries=(entries := {}), put=entries.__setitem__)


async def test_cpus_are_reused_after_init_and_reservations_are_rounded_up(checkpoint):
    config = SimpleNamespace(system_reserved={"cpu": "1"}, kube_reserved={"cpu": "1m"}, reserved_cpus=())
    runtime, topology = AsyncMock(), {n: Position(0, 0, n) for n in range(5)}
    manager = CpuManager(config, topology, checkpoint, runtime, lambda: [("p", SimpleNamespace(id="id", name="b"))])
    await manager.allocate(pod("p", "cpu", 2, "1500m", 1, 2))
    assert checkpoint.entries == {"p": {"init": [2, 3], "b": [2], "c": [3, 4]}} and manager.cpuset("p", "a") == "0-1"
    with pytest.raises(DeviceProblem, match="requested=1, available=0"):
        await manager.allocate(pod("q", "cpu", 1))
    checkpoint.entries["p"]["c"] = [9]  # the machine has lost a CPU
    await manager.allocate(pod("p", "cpu", 2, "1500m", 1, 2))
    assert manager.exclusive("p", "c") == [3, 4]
    runtime.update_resources.assert_called_once_with("id", Resources(cpuset="2"))


def test_only_guaranteed_pods_without_pod_level_resources_get_exclusive_cpus():
    spec = (found := pod("p", "cpu", 1))["spec"]
    assert exclusive_counts(found) == {"init": 1}
    for change in (
        {"resources": spec["initContainers"][0]["resources"]},
        {"containers": [{"name": "a", "resources": {}}]},
    ):
        assert exclusive_counts(found | {"spec": spec | change}) == {}


@pytest.fixture
def gpus(checkpoint):
    allocation = SimpleNamespace(
        envs={"A": "1"},
        mounts=[],
        devices=[],
        annotations={"cdi.k8s.io/a": "b,c", "d": "e"},
        cdi_devices=[SimpleNamespace(name="a")],
    )
    resource = Mock(
        has_preference=False,
        needs_pre_start=True,
        devices=dict.fromkeys("xyz", PluginDevice(is_healthy=True)),
        call=AsyncMock(return_value=SimpleNamespace(containers=[allocation])),
    )
    return PluginAllocations(
        SimpleNamespace(resources={"a/gpu": resource}, healthy={"a/gpu": "xyz"}.get), checkpoint
    ), resource


async def test_devices_are_reused_after_init_and_must_stay_healthy(gpus):
    allocations, resource = gpus
    await allocations.allocate(first := pod("p", "a/gpu", 2, 1, 0, 2), must_be_healthy=True)
    assert [allocations.held("p", name)["a/gpu"]["ids"] for name in ("init", "a", "c")] == [
        ["x", "y"],
        ["x"],
        ["y", "z"],
    ]
    for resource.plugin, hint in ((Mock(), "gpu"), (None, "not registered.")):
        with pytest.raises(DeviceProblem, match=f"{hint}. Requested: 1, Available: 0"):
            await allocations.allocate(pod("q", "a/gpu", 1), must_be_healthy=True)
    del resource.devices["z"]
    await allocations.allocate(first, must_be_healthy=False)
    with pytest.raises(DeviceProblem, match="no longer healthy"):
        await allocations.allocate(first, must_be_healthy=True)


@pytest.mark.parametrize(
    ("response", "raised", "reason"),
    [
        (SimpleNamespace(containers=[]), AllocationRejected, "no allocation"),
        (CallFailed("Unknown", "odd"), AllocationRejected, "odd"),
        (CallFailed("Unavailable", ""), DeviceProblem, "not respond"),
        (CallFailed("DeadlineExceeded", ""), DeviceProblem, "not respond"),
    ],
)
async def test_a_failed_allocation_holds_nothing(gpus, response, raised, reason):
    gpus[1].call.side_effect = [response]
    with pytest.raises(raised, match=reason):
        await gpus[0].allocate(pod("p", "a/gpu", 1), must_be_healthy=True)
    assert not gpus[0].pods()


async def test_cdi_annotations_become_devices_and_a_failed_pre_start_blocks_the_container(gpus):
    allocations, resource = gpus
    await allocations.allocate(first := pod("p", "a/gpu", 1), must_be_healthy=True)
    await allocations.add_edits(
        first,
        "init",
        edits := ContainerEdits(default_env={"B": "2"}, mounts=["m"], devices=["d"], cdi_devices=["old"]),
        Path,
    )
    assert edits == ContainerEdits(
        default_env={"A": "1", "B": "2"},
        mounts=["m"],
        devices=["d"],
        cdi_devices=["old", *"abc"],
        annotations={"d": "e"},
    )
    assert list(resource.call.call_args.args[1].ids) == ["x"]
    resource.call.side_effect = CallFailed("Unknown", "odd")
    with pytest.raises(DeviceProblem, match="odd"):
        await allocations.add_edits(first, "init", edits, Path)
