"""Pods end in an orderly way when the machine shuts down."""

import asyncio
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_is, condition_of
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.logind import announced
from kajitori.kubelet.node.shutdown import Shutdown
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from tests.support.doubles import running
from tools.harness.fakes.node import fake_node, pod_object

CONTAINERD = ContainerdConfig(root=Path("/r"), state=Path("/s"), cni_conf_dir=Path("/n"))
CONFIG = KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=Path("/k"), containerd=CONTAINERD)
STAGES = replace(CONFIG, shutdown_grace_s=30.0, shutdown_grace_critical_s=10.0).shutdown_stages


class Announced:
    """Announces the shutdowns that a test puts into `said`."""

    def __init__(self):
        self.said, self.steps = asyncio.Queue(), []

    async def delay(self, grace_s):
        self.steps.append(f"delay {grace_s:g}")

    async def release(self):
        self.steps.append("release")

    async def announcements(self):
        while True:
            yield await self.said.get()


async def test_critical_pods_stop_last_and_new_pods_are_rejected():
    async with fake_node() as node:
        node.runtime.ignores_sigterm |= {"main"}
        await node.create(pod_object("plain"))
        await node.create(pod_object("vital", priority=2_000_000_000, terminationGracePeriodSeconds=5))
        announced, kubelet = Announced(), node.kubelet
        shutdown = Shutdown(announced, node.clock, STAGES, kubelet.workers.values, kubelet._shutdown_changed)
        task = asyncio.create_task(shutdown.run())
        announced.said.put_nowait(True)
        await node.advance(1)
        found = await node.client.get(NODE, "node-a")
        assert condition_of(found, "Ready")["message"] == "node is shutting down"
        await node.create(pod_object("late"))
        assert (await node.pod("late"))["status"]["reason"] == "NodeShutdown"
        await node.advance(15)
        assert node.runtime.done("stop_container") == [("main", 20)]
        await node.advance(10)
        pod = await node.pod("plain")
        assert (pod["status"]["phase"], pod["status"]["reason"]) == ("Failed", "Terminated")
        assert condition_is(pod, "DisruptionTarget")
        assert node.runtime.done("stop_container") == [("main", 20), ("main", 5)]
        await node.advance(10)
        assert announced.steps == ["delay 30", "release"]
        announced.said.put_nowait(False)
        await node.advance(1)
        assert condition_is(await node.client.get(NODE, "node-a"), "Ready")
        assert announced.steps[-1] == "delay 30"
        task.cancel()


async def test_a_pod_that_waits_only_for_its_sidecar_keeps_its_success(node):
    node.runtime.ignores_sigterm.add("proxy")
    sidecar = {"name": "proxy", "image": "init:1", "restartPolicy": "Always"}
    await node.create(pod_object(restartPolicy="Never", initContainers=[sidecar]))
    node.runtime.exit(node.runtime.running("main").id, 0)
    await node.advance(1)
    announced = Announced()
    announced.said.put_nowait(True)
    async with running(Shutdown(announced, node.clock, STAGES, node.kubelet.workers.values, lambda _: None).run()):
        await node.advance(40)
    assert (await node.pod())["status"]["phase"] == "Succeeded"


def test_pods_stop_by_priority_if_configured():
    """Upstream's groups: a pod belongs to the highest one that its priority reaches, and to the first if it reaches
    none."""
    stages = replace(CONFIG, shutdown_grace_by_priority=((1000, 20.0), (10, 10.0), (100000, 5.0))).shutdown_stages
    shutdown = Shutdown(Announced(), VirtualClock(), stages, list, lambda begins: None)
    found = {priority: shutdown._stage_of({"spec": {"priority": priority}}) for priority in (0, 10, 999, 1000, 200000)}
    assert found == {0: 0, 10: 0, 999: 0, 1000: 1, 200000: 2}


def test_dbus_messages_are_parsed():
    signal = b'{"type":"signal","member":"PrepareForShutdown","payload":{"type":"b","data":[%s]}}'
    assert announced(signal % b"true") is True
    assert announced(signal % b"false") is False
    assert announced(b"Monitoring bus message stream.") is None


@pytest.mark.parametrize(("is_torn_down", "lasts_s"), [(True, 0), (False, 20)])
async def test_a_stage_ends_with_its_last_pod_or_at_its_limit(is_torn_down, lasts_s):
    clock, announced = VirtualClock(), Announced()
    worker = Mock(state=Mock(pod=pod_object(), torn_down=is_torn_down))
    shutdown, began_s, released_s = Shutdown(announced, clock, STAGES, lambda: [worker], Mock()), clock.monotonic(), []

    async def release():
        released_s.append(clock.monotonic() - began_s)

    announced.release = release
    async with running(shutdown.run()):
        announced.said.put_nowait(True)
        await clock.advance(60)
    assert (released_s, shutdown.is_near) == ([lasts_s], True)
