"""Pods with claims, through the scheduler and an API server."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_SLICE
from kajitori.api.meta import condition_of
from kajitori.api.objects.resource_claims import FINALIZER, allocated_devices, allocation_of, consumers_of
from kajitori.scheduler.configuration.document import configuration_of
from tests.support.devices import (
    DRIVER,
    attribute,
    device,
    device_class,
    request,
    resource_claim,
    resource_slice,
    uses,
    wanted,
)
from tests.support.scheduler.live import node, pod, running

GPU = "example.com/gpu"


async def claim_named(cluster, name):
    return await cluster.plane.client.get(RESOURCE_CLAIM, name, "default")


async def set_status(cluster, name, **status):
    await cluster.plane.client.patch(RESOURCE_CLAIM, name, {"status": status}, "default", subresource="status")
    await cluster.clock.advance(11)


async def message_of(cluster, name):
    return condition_of(await cluster.get(name), "PodScheduled")["message"]


def with_gpus(name, count):
    document = pod(name, "0")
    document["spec"]["containers"][0]["resources"] = {"limits": {GPU: str(count)}}
    return document


async def test_concurrent_pods_get_different_devices_and_the_last_waits_for_one():
    names = [f"p{number}" for number in range(5)]
    devices = [resource_slice(name, "x", "y") for name in "ab"]
    work = [each for name in names for each in (resource_claim(name), pod(name, "0", **uses(name)))]
    async with running(node("a"), node("b"), node("c"), device_class(), *devices, *work) as cluster:
        placed, held = await cluster.placed(), set()
        for name in names[:4]:
            claim = await claim_named(cluster, name)
            (result,) = allocated_devices(allocation_of(claim))
            assert result["pool"] == placed[name]
            assert [each["name"] for each in consumers_of(claim)] == [name]
            assert claim["metadata"]["finalizers"] == [FINALIZER]
            held.add((result["pool"], result["device"]))
        assert len(held) == 4
        await cluster.take_over()
        await cluster.clock.advance(11)
        assert "3 cannot allocate all claims" in await message_of(cluster, "p4")
        await set_status(cluster, "p0", allocation=None, reservedFor=None)
        assert await cluster.node_of("p4") == placed["p0"]


async def test_pods_that_share_a_claim_go_to_its_node():
    pods = [pod(f"p{number}", "0", **uses("shared")) for number in range(6)]
    async with running(node("a"), node("b"), device_class(), resource_claim("shared"), *pods) as cluster:
        await cluster.add(resource_slice("b", "x"), resource_slice("a", "x"))
        await cluster.clock.advance(20)
        assert set((await cluster.placed()).values()) in ({"a"}, {"b"})
        assert len(consumers_of(await claim_named(cluster, "shared"))) == 6


async def test_the_node_with_the_preferred_subrequest_wins():
    options = [{"name": size, **wanted(f'{attribute("size")} == "{size}"')} for size in ("large", "small")]
    slices = [resource_slice(name, device("x", {"size": "large" if name == "c" else "small"})) for name in "abcd"]
    claim = resource_claim("c", {"name": "gpu", "firstAvailable": options})
    async with running(*map(node, "abcd"), device_class(), *slices, claim, pod("p", **uses("c"))) as cluster:
        assert await cluster.node_of("p") == "c"


async def test_a_faulty_selector_fails_only_its_own_pod(caplog):
    claims = resource_claim("bad", request(selector=attribute("missing"))), resource_claim("good")
    pods = pod("bad", **uses("bad")), pod("good", **uses("good"))

    why = "claim default/bad: selector #0: CEL runtime error: no such key: missing"
    async with running(node("a"), device_class(), resource_slice("a", "x"), *claims, *pods) as cluster:
        assert await cluster.placed() == {"bad": "", "good": "a"}
        result = await message_of(cluster, "bad")
    assert result == f'running "DynamicResources" filter plugin: {why}'
    assert "Traceback" not in caplog.text


async def test_an_unused_claim_on_a_node_that_is_gone_is_allocated_again():
    elsewhere = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["gone"]}]}
    result = {"request": "gpu", "driver": DRIVER, "pool": "gone", "device": "x"}
    allocation = {"devices": {"results": [result]}, "nodeSelector": {"nodeSelectorTerms": [elsewhere]}}
    claim = resource_claim("c") | {"status": {"allocation": allocation}}
    async with running(node("a"), device_class(), resource_slice("a", "x"), claim, pod("p", **uses("c"))) as cluster:
        await cluster.clock.advance(5)
        assert await cluster.node_of("p") == "a"


@pytest.mark.parametrize(("outcome", "final"), [("Attached", "slow"), ("Broken", "plain"), ("", "plain")])
async def test_binding_waits_for_the_conditions_and_starts_over_after_a_failure_or_timeout(outcome, final):
    slow = device("slow", bindingConditions=["Attached"], bindingFailureConditions=["Broken"])
    objects = node("a"), device_class(), resource_slice("a", slow), resource_claim("c"), pod("p", **uses("c"))

    async with running(*objects) as cluster:
        await cluster.add(resource_slice("other", "plain", allNodes=True))
        await cluster.clock.advance(60)
        assert await cluster.node_of("p") == ""
        assert await cluster.events("BindingConditionsPending")
        assert (await cluster.get("p"))["status"]["nominatedNodeName"] == "a"
        if outcome:
            condition = {"type": outcome, "status": "True", "reason": "R", "message": ""}
            conditions = [condition | {"lastTransitionTime": "2030-01-01T00:00:00Z"}]
            report = {"driver": DRIVER, "pool": "a", "device": "slow", "conditions": conditions}
            await set_status(cluster, "c", devices=[report])
        else:
            await cluster.clock.advance(560)
        assert await cluster.node_of("p") == "a"
        assert allocated_devices(allocation_of(await claim_named(cluster, "c")))[0]["device"] == final


async def test_an_extended_resource_comes_from_a_class_where_no_device_plugin_has_it():
    plugin = node("plugin")
    plugin["status"]["allocatable"][GPU] = "1"
    async with running(plugin, node("a"), resource_slice("a", "x", "y"), with_gpus("two", 2)) as cluster:
        assert f"2 Insufficient {GPU}" in await message_of(cluster, "two")
        await cluster.add(device_class(extendedResourceName=GPU))
        await cluster.clock.advance(2)
        await cluster.add(with_gpus("one", 1), with_gpus("late", 1))
        assert await cluster.placed() == {"two": "a", "one": "plugin", "late": ""}
        (claim,) = (await cluster.plane.client.list(RESOURCE_CLAIM)).items
        assert len(allocated_devices(allocation_of(claim))) == 2
        assert (await cluster.get("two"))["status"]["extendedResourceClaimStatus"] == {
            "resourceClaimName": claim["metadata"]["name"],
            "requestMappings": [{"containerName": "c", "resourceName": GPU, "requestName": "container-0-request-0"}],
        }


async def test_the_claim_for_extended_resources_is_deleted_when_the_binding_fails():
    slow = device("slow", bindingConditions=["Attached"], bindingFailureConditions=["Broken"])
    objects = node("a"), device_class(extendedResourceName=GPU), resource_slice("a", slow), with_gpus("p", 1)
    async with running(*objects) as cluster:
        await cluster.add(resource_slice("other", "plain", allNodes=True))
        await cluster.clock.advance(620)
        (claim,) = (await cluster.plane.client.list(RESOURCE_CLAIM)).items
        assert allocated_devices(allocation_of(claim))[0]["device"] == "plain"
        bound = await cluster.plane.client.get(POD, "p", "default")
        assert bound["status"]["extendedResourceClaimStatus"]["resourceClaimName"] == claim["metadata"]["name"]


@pytest.mark.parametrize(("strategy", "expected"), [("MostAllocated", "bbaaa"), ("LeastAllocated", "aabaa")])
async def test_the_scoring_strategy_counts_the_devices_of_an_extended_resource(strategy, expected):
    """Node a has five devices of the class. Node b has two, and four of another model."""
    arguments = {"scoringStrategy": {"type": strategy, "resources": [{"name": GPU, "weight": 1}]}}
    document = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    document["profiles"] = [{"pluginConfig": [{"name": "NodeResourcesFit", "args": arguments}]}]
    gpus = [device(f"gpu-{number}", {"model": "new" if number < 5 else "old"}) for number in range(9)]
    slices = resource_slice("a", *gpus[:5]), resource_slice("b", *gpus[3:])
    new = device_class(extendedResourceName=GPU, selectors=wanted(f'{attribute("model")} == "new"')["selectors"])

    async with running(node("a"), node("b"), new, *slices, profiles=configuration_of(document).profiles) as cluster:
        for number in range(5):
            await cluster.add(with_gpus(f"p{number}", 1))
        result = "".join((await cluster.placed()).values())
    assert result == expected


async def test_a_changed_or_deleted_slice_counts_at_once():
    first = (resource_claim("p"), pod("p", "0", **uses("p")))
    async with running(node("a"), device_class(), old := resource_slice("a"), *first) as cluster:
        name, client = old["metadata"]["name"], cluster.plane.client
        assert not await cluster.node_of("p")
        await client.patch(RESOURCE_SLICE, name, {"spec": resource_slice("a", "x", "y")["spec"]})
        await cluster.clock.advance(2)
        await client.delete(RESOURCE_SLICE, name)
        await cluster.add(resource_claim("q"), pod("q", "0", **uses("q")))
        assert await cluster.placed() == {"p": "a", "q": ""}
