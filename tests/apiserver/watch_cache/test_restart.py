"""Watchers continue after a restart of the server without missing or repeating events. They list again only if the
store has compacted the events that they need."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kajitori.api.errors import AlreadyExists, Expired, NotFound
from kajitori.api.kinds.core import CONFIG_MAP, SECRET
from kajitori.api.registry import BUILTIN, Registry
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.watch_cache import events_before_start, kind_cache
from kajitori.kit.clock import VirtualClock
from kajitori.storage.interface import Delete, Unavailable
from kajitori.storage.memory import MemoryStorage
from kajitori.storage.sqlite import SqliteStorage

SELECTIONS = [
    {},
    {"namespace": "default"},
    {"label_selector": "x=1"},
    {"label_selector": "!y", "namespace": "other"},
    {"field_selector": "metadata.name=a"},
]
LABELS = st.dictionaries(st.sampled_from(["x", "y"]), st.sampled_from(["1", "2"]), max_size=2)
WRITES = st.tuples(
    st.sampled_from(["create", "label", "delete", "secret"]),
    st.sampled_from(["a", "b"]),
    st.sampled_from(["default", "other"]),
    LABELS,
)
TURNS = st.tuples(st.sampled_from(["settle", "away", "restart", "compact", "follow"]), st.just(""), st.just(""), LABELS)
STEPS = st.lists(WRITES | TURNS, max_size=40)


class Ledger(MemoryStorage):
    """Outlives the servers. Records which revisions belong to ConfigMaps, and up to which it was compacted."""

    def __init__(self):
        super().__init__()
        self.written = []
        self.compacted = 0

    async def commit(self, change, expect=None):
        before = self.known_revision()
        revision = await super().commit(change, expect)
        if revision > before and change.key.startswith("/registry/core/configmaps/"):
            self.written.append((revision, isinstance(change, Delete)))
        return revision

    async def compact(self, before):
        await super().compact(before)
        self.compacted = max(self.compacted, before)


class Follower:
    """Lists once, then watches from the last revision that it saw, whichever server is running."""

    def __init__(self, ledger, selection):
        self.ledger = ledger
        self.selection = dict(selection)
        self.namespace = self.selection.pop("namespace", None)
        self.held = None
        self.last = 0
        self.reported = []
        self.gaps = []

    async def run(self, client):
        while True:
            if self.held is None:
                await self.list(client)
            try:
                await self.watch(client)
                return
            except Expired:
                assert self.last < self.ledger.compacted, f"410 at {self.last}, compacted to {self.ledger.compacted}"
                self.held = None

    async def list(self, client):
        listed = await client.list(CONFIG_MAP, self.namespace, **self.selection)
        self.held = {identity(obj): obj for obj in listed.items}
        self.gaps.append((self.last, int(listed.resource_version)))
        self.last = int(listed.resource_version)

    async def watch(self, client):
        watch = client.watch(CONFIG_MAP, self.namespace, resource_version=str(self.last), **self.selection)
        async for event in watch:
            revision = int(event.object["metadata"]["resourceVersion"])
            if event.type == "BOOKMARK":
                assert revision >= self.last
            else:
                assert revision > self.last, "told twice, or out of order"
                self.take(event, revision)
            self.last = revision

    def take(self, event, revision):
        key = identity(event.object)
        self.reported.append(revision)
        assert (key in self.held) == (event.type != "ADDED"), f"{event.type} of {key} at {revision}"
        if event.type == "DELETED":
            del self.held[key]
        else:
            self.held[key] = event.object

    def check(self, listed):
        assert self.held == {identity(obj): obj for obj in listed.items}
        if not self.selection and self.namespace is None:
            missed = {revision for revision, _ in self.ledger.written} - set(self.reported)
            assert all(any(low < revision <= high for low, high in self.gaps) for revision in missed)


def identity(obj):
    return obj["metadata"]["namespace"], obj["metadata"]["name"]


class WatchedServer:
    def __init__(self, storage):
        self.storage = storage
        self.clock = VirtualClock()
        self.server = None
        self.followers = []
        self.tasks = []

    async def start(self):
        self.server = ApiServer(self.storage, Registry(BUILTIN), self.clock)
        await self.server.start()
        self.client = LocalClient(self.server)
        self.tasks = [asyncio.create_task(follower.run(self.client)) for follower in self.followers]

    async def away(self):
        """Stops all followers until the next restart."""
        for task in self.tasks:
            task.cancel()
        ended = await asyncio.gather(*self.tasks, return_exceptions=True)
        assert all(isinstance(how, asyncio.CancelledError) for how in ended), ended
        self.tasks = []

    async def restart(self):
        await self.away()
        await self.server.stop()
        await self.start()

    def follow(self, selection):
        self.followers.append(Follower(self.storage, selection))
        self.tasks.append(asyncio.create_task(self.followers[-1].run(self.client)))

    async def act(self, action, name, namespace, labels):
        match action:
            case "settle":
                await self.clock.settle()
            case "away":
                await self.away()
            case "restart":
                await self.restart()
            case "compact":
                await self.storage.compact(self.storage.known_revision())
            case "follow":
                for selection in SELECTIONS:
                    self.follow(selection)
            case _:
                await self.write(action, name, namespace, labels)

    async def write(self, action, name, namespace, labels):
        obj = {"metadata": {"name": name, "namespace": namespace, "labels": labels}}
        try:
            if action == "create":
                await self.client.create(CONFIG_MAP, obj)
            elif action == "label":
                patch = {"metadata": {"labels": {"x": None, "y": None} | labels}}
                await self.client.patch(CONFIG_MAP, name, patch, namespace)
            elif action == "delete":
                await self.client.delete(CONFIG_MAP, name, namespace)
            else:
                await self.client.create(SECRET, obj)
        except AlreadyExists, NotFound:
            return


@settings(max_examples=60)
@given(STEPS)
def test_nothing_is_missed_or_repeated_across_restarts(steps):
    async def main():
        watched = WatchedServer(Ledger())
        await watched.start()
        for selection in SELECTIONS:
            watched.follow(selection)
        await watched.clock.settle()
        for step in steps:
            await watched.act(*step)
        await watched.restart()
        await watched.clock.settle()
        for follower, task in zip(watched.followers, watched.tasks, strict=True):
            assert not task.done(), task.exception()
            follower.check(await watched.client.list(CONFIG_MAP, follower.namespace, **follower.selection))
        await watched.away()
        await watched.server.stop()

    asyncio.run(main())


@asynccontextmanager
async def served(storage):
    """A new server over a store that outlives it."""
    watched = WatchedServer(storage)
    await watched.start()
    yield watched
    await watched.server.stop()


async def config_map(client, name, **metadata):
    return await client.create(CONFIG_MAP, {"metadata": {"name": name, "namespace": "default", **metadata}})


async def reported(watched, revision, count=0, **selection):
    """The first `count` events after a revision as (type, name); without `count`, all that exist now."""
    found = []
    watch = watched.client.watch(CONFIG_MAP, "default", resource_version=revision, **selection)
    try:
        while not count or len(found) < count:
            event = await asyncio.wait_for(anext(watch), 60)
            found.append((str(event.type), event.object["metadata"]["name"]))
    finally:
        await watch.aclose()
    return found


async def write_a_little(watched):
    before = (await config_map(watched.client, "seen"))["metadata"]["resourceVersion"]
    await config_map(watched.client, "a", labels={"x": "1"})
    await watched.client.patch(CONFIG_MAP, "a", {"metadata": {"labels": {"x": None}}}, "default")
    await config_map(watched.client, "b")
    await watched.client.delete(CONFIG_MAP, "b", "default")
    return before


WRITTEN = [("ADDED", "a"), ("MODIFIED", "a"), ("ADDED", "b"), ("DELETED", "b")]


async def test_sqlite_serves_history_from_before_a_restart(tmp_path):
    storage = await SqliteStorage.open(tmp_path / "state.db")
    async with served(storage) as watched:
        before = await write_a_little(watched)
    await storage.close()
    storage = await SqliteStorage.open(tmp_path / "state.db")
    async with served(storage) as watched:
        assert await reported(watched, before, 4) == WRITTEN
        assert await reported(watched, before, 2, label_selector="x=1") == [("ADDED", "a"), ("DELETED", "a")]
    await storage.close()


@asynccontextmanager
async def restarted():
    storage = MemoryStorage()
    async with served(storage) as watched:
        before = await write_a_little(watched)
    async with served(storage) as watched:
        yield watched, storage, before


async def test_history_is_loaded_once_for_all_watchers():
    async with restarted() as (watched, storage, before):
        asked, history = [], storage.history

        async def counted(prefix, *rest):
            asked.append(prefix)
            return await history(prefix, *rest)

        storage.history = counted
        assert await asyncio.gather(*(reported(watched, before, 4) for _ in range(5))) == [WRITTEN] * 5
        assert asked == ["/registry/core/configmaps/"]


async def test_compacted_revision_forces_a_relist():
    async with restarted() as (watched, storage, before):
        await storage.compact(storage.known_revision())
        with pytest.raises(Expired, match="too old resource version"):
            await reported(watched, before, 4)


async def test_history_beyond_the_cache_limit_forces_a_relist_and_is_not_read_twice(monkeypatch):
    async with restarted() as (watched, storage, before):
        monkeypatch.setattr(kind_cache, "HISTORY_EVENTS", 3)
        with pytest.raises(Expired):
            await reported(watched, before, 4)
        monkeypatch.setattr(storage, "history", None)
        with pytest.raises(Expired):
            await reported(watched, before, 4)


async def test_unavailable_history_forces_a_relist(monkeypatch):
    async with restarted() as (watched, storage, before):

        async def ill(*asked):
            raise Unavailable("gone")

        monkeypatch.setattr(storage, "history", ill)
        with pytest.raises(Expired):
            await reported(watched, before, 4)

        async def silent(*asked):
            await asyncio.Event().wait()

        monkeypatch.setattr(storage, "history", silent)
        waiting = [asyncio.ensure_future(reported(watched, before, 4)) for _ in range(3)]
        await watched.clock.advance(events_before_start.TIMEOUT_S)
        for one in waiting:
            with pytest.raises(Expired):
                await one


async def test_expired_history_is_not_fetched_again():
    async with restarted() as (watched, _storage, before):
        assert await reported(watched, before, 4) == WRITTEN
        await watched.clock.advance(kind_cache.HISTORY_S + 1)
        await config_map(watched.client, "later")
        await watched.clock.settle()
        with pytest.raises(Expired):
            await reported(watched, before, 4)
