"""Extended resources on a node with a device plugin."""

import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.kubelet.devices.pod_resources import allocatable_message, pod_message
from kajitori.kubelet.plugins.interface import CallFailed
from tests.support.kubelet.device_drivers import GPU, DevicePlugin, config_of, container
from tools.harness.fakes.node import NODE_NAME, fake_node, pod_object


@pytest.fixture
async def plugin(node):
    return await DevicePlugin("a", "b", "c").register(node)


async def offered(node):
    status = (await node.client.get(NODE, NODE_NAME))["status"]
    return status["capacity"][GPU], status["allocatable"][GPU]


async def run_pod(node, name, gpus, **spec):
    await node.create(pod_object(name, containers=[container(name, gpus=gpus)], **spec))


def gpus_of(node, name):
    return dict(config_of(node, name).env)["GPUS"]


async def test_containers_get_the_preferred_free_devices_and_return_them(node, plugin):
    await run_pod(node, "one", 2)
    await run_pod(node, "two", 1)
    assert (gpus_of(node, "one"), gpus_of(node, "two")) == ("b,c", "a")
    assert [device.container_path for device in config_of(node, "two").devices] == ["/dev/a"]
    assert plugin.calls[:2] == [("allocate", "b", "c"), ("pre-start", "b", "c")]
    await node.client.delete(POD, "one", "default")
    await node.advance(3)
    await run_pod(node, "three", 1)
    assert gpus_of(node, "three") == "c"


async def test_the_devices_of_an_init_container_are_reused_but_not_those_of_a_sidecar(node, plugin):
    inits = [container("init", gpus=2), container("sidecar", gpus=1) | {"restartPolicy": "Always"}]
    await run_pod(node, "web", 2, initContainers=inits)
    assert plugin.calls[:3] == [("allocate", "b", "c"), ("allocate", "b"), ("allocate", "a", "c")]


async def test_unhealthy_devices_are_not_allocatable_and_a_lost_plugin_expires(node, plugin):
    await run_pod(node, "web", 1)
    plugin.report("a", "b", unhealthy=["c"])
    await node.settle()
    assert await offered(node) == ("3", "2")
    health = [{"name": GPU, "resources": [{"resourceID": "c", "health": "Unhealthy"}]}]
    assert (await node.container())["allocatedResourcesStatus"] == health
    (listed,) = pod_message(node.kubelet.devices, await node.pod()).containers
    assert [list(each.device_ids) for each in listed.devices] == [["c"]]
    assert [list(each.device_ids) for each in allocatable_message(node.kubelet.devices).devices] == [["a"], ["b"]]
    plugin.die()
    await node.advance(1)
    assert await offered(node) == ("3", "0")
    await node.advance(300)
    assert await offered(node) == ("0", "0")


@pytest.mark.usefixtures("plugin")
async def test_assignments_survive_a_restart_of_the_agent(node):
    await run_pod(node, "old", 1)
    await node.stop()
    await node.start()
    assert await offered(node) == ("3", "0")
    plugin = await DevicePlugin("a", "b", "c").register(node)
    await run_pod(node, "new", 1)
    node.runtime.exit(node.runtime.running("old").id, 1)
    await node.advance(15)
    assert (gpus_of(node, "old"), gpus_of(node, "new")) == ("c", "b")
    assert ("allocate", "c") not in plugin.calls


async def test_an_unreadable_checkpoint_stops_only_new_allocations(node, plugin):
    await node.stop()
    (node.config.root_dir / "plugin-allocations.json").write_text("{")
    await node.start()
    await DevicePlugin("a").register(node)
    await run_pod(node, "gpu", 1)
    await node.create(pod_object("plain"))
    assert [(await node.pod(name))["status"]["phase"] for name in ("gpu", "plain")] == ["Pending", "Running"]
    assert (node.config.root_dir / "plugin-allocations.json").read_text() == "{"


async def test_a_pod_waits_for_a_plugin_that_hangs_and_fails_when_it_is_rejected(node, plugin):
    plugin.failures["Allocate"] = CallFailed("DeadlineExceeded", "timeout")
    await run_pod(node, "web", 1)
    assert await node.reasons() == ["FailedAllocateDevices"]
    plugin.failures["Allocate"] = CallFailed("Unknown", "no such device")
    await node.advance(5)
    status = (await node.pod())["status"]
    assert (status["phase"], status["reason"]) == ("Failed", "UnexpectedAdmissionError")


@pytest.mark.parametrize("restarts_agent", [False, True])
@pytest.mark.parametrize(("needs_pre_start", "away_s", "restarts"), [(False, 1, 1), (True, 1, 0), (False, 301, 0)])
async def test_a_container_restarts_without_its_plugin_unless_it_needs_it(
    needs_pre_start, away_s, restarts, restarts_agent
):
    async with fake_node() as node:
        plugin = await DevicePlugin("a", needs_pre_start=needs_pre_start).register(node)
        await run_pod(node, "web", 1)
        plugin.die()
        if restarts_agent:
            await node.stop()
            await node.start()
        await node.advance(away_s)
        node.runtime.exit(node.runtime.running("web").id, 1)
        await node.advance(15)
        assert (await node.container())["restartCount"] == restarts


async def test_a_slow_allocation_is_awaited_except_by_a_deleted_pod(node, plugin):
    plugin.durations_s["Allocate"] = 100
    await run_pod(node, "gone", 1)
    await node.client.delete(POD, "gone", "default")
    await node.advance(3)
    assert not (await node.client.list(POD)).items
    await run_pod(node, "web", 1)
    await node.advance(31)
    assert await node.reasons() == ["FailedAllocateDevices"]
    await node.advance(70)
    assert gpus_of(node, "web") == "c"
