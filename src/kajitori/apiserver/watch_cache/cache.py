"""The whole cache: passes the events of one watch of the store to the kinds, and waits for revisions.

Invariants:

- Every kind has all changes up to `revision`, which a single watch for all kinds makes possible. During a rebuild the
  objects are replaced without yielding, so no reader sees a mixture.
- Reads and in-process subscribers see a change when it is applied. Watchers get it in a later iteration of the event
  loop, in revision order. `deliver` flushes such events before a watcher joins and before a bookmark is sent, so a
  watcher gets no event twice, and a bookmark never overtakes an event.

The cache is either following the store's watch or rebuilding. A failed watch resumes from `revision` and loses nothing.
If that revision is compacted, or an event cannot be applied, the cache rebuilds: it reads all objects, gives the
differences to subscribers, and ends every watch with 410. Until then it serves its last state, and reads that need a
newer revision time out after `FRESH_WAIT_S`.
"""

import asyncio
import heapq
import logging
from collections.abc import AsyncIterator, Callable
from operator import attrgetter
from typing import Protocol

from kajitori.api.errors import Timeout
from kajitori.api.kinds.core import POD
from kajitori.api.resource import Resource
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.store.documents import ROOT, prefix_of, stored_resource
from kajitori.apiserver.watch_cache.broadcast import Line, Outboxes, WatchGroup
from kajitori.apiserver.watch_cache.dispatch import Outbox
from kajitori.apiserver.watch_cache.entry import CachedEvent
from kajitori.apiserver.watch_cache.events_before_start import EarlierEvents
from kajitori.apiserver.watch_cache.kind_cache import KindCache
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer
from kajitori.storage.interface import Compacted, Event, Page, Record, Storage, StorageError

log = logging.getLogger(__name__)

FRESH_WAIT_S = 3.0
"""How long a read waits for the cache to reach a revision (upstream's limit)."""
BOOKMARK_S = 60.0
PAGE = 5000


class Recorder(Protocol):
    """Gets every event of the store in the same step as the cache."""

    def take(self, event: Event) -> None: ...

    def skip(self, revision: int) -> None:
        """Record that the events up to this revision were missed, because the cache was rebuilt."""


class WatchCache:
    """The objects of all kinds in memory, kept current by one watch of the store.

    Start it before serving. Reads and watches go through `kind`.
    """

    def __init__(
        self, storage: Storage, clock: Clock, bookmark_s: float = BOOKMARK_S, budget: MemoryBudget | None = None
    ) -> None:
        self._budget = budget or MemoryBudget(clock)
        self._storage = storage
        self._clock = clock
        self._bookmark_s = bookmark_s
        self._kinds: dict[str, KindCache] = {}
        self._waiting: list[tuple[int, int, asyncio.Future[None]]] = []
        """A heap of the reads that wait for a revision."""
        self._sequence = 0
        self._follower: asyncio.Task[None] | None = None
        self._bookmark_timer: Timer | None = None
        self._bookmarks: dict[Callable[[], None], None] = {}
        self._undelivered: list[tuple[KindCache, CachedEvent]] = []
        """Applied events that watchers have not been given, in order. If there is one, `deliver` is scheduled."""
        self._earlier = EarlierEvents(storage, clock)
        self._outboxes = Outboxes(Outbox(), Outbox())
        self.revision = 0
        self.on_change: Callable[[], None] = lambda: None
        self.recorder: Recorder | None = None

    async def start(self) -> None:
        """Load all objects, and begin to follow the store. It reads in pages, so no object is in memory twice."""
        async for page in self._pages():
            self.revision = page.revision
            # Declaring a kind indexes its loaded objects again. Declaring Pod first spares the most numerous kind that.
            self.kind(POD)
            for record in page.records:
                self._of_key(record.key).load(record)
        self._follower = asyncio.create_task(self._follow(), name="watch cache")

    async def close(self) -> None:
        if self._bookmark_timer is not None:
            self._bookmark_timer.cancel()
        if self._follower is not None:
            self._follower.cancel()
            await asyncio.gather(self._follower, return_exceptions=True)

    async def _pages(self) -> AsyncIterator[Page]:
        """All records at one revision."""
        page = await self._storage.scan(ROOT, limit=PAGE)
        yield page
        while page.more:
            page = await self._storage.scan(ROOT, start=page.records[-1].key + "\0", limit=PAGE, at=page.revision)
            yield page

    async def _everything(self) -> tuple[list[Record], int]:
        """Return all records of the store, and the revision at which they were read."""
        pages = [page async for page in self._pages()]
        return [record for page in pages for record in page.records], pages[0].revision

    def _of_key(self, key: str) -> KindCache:
        """The cache of the kind that a key of the store belongs to: `<ROOT><group>/<plural>/...`."""
        group_end = key.index("/", len(ROOT))
        plural_end = key.index("/", group_end + 1)
        return self._of_prefix(key[: plural_end + 1])

    def existing(self, prefix: str) -> KindCache | None:
        """Return the cache of the kind with this key prefix, or None. The API need not serve the kind currently."""
        return self._kinds.get(prefix)

    def _of_prefix(self, prefix: str) -> KindCache:
        kind = self._kinds.get(prefix)
        if kind is None:
            kind = self._kinds[prefix] = KindCache(prefix, self.revision, self._budget)
        return kind

    def kind(self, resource: Resource) -> KindCache:
        """The cache of a kind, whichever of its versions is given."""
        kind = self._kinds.get(prefix := prefix_of(resource))
        # The slow path: the kind is new, its declaration has changed, or `resource` is not the stored version.
        if kind is None or kind.resource is not resource:
            kind, stored = self._of_prefix(prefix), stored_resource(resource)
            if kind.resource is not stored:
                kind.bind(stored)
        return kind

    def forget_kind(self, group: str, plural: str) -> None:
        """Drop the cache of a kind whose CRD was deleted, unless it has objects or subscribers.

        Objects that outlived their CRD stay, because they are served again when it returns.
        """
        kind = self._kinds.get(f"{ROOT}{group}/{plural}/")
        if kind is not None and kind.is_unused:
            kind.forget_history(self.revision)
            del self._kinds[kind.prefix]

    def group(self, kind: KindCache, selection: Selection, line: Line) -> WatchGroup:
        """Return the group that a new watcher joins to get all events after the current revision."""
        self.deliver()  # or the new watcher would get pending events twice: in its backlog, and from the group
        return kind.group(selection, line, self._outboxes)

    def kinds(self) -> list[KindCache]:
        return list(self._kinds.values())

    async def load_history(self, kind: KindCache, after: int) -> None:
        """Extend a kind's history back to a revision, with events that the store has from before the start.

        Call this before a watch begins at that revision.
        """
        if after < kind.oldest:
            await self._earlier.load_history(kind, after)
            if self.existing(kind.prefix) is not kind:  # dropped meanwhile: its history would stay in the budget
                kind.forget_history(self.revision)
            self._fit_history()

    def _fit_history(self) -> None:
        """Drop old events until the histories fit their memory budget.

        The largest history shrinks first, so that a busy kind does not expire the watches of the others.
        """
        while self._budget.history > self._budget.history_max:
            largest = max(self._kinds.values(), key=attrgetter("history_bytes"))
            # Drop a sixteenth at a time, because another history may then be the largest.
            largest.shrink_history(largest.history_bytes * 15 // 16)

    # Following the store

    async def _follow(self) -> None:
        """Follow the store until `close`. Every failure is retried, because a stalled cache blocks consistent
        reads."""
        backoff = Backoff(initial_s=0.1, max_s=1.0)
        failures = 0
        needs_rebuild = False
        while True:
            try:
                if needs_rebuild:
                    await self._rebuild()
                    needs_rebuild = False
                async for event in self._storage.watch(ROOT, after=self.revision):
                    failures = 0
                    self._process_event(event)
                raise StorageError("the store's watch ended")
            except Compacted:
                if needs_rebuild:  # the rebuild itself was overtaken by compaction: back off before the next
                    failures += 1
                needs_rebuild = True
            except StorageError as error:
                failures += 1
                log.warning("the datastore watch failed; restarting it: %s", error)
            except asyncio.CancelledError:
                # End only if this task is cancelled. A cancellation within the store's watch is just another failure.
                if (task := asyncio.current_task()) is None or task.cancelling():
                    raise
                failures += 1
                log.warning("the datastore watch was cancelled; restarting it")
            except Exception:
                failures += 1
                needs_rebuild = True
                log.exception("the watch cache failed to process an event; rebuilding it")
            if failures:
                await self._clock.sleep(backoff.delay_s(failures))

    def _process_event(self, event: Event) -> None:
        """Apply an event of the store, pass it to the recorder, and wake the reads that wait for its revision."""
        kind = self._of_key(event.key)
        self.revision = event.revision
        self._apply(kind, event.key[len(kind.prefix) :], event.record, event.revision)
        if self.recorder is not None:
            self.recorder.take(event)
        self.on_change()
        if self._waiting:
            self._wake()

    def _apply(self, kind: KindCache, key: str, record: Record | None, revision: int) -> None:
        """Apply one change to its kind, and schedule its delivery to the watchers.

        Reads see a change at once. Watchers get it in the next event loop iteration, with all others that
        have arrived: the client that wrote gets its response before hundreds of watchers get the event.
        """
        event = kind.apply(key, record, revision, self._clock.monotonic())
        if event is None:
            return
        self._fit_history()
        if not self._undelivered:
            asyncio.get_running_loop().call_soon(self.deliver)
        self._undelivered.append((kind, event))

    def deliver(self) -> None:
        """Pass all applied events to their watchers now.

        Call this before sending a bookmark, which promises that the watcher has received all earlier events.
        """
        undelivered, self._undelivered = self._undelivered, []
        for kind, event in undelivered:
            kind.deliver(event)

    async def _rebuild(self) -> None:
        """Read all objects again, apply the differences, and end every watch with 410."""
        records, revision = await self._everything()
        # Watchers first get the events that were applied before the gap.
        self.deliver()
        stored_keys_by_kind: dict[KindCache, set[str]] = {kind: set() for kind in self._kinds.values()}
        # End the watches before applying the differences, which are not the real sequence of events.
        for kind in self._kinds.values():
            kind.forget_history(revision)
        for record in records:
            kind = self._of_key(record.key)
            key = record.key[len(kind.prefix) :]
            stored_keys_by_kind.setdefault(kind, set()).add(key)
            cached_entry = kind.get(key)
            if cached_entry is None or cached_entry.revision != record.modified:
                self._apply(kind, key, record, revision)
        # Remove the objects that the store no longer has, and drop the events that the differences added to the
        # history.
        for kind, stored_keys in stored_keys_by_kind.items():
            for key in kind.held_keys():
                if key not in stored_keys:
                    self._apply(kind, key, None, revision)
            kind.forget_history(revision)
        self.revision = revision
        if self.recorder is not None:
            self.recorder.skip(revision)
        self._wake()

    # Waiting

    @property
    def is_caught_up(self) -> bool:
        """Whether the cache has certainly seen everything that is committed now. This does not ask the store."""
        known = self._storage.known_revision()
        return known is not None and self.revision >= known

    async def caught_up(self) -> None:
        """Waits until the cache has seen everything that is committed now."""
        if self.is_caught_up:
            return
        revision = await self._storage.revision()
        if self.revision < revision:
            await self.reached(revision)

    async def reached(self, revision: int) -> None:
        """Waits until the cache has seen this revision; raises Timeout."""
        if self.revision >= revision:
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._sequence += 1  # breaks ties in the heap, because futures cannot be compared
        heapq.heappush(self._waiting, (revision, self._sequence, future))

        def give_up() -> None:
            if not future.done():
                future.set_result(None)

        timer = self._clock.call_later(FRESH_WAIT_S, give_up)
        try:
            await future
        finally:
            timer.cancel()
        if self.revision < revision:
            raise Timeout.too_large(revision, self.revision)

    def _wake(self) -> None:
        """Wake the reads whose revision the cache has reached."""
        # `_waiting` is a heap of (revision, sequence, future), so its first item has the lowest revision.
        while self._waiting and self._waiting[0][0] <= self.revision:
            _, _, future = heapq.heappop(self._waiting)
            if not future.done():
                future.set_result(None)

    # Bookmarks: one timer for all watchers, which runs only while some of them want bookmarks

    def subscribe_bookmarks(self, send: Callable[[], None]) -> Callable[[], None]:
        """Call `send` whenever bookmarks are due. Returns a function that ends the subscription."""
        self._bookmarks[send] = None
        if self._bookmark_timer is None:
            self._bookmark_timer = self._clock.call_later(self._bookmark_s, self._send_bookmarks)

        def stop() -> None:
            self._bookmarks.pop(send, None)

        return stop

    def _send_bookmarks(self) -> None:
        """Send a bookmark to every subscribed watch, drop old events from the histories, and set the next timer."""
        self._bookmark_timer = None
        # A bookmark promises that the watcher has received all earlier events.
        self.deliver()
        for send in list(self._bookmarks):
            send()
        now_s = self._clock.monotonic()
        for kind in self._kinds.values():
            kind.trim(now_s)
        if self._bookmarks:
            self._bookmark_timer = self._clock.call_later(self._bookmark_s, self._send_bookmarks)
