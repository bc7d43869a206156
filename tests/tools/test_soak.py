"""The soak in virtual time: rounds with new names leave no series, timers, tasks or table entries."""

import asyncio
from collections import Counter

import pytest

from kajitori.api.kinds.core import NODE, POD, RESOURCE_QUOTA
from kajitori.api.meta import name_of
from kajitori.testing.simulated import simulated_cluster
from tests.support.heap import count_entries
from tools.soak.manifests import CLUSTER_SCOPED, ROUND_SELECTOR, round_manifests, widget_manifest

ROUNDS = 3
LIMITED = {
    *("_Columns.of", "_Columns._by_domain", "TermIndex._terms", "TermIndex._by_anchor"),  # by TERMS_MAX
    "ChangeLog._rows",
    "VirtualClock._timers",  # it keeps cancelled ones
}
"""Tables that enforce a limit of their own, instead of being a `BoundedCache`."""


async def run_round(cluster, name):
    client = cluster.client
    await cluster.apply(round_manifests(name))
    await cluster.advance(20)
    await cluster.apply(widget_manifest(name))
    await client.create(NODE, {"metadata": {"name": name}})
    spec = {"nodeName": name, "containers": [{"name": "c", "image": "soak:1"}]}
    await client.create(POD, {"metadata": {"name": name}, "spec": spec}, name)
    watch = asyncio.ensure_future(anext(client.watch(POD, f"empty-{name}", resource_version="0")))
    await client.delete(NODE, name)
    await cluster.advance(60)
    watch.cancel()
    assert (await client.get(RESOURCE_QUOTA, name, name))["status"]["used"][f"count/widgets.{name}.example.com"] == "1"
    for resource in [each for each in cluster._server.registry if each.plural in CLUSTER_SCOPED]:
        for obj in (await client.list(resource, label_selector=ROUND_SELECTOR)).items:
            await client.delete(resource, name_of(obj))
    await cluster.advance(60)


async def count_after(cluster, numbers) -> Counter[str]:
    for number in numbers:
        await run_round(cluster, f"round-{number}")
    cluster.clock.step_wall_clock(8 * 3600)
    await cluster.advance(hours=2)  # events and the watch history expire
    _, _, metrics = await cluster.client.raw("GET", "/metrics")
    assert b"round-" not in metrics
    return count_entries([cluster, *asyncio.all_tasks()]) + Counter(tasks=len(asyncio.all_tasks()))


@pytest.mark.slow
async def test_deleted_objects_leave_nothing():
    async with simulated_cluster(2, 600) as cluster:
        before = await count_after(cluster, range(2))
        assert {"WatchCache._kinds", "Writes._informers", "ServerMetrics._series"} <= before.keys()
        growth = await count_after(cluster, range(2, 2 + ROUNDS)) - before
    assert {table: count for table, count in growth.items() if count >= ROUNDS and table not in LIMITED} == {}
