"""The Secrets and ConfigMaps that are watched one by one."""

import asyncio

from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import ObjectKey
from kajitori.client.cache import Cache
from kajitori.network.sync.single_objects import SingleObjects, shared_out
from tools.harness.fakes.cluster import ControlPlane


def test_namespace_with_many_objects_does_not_starve_others() -> None:
    greedy = [ObjectKey("a", f"{number:03}") for number in range(300)]
    modest = [ObjectKey("b", "one"), ObjectKey("c", "one"), ObjectKey("c", "two")]
    found = shared_out([*greedy, *modest], 10)
    assert found == {*greedy[:7], *modest}


async def test_two_consumers_of_one_object_are_independent() -> None:
    """An Ingress and a Gateway may name the same Secret."""
    site, reported = ObjectKey("default", "site"), list[str]()

    async with ControlPlane() as plane:
        cache = Cache(plane.client, plane.clock)
        running = asyncio.ensure_future(cache.run())
        document = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "site", "namespace": "default"}}
        await plane.add({**document, "data": {"turn": "1"}})
        first = SingleObjects(cache, CONFIG_MAP, lambda *_: None)
        second = SingleObjects(cache, CONFIG_MAP, lambda _kind, found, _old: reported.append(found["data"]["turn"]))
        first.want([site])
        await plane.virtual.advance(1)
        second.want([site])
        assert reported == [], "nobody is told while he still computes what he wants"
        await plane.virtual.advance(1)
        first.want([])
        await plane.client.patch(CONFIG_MAP, "site", {"data": {"turn": "2"}}, "default")
        await plane.virtual.advance(1)
        assert reported == ["1", "2"]
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
