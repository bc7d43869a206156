"""Containers that run again: after a crash, for another image, and all at once."""

import itertools
from dataclasses import replace

import pytest

from kajitori.api.kinds.core import POD, SERVICE
from kajitori.api.meta import condition_is, condition_of
from kajitori.client.interface import PatchType
from kajitori.kubelet.runtime.interface import ContainerState
from kajitori.kubelet.runtime.labels import POD_UID
from tools.harness.fakes.node import pod_object

pytestmark = pytest.mark.sweep


async def test_crashing_container_restarts_with_backoff(node):
    node.runtime.ends_at_once["main"] = 1
    began_s = node.clock.now()
    await node.create(pod_object())
    status = await node.container()
    assert status["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    assert status["state"]["waiting"]["message"].startswith("back-off 10s restarting failed container=main pod=web_")
    assert status["restartCount"] == 1
    starts = []
    for _ in range(200):
        before = len(node.runtime.done("start_container"))
        await node.advance(1)
        if len(node.runtime.done("start_container")) > before:
            starts.append(round(node.clock.now() - began_s))
    gaps = [later - earlier for earlier, later in itertools.pairwise(starts)]
    assert gaps == [20, 40, 80]
    assert "BackOff" in await node.reasons()


async def test_crash_loop_backoff_respects_the_configured_maximum(node):
    await node.stop()
    node.config = replace(node.config, restart_backoff_max_s=4.0)
    await node.start()
    await node.create(pod_object())
    for _ in range(4):
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(4.5)
        assert node.runtime.running("main")


async def test_at_most_one_dead_container_is_kept_beside_the_newest(node):
    await node.create(pod_object())
    for _ in range(4):
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(700)
    assert len(node.runtime.found) == 2


async def test_restart_policy_never_ends_the_pod(node):
    node.runtime.ends_at_once["main"] = 3
    await node.create(pod_object(restartPolicy="Never"))
    pod = await node.pod()
    assert pod["status"]["phase"] == "Failed"
    assert (await node.container())["state"]["terminated"]["exitCode"] == 3
    assert condition_of(pod, "Ready")["reason"] == "PodFailed"
    assert [box.ready for box in node.runtime.boxes.values()] == [False]


async def test_a_failing_liveness_probe_restarts_the_container(node):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 10, "failureThreshold": 3}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "livenessProbe": probe}]))
    node.runtime.exec_codes["check"] = 1
    await node.advance(20.5)
    assert (await node.container())["restartCount"] == 0
    await node.advance(10)
    await node.settle()
    assert (await node.container())["restartCount"] == 1
    assert {"Unhealthy", "Killing"} <= set(await node.reasons())


async def test_a_failing_post_start_hook_restarts_the_container(node):
    node.runtime.exec_codes["hook"] = 1
    hook = {"postStart": {"exec": {"command": ["hook"]}}}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "lifecycle": hook}]))
    assert "FailedPostStartHook" in await node.reasons()
    node.runtime.exec_codes["hook"] = 0
    await node.advance(30)
    assert condition_is(await node.pod(), "Ready")


async def test_lost_sandbox_is_recreated_with_its_containers(node):
    await node.create(pod_object())
    await node.runtime.stop_sandbox("box-1")
    await node.settle()
    await node.advance(1)
    assert (await node.pod())["status"]["podIP"] != "10.244.0.1"
    assert node.runtime.running("main").attempt == 1
    assert "SandboxChanged" in await node.reasons()


@pytest.mark.parametrize(("policy", "phase", "runs"), [("Always", "Running", 2), ("Never", "Failed", 1)])
async def test_container_missing_from_the_runtime_counts_as_terminated(node, policy, phase, runs):
    await node.create(pod_object(restartPolicy=policy))
    del node.runtime.found[node.runtime.running("main").id]
    await node.advance(60)
    pod, status = await node.pod(), await node.container()
    reported = status["state"].get("terminated") or status["lastState"]["terminated"]
    assert (pod["status"]["phase"], reported["reason"], reported["exitCode"]) == (
        phase,
        "ContainerStatusUnknown",
        137,
    )
    assert (len(node.runtime.done("create_container")), status["restartCount"]) == (runs, runs - 1)


@pytest.mark.parametrize(("policy", "runs"), [("Always", 2), ("Never", 1)])
async def test_container_removed_while_the_agent_was_down_counts_as_terminated(node, policy, runs):
    await node.create(pod_object(restartPolicy=policy))
    await node.stop()
    node.runtime.found.clear()
    node.runtime.boxes.clear()
    await node.start()
    await node.advance(60)
    assert len(node.runtime.done("create_container")) == runs


async def test_removed_finished_container_is_not_run_again(node):
    await node.create(pod_object(containers=[{"name": n, "image": "app:1"} for n in "ab"], restartPolicy="Never"))
    ended = node.runtime.running("a").id
    node.runtime.exit(ended, 3)
    await node.settle()
    del node.runtime.found[ended]
    node.runtime.exit(node.runtime.running("b").id, 0)
    await node.advance(60)
    assert (await node.pod())["status"]["phase"] == "Failed"
    assert (await node.container())["state"]["terminated"]["exitCode"] == 3
    assert len(node.runtime.done("start_container")) == 2


async def test_image_change_restarts_only_running_containers(node):
    containers = [{"name": name, "image": "app:1"} for name in ("a", "b")]
    await node.create(pod_object(containers=containers, restartPolicy="Never"))
    node.runtime.exit(node.runtime.running("a").id, 0)
    await node.settle()
    patch = {"spec": {"containers": [{"name": name, "image": "init:1"} for name in ("a", "b")]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC)
    await node.advance(5)
    assert node.runtime.done("create_container") == [("a",), ("b",), ("b",)]
    assert node.runtime.running("b").image.endswith("init:1")


async def set_image(node, image):
    patch = {"spec": {"containers": [{"name": "main", "image": image}]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC)
    await node.settle()


@pytest.mark.parametrize(
    ("image", "start_s", "more", "stays_ready"),
    [
        ("init:1", 5, {}, True),
        ("init:1", 15, {}, False),
        ("init:1", 5, {"readinessProbe": {"exec": {"command": ["ok"]}, "periodSeconds": 1}}, False),
        ("misspelt:1", 1, {}, False),
    ],
    ids=["quick", "slow", "probed", "failed"],
)
async def test_a_pod_stays_ready_through_a_quick_image_change(node, image, start_s, more, stays_ready):
    """Upstream's conformance test of a pod's life cycle reads the conditions just after it has changed the image."""
    node.runtime.reject["pull_image"] = "not found"
    hook = {"postStart": {"sleep": {"seconds": start_s}}}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "lifecycle": hook, **more}]))
    await node.advance(20)
    before = condition_of(await node.pod(), "Ready")
    assert before["status"] == "True"
    await set_image(node, image)
    assert condition_is(await node.pod(), "Ready") is (image == "init:1" and not more)
    await node.advance(20)
    after = condition_of(await node.pod(), "Ready")
    assert (after["lastTransitionTime"] == before["lastTransitionTime"]) is stays_ready
    status = await node.container()
    assert (status["ready"] and status["restartCount"] == 1) is (image == "init:1")


async def test_image_change_skips_the_crash_loop_backoff(node):
    node.runtime.ends_at_once["main"] = 1
    await node.create(pod_object())
    await node.advance(100)
    assert (await node.container())["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    node.runtime.ends_at_once.clear()
    await set_image(node, "init:1")
    assert (await node.container())["ready"]


async def test_image_change_skips_the_pull_backoff(node):
    node.runtime.reject["pull_image"] = "not found"
    await node.create(pod_object(containers=[{"name": "main", "image": "misspelt:1"}]))
    await node.advance(100)
    assert (await node.container())["state"]["waiting"]["reason"] == "ImagePullBackOff"
    await set_image(node, "app:1")
    assert (await node.container())["ready"]


async def test_a_container_in_an_unknown_state_is_stopped_before_another_starts(node):
    await node.create(pod_object())
    first = node.runtime.running("main")
    node.runtime.found[first.id] = replace(first, state=ContainerState.UNKNOWN)
    node.kubelet.workers[first.labels[POD_UID]].runtime_changed()
    await node.settle()
    assert [name for name, *_ in node.runtime.calls[-3:]] == [
        "stop_container",
        "create_container",
        "start_container",
    ]
    assert (await node.container())["lastState"]["terminated"]["exitCode"] == 255


async def test_a_rule_restarts_all_containers_in_place(node):
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]
    watcher = {"name": "watcher", "image": "app:1", "restartPolicy": "Never", "restartPolicyRules": rules}
    node.runtime.ends_at_once["prepare"] = 0
    await node.create(
        pod_object(
            containers=[{"name": "main", "image": "app:1"}, watcher],
            initContainers=[{"name": "prepare", "image": "init:1"}],
            restartPolicy="Never",
        )
    )
    ip = (await node.pod())["status"]["podIP"]
    node.runtime.exit(node.runtime.running("watcher").id, 42)
    await node.advance(3)
    pod = await node.pod()
    assert node.runtime.done("start_container") == [("prepare",), ("main",), ("watcher",)] * 2
    assert (pod["status"]["phase"], pod["status"]["podIP"]) == ("Running", ip)
    assert [status["restartCount"] for status in pod["status"]["containerStatuses"]] == [1, 1]
    assert (await node.container(index=1))["lastState"]["terminated"]["exitCode"] == 137
    assert pod["status"]["initContainerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 137
    node.runtime.exit(node.runtime.running("watcher").id, 42)
    await node.advance(5)
    assert len(node.runtime.done("start_container")) == 6
    await node.advance(10)
    assert len(node.runtime.done("start_container")) == 9


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_restart_of_all_containers_does_not_end_the_pod(node, is_interrupted):
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]
    watcher = {"name": "watcher", "image": "app:1", "restartPolicy": "Always", "restartPolicyRules": rules}
    node.runtime.ignores_sigterm = {"main"}
    await node.create(pod_object(initContainers=[watcher], restartPolicy="Never"))
    node.runtime.exit(node.runtime.running("watcher").id, 42)
    await node.advance(1)
    if is_interrupted:
        await node.stop()
        await node.start()
    await node.advance(10)
    assert (await node.pod())["status"]["phase"] == "Running"
    assert node.runtime.done("start_container") == [("watcher",), ("main",)] * 2


async def test_clock_set_back_delays_no_restart(node):
    node.runtime.ends_at_once["main"] = 1
    await node.create(pod_object(activeDeadlineSeconds=200))
    wall = node.clock.now
    node.clock.now = lambda: wall() - 3600
    starts = len(node.runtime.done("start_container"))
    await node.advance(25)
    assert len(node.runtime.done("start_container")) == starts + 1
    await node.advance(180)
    assert (await node.pod())["status"]["reason"] == "DeadlineExceeded"


async def test_active_deadline_counts_a_suspend(node):
    await node.create(pod_object(activeDeadlineSeconds=7200))
    for reason in (None, "DeadlineExceeded"):
        node.clock.step_wall_clock(4000)
        await node.advance(60)
        assert (await node.pod())["status"].get("reason") == reason


class LateServices:
    """A client whose lists of Services take a minute."""

    def __init__(self, node):
        self._client, self._clock = node.client, node.clock

    def __getattr__(self, name):
        return getattr(self._client, name)

    async def list(self, resource, *arguments, **options):
        if resource is SERVICE:
            await self._clock.sleep(60)
        return await self._client.list(resource, *arguments, **options)


async def test_agent_waiting_for_services_treats_no_pod_as_an_orphan(node):
    await node.create(pod_object())
    await node.stop()
    node.agents_client = LateServices(node)
    await node.start()
    await node.advance(65)
    assert node.runtime.done("stop_container") == []
    assert node.runtime.running("main") and (await node.pod())["status"]["phase"] == "Running"


async def test_the_container_that_restarts_all_is_removed_last(node):
    """An agent that starts in between learns from it that the restart must continue."""
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]
    watcher = {"name": "watcher", "image": "app:1", "restartPolicy": "Never", "restartPolicyRules": rules}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1"}, watcher]))
    node.runtime.exit(node.runtime.running("watcher").id, 42)
    await node.advance(3)
    assert [call[0] for call in node.runtime.done("remove_container")] == ["main", "watcher"]


async def test_a_restart_that_waits_for_a_volume_is_no_crash_loop(node, tmp_path):
    (data := tmp_path / "data").mkdir()
    volume = {"name": "data", "hostPath": {"path": str(data), "type": "Directory"}}
    container = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    await node.create(pod_object(containers=[container], volumes=[volume]))
    data.rmdir()
    node.runtime.exit(node.runtime.running("main").id, 1)
    for _ in range(8):
        await node.advance(5)
        assert (await node.container())["state"]["waiting"]["reason"] == "ContainerCreating"
    data.mkdir()
    await node.advance(15)
    assert node.runtime.running("main")
