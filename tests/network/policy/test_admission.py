"""No container starts before its policies are known, except those that policies cannot concern."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.policy.controller import PolicyController


@pytest.mark.parametrize(
    ("source", "spec", "waits"),
    [("api", {}, True), (None, {}, True), ("file", {}, False), ("api", {"hostNetwork": True}, False)],
)
async def test_without_an_api_server_only_static_and_host_network_pods_start(source, spec, waits):
    clock = VirtualClock()
    pod = {
        "metadata": {"namespace": "shop", "annotations": {"kubernetes.io/config.source": source} if source else {}},
        "spec": spec,
    }
    task = asyncio.create_task(PolicyController("n", AsyncMock(), clock).admit(pod, ["10.0.0.1"]))
    await clock.advance(9)
    assert task.done() is not waits
    await clock.advance(1)
    assert bool(task.result()) is waits


@pytest.mark.parametrize(("containers", "waits"), [([], True), ([{"containerID": "containerd://1"}], False)])
async def test_only_a_new_pod_waits_for_an_api_server_that_hangs(containers, waits):
    async def hang(*_):
        await clock.sleep(1e6)

    clock = VirtualClock()
    controller = PolicyController("n", Mock(list=hang), clock)
    controller._policies = Mock(synced=AsyncMock(), list=Mock(return_value=[]))
    pod = {"metadata": {"namespace": "shop"}, "spec": {}, "status": {"containerStatuses": containers}}
    task = asyncio.create_task(controller.admit(pod, ["10.0.0.1"]))
    await clock.advance(10)
    assert bool(task.result()) is waits
