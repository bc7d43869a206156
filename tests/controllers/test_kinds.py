"""The kinds that the controllers follow, from both forms of discovery."""

import asyncio

import orjson
import pytest

from kajitori.api import Resource
from kajitori.api.kinds.core import CONFIG_MAP, SECRET
from kajitori.api.meta import ObjectKey
from kajitori.api.shapes import definition, version
from kajitori.client.cache import Cache
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.kinds import Kinds
from kajitori.testing import simulated_cluster
from kajitori.testing.cluster import ControlPlane


class Plain:
    """A client of a server that has only the older form of discovery."""

    def __init__(self, client):
        self._client = client

    def __getattr__(self, name):
        return getattr(self._client, name)

    async def raw(self, method, path, body=b"", headers=None):
        return await self._client.raw(method, path, body, {"accept": "application/json"})


async def kinds_of(client, clock) -> Kinds:
    cache = Cache(client, clock)
    running = asyncio.ensure_future(cache.run())
    kinds = Kinds(client, cache.informer, cache, clock)
    refreshing = asyncio.ensure_future(kinds.refresh())
    while not refreshing.done():
        await clock.advance(1)
    await refreshing
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    return kinds


def test_legacy_and_aggregated_discovery_agree() -> None:
    async def read() -> tuple[Kinds, Kinds]:
        async with ControlPlane() as plane:
            return await kinds_of(plane.client, plane.clock), await kinds_of(Plain(plane.client), plane.clock)

    two_requests, one_each = asyncio.run(read())
    assert {r.qualified_name for r in two_requests} == {r.qualified_name for r in one_each}
    assert {"pods", "deployments.apps", "leases.coordination.k8s.io"} <= {r.qualified_name for r in two_requests}
    assert two_requests.by_group_kind("autoscaling", "HorizontalPodAutoscaler").version == "v2"
    assert one_each.by_group_kind("autoscaling", "HorizontalPodAutoscaler").version == "v2"


async def silent_group(method, path, body=b"", headers=None):
    """The discovery document of a group whose server behind ours responded before, but no longer does."""
    widget = {
        "resource": "widgets",
        "responseKind": {"group": "example.com", "version": "v1", "kind": "Widget"},
        "scope": "Namespaced",
        "verbs": ["delete", "list", "watch"],
    }
    version = {"version": "v1", "resources": [widget], "freshness": "Stale"}
    items = [{"metadata": {"name": "example.com"}, "versions": [version]}] if path == "/apis" else []
    return 200, {}, orjson.dumps({"kind": "APIGroupDiscoveryList", "items": items})


def test_unresponsive_group_counts_as_failed_and_keeps_its_kinds(loops) -> None:
    loops.api.raw = silent_group
    kinds = asyncio.run(kinds_of(loops.api, loops.clock))
    assert kinds.failed == {"example.com/v1": "stale GroupVersion discovery: example.com/v1"}
    assert [r.plural for r in kinds] == ["widgets"]
    assert kinds.by_kind("example.com/v1", "Widget").namespaced


def test_other_tasks_run_while_cached_objects_are_replayed(monkeypatch) -> None:
    """The smaller kind goes first, and an object that is deleted meanwhile is not reported as added afterwards."""
    monkeypatch.setattr("kajitori.controllers.kinds.REPLAYED_AT_ONCE", 1)
    seen = []

    async def scenario() -> None:
        async with ControlPlane() as plane:
            for resource, names in ((CONFIG_MAP, "abcd"), (SECRET, "s")):
                for name in names:
                    await plane.client.create(resource, {"metadata": {"name": name}}, "default")
            cache = Cache(plane.client, plane.clock)
            maps, _ = cache.informer(CONFIG_MAP), cache.informer(SECRET)
            running = asyncio.ensure_future(cache.run())
            await cache.synced()

            def note(resource, kind, obj, _old) -> None:
                if resource in (CONFIG_MAP, SECRET) and obj["metadata"]["namespace"] == "default":
                    seen.append(f"{kind} {obj['metadata']['name']}")
                    if seen[-1] == "ADDED a":
                        asyncio.get_running_loop().call_soon(maps._remove, ObjectKey("default", "c"), None)

            kinds = Kinds(plane.client, cache.informer, cache, plane.clock)
            kinds.subscribe(note)
            await kinds.refresh()
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)

    asyncio.run(scenario())
    assert seen == ["ADDED s", "ADDED a", "DELETED c", "ADDED b", "ADDED d"]


def test_failed_discovery_is_retried_with_backoff(loops) -> None:
    reads = 0

    async def raw(*_, **__):
        nonlocal reads
        reads += 1
        return 503, {}, b""

    async def scenario() -> None:
        await loops.settle(1200)

    loops.api.raw = raw
    loops.run([DiscoveryController], scenario)
    assert 10 < reads <= 80


@pytest.mark.anyio
async def test_garbage_collection_follows_a_crd_to_its_next_version():
    old, new = (Resource(group="example.com", version=each, kind="Part", plural="parts") for each in ("v1", "v2"))
    first, second = (version(old, each, {"type": "object", "properties": {}}, []) for each in ("v1", "v2"))
    async with simulated_cluster(1) as cluster:
        await cluster.apply(definition(old, [first], {}))
        for name in ("collected", "kept"):
            owner = await cluster.client.create(CONFIG_MAP, {"metadata": {"name": name}}, "default")
            reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": owner["metadata"]["uid"]}
            await cluster.apply(
                {
                    "apiVersion": old.api_version,
                    "kind": "Part",
                    "metadata": {"name": name, "ownerReferences": [reference]},
                }
            )
        await cluster.advance(5)
        await cluster.apply(definition(old, [first | {"served": False}, second], {}))
        await cluster.advance(5)
        await cluster.client.delete(CONFIG_MAP, "collected", "default")
        await cluster.advance(5)
        assert [each["metadata"]["name"] for each in (await cluster.client.list(new)).items] == ["kept"]
