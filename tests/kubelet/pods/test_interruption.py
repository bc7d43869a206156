"""A stop of the node never turns unfinished work into a success, and never repeats finished work."""

from dataclasses import replace

import pytest

from kajitori.api.kinds.apps import REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_is, name_of
from kajitori.controllers.job.controller import JobController
from kajitori.controllers.replicaset import ReplicaSetController
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.statefulset.controller import StatefulSetController
from kajitori.kubelet.node.container_shutdown import ShutdownProgress, StoppingNode, shut_down_containers
from kajitori.kubelet.pods.stop_notes import note_power_off
from kajitori.kubelet.runtime.containerd_config import tasks_directory
from tests.support.doubles import running, write_files
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object

CONTROLLERS = (JobController, ReplicaSetController, StatefulSetController)
OWNERS = {"Job": JOB, "ReplicaSet": REPLICA_SET, "StatefulSet": STATEFUL_SET}
IGNORE = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}


def lose_sandboxes(node):
    node.runtime.boxes = {key: replace(box, ready=False) for key, box in node.runtime.boxes.items()}


def exit_on_sigterm(node, code):
    async def stop(container_id, _grace_s):
        node.runtime.exit(container_id, code)

    node.runtime.stop_container = stop


async def down(node, code):
    """Also Ctrl-C, and a shutdown by systemd. containerd has not yet deleted the tasks of finished containers."""
    write_files(tasks_directory(node.config.containerd), dict.fromkeys([*node.runtime.found, *node.runtime.boxes], ""))
    exit_on_sigterm(node, code)
    await shut_down_containers([StoppingNode(node.config, node.runtime)], node.clock, 30, ShutdownProgress())
    lose_sandboxes(node)


async def down_twice(node, code):
    await down(node, code)
    await node.clock.advance(1)
    await down(node, code)


async def power_failure(node, code):
    for container_id in (await node.runtime.alive()).keys() & node.runtime.found.keys():
        node.runtime.exit(container_id, code, "Unknown")
    lose_sandboxes(node)


async def down_at_once(node, code):
    """Also a second Ctrl-C."""
    note_power_off(node.config, await node.runtime.alive())
    await power_failure(node, code)


WAYS = [(down, 0), (down, 143), (down_twice, 0), (down_at_once, 255), (power_failure, 255)]


async def create(node, owner, policy):
    """Returns the pod's name."""
    pod = pod_object(restartPolicy=policy)
    if owner is None:
        return name_of(await node.create(pod))
    spec = {"template": {"metadata": {"labels": {"app": "a"}}, "spec": pod["spec"]}}
    if owner != "Job":
        spec["selector"] = {"matchLabels": {"app": "a"}}
    elif policy == "Never":
        spec |= {"backoffLimit": 0, "podFailurePolicy": {"rules": [IGNORE]}}
    await node.client.create(OWNERS[owner], {"metadata": {"name": "a", "namespace": "default"}, "spec": spec})
    await node.advance(3)
    (pod,) = (await node.client.list(POD, "default")).items
    return name_of(pod)


@pytest.mark.sweep
@pytest.mark.parametrize(("way", "code"), WAYS)
@pytest.mark.parametrize(
    ("owner", "policy", "finished_with", "phase", "is_disrupted", "runs", "job_end"),
    [
        (None, "Always", None, "Running", False, 2, ""),
        (None, "OnFailure", None, "Running", False, 2, ""),
        (None, "Never", None, "Failed", True, 1, ""),
        ("ReplicaSet", "Always", None, "Running", False, 2, ""),
        ("StatefulSet", "Always", None, "Running", False, 2, ""),
        ("Job", "OnFailure", None, "Running", False, 2, ""),
        ("Job", "Never", None, "Failed", True, 2, ""),
        ("Job", "OnFailure", 0, "Succeeded", False, 1, "Complete"),
        ("Job", "Never", 0, "Succeeded", False, 1, "Complete"),
        ("Job", "Never", 1, "Failed", False, 1, "Failed"),
    ],
)
async def test_the_result_after_a_stop(
    node, way, code, owner, policy, finished_with, phase, is_disrupted, runs, job_end
):
    async with running(ControllerManager(node.client, node.clock, CONTROLLERS).run()):
        name = await create(node, owner, policy)
        await node.stop()
        if finished_with is not None:
            node.runtime.exit(node.runtime.running("main").id, finished_with)
        await node.clock.advance(0.01)
        await way(node, code)
        await node.start()
        await node.advance(15)
    pod = await node.pod(name)
    assert (pod["status"]["phase"], condition_is(pod, "DisruptionTarget")) == (phase, is_disrupted)
    assert len(node.runtime.done("start_container")) == runs
    jobs = (await node.client.list(JOB, "default")).items
    assert "".join(end for job in jobs for end in ("Complete", "Failed") if condition_is(job, end)) == job_end


async def restart(node):
    await node.clock.advance(0.01)
    await down(node, 0)
    await node.start()
    return (await node.pod())["status"]


async def test_kubectl_does_not_show_an_interrupted_pod_as_completed(node):
    await node.create(pod_object(restartPolicy="Never"))
    await node.stop()
    assert (await restart(node))["containerStatuses"][0]["state"]["terminated"]["reason"] == "Terminated"


async def test_a_sidecar_that_is_interrupted_after_the_work_does_not_fail_the_pod(node):
    await node.create(pod_object(restartPolicy="Never", initContainers=[container("proxy", restartPolicy="Always")]))
    await node.stop()
    node.runtime.exit(node.runtime.running("main").id, 0)
    assert (await restart(node))["phase"] == "Succeeded"


@pytest.mark.parametrize("has_finished", [False, True])
async def test_a_stop_before_the_main_container_is_a_disruption(node, has_finished):
    await node.create(pod_object(restartPolicy="Never", initContainers=[container("init")]))
    await node.stop()
    if has_finished:
        node.runtime.exit(node.runtime.running("init").id, 0)
    status = await restart(node)
    assert status["phase"] == "Failed" and condition_is({"status": status}, "DisruptionTarget")
    assert node.runtime.done("start_container") == [("init",)]


async def test_a_pod_that_is_deleted_while_its_node_is_stopped_does_not_succeed(node):
    pod = pod_object(restartPolicy="OnFailure")
    pod["metadata"]["finalizers"] = ["example.com/count"]
    await node.create(pod)
    await node.stop()
    await node.client.delete(POD, "web", "default")
    assert (await restart(node))["phase"] == "Failed"


async def test_a_lost_sandbox_is_neither_a_success_nor_a_disruption(node):
    await node.create(pod_object(restartPolicy="Never"))
    exit_on_sigterm(node, 0)
    lose_sandboxes(node)
    await node.advance(15)
    pod = await node.pod()
    assert pod["status"]["phase"] == "Failed" and not condition_is(pod, "DisruptionTarget")
