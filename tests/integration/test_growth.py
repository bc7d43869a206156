"""The workloads of a chart share a label. Another workload, a bare pod or a preemption must not visit them all."""

import asyncio
import cProfile

import pytest

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import NODE, POD, SERVICE
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import name_of
from kajitori.api.objects.pods import is_ready
from kajitori.testing import simulated_cluster


def pod_spec(cpu, **more):
    return {"containers": [{"name": "app", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}], **more}


async def install(cluster, name):
    labels = {"app.kubernetes.io/instance": "shop", "app.kubernetes.io/name": name}
    spec = {"selector": {"matchLabels": labels}}
    budget = {"metadata": {"name": name}, "spec": spec | {"maxUnavailable": 1}}
    await cluster.client.create(POD_DISRUPTION_BUDGET, budget, "default")
    service = {"metadata": {"name": name}, "spec": {"selector": labels, "ports": [{"port": 80}]}}
    await cluster.client.create(SERVICE, service, "default")
    template = {"metadata": {"labels": labels}, "spec": pod_spec("10m", nodeSelector={"pool": "chart"})}
    deployment = {"metadata": {"name": name}, "spec": spec | {"template": template}}
    await cluster.client.create(DEPLOYMENT, deployment, "default")


async def preempt(cluster, name):
    """Both pods need the whole spare node. The second is deleted afterwards."""
    for each, more in ((f"{name}-low", {}), (name, {"priorityClassName": "system-cluster-critical"})):
        spec = pod_spec("3", nodeSelector={"pool": "spare"}, **more)
        await cluster.client.create(POD, {"metadata": {"name": each, "labels": {"a": "b"}}, "spec": spec}, "default")
        await cluster.advance(5)
        assert is_ready(await cluster.client.get(POD, each, "default"))
    await cluster.client.delete(POD, name, "default")
    await cluster.advance(5)


async def count_calls_beside(workloads):
    async with simulated_cluster(nodes=2, heartbeat_s=600) as cluster:
        for node, pool in zip((await cluster.client.list(NODE)).items, ("chart", "spare"), strict=True):
            await cluster.client.patch(NODE, name_of(node), {"metadata": {"labels": {"pool": pool}}})
        for number in range(workloads):
            await install(cluster, f"app-{number}")
        await preempt(cluster, "first")  # builds the indexes
        with cProfile.Profile() as profile:
            await install(cluster, "last")
            await preempt(cluster, "second")
        budgets = (await cluster.client.list(POD_DISRUPTION_BUDGET)).items
        assert [each["status"]["disruptionsAllowed"] for each in budgets] == [1] * (workloads + 1)
        return sum(each.callcount for each in profile.getstats())


@pytest.mark.unsampled
def test_the_number_of_function_calls_does_not_grow_with_the_workloads():
    many, few = (asyncio.run(count_calls_beside(workloads)) for workloads in (100, 5))
    assert many < 1.08 * few
