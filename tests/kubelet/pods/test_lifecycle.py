"""Upstream's "Pod Lifecycle": failed init containers, sidecars, and sandboxes that die."""

from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.client.interface import Disconnected
from kajitori.kubelet.pods.actions import RemoveSandbox, StopSandbox
from kajitori.kubelet.pods.lifecycle import _remove_dead_containers
from tests.support.kubelet.scenarios import container, events_of
from tools.harness.fakes.node import pod_object


async def break_sandbox(node):
    newest = list(node.runtime.boxes)[-1]
    node.runtime.boxes[newest] = replace(node.runtime.boxes[newest], ready=False)
    await node.advance(60)


async def test_a_failed_init_container_fails_a_pod_that_never_restarts(node):
    await node.create(pod_object(restartPolicy="Never", initContainers=[container("init")]))
    node.runtime.exit(node.runtime.running("init").id, 1)
    await node.advance(5)
    assert (await node.pod())["status"]["phase"] == "Failed"
    assert [each.name for each in node.runtime.found.values()] == ["init"]
    assert not any(each.ready for each in node.runtime.boxes.values())


async def test_containers_move_to_a_new_sandbox_and_old_ones_do_not_pile_up(node):
    await node.create(pod_object())
    for restarts in (1, 2, 3):
        await break_sandbox(node)
        assert node.runtime.running("main").sandbox_id == list(node.runtime.boxes)[-1]
        assert (await node.container())["restartCount"] == restarts
    assert [each.attempt for each in node.runtime.boxes.values()] == [2, 3]
    assert "SandboxChanged: Pod sandbox changed, it will be killed and re-created." in await events_of(node, "Normal")


async def test_a_pod_that_never_restarts_gets_no_second_sandbox(node):
    await node.create(pod_object(restartPolicy="Never", initContainers=[container("init")]))
    await break_sandbox(node)
    assert ((await node.pod())["status"]["phase"], len(node.runtime.sandbox_configs)) == ("Failed", 1)


async def test_containers_wait_for_the_startup_probe_of_a_sidecar(node):
    probe = {"exec": {"command": ["true"]}, "initialDelaySeconds": 20}
    await node.create(pod_object(initContainers=[container("proxy", restartPolicy="Always", startupProbe=probe)]))
    await node.advance(19)
    assert (await node.container())["state"] == {"waiting": {"reason": "PodInitializing"}}
    await node.advance(15)
    assert node.runtime.running("main")


@pytest.mark.parametrize("path", ["/etc/hosts", "/etc/hosts/"])
async def test_a_volume_at_etc_hosts_replaces_the_managed_file(node, tmp_path, monkeypatch, path):
    monkeypatch.setattr(node.runtime, "create_container", create := AsyncMock(wraps=node.runtime.create_container))
    await node.create(
        pod_object(
            containers=[container(volumeMounts=[{"name": "v", "mountPath": path}])],
            volumes=[{"name": "v", "hostPath": {"path": str(tmp_path)}}],
        )
    )
    assert [each.host_path for each in create.call_args.args[1].mounts if "hosts" in each.container_path] == [
        str(tmp_path)
    ]


async def test_a_container_is_probed_only_while_it_runs(node):
    probed = container(readinessProbe={"exec": {"command": ["check"]}, "periodSeconds": 1})
    await node.create(pod_object(containers=[probed, container("other")], restartPolicy="Never"))
    await node.advance(3)
    node.runtime.exit(node.runtime.running("main").id, 0)
    await node.advance(1)
    probes = len(node.runtime.done("exec"))
    await node.advance(10)
    assert len(node.runtime.done("exec")) == probes > 0


async def test_a_node_selector_is_enforced_even_if_the_node_cannot_be_read_again(node, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(node.client, "get", AsyncMock(side_effect=Disconnected("lost")))
        await node.create(pod_object(nodeSelector={"disk": "ssd"}))
    assert ((await node.pod())["status"].get("reason"), node.runtime.found) == ("NodeAffinity", {})


async def test_a_pod_that_never_restarts_ends_with_its_sandbox_even_if_a_container_has_not_run(node):
    await node.create(pod_object(restartPolicy="Never", initContainers=[container("init")]))
    node.runtime.exit(node.runtime.running("init").id, 0)
    await break_sandbox(node)
    assert ((await node.pod())["status"]["phase"], len(node.runtime.sandbox_configs)) == ("Failed", 1)


async def test_init_containers_run_one_after_the_other(node):
    await node.create(pod_object(initContainers=[container(name) for name in "abc"]))
    for name in "abc":
        assert [each.name for each in node.runtime.found.values()][-1] == name
        node.runtime.exit(node.runtime.running(name).id, 0)
        await node.advance(2)
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_only_the_newest_sandbox_may_run():
    boxes = [Mock(id=name, ready=ready) for name, ready in (("new", True), ("running", True), ("stopped", False))]
    _remove_dead_containers(Mock(sandboxes=boxes, containers={}), plan := Mock(actions=[]))
    assert plan.actions == [StopSandbox("running"), RemoveSandbox("stopped")]
