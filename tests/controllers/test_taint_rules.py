"""DeviceTaintRules in a whole cluster: scheduling, eviction and the rule's condition."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import DEVICE_TAINT_RULE
from kajitori.api.meta import name_of
from kajitori.api.times import timestamp
from kajitori.testing.simulated import simulated_cluster
from tests.support.devices import DRIVER, device_class, request, resource_claim, resource_slice, uses

HOT = {"key": "hot", "effect": "NoExecute"}


@pytest.fixture
async def cluster():
    async with simulated_cluster(1, 600, "DRADeviceTaintRules=true") as cluster:
        await cluster.apply([device_class(), resource_slice("simulated-1", "a", "b")])
        yield cluster


async def add_pod(cluster, name, *tolerations):
    spec = {"containers": [{"name": "a", "image": "a"}], **uses(name)}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
    await cluster.apply([resource_claim(name, request(tolerations=list(tolerations))), pod])
    await cluster.advance(2)


async def add_rule(cluster, name, effect, **spec):
    await cluster.client.create(
        DEVICE_TAINT_RULE, {"metadata": {"name": name}, "spec": {"taint": HOT | {"effect": effect}, **spec}}
    )
    await cluster.advance(1)


async def running(cluster):
    return [name_of(pod) for pod in (await cluster.client.list(POD)).items if pod["status"]["phase"] == "Running"]


async def report(cluster):
    (condition,) = (await cluster.client.get(DEVICE_TAINT_RULE, "rule"))["status"]["conditions"]
    return condition["status"], condition["reason"], condition["message"]


async def test_a_selected_device_is_not_allocated_until_the_rule_is_deleted(cluster):
    await add_rule(cluster, "selects-nothing", "NoSchedule")
    await add_rule(cluster, "rule", "NoSchedule", deviceSelector={"driver": DRIVER, "device": "a"})
    for name in ("first", "second"):
        await add_pod(cluster, name)
    assert await running(cluster) == ["first"]
    await cluster.client.delete(DEVICE_TAINT_RULE, "rule")
    await cluster.advance(15)
    assert await running(cluster) == ["first", "second"]


async def test_a_rule_previews_its_effect_and_then_reports_the_evictions(cluster):
    await add_pod(cluster, "intolerant")
    await add_pod(cluster, "patient", HOT | {"operator": "Exists", "tolerationSeconds": 60})
    await add_rule(cluster, "rule", "None", deviceSelector={})
    _, reason, message = await report(cluster)
    assert reason == "NoEffect" and message.startswith(
        "2 published devices selected. 2 allocated devices selected. 2 pods would be evicted in 1 namespace"
    )
    await cluster.advance(100)
    rule = await cluster.client.patch(DEVICE_TAINT_RULE, "rule", {"spec": {"taint": HOT}})
    assert rule["spec"]["taint"]["timeAdded"] == timestamp(cluster.clock.now())
    await cluster.advance(30)
    assert await running(cluster) == ["patient"]
    progress = "1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the controller."
    assert await report(cluster) == ("True", "PodsPendingEviction", progress)
    await cluster.advance(45)
    assert await running(cluster) == []
    assert await report(cluster) == ("False", "Completed", "2 pods evicted since starting the controller.")
