"""The node remembers why it has stopped a container, also when another agent sees the exit."""

from dataclasses import replace

import pytest

from kajitori.api.kinds.core import POD
from kajitori.client.interface import PatchType
from kajitori.kubelet.pods.state import PodEnd
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object

FAILS = {"exec": {"command": ["check"]}, "initialDelaySeconds": 5, "periodSeconds": 1, "failureThreshold": 1}


async def fail_probe(node):
    node.runtime.exec_codes["check"] = 1
    await node.advance(6)
    node.runtime.exec_codes.clear()


async def change_image(node, field="containers", name="main"):
    patch = {"spec": {field: [{"name": name, "image": "init:1"}]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC)
    await node.advance(1)


async def resize(node):
    patch = {"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "20m"}}}]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.advance(1)


async def lose_sandbox(node):
    node.runtime.boxes = {key: replace(box, ready=False) for key, box in node.runtime.boxes.items()}
    await node.advance(11)


RESIZED_BY_RESTART = {
    "resources": {"requests": {"cpu": "10m"}},
    "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}],
}


@pytest.mark.sweep
@pytest.mark.parametrize("agent_restarts", [False, True])
@pytest.mark.parametrize(
    ("stop", "fields", "policy", "phase"),
    [
        (fail_probe, {"livenessProbe": FAILS}, "OnFailure", "Running"),
        (fail_probe, {"startupProbe": FAILS}, "OnFailure", "Running"),
        (fail_probe, {"livenessProbe": FAILS, "restartPolicy": "OnFailure"}, "Never", "Running"),
        (fail_probe, {"livenessProbe": FAILS}, "Never", "Succeeded"),
        (change_image, {}, "OnFailure", "Running"),
        (change_image, {}, "Never", "Running"),
        (resize, RESIZED_BY_RESTART, "OnFailure", "Running"),
        (lose_sandbox, {}, "OnFailure", "Running"),
    ],
)
async def test_an_exit_with_0_after_sigterm_is_no_success(node, stop, fields, policy, phase, agent_restarts):
    node.runtime.ignores_sigterm.add("main")
    await node.create(
        pod_object(restartPolicy=policy, containers=[container(**fields)], terminationGracePeriodSeconds=99)
    )
    first = node.runtime.running("main")
    await stop(node)
    assert node.runtime.done("stop_container")
    if agent_restarts:
        await node.stop()
    node.runtime.exit(first.id, 0)
    if agent_restarts:
        await node.start()
    await node.advance(20)
    assert (await node.pod())["status"]["phase"] == phase
    assert ("running" in (await node.container())["state"]) == (phase == "Running")


async def test_the_next_run_may_succeed(node):
    await node.create(pod_object(restartPolicy="OnFailure", containers=[container(livenessProbe=FAILS)]))
    await fail_probe(node)
    node.runtime.exit(node.runtime.running("main").id, 0)
    await node.advance(20)
    assert ((await node.pod())["status"]["phase"], (await node.container())["restartCount"]) == ("Succeeded", 1)


async def test_the_next_agent_completes_a_stop(node):
    node.runtime.ignores_sigterm.add("main")
    await node.create(pod_object(containers=[container(livenessProbe=FAILS)]))
    await fail_probe(node)
    await node.stop()
    await node.start()
    await node.advance(35)
    assert (await node.container())["restartCount"] == 1


async def test_an_eviction_outlasts_the_agent(node):
    node.runtime.ignores_sigterm.add("main")
    pod = await node.create(pod_object(restartPolicy="OnFailure"))
    node.kubelet.workers[pod["metadata"]["uid"]].stop(PodEnd("Evicted", "no room"))
    await node.advance(1)
    await node.stop()
    node.runtime.exit(node.runtime.running("main").id, 0)
    await node.start()
    status = (await node.pod())["status"]
    assert (status["phase"], status["reason"]) == ("Failed", "Evicted")


async def test_a_pod_that_has_succeeded_is_not_marked_by_a_later_shutdown(node):
    node.runtime.ends_at_once["main"] = 0
    pod = await node.create(pod_object(restartPolicy="Never"))
    before = (await node.pod())["status"]
    node.kubelet.workers[pod["metadata"]["uid"]].stop(PodEnd("Terminated", "shutdown"))
    await node.advance(1)
    assert (await node.pod())["status"] == before


@pytest.mark.parametrize("text", ["", "[]", '{"containers": {"a": "new reason"}, "pod": null}'])
async def test_unreadable_notes_do_not_disturb_a_pod(node, text):
    pod = await node.create(pod_object())
    await node.stop()
    (node.config.pod_dir(pod["metadata"]["uid"]) / "stops.json").write_text(text)
    await node.start()
    node.runtime.exit(node.runtime.running("main").id, 1)
    await node.advance(2)
    assert (await node.container())["restartCount"] == 1


async def test_a_failed_liveness_probe_is_not_repeated_during_the_stop(node):
    hooked = container(livenessProbe=FAILS, lifecycle={"preStop": {"sleep": {"seconds": 20}}})
    node.runtime.exec_codes["check"] = 1
    await node.create(pod_object(containers=[hooked]))
    await node.advance(20)
    assert node.runtime.done("exec") == [("check",)]


async def test_a_running_init_container_keeps_its_old_image(node):
    await node.create(pod_object(initContainers=[container("init")]))
    await change_image(node, "initContainers", "init")
    await node.advance(60)
    assert (node.runtime.done("stop_container"), node.runtime.done("start_container")) == ([], [("init",)])


async def test_after_a_restart_of_all_containers_each_shows_why_it_ended(node):
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]
    asking = container(restartPolicy="Never", restartPolicyRules=rules)
    await node.create(pod_object(restartPolicy="Never", containers=[asking, container("other")]))
    node.runtime.exit(node.runtime.running("main").id, 42)
    await node.advance(5)
    ends = [each["lastState"]["terminated"] for each in (await node.pod())["status"]["containerStatuses"]]
    assert [(each["exitCode"], each["reason"]) for each in ends] == [(137, "RestartingAllContainers")] * 2


async def test_a_container_that_will_not_run_again_is_terminated_after_its_hook_has_failed(node):
    node.runtime.exec_codes["hook"] = 1
    hooked = container(lifecycle={"postStart": {"exec": {"command": ["hook"]}}})
    await node.create(pod_object(restartPolicy="Never", containers=[hooked, container("other")]))
    await node.advance(5)
    assert (await node.container())["state"]["terminated"]["exitCode"] == 143
