"""Resizes of a pod that runs, on a fake runtime and virtual time."""

import json

import pytest

from kajitori.api.kinds.core import EVENT, POD
from kajitori.api.meta import condition_is, condition_of
from kajitori.client.interface import PatchType
from kajitori.kubelet.pods.resize_message import resize_message
from kajitori.kubelet.runtime.interface import ContainerUsage
from tools.harness.fakes.node import pod_object

ONE = {"cpu": "100m"}


def sized(cpu, memory="64Mi", **more):
    amounts = {"cpu": cpu, "memory": memory}
    return [{"name": "main", "image": "app:1", "resources": {"requests": amounts, "limits": amounts}, **more}]


async def resize(node, cpu, memory="64Mi"):
    amounts = {"cpu": cpu, "memory": memory}
    containers = [{"name": "main", "resources": {"requests": amounts, "limits": amounts}}]
    await node.client.patch(
        POD,
        "web",
        {"spec": {"containers": containers}},
        "default",
        patch_type=PatchType.STRATEGIC,
        subresource="resize",
    )
    await node.settle()


async def test_running_container_is_resized_without_a_restart(node):
    await node.create(pod_object(containers=sized("100m")))
    await resize(node, "200m")
    status = await node.container()
    assert node.runtime.done("update_resources") == [("main", 20_000, 64 * 1024**2)]
    assert status["resources"]["limits"]["cpu"] == status["allocatedResources"]["cpu"] == "200m"
    assert status["restartCount"] == 0


async def test_a_resize_restarts_where_the_policy_says_so(node):
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    await node.create(pod_object(containers=sized("100m", resizePolicy=policy)))
    await resize(node, "100m", "128Mi")
    status = await node.container()
    assert (status["restartCount"], status["resources"]["limits"]["memory"]) == (1, "128Mi")


async def test_a_container_without_a_limit_restarts_for_a_new_one_of_its_pod(node):
    def whole(memory):
        return {name: {"cpu": "200m", "memory": memory} for name in ("limits", "requests")}

    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    container = {"name": "main", "image": "app:1", "resizePolicy": policy}
    await node.create(pod_object(containers=[container], resources=whole("64Mi")))
    patch = {"spec": {"resources": whole("128Mi")}}
    await node.client.patch(POD, "web", patch, "default", subresource="resize")
    await node.advance(2)
    assert (await node.container())["restartCount"] == 1


async def test_a_resize_is_in_progress_until_its_container_has_restarted(node):
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    node.runtime.ignores_sigterm = {"main"}
    await node.create(pod_object(containers=sized("100m", resizePolicy=policy), terminationGracePeriodSeconds=5))
    await resize(node, "100m", "128Mi")
    assert condition_is(await node.pod(), "PodResizeInProgress")
    await node.advance(6)
    assert condition_of(await node.pod(), "PodResizeInProgress") is None
    assert (await node.container())["restartCount"] == 1


async def test_pod_cgroup_grows_before_a_container_restarts_with_more(node):
    (node.config.cgroup_root / "cpu").mkdir(parents=True)
    policy = [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]
    start, quotas = node.runtime.start_container, []

    async def noting(container_id):
        quotas.extend(path.read_text() for path in node.config.cgroup_root.rglob("pod*/cpu.cfs_quota_us"))
        await start(container_id)

    node.runtime.start_container = noting
    await node.create(pod_object(containers=sized("100m", resizePolicy=policy)))
    await resize(node, "200m")
    assert quotas == ["10000", "20000"]


async def test_resize_that_does_not_fit_is_pending(node):
    await node.create(pod_object(containers=sized("100m")))
    await resize(node, "100000")
    condition = condition_of(await node.pod(), "PodResizePending")
    assert (condition["reason"], condition["observedGeneration"]) == ("Deferred", 2)
    assert (await node.container())["allocatedResources"]["cpu"] == "100m"
    await node.advance(30)
    assert condition_of(await node.pod(), "PodResizePending") == condition
    await resize(node, "100m")
    assert condition_of(await node.pod(), "PodResizePending") is None
    assert await reported(node) == [("ResizeDeferred", "Pod resize OutOfcpu", 2)]


async def reported(node):
    """The events about resizes: reason, first words, and generation."""
    await node.reasons()
    events = (await node.client.list(EVENT, "default")).items
    about = [event for event in events if event["reason"].startswith("Resize")]
    split = [(event["reason"], *event["message"].split(": ", 1)) for event in about]
    return sorted((reason, words, json.loads(shown)["generation"]) for reason, words, shown in split)


async def test_resize_steps_are_reported_as_events(node):
    await node.create(pod_object(containers=sized("100m")))
    assert await reported(node) == []
    await resize(node, "200m")
    steps = [("ResizeCompleted", "Pod resize completed", 2), ("ResizeStarted", "Pod resize started", 2)]
    assert await reported(node) == steps
    patch = {"spec": {"containers": [{"name": "main", "image": "app:2"}]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC)
    await node.advance(60)
    assert await reported(node) == steps


def test_an_event_shows_the_resources_that_a_resize_asks_for():
    amounts = {"memory": "64Mi", "cpu": "1"}
    pod = pod_object(containers=[{"name": "main", "resources": {"requests": amounts}}, {"name": "other"}])
    assert resize_message("error", pod, 3, "too full") == (
        'Pod resize error: {"containers":[{"name":"main","resources":{"requests":{"cpu":"1","memory":"64Mi"}}},'
        '{"name":"other","resources":{}}],"generation":3,"error":"too full"}'
    )


async def test_memory_is_not_lowered_below_what_is_in_use(node):
    await node.create(pod_object(containers=sized("100m")))
    (container_id,) = node.runtime.found
    node.runtime.used = [ContainerUsage(container_id=container_id, timestamp_s=0.0, memory_usage_bytes=40 * 1024**2)]
    await resize(node, "100m", "32Mi")
    condition = condition_of(await node.pod(), "PodResizeInProgress")
    assert condition["reason"] == "Error"
    over = "memory limit (33554432) below current usage (41943040)"
    both = f'[attempting to set pod {over}, attempting to set container "main" {over}]'
    assert condition["message"] == f"cannot decrease memory limits: {both}"
    assert node.runtime.done("update_resources") == []
    node.runtime.used = []
    await node.advance(5)
    assert condition_of(await node.pod(), "PodResizeInProgress") is None
    assert node.runtime.done("update_resources") == [("main", 10_000, 32 * 1024**2)]


@pytest.mark.parametrize("is_reported", [False, True])
async def test_restarted_agent_repeats_only_unreported_resizes(node, is_reported):
    await node.create(pod_object(containers=sized("100m")))
    if not is_reported:
        await node.stop()
    await resize(node, "200m", "32Mi")
    if is_reported:
        await node.stop()
    (container_id,) = node.runtime.found
    full = ContainerUsage(container_id=container_id, timestamp_s=0.0, memory_usage_bytes=32 * 1024**2)
    node.runtime.used = [full]
    await node.start()
    await node.advance(5)
    condition = condition_of(await node.pod(), "PodResizeInProgress")
    assert (condition is None) is is_reported
    assert (await node.container())["resources"]["limits"]["memory"] == ("32Mi" if is_reported else "64Mi")
    node.runtime.used = []
    await node.advance(30)
    assert node.runtime.done("update_resources") == [("main", 20_000, 32 * 1024**2)]


async def test_limits_of_the_whole_pod_are_resized_for_the_containers_that_have_none(node):
    whole = {"limits": {"cpu": "100m", "memory": "64Mi"}, "requests": {"cpu": "100m", "memory": "64Mi"}}
    await node.create(pod_object(resources=whole))
    status = (await node.pod())["status"]
    assert status["allocatedResources"] == status["resources"]["limits"] == {"cpu": "100m", "memory": "64Mi"}
    more = {"limits": {"cpu": "200m"}, "requests": {"cpu": "200m"}}
    patch = {"spec": {"resources": more}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.settle()
    assert node.runtime.done("update_resources") == [("main", 20_000, 64 * 1024**2)]
    assert (await node.pod())["status"]["resources"]["limits"]["cpu"] == "200m"


async def test_a_pod_gets_its_first_own_limits_by_a_resize(node):
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "resources": {"requests": ONE}}]))
    patch = {"spec": {"resources": {"limits": {"cpu": "200m"}, "requests": ONE}}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.settle()
    assert node.runtime.done("update_resources") == [("main", 20_000, 0)]
    assert condition_of(await node.pod(), "PodResizeInProgress") is None


@pytest.mark.parametrize("of_whole", [True, False])
async def test_a_pod_shows_its_old_limits_until_the_new_ones_are_in_force(node, of_whole):
    def amounts(memory):
        return {"resources": {"limits": {"memory": memory}, "requests": {"memory": memory}}}

    def spec(memory):
        mine, of_pod = ({}, amounts(memory)) if of_whole else (amounts(memory), {})
        return {"containers": [{"name": "main", "image": "app:1", **mine}], **of_pod}

    await node.create(pod_object(**spec("64Mi")))
    (container_id,) = node.runtime.found
    node.runtime.used = [ContainerUsage(container_id=container_id, timestamp_s=0.0, memory_usage_bytes=40 * 1024**2)]
    patch = {"spec": spec("32Mi")}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.settle()
    status = (await node.pod())["status"]
    assert condition_of(await node.pod(), "PodResizeInProgress")["reason"] == "Error"
    assert status["allocatedResources"] == {"memory": "32Mi"}
    assert status["resources"] == amounts("64Mi")["resources"]
    node.runtime.used = []
    await node.advance(5)
    assert (await node.pod())["status"]["resources"] == amounts("32Mi")["resources"]
