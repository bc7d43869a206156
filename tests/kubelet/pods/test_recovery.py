"""What a node frees, keeps and reports after a sandbox, an agent or a request has failed."""

from dataclasses import replace

import pytest

from kajitori.api.errors import ServiceUnavailable
from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_is
from kajitori.kubelet.runtime.interface import ContainerState
from tests.kubelet.pods.test_stops import change_image
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object


@pytest.mark.parametrize(("policy", "then"), [("Never", []), ("Always", [("run_sandbox", 1)])])
async def test_a_dead_sandbox_is_stopped_once_which_frees_its_address(node, policy, then):
    await node.create(pod_object(restartPolicy=policy))
    node.runtime.calls.clear()
    node.runtime.boxes["box-1"] = replace(node.runtime.boxes["box-1"], ready=False)
    await node.advance(15)
    await node.stop()
    await node.start()
    assert [call for call in node.runtime.calls if "sandbox" in call[0]] == [("stop_sandbox", "box-1"), *then]


async def test_a_new_agent_keeps_a_pod_ready_until_its_probe_has_failed_often_enough(node):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 10, "failureThreshold": 3}
    await node.create(pod_object(containers=[container(readinessProbe=probe)]))
    await node.advance(15)
    await node.stop()
    node.runtime.exec_codes["check"] = 1
    await node.start()
    assert condition_is(await node.pod(), "Ready")
    await node.advance(40)
    assert not condition_is(await node.pod(), "Ready")


async def test_a_pod_is_not_deleted_before_its_last_status_is_written(node, monkeypatch):
    async def reject(*_, **__):
        raise ServiceUnavailable("not now")

    await node.create(pod_object())
    with monkeypatch.context() as outage:
        outage.setattr(node.client, "patch", reject)
        await node.client.delete(POD, "web", "default")
        await node.advance(3)
        assert not node.runtime.boxes and await node.exists()
    await node.advance(30)
    assert not await node.exists()


@pytest.mark.parametrize("has_newer_exited", [False, True])
async def test_a_surplus_run_is_stopped_and_none_starts_beside_it(node, has_newer_exited):
    def running():
        return [each.attempt for each in node.runtime.found.values() if each.state is ContainerState.RUNNING]

    await node.create(pod_object())
    await node.stop()
    node.runtime.ignores_sigterm.add("main")
    node.runtime.found["newer"] = replace(node.runtime.running("main"), id="newer", attempt=1)
    if has_newer_exited:
        node.runtime.exit("newer", 1)
    await node.start()
    assert 0 in running() and 2 not in running()
    await node.advance(5)
    assert running() == [2 if has_newer_exited else 1]


async def test_a_removed_run_is_not_forgotten_because_an_older_one_is_listed(node):
    pod = await node.create(pod_object(restartPolicy="Never", containers=[container(), container("other")]))
    await change_image(node)
    del node.runtime.found[node.runtime.running("main").id]
    await node.advance(60)
    node.kubelet.workers[pod["metadata"]["uid"]].runtime_changed()
    await node.advance(60)
    assert node.runtime.done("start_container").count(("main",)) == 2
