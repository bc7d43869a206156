"""Watches: where they begin, how selections filter events, bookmarks, and slow watchers."""

import asyncio
import gc
import weakref
from urllib.parse import urlencode

import orjson
import pytest

from kajitori.api.errors import Expired, StatusError, Timeout
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, POD, SECRET
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Sink
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.watch_cache import broadcast
from kajitori.apiserver.watch_cache import kind_cache as kinds
from kajitori.client.cache import Cache
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.cluster import ControlPlane


class Peer(Sink):
    """The receiving end of a watch: a sink that can be slow."""

    def __init__(self):
        self.lines = []
        self.slow = False
        self.ended = False
        self.source = None

    @property
    def writable(self):
        return not self.slow

    def write(self, chunk):
        self.lines.append(orjson.loads(chunk))

    def end(self):
        self.ended = True

    def seen(self):
        return [(line["type"], line["object"]["metadata"].get("name")) for line in self.lines]


async def watch(plane, path, accept="application/json", **query):
    request = Request("GET", path, Query(urlencode({"watch": "1", **query})), {"accept": accept})
    response = await plane.server.respond(request, ADMIN)
    if response.source is None:
        raise StatusError.from_status(orjson.loads(response.body))
    peer = Peer()
    peer.source = response.source
    response.source.start(peer)
    return peer


MAPS = "/api/v1/namespaces/default/configmaps"


def config_map(name="a", namespace="default", labels=None):
    return {"metadata": {"name": name, "namespace": namespace, "labels": labels or {}}}


async def now(plane):
    return (await plane.client.list(CONFIG_MAP)).resource_version


async def test_events_after_a_revision_in_order(plane):
    since = await now(plane)
    await plane.client.create(CONFIG_MAP, config_map("a"))
    peer = await watch(plane, MAPS, resourceVersion=since)
    await plane.client.patch(CONFIG_MAP, "a", {"data": {"k": "v"}}, "default")
    await plane.client.create(CONFIG_MAP, config_map("b", "kube-system"))
    await plane.client.delete(CONFIG_MAP, "a", "default")
    await plane.settle()
    assert peer.seen() == [("ADDED", "a"), ("MODIFIED", "a"), ("DELETED", "a")]
    versions = [int(line["object"]["metadata"]["resourceVersion"]) for line in peer.lines]
    assert versions == sorted(set(versions)), "a deletion has a revision of its own"


async def test_watch_started_during_delivery_gets_the_event_once(plane):
    since = await now(plane)
    for name in ("a", "b"):
        await plane.client.create(CONFIG_MAP, config_map(name))
    while int(since) + 2 > plane.server.cache.revision:
        await asyncio.sleep(0)
    peers = [await watch(plane, MAPS, resourceVersion=version) for version in (since, "0")]
    await plane.settle()
    for peer in peers:
        assert peer.seen() == [("ADDED", "a"), ("ADDED", "b")]


@pytest.mark.parametrize("version", ["0", ""])
async def test_watch_without_a_revision_starts_with_existing_objects(plane, version):
    await plane.client.create(CONFIG_MAP, config_map("a"))
    await plane.settle()
    peer = await watch(plane, MAPS, **({"resourceVersion": version} if version else {}))
    assert peer.seen() == [("ADDED", "a")]
    await plane.client.create(CONFIG_MAP, config_map("b"))
    await plane.settle()
    assert peer.seen() == [("ADDED", "a"), ("ADDED", "b")]


async def test_a_streamed_list_ends_with_a_bookmark(plane):
    await plane.client.create(CONFIG_MAP, config_map("a"))
    options = {"sendInitialEvents": "true", "resourceVersionMatch": "NotOlderThan", "allowWatchBookmarks": "true"}
    peer = await watch(plane, MAPS, **options)
    assert peer.seen() == [("ADDED", "a"), ("BOOKMARK", None)]
    metadata = peer.lines[1]["object"]["metadata"]
    assert metadata["annotations"] == {"k8s.io/initial-events-end": "true"}
    assert int(metadata["resourceVersion"]) >= int(peer.lines[0]["object"]["metadata"]["resourceVersion"])


async def test_objects_enter_and_leave_a_label_selection(plane):
    peer = await watch(plane, MAPS, resourceVersion=await now(plane), labelSelector="on=yes")
    await plane.client.create(CONFIG_MAP, config_map("a"))
    for labels in ({"on": "yes"}, {"on": "yes", "more": "x"}, {"on": "no"}):
        await plane.client.patch(CONFIG_MAP, "a", {"metadata": {"labels": labels}}, "default")
    await plane.client.delete(CONFIG_MAP, "a", "default")
    await plane.settle()
    assert peer.seen() == [("ADDED", "a"), ("MODIFIED", "a"), ("DELETED", "a")]
    left = peer.lines[-1]["object"]["metadata"]
    assert left["labels"]["on"] == "yes", "a leaving object is shown as it was"
    assert int(left["resourceVersion"]) > int(peer.lines[-2]["object"]["metadata"]["resourceVersion"])


async def test_node_name_watch_sees_pods_added_and_deleted(plane):
    peer = await watch(plane, "/api/v1/pods", resourceVersion=await now(plane), fieldSelector="spec.nodeName=n1")
    for name, node in (("p", "n1"), ("q", "n2")):
        spec = {"containers": [{"name": "c", "image": "i"}], "nodeName": node}
        await plane.client.create(POD, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})
    await plane.client.delete(POD, "p", "default", grace_period_s=0)
    await plane.settle()
    assert peer.seen() == [("ADDED", "p"), ("MODIFIED", "p"), ("DELETED", "p")]


async def test_one_object_by_name(plane):
    by_field = await watch(plane, MAPS, resourceVersion=await now(plane), fieldSelector="metadata.name=b")
    by_old_path = await watch(plane, "/api/v1/watch/namespaces/default/configmaps/b", resourceVersion=await now(plane))
    for name in ("a", "b", "c"):
        await plane.client.create(CONFIG_MAP, config_map(name))
    await plane.settle()
    for peer in (by_field, by_old_path):
        assert peer.seen() == [("ADDED", "b")]


async def test_revision_before_the_history_returns_410(monkeypatch):
    monkeypatch.setattr(kinds, "HISTORY_EVENTS", 3)

    async with ControlPlane() as plane:
        since = await now(plane)
        for index in range(5):
            await plane.client.create(CONFIG_MAP, config_map(f"c{index}"))
        await plane.settle()
        peer = await watch(plane, MAPS, resourceVersion=since)
        assert [line["type"] for line in peer.lines] == ["ERROR"] and peer.ended
        status = peer.lines[0]["object"]
        assert (status["code"], status["reason"]) == (410, "Expired")
        assert status["message"].startswith(f"too old resource version: {since} (")
        with pytest.raises(Expired):
            await anext(plane.client.watch(CONFIG_MAP, "default", resource_version=since))


async def test_kinds_share_the_history_and_the_largest_gives_way(monkeypatch):
    monkeypatch.setattr(MemoryBudget, "history_max", 50_000)

    async with ControlPlane() as plane:
        cache, began = plane.server.cache, int(await now(plane))
        await plane.client.create(NAMESPACE, {"metadata": {"name": "quiet"}})
        for index in range(8):
            large = {"metadata": {"name": f"c{index}"}, "data": {"large": "x" * 10_000}}
            await plane.client.create((CONFIG_MAP, SECRET)[index % 2], large, "default")
        await plane.settle()
        assert (
            40_000 < sum(kind.history_bytes for kind in cache.kinds()) == plane.server.backend.budget.history < 50_000
        )
        assert len(cache.kind(NAMESPACE).since(began)) == 1


async def test_history_is_bounded_by_bytes(monkeypatch):
    monkeypatch.setattr(MemoryBudget, "history_max", 50_000)

    async with ControlPlane() as plane:
        revisions = [await now(plane)]
        for index in range(8):
            large = {**config_map(f"c{index}"), "data": {"large": "x" * 10_000}}
            revisions.append((await plane.client.create(CONFIG_MAP, large))["metadata"]["resourceVersion"])
        await plane.settle()
        early = await watch(plane, MAPS, resourceVersion=revisions[2])
        late = await watch(plane, MAPS, resourceVersion=revisions[5])
        assert [line["type"] for line in early.lines] == ["ERROR"]
        assert [line["type"] for line in late.lines] == ["ADDED"] * 3


async def test_a_watch_from_a_revision_that_comes_a_moment_later_waits_for_it(plane):
    next_one = int(await now(plane)) + 1
    opening = asyncio.create_task(watch(plane, MAPS, resourceVersion=str(next_one)))
    await plane.clock.advance(1)
    assert not opening.done()
    await plane.client.create(CONFIG_MAP, config_map("past"))
    await plane.client.create(CONFIG_MAP, config_map("new"))
    peer = await opening
    await plane.settle()
    assert peer.seen() == [("ADDED", "new")]


async def test_watch_from_an_unreachable_future_revision_must_relist(plane):
    newest = await now(plane)
    opening = asyncio.create_task(watch(plane, MAPS, resourceVersion="999999"))
    await plane.clock.advance(2.9)
    assert not opening.done()
    await plane.clock.advance(0.2)
    peer = await opening
    (line,) = peer.lines
    assert line["type"] == "ERROR" and peer.ended
    assert (line["object"]["code"], line["object"]["reason"]) == (410, "Expired")
    assert line["object"]["message"] == f"Timeout: Too large resource version: 999999, current: {newest}"


async def test_list_at_an_unreachable_future_revision_is_rejected(plane):
    newest = await now(plane)
    reading = asyncio.create_task(plane.client.list(CONFIG_MAP, "default", resource_version="999999"))
    await plane.clock.advance(3.1)
    with pytest.raises(Timeout) as caught:
        await reading
    assert caught.value.is_too_large and caught.value.details["retryAfterSeconds"] == 1
    assert caught.value.message == f"Timeout: Too large resource version: 999999, current: {newest}"


async def test_informer_recovers_from_a_replaced_datastore():
    """The API server restarts with an empty store, whose revisions are lower than those that the informer knows."""
    clock = VirtualClock()
    async with ControlPlane(clock) as before:
        for index in range(20):
            await before.client.create(CONFIG_MAP, config_map(f"c{index}"))
        door = Door(before)
        cache = Cache(door, clock)
        informer = cache.informer(CONFIG_MAP)
        running = asyncio.create_task(cache.run())
        await cache.synced()
        assert len(informer.list()) == 20
    async with ControlPlane(clock) as after:
        door.plane = after
        await after.client.create(CONFIG_MAP, config_map("new"))
        await clock.advance(30)
        assert [obj["metadata"]["name"] for obj in informer.list()] == ["new"]
        await after.client.create(CONFIG_MAP, config_map("newer"))
        await after.settle()
        assert len(informer.list()) == 2
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)


class Door:
    """A client of whichever control plane is running."""

    def __init__(self, plane):
        self.plane = plane

    def __getattr__(self, name):
        return getattr(self.plane.client, name)


async def test_bookmarks_are_sent_every_minute_on_request(plane):
    since = await now(plane)
    peer = await watch(plane, MAPS, resourceVersion=since, allowWatchBookmarks="true")
    other = await watch(plane, MAPS, resourceVersion=since)
    await plane.client.create(POD, pod_in("default"))
    await plane.clock.advance(121)
    assert peer.seen() == [("BOOKMARK", None)] * 2 and other.lines == []
    newest = peer.lines[-1]["object"]
    assert newest["kind"] == "ConfigMap" and int(newest["metadata"]["resourceVersion"]) > int(since)


async def test_final_bookmark_precedes_the_timeout(plane):
    since = await now(plane)
    asked, short, plain = [
        await watch(plane, MAPS, resourceVersion=since, **more)
        for more in (
            {"timeoutSeconds": "10", "allowWatchBookmarks": "true"},
            {"timeoutSeconds": "2", "allowWatchBookmarks": "true"},
            {"timeoutSeconds": "10"},
        )
    ]
    await plane.clock.advance(7.5)
    assert asked.lines == []
    await plane.client.create(POD, pod_in("default"))
    await plane.clock.advance(1)
    assert asked.seen() == [("BOOKMARK", None)] and not asked.ended
    assert int(asked.lines[0]["object"]["metadata"]["resourceVersion"]) > int(since)
    await plane.clock.advance(2)
    assert asked.ended and short.ended and plain.ended
    assert len(asked.lines) == 1 and short.lines == plain.lines == []


async def test_watch_ignores_continue_and_rejects_an_invalid_include_object(plane):
    peer = await watch(plane, MAPS, resourceVersion=await now(plane), **{"continue": "x"})
    assert not peer.ended
    table = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    for path in (MAPS, f"{MAPS}?watch=1"):
        status, _, body = await plane.client.raw(
            "GET", f"{path}{'&' if '?' in path else '?'}includeObject=none", b"", table
        )
        assert status == 400 and b"must be 'Metadata', 'Object', 'None', or empty" in body


def pod_in(namespace):
    return {
        "metadata": {"name": "p", "namespace": namespace},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }


async def test_a_watch_ends_when_its_time_is_up(plane):
    peer = await watch(plane, MAPS, resourceVersion=await now(plane), timeoutSeconds="30")
    await plane.clock.advance(29)
    assert not peer.ended
    await plane.clock.advance(2)
    assert peer.ended
    await plane.client.create(CONFIG_MAP, config_map())
    await plane.settle()
    assert peer.lines == []


async def test_a_slow_watcher_waits_and_then_catches_up(plane):
    peer = await watch(plane, MAPS, resourceVersion=await now(plane))
    peer.slow = True
    for index in range(5):
        await plane.client.create(CONFIG_MAP, config_map(f"c{index}"))
    await plane.settle()
    assert peer.lines == []
    peer.slow = False
    peer.source.resume()
    assert [name for _, name in peer.seen()] == [f"c{index}" for index in range(5)]


async def test_watcher_too_far_behind_gets_410_and_is_closed(monkeypatch):
    monkeypatch.setattr(broadcast, "LINES_MAX", 3)

    async with ControlPlane() as plane:
        peer = await watch(plane, MAPS, resourceVersion=await now(plane))
        peer.slow = True
        for index in range(6):
            await plane.client.create(CONFIG_MAP, config_map(f"c{index}"))
        await plane.settle()
        peer.slow = False
        peer.source.resume()
        assert [line["type"] for line in peer.lines] == ["ERROR"]
        assert peer.lines[0]["object"]["code"] == 410 and peer.ended


async def test_initial_events_respect_backpressure(plane):
    for index in range(4):
        await plane.client.create(CONFIG_MAP, config_map(f"c{index}"))
    await plane.settle()
    request = Request("GET", MAPS, Query("watch=1&resourceVersion=0"))
    source = (await plane.server.respond(request, ADMIN)).source
    peer = Peer()
    peer.slow = True
    source.start(peer)
    await plane.client.create(CONFIG_MAP, config_map("later"))
    await plane.settle()
    assert peer.lines == []
    peer.slow = False
    source.resume()
    assert [name for _, name in peer.seen()] == ["c0", "c1", "c2", "c3", "later"]


async def test_rows_of_a_table_can_be_watched(plane):
    accept = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
    peer = await watch(plane, MAPS, accept, resourceVersion=await now(plane))
    await plane.client.create(CONFIG_MAP, config_map("a"))
    await plane.client.create(CONFIG_MAP, config_map("b"))
    await plane.settle()
    assert [line["object"]["kind"] for line in peer.lines] == ["Table", "Table"]
    assert [line["object"]["rows"][0]["cells"][0] for line in peer.lines] == ["a", "b"]
    assert peer.lines[0]["object"]["columnDefinitions"] and not peer.lines[1]["object"]["columnDefinitions"]


async def test_cache_resync_after_a_lost_datastore_watch_emits_the_differences(plane):
    seen = []
    await plane.client.create(CONFIG_MAP, config_map("a"))
    await plane.client.create(CONFIG_MAP, config_map("b"))
    await plane.settle()
    plane.server.objects.subscribe(CONFIG_MAP, lambda type, obj: seen.append((type, obj["metadata"]["name"])))
    peer = await watch(plane, MAPS, resourceVersion=await now(plane))
    await plane.server.cache.close()
    await plane.client.delete(CONFIG_MAP, "a", "default")
    await plane.client.create(CONFIG_MAP, config_map("c"))
    seen.clear()
    await plane.server.cache._rebuild()
    assert sorted(seen) == [("ADDED", "c"), ("DELETED", "a")]
    assert [line["type"] for line in peer.lines] == ["ERROR"] and peer.ended


async def test_an_in_process_watch_gives_private_objects(plane):
    since = await now(plane)
    events = plane.client.watch(CONFIG_MAP, "default", resource_version=since)
    step = asyncio.ensure_future(anext(events))
    await plane.settle()
    await plane.client.create(CONFIG_MAP, config_map("a"))
    event = await step
    assert event.type == "ADDED" and event.object["metadata"]["name"] == "a"
    await events.aclose()
    assert plane.server.cache.kind(CONFIG_MAP).watchers() == []


async def test_subscribers_get_existing_objects_and_then_every_change(plane):
    await plane.client.create(CONFIG_MAP, config_map("a"))
    await plane.settle()
    seen = []
    stop = plane.server.objects.subscribe(CONFIG_MAP, lambda type, obj: seen.append((type, obj["metadata"]["name"])))
    await plane.client.create(CONFIG_MAP, config_map("b"))
    await plane.client.delete(CONFIG_MAP, "a", "default")
    await plane.settle()
    stop()
    await plane.client.create(CONFIG_MAP, config_map("c"))
    await plane.settle()
    assert seen == [("ADDED", "a"), ("ADDED", "b"), ("DELETED", "a")]


async def test_failing_subscriber_does_not_stop_the_others(caplog):
    async with ControlPlane() as plane:
        seen = []

        def broken(type, obj):
            raise ValueError("no")

        plane.server.objects.subscribe(CONFIG_MAP, broken)
        plane.server.objects.subscribe(CONFIG_MAP, lambda type, obj: seen.append(obj["metadata"]["name"]))
        await plane.client.create(CONFIG_MAP, config_map("a"))
        await plane.settle()
        await plane.client.create(CONFIG_MAP, config_map("b"))
        await plane.settle()
        assert seen == ["a", "b"] and "failed on a change" in caplog.text


async def test_disconnected_watch_releases_its_peer(plane):
    """Otherwise connections and their buffers would stay until the next garbage collection."""
    try:
        source = (await plane.server.respond(Request("GET", "/api/v1/configmaps", Query("watch=1")), ADMIN)).source
        peer = Peer()
        peer.source = source
        gone = weakref.ref(peer)
        source.start(peer)
        source.stop()
        gc.disable()
        del source, peer
        assert gone() is None
    finally:
        gc.enable()
