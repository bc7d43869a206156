"""Informers: an exact copy whatever happens to the connection, and handlers that learn of every difference."""

import asyncio
import random
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import Forbidden, Timeout
from kajitori.api.kinds.core import CONFIG_MAP, NODE, POD
from kajitori.api.meta import ObjectKey
from kajitori.client.cache import CATCH_UP_S, FRESH_S, Cache
from kajitori.client.compaction import Compactor
from kajitori.client.informer import without_managers
from kajitori.client.interface import Disconnected, WatchEventType
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.cluster import ControlPlane

A, B = ObjectKey("web", "a"), ObjectKey("web", "b")


def pod(name, namespace="web", **spec):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": namespace}, "spec": spec}


@asynccontextmanager
async def running(cache, clock):
    task = asyncio.ensure_future(cache.run())
    await clock.settle()
    try:
        yield
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


@asynccontextmanager
async def synced_informer(server, trim=None, **selection):
    """Yields an informer of pods that has synced, the list of its notifications, and the clock."""
    clock = VirtualClock()
    cache = Cache(server, clock, random.Random(1), trim=trim)
    informer = cache.informer(POD, **selection)
    heard = []
    informer.subscribe(lambda kind, obj, old: heard.append((str(kind), obj["metadata"]["name"])))
    async with running(cache, clock):
        await cache.synced()
        yield informer, heard, clock


async def test_initial_list_is_delivered_as_added(server):
    server.put(pod("a"))
    server.put(pod("b"))

    async with synced_informer(server) as (informer, heard, _clock):
        assert heard == [("ADDED", "a"), ("ADDED", "b")]
        assert informer.get(A)["metadata"]["name"] == "a"
        assert len(informer.list()) == 2


async def test_changes_come_by_watch(server):
    async with synced_informer(server) as (informer, heard, clock):
        server.put(pod("a"))
        server.put(pod("a", nodeName="n1"))
        server.remove(A)
        await clock.settle()
        assert heard == [("ADDED", "a"), ("MODIFIED", "a"), ("DELETED", "a")]
        assert informer.list() == []
        assert server.calls == ["list", "watch"]


async def test_handlers_see_old_and_new(server):
    async with synced_informer(server) as (informer, _heard, clock):
        seen = []
        server.put(pod("a"))
        await clock.settle()
        stop = informer.subscribe(lambda kind, obj, old: seen.append((kind, obj["spec"], old and old["spec"])))
        server.put(pod("a", nodeName="n1"))
        await clock.settle()
        assert seen == [(WatchEventType.ADDED, {}, None), (WatchEventType.MODIFIED, {"nodeName": "n1"}, {})]
        stop()
        server.remove(A)
        await clock.settle()
        assert len(seen) == 2


async def test_a_handler_that_fails_does_not_harm_the_others(server, caplog):
    async with synced_informer(server) as (informer, heard, clock):
        heard.clear()

        def broken(kind, obj, old):
            raise RuntimeError("a bug")

        informer._handlers = ((broken, None), *informer._handlers)
        server.put(pod("a"))
        await clock.settle()
        assert heard == [("ADDED", "a")]
        assert "a bug" in caplog.text


async def test_closed_watch_resumes_from_its_last_revision(server):
    async with synced_informer(server) as (_informer, heard, clock):
        server.put(pod("a"))
        await clock.settle()
        server.hang_up()
        server.put(pod("b"))
        await clock.advance(1)
        assert server.calls == ["list", "watch", "watch"]
        assert server.watched_from == ["10", "12"]
        assert heard == [("ADDED", "a"), ("ADDED", "b")]


async def test_bookmarks_advance_the_resource_version(server):
    async with synced_informer(server) as (_informer, heard, clock):
        server.bookmark(500)
        await clock.advance(2)
        server.hang_up()
        await clock.advance(1)
        assert server.watched_from == ["10", "500"]
        assert heard == []


async def test_lost_connection_is_retried_after_a_delay(server):
    async with synced_informer(server) as (_informer, heard, clock):
        server.fail = [Disconnected("no route")] * 3
        server.hang_up(Disconnected("reset"))
        await clock.settle()
        assert server.calls == ["list", "watch"]
        await clock.advance(10)
        assert server.calls == ["list", "watch", "watch", "watch", "watch", "watch"]
        server.put(pod("a"))
        await clock.settle()
        assert heard == [("ADDED", "a")]


async def test_retry_delay_grows_to_its_limit(server):
    async with synced_informer(server) as (_informer, _heard, clock):
        server.fail = [Disconnected("no route")] * 3600
        server.hang_up(Disconnected("reset"))
        await clock.advance(3600)
        # The longest pause allows a try every 2 to 3 seconds.
        assert 1200 <= len(server.calls) <= 1810


async def test_expired_watch_relists_and_emits_the_difference(server):
    server.put(pod("a"))
    server.put(pod("b"))
    server.put(pod("same"))

    async with synced_informer(server) as (_informer, heard, clock):
        heard.clear()
        server.hang_up()
        server._history.clear()
        server.remove(A)
        server.put(pod("b", nodeName="n1"))
        server.put(pod("new"))
        server._history.clear()
        server.compact()
        await clock.advance(5)
        assert server.calls.count("list") == 2
        assert heard == [("DELETED", "a"), ("MODIFIED", "b"), ("ADDED", "new")]


async def test_revision_that_the_server_never_reaches_causes_a_relist(server):
    """The server's store was replaced, so the revisions of the old one mean nothing to it."""
    server.put(pod("a"))

    async with synced_informer(server) as (_informer, _heard, clock):
        server.hang_up(Timeout.too_large(1000, 3))
        server.put(pod("b"))
        await clock.advance(5)
        assert server.calls.count("list") == 2
        server.hang_up(Timeout("the store did not answer in time"))
        await clock.advance(5)
        assert server.calls.count("list") == 2


async def test_object_recreated_while_disconnected_is_deleted_and_added(server):
    server.put(pod("a"))

    async with synced_informer(server) as (_informer, heard, clock):
        heard.clear()
        server.hang_up()
        server.remove(A)
        server.put(pod("a"))
        server._history.clear()
        server.compact()
        await clock.advance(5)
        assert heard == [("DELETED", "a"), ("ADDED", "a")]


async def test_watch_that_keeps_closing_immediately_backs_off(server):
    async with synced_informer(server) as (_informer, _heard, clock):
        for _ in range(300):
            server.hang_up()
            await clock.advance(0.1)
        assert server.calls.count("watch") <= 20


async def test_a_rejected_list_is_tried_again(server):
    clock = VirtualClock()
    server.fail = [Forbidden("no"), Forbidden("no")]
    server.put(pod("a"))
    cache = Cache(server, clock)
    informer = cache.informer(POD)
    async with running(cache, clock):
        assert not informer.has_synced
        await clock.advance(5)
        assert informer.has_synced and informer.get(A)


async def test_nothing_happens_while_nothing_changes(server):
    async with synced_informer(server) as (_informer, _heard, clock):
        await clock.advance(24 * 3600)
        assert server.calls == ["list", "watch"]


async def test_the_same_arguments_give_the_same_informer(server):
    cache = Cache(server, VirtualClock())
    assert cache.informer(POD) is cache.informer(POD)
    assert cache.informer(POD) is not cache.informer(POD, namespace="web")
    assert cache.informer(POD, field_selector="spec.nodeName=a") is not cache.informer(POD)
    assert cache.informer(POD) is not cache.informer(NODE)


async def test_an_informer_declared_late_starts_at_once(server):
    clock = VirtualClock()
    cache = Cache(server, clock)
    async with running(cache, clock):
        assert server.calls == []
        informer = cache.informer(POD)
        await cache.synced()
        assert informer.has_synced


async def test_a_dropped_informer_stops_watching(server):
    clock = VirtualClock()
    cache = Cache(server, clock)
    informer = cache.informer(POD)
    async with running(cache, clock):
        cache.drop([informer])
        server.put(pod("a"))
        await clock.settle()
        assert informer.list() == []
        assert cache.informer(POD) is not informer


def by_node(obj):
    return [node] if (node := obj["spec"].get("nodeName")) else []


async def test_an_index_follows_every_change(server):
    server.put(pod("a", nodeName="n1"))

    async with synced_informer(server) as (informer, _heard, clock):
        informer.add_index("node", by_node)
        server.put(pod("b", nodeName="n1"))
        await clock.settle()
        assert [o["metadata"]["name"] for o in informer.by_index("node", "n1")] == ["a", "b"]
        server.put(pod("a", nodeName="n2"))
        server.remove(B)
        await clock.settle()
        assert informer.by_index("node", "n1") == []
        assert [o["metadata"]["name"] for o in informer.by_index("node", "n2")] == ["a"]


async def test_index_name_cannot_be_reused_for_another_function(server):
    async with synced_informer(server) as (informer, _heard, _clock):
        informer.add_index("node", by_node)
        informer.add_index("node", by_node)
        with pytest.raises(ValueError, match="another function"):
            informer.add_index("node", lambda obj: [])


async def test_lists_can_be_of_one_namespace(server):
    server.put(pod("a", "web"))
    server.put(pod("a", "db"))

    async with synced_informer(server) as (informer, _heard, _clock):
        assert [o["metadata"]["namespace"] for o in informer.list("db")] == ["db"]
        assert informer.list("none") == []
        assert len(informer.list()) == 2


async def test_cache_can_strip_managed_fields(server):
    def managed(name):
        made = pod(name)
        made["metadata"]["managedFields"] = [{"manager": "someone"}]
        return made

    clock = VirtualClock()
    cache = Cache(server, clock, trim=without_managers)
    informer = cache.informer(POD)
    server.put(managed("a"))
    async with running(cache, clock):
        server.put(managed("b"))
        await clock.settle()
        assert ["managedFields" in informer.get(key)["metadata"] for key in (A, B)] == [False, False]


async def test_filtered_handler_sees_only_objects_that_match_or_matched(server):
    def node_of(obj):
        return obj["spec"]["nodeName"]

    async with synced_informer(server) as (informer, heard, clock):
        reported = []
        informer.subscribe(lambda kind, obj, old: reported.append(obj["spec"].get("nodeName")), only=(node_of, "n1"))
        for spec in ({"nodeName": "n0"}, {"nodeName": "n1"}, {"nodeName": "n2"}, {"nodeName": "n3"}, {}):
            server.put(pod("a", **spec))
            await clock.settle()
        assert reported == ["n1", "n2", None]  # if the function fails, the handler decides
        assert len(heard) == 5


async def test_interrupted_initial_list_is_corrected_by_the_next(monkeypatch):
    monkeypatch.setattr("kajitori.client.informer.PAGE", 2)

    async with ControlPlane() as plane:
        for name in "abcde":
            await plane.client.create(CONFIG_MAP, {"metadata": {"name": name}}, "default")
        listing, pages = plane.client.list, []

        async def breaking(*arguments, **options):
            pages.append(options)
            if len(pages) == 2:
                await plane.client.delete(CONFIG_MAP, "a", "default")
                raise Disconnected("gone")
            return await listing(*arguments, **options)

        monkeypatch.setattr(plane.client, "list", breaking)
        cache, heard = Cache(plane.client, plane.clock, trim=without_managers), []
        informer = cache.informer(CONFIG_MAP, namespace="default")
        informer.subscribe(lambda kind, obj, old: heard.append(f"{kind[0]} {obj['metadata']['name']}"))
        async with running(cache, plane.virtual):
            assert heard == ["A a", "A b"] and not informer.has_synced
            await plane.virtual.advance(1)
            assert heard[2:] == ["D a", "A c", "A d", "A e"] and informer.has_synced


async def test_counts_and_indexes_follow_the_watch_also_for_compacted_objects(server):
    async with synced_informer(server, trim=Compactor()) as (informer, _heard, clock):
        informer.add_index("node", lambda obj: [obj["spec"]["nodeName"]])
        for obj in (
            pod("a", nodeName="x"),
            pod("b", nodeName="y"),
            pod("c", "db", nodeName="y"),
            pod("a", nodeName="y"),
        ):
            server.put(obj)
        await clock.settle()
        assert [informer.count(namespace) for namespace in ("web", "db", "other")] == [2, 1, 0]
        assert (informer.index_values("node"), informer.count_by_index("node", "y")) == (("y",), 3)
        assert informer.resource_version == str(server.revision)
        neighbours = []
        informer.subscribe(lambda _, obj, __: neighbours.append(obj["metadata"]["name"]), only=informer.beside())
        assert neighbours == ["a", "b", "c"]
        has_neighbour, wanted = informer.beside()
        assert has_neighbour(pod("d", "other")) != wanted


async def test_catch_up_finds_what_a_stalled_watch_has_not_delivered(server, monkeypatch):
    clock = VirtualClock()
    cache = Cache(server, clock)
    informer = cache.informer(POD)
    async with running(cache, clock):
        await cache.catch_up()
        assert server.calls == ["list", "watch"]
        cache.informer(CONFIG_MAP)
        await clock.advance(FRESH_S)
        with monkeypatch.context() as patch:
            patch.setattr(server, "send", lambda *_: None)
            server.put(pod("a"))
        server.calls.clear()

        await asyncio.gather(cache.catch_up(), cache.catch_up())

        assert informer.get(A)
        server.put(pod("b"))
        await clock.settle()
        assert informer.get(B)
        assert server.calls == ["list", "watch"]


async def test_catch_up_gives_up_on_a_kind_that_cannot_be_listed(server, caplog):
    clock = VirtualClock()
    cache = Cache(server, clock)
    informer = cache.informer(POD)
    server.put(pod("a"))
    async with running(cache, clock):
        await clock.advance(FRESH_S)
        server.fail += [Forbidden("no")] * 100
        waiting = asyncio.ensure_future(cache.catch_up())
        await clock.advance(CATCH_UP_S - 1)
        assert not waiting.done()
        await clock.advance(1)
        waiting.result()
        assert informer.get(A)
        assert "pods could not be listed within 30 s" in caplog.text
