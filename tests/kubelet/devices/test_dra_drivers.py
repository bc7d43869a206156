"""Claims on a node with a DRA driver."""

import json
from dataclasses import replace
from unittest.mock import Mock

import pytest

from kajitori.api.kinds.core import EVENT, POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_SLICE
from kajitori.api.objects.resource_claims import as_consumer
from kajitori.kubelet.devices.api import dra_pb2
from kajitori.kubelet.devices.dra_claims import DraClaims
from kajitori.kubelet.devices.edits import DeviceProblem
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.runtime.interface import RuntimeVersion
from tests.support.devices import DRIVER, resource_claim, resource_slice, uses
from tests.support.kubelet.device_drivers import GPU, DraDriver, config_of, container
from tests.support.kubelet.scenarios import events_of
from tools.harness.fakes.node import NODE_NAME, FakeNode, fake_node, pod_object


class WithCdi(FakeNode):
    def __init__(self, plane, directory):
        super().__init__(plane, directory)
        self.config = replace(self.config, cdi_dir=directory)
        self.write_spec(env=["GPU=x"])

    def write_spec(self, **edits):
        spec = {"cdiVersion": "0.6.0", "kind": GPU, "devices": [{"name": "x", "containerEdits": edits}]}
        (self.config.cdi_dir / "gpu.json").write_text(json.dumps(spec))

    async def run_pods(self, *names, **spec):
        """Pods that share the claim `c`. Each has a container of its own name that uses it."""
        pods = []
        for name in names:
            containers = [container(name) | {"resources": {"claims": [{"name": "c"}]}}, container(f"{name}-other")]
            pods.append(await self.create(pod_object(name, containers=containers, **uses("c"), **spec)))
        result = {"request": "gpu", "driver": DRIVER, "pool": "a", "device": "x"}
        status = {"allocation": {"devices": {"results": [result]}}, "reservedFor": list(map(as_consumer, pods))}
        await self.plane.add(resource_claim("c") | {"status": status})
        await self.advance(3)

    async def remove(self, name):
        await self.client.delete(POD, name, "default")
        await self.advance(3)


@pytest.fixture
async def node():
    async with fake_node(WithCdi) as started:
        yield started


@pytest.fixture
async def driver(node):
    return await DraDriver().register(node)


async def test_a_shared_claim_is_prepared_for_the_first_pod_and_unprepared_after_the_last(node, driver):
    await node.run_pods("one", "two")
    assert dict(config_of(node, "two").env)["GPU"] == "x"
    assert "GPU" not in dict(config_of(node, "two-other").env)
    await node.remove("one")
    assert driver.calls == [("prepare", "c")]
    await node.remove("two")
    assert driver.calls == [("prepare", "c"), ("unprepare", "c")]


async def test_a_pod_is_not_finished_until_its_claim_is_unprepared(node, driver):
    await node.run_pods("web", restartPolicy="Never")
    driver.failures["NodeUnprepareResources"] = CallFailed("Internal", "busy")
    for name in ("web", "web-other"):
        node.runtime.exit(node.runtime.running(name).id, 0)
    await node.advance(10)
    assert (await node.pod())["status"]["phase"] == "Running"
    assert "FailedReleaseDevices" in await node.reasons()
    driver.failures.clear()
    await node.advance(30)
    assert (await node.pod())["status"]["phase"] == "Succeeded"


async def test_the_claim_of_a_pod_that_was_deleted_while_no_agent_ran_is_unprepared(node, driver):
    await node.run_pods("web")
    await node.stop()
    await node.client.delete(POD, "web", "default", grace_period_s=0)
    await node.client.delete(RESOURCE_CLAIM, "c", "default")
    node.runtime.boxes.clear()
    node.runtime.found.clear()
    await node.start()
    await driver.register(node)
    await node.advance(31)
    assert driver.calls == [("prepare", "c"), ("unprepare", "c")]


async def test_a_new_claim_waits_until_the_old_one_of_its_name_is_unprepared(node, driver):
    await node.run_pods("old")
    uid = (await node.client.get(RESOURCE_CLAIM, "c", "default"))["metadata"]["uid"]
    driver.failures["NodeUnprepareResources"] = CallFailed("Internal", "busy")
    await node.client.delete(POD, "old", "default", grace_period_s=0)
    await node.client.delete(RESOURCE_CLAIM, "c", "default")
    await node.run_pods("web")
    assert "FailedPrepareDynamicResources" in await node.reasons()
    messages = "".join(event["message"] for event in (await node.client.list(EVENT, "default")).items)
    assert f"old ResourceClaim with same name c and different UID {uid} still exists" in messages
    assert (await node.pod())["status"]["phase"] == "Pending"
    driver.failures.clear()
    await node.advance(30)
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_a_container_restarts_with_its_device_after_the_agent_has_restarted(node, driver):
    await node.run_pods("web")
    await node.stop()
    await node.start()
    node.runtime.exit(node.runtime.running("web").id, 1)
    await node.advance(15)
    assert (config_of(node, "web").attempt, dict(config_of(node, "web").env)["GPU"]) == (1, "x")


async def test_health_is_shown_until_the_report_expires(node, driver):
    async def health():
        (status,) = (await node.container())["allocatedResourcesStatus"]
        assert status["name"] == "claim:c"
        return status["resources"]

    await node.run_pods("web")
    driver.report(2, "too hot")
    await node.advance(29)
    assert await health() == [{"resourceID": f"{GPU}=x", "health": "Unhealthy", "message": "too hot"}]
    await node.advance(2)
    assert await health() == [{"resourceID": f"{GPU}=x", "health": "Unknown"}]


async def test_slices_survive_an_update_of_their_driver_but_not_its_death(node, driver):
    await node.plane.add(resource_slice(NODE_NAME, "x"))
    await node.kubelet.devices.drivers.deregister(driver.plugin)
    await node.advance(20)
    new = await DraDriver("new.sock").register(node)
    await node.advance(60)
    assert (await node.client.list(RESOURCE_SLICE)).items
    new.die()
    await node.advance(36)
    assert not (await node.client.list(RESOURCE_SLICE)).items


@pytest.mark.parametrize("version", ["1.6.20~ds1", "v2.1.0"])
async def test_hooks_are_left_to_a_runtime_that_has_cdi(node, driver, version):
    async def runtime_version():
        return RuntimeVersion("containerd", version)

    node.runtime.version = runtime_version
    node.write_spec(hooks=[{"hookName": "createContainer", "path": "/bin/true"}])
    await node.run_pods("web")
    if version.startswith("1.6"):
        assert "uses hooks, which needs containerd 1.7.2" in (await node.container())["state"]["waiting"]["message"]
    else:
        assert config_of(node, "web").cdi_devices == (f"{GPU}=x",)


@pytest.mark.parametrize(("error", "reason"), [("overheated", "overheated"), (None, "the driver returned no result")])
async def test_a_pod_does_not_start_without_the_drivers_success_for_its_claim(error, reason):
    async with fake_node(WithCdi) as node:
        driver = await DraDriver().register(node)
        driver.NodePrepareResources = lambda request: dra_pb2.PrepareResponse(
            claims={each.uid: {"error": error} for each in request.claims if error}
        )
        await node.run_pods("web")
        assert (await node.pod())["status"]["phase"] == "Pending"
        assert f"NodePrepareResources failed for ResourceClaim c: {reason}" in " ".join(await events_of(node))


@pytest.mark.parametrize("earlier", [{"drivers": ["other"]}, {"allocated": [["a", "y"]]}])
def test_a_claim_that_is_still_prepared_with_other_devices_is_not_reused(earlier):
    result = {"request": "gpu", "driver": DRIVER, "pool": "a", "device": "x"}
    claim = {
        "metadata": {"namespace": "n", "name": "c", "uid": "1"},
        "status": {"allocation": {"devices": {"results": [result]}}},
    }
    record = {"uid": "1", "drivers": [DRIVER], "allocated": [["a", "x"]], "pods": ["old"]} | earlier
    with pytest.raises(DeviceProblem, match="an earlier allocation of ResourceClaim c is still prepared"):
        DraClaims._with_pod(Mock(_checkpoint=Mock(entries={"n/c": record})), claim, "new")
