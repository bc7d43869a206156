"""Resizes that have to wait for capacity on the node, and the order in which they get it."""

from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_of
from kajitori.api.objects.pods import amount
from kajitori.client.interface import PatchType
from kajitori.kubelet.runtime.labels import POD_NAME
from tools.harness.fakes.node import fake_node, pod_object


def sized(milli, *, limited=True):
    amounts = {"cpu": f"{milli}m", "memory": "16Mi"}
    resources = {"requests": amounts, "limits": amounts} if limited else {"requests": amounts}
    return [{"name": "main", "image": "app:1", "resources": resources}]


async def resize(node, name, milli):
    wanted = {"name": "main", "resources": sized(milli, limited=name != "burstable")[0]["resources"]}
    patch = {"spec": {"containers": [wanted]}}
    await node.client.patch(POD, name, patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.clock.advance(2)


async def waiting(node):
    pods = (await node.client.list(POD, "default")).items
    pending = {pod["metadata"]["name"]: condition_of(pod, "PodResizePending") for pod in pods}
    return {name: condition["reason"] for name, condition in pending.items() if condition}


async def test_deferred_resize_holds_only_its_allocation_and_priority_goes_first():
    async with fake_node() as node:
        whole = amount("cpu", node.kubelet._allocatable()["cpu"])
        large, small = whole * 2 // 3, whole // 16
        await node.create(pod_object("large", containers=sized(large)))
        await node.create(pod_object("burstable", containers=sized(small, limited=False)))
        await node.create(pod_object("guaranteed", containers=sized(small)))
        await node.create(pod_object("important", containers=sized(small), priority=1000))
        for name in ("burstable", "guaranteed", "important"):
            await resize(node, name, large)
        assert await waiting(node) == dict.fromkeys(("burstable", "guaranteed", "important"), "Deferred")
        for gone, left in (("large", {"burstable", "guaranteed"}), ("important", {"burstable"})):
            await node.client.delete(POD, gone, "default", grace_period_s=0)
            await node.clock.advance(5)
            assert set(await waiting(node)) == left
        await resize(node, "guaranteed", small)
        assert await waiting(node) == {}


async def test_critical_pod_resize_preempts_others():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(pod_object("large", containers=sized(large)))
        await node.create(pod_object("small", containers=sized(large // 8)))
        await node.create(pod_object("critical", containers=sized(large // 8), priority=2_000_000_000))
        await resize(node, "critical", large)
        await node.clock.advance(10)
        assert await waiting(node) == {}
        phases = {name: (await node.pod(name))["status"]["phase"] for name in ("large", "small", "critical")}
        assert phases == {"large": "Failed", "small": "Running", "critical": "Running"}
        assert (await node.reasons()).count("Preempting") == 1


async def test_pod_deleted_from_the_api_frees_its_resources_immediately():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(pod_object("old", containers=sized(large)))
        await node.client.delete(POD, "old", "default", grace_period_s=0)
        await node.create(pod_object("new", containers=sized(large)))
        assert (await node.pod("new"))["status"]["phase"] == "Running"


async def add_cpu(node, milli):
    """A resize that adds a request and a limit for CPU to a container that had only memory."""
    amounts = {"cpu": f"{milli}m", "memory": "16Mi"}
    wanted = {"name": "main", "resources": {"requests": amounts, "limits": {"cpu": f"{milli}m"}}}
    patch = {"spec": {"containers": [wanted]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.clock.advance(2)


def with_memory_only():
    resources = {"requests": {"memory": "16Mi"}}
    return pod_object(containers=[{"name": "main", "image": "app:1", "resources": resources}])


async def test_deferred_resize_reserves_nothing_for_an_added_request():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(with_memory_only())
        await node.create(pod_object("large", containers=sized(large)))
        await add_cpu(node, large)
        assert await waiting(node) == {"web": "Deferred"}
        status = (await node.pod())["status"]
        assert status["containerStatuses"][0]["allocatedResources"] == {"memory": "16Mi"}
        assert status["containerStatuses"][0]["resources"] == {"requests": {"memory": "16Mi"}}
        assert status["allocatedResources"] == {"memory": "16Mi"}
        await node.create(pod_object("small", containers=sized(large // 3)))
        assert (await node.pod("small"))["status"]["phase"] == "Running"


async def test_container_started_during_a_deferred_resize_gets_the_allocated_resources():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(with_memory_only())
        await node.create(pod_object("large", containers=sized(large)))
        await add_cpu(node, large)
        first = next(record for record in node.runtime.found.values() if record.labels[POD_NAME] == "web")
        node.runtime.exit(first.id, 1)
        await node.clock.advance(15)
        second = next(c for key, c in node.runtime.configs.items() if c.labels[POD_NAME] == "web" and c.attempt == 1)
        assert second.resources.cpu_quota == 0
        await node.client.delete(POD, "large", "default", grace_period_s=0)
        await node.clock.advance(5)
        assert await waiting(node) == {}
        assert [call[0] for call in node.runtime.done("update_resources")] == ["main"]


async def test_deferred_resize_survives_an_agent_restart():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(with_memory_only())
        await node.create(pod_object("large", containers=sized(large)))
        await add_cpu(node, large)
        await node.stop()
        await node.start()
        await node.clock.advance(5)
        assert await waiting(node) == {"web": "Deferred"}
        assert (await node.container())["allocatedResources"] == {"memory": "16Mi"}
        assert node.runtime.done("update_resources") == []
        await node.client.delete(POD, "large", "default", grace_period_s=0)
        await node.clock.advance(5)
        assert await waiting(node) == {}
        assert (await node.container())["allocatedResources"]["cpu"] == f"{large}m"


async def test_resize_requested_while_the_agent_was_down_is_deferred_too():
    async with fake_node() as node:
        large = amount("cpu", node.kubelet._allocatable()["cpu"]) * 2 // 3
        await node.create(pod_object("large", containers=sized(large)))
        await node.create(pod_object("small", containers=sized(large // 8)))
        await node.stop()
        await resize(node, "small", large)
        await node.start()
        await node.clock.advance(5)
        assert await waiting(node) == {"small": "Deferred"}
        assert (await node.reasons()).count("ResizeDeferred") == 1
        assert node.runtime.done("update_resources") == []
        await node.client.delete(POD, "large", "default", grace_period_s=0)
        await node.clock.advance(5)
        assert await waiting(node) == {}
        assert len(node.runtime.done("update_resources")) == 1
