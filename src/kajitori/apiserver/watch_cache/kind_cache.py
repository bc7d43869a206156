"""The objects of one kind, their recent history, and their watchers."""

import logging
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Protocol

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.selectors import EVERYTHING, LabelSelector
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.watch_cache.broadcast import Line, Outboxes, WatchGroup
from kajitori.apiserver.watch_cache.entry import ADDED, CachedEvent, Entry
from kajitori.apiserver.watch_cache.key_order import KeyOrder
from kajitori.apiserver.watch_cache.keys_by_label import KeysByLabel
from kajitori.apiserver.watch_cache.selection import TRIGGER_FIELDS, Selection, Trigger
from kajitori.kit import shortcuts
from kajitori.storage.interface import Record

HISTORY_EVENTS = 8192
HISTORY_S = 300.0
"""How far back a watch may begin: as long as the store itself keeps old revisions."""
_SORTED_KEYS_MAX = 10_000
"""The most keys that one read takes from the label index. Sorting them takes about 5 ms."""

log = logging.getLogger(__name__)

Subscriber = Callable[[str, Object], None]


class TooOld(Exception):
    """The history does not reach back to `asked`."""

    def __init__(self, asked: int, oldest: int) -> None:
        super().__init__(f"too old resource version: {asked} ({oldest})")


class Watcher(Protocol):
    """Gets the events of a kind that match its `selection`."""

    selection: Selection

    @property
    def count(self) -> int:
        """The number of clients that it stands for."""

    def push(self, event: CachedEvent, type: str) -> None: ...

    def expire(self, message: str) -> None:
        """Ends the watch with 410, because events were missed."""

    def close(self) -> None:
        """Ends the watch normally, because the server stops."""


class WatchEvents:
    """Counts the events sent to watchers, and the sizes of their objects."""

    BUCKETS = (1024, 2048, 4096, 8192, 16384, 32768, 65536, 131072)
    __slots__ = ("bytes", "sizes")

    def __init__(self) -> None:
        self.sizes = [0] * (len(self.BUCKETS) + 1)
        self.bytes = 0

    def count(self, watchers: int, size: int) -> None:
        """Record that an event whose object has `size` bytes was sent to this many watchers."""
        self.sizes[bisect_left(self.BUCKETS, size)] += watchers
        self.bytes += watchers * size


def _bounds(namespace: str, start: str) -> tuple[str, str | None]:
    """The first key and the end of the range for one namespace, or for all. None means no end."""
    if not namespace:
        return start, None
    # "0" is the character after "/", so `<namespace>0` is the first key after all of `<namespace>/...`.
    return max(start, f"{namespace}/"), f"{namespace}0"


_BySelection = dict[Selection, dict[Watcher, None]]
"""Watchers by selection: an event is matched once for all watchers with the same selection."""


class KindCache:
    """The cache of one kind. Its keys are the part after the kind's prefix: `<namespace>/<name>` or `<name>`."""

    def __init__(self, prefix: str, revision: int, budget: MemoryBudget) -> None:
        self.prefix = prefix
        self._budget = budget
        self.resource: Resource | None = None
        self._entries: dict[str, Entry] = {}
        self._order = KeyOrder()
        self._by_label = KeysByLabel()
        self._history: deque[CachedEvent] = deque()
        self.history_bytes = 0
        self._oldest = revision
        self._trimmed = False
        self._broad: _BySelection = {}
        """The watchers that any event may concern."""
        self._triggered: dict[Trigger, _BySelection] = {}
        """The watchers that ask for one name, node or namespace. Events about others need not be matched with them."""
        self._groups: dict[tuple[Selection, Line], WatchGroup] = {}
        self._subscribers: list[Subscriber] = []
        self._key_subscribers: dict[str, list[Callable[[], None]]] = {}
        self._replaced_bytes = 0
        self.size_bytes = 0
        """The size of all documents."""
        self.received = 0
        """The number of changes from the store."""
        self.revision = 0
        """The revision of the last change."""
        self.sent = WatchEvents()
        self.on_change: list[Callable[[str], None]] = []
        """Each is called with the key of a changed or deleted object, and must not raise."""

    def __len__(self) -> int:
        return len(self._entries)

    @property
    def is_unused(self) -> bool:
        return not (self._entries or self._subscribers or self._key_subscribers)

    def bind(self, resource: Resource) -> None:
        """Set the kind's resource declaration. If its selectable fields have changed, index all entries again."""
        changed = self.resource is None or self.resource.selectable_fields is not resource.selectable_fields
        self.resource = resource
        if changed and resource.selectable_fields:
            # The history's entries are included, because a watch from an old revision matches its selector against
            # them.
            earlier = (entry for event in self._history for entry in (event.entry, event.previous) if entry is not None)
            for entry in {*self._entries.values(), *earlier}:
                entry.index(resource)

    # Reading

    def get(self, key: str) -> Entry | None:
        return self._entries.get(key)

    def range(self, namespace: str = "", start: str = "", labels: LabelSelector = EVERYTHING) -> Iterator[Entry]:
        """Entries in key order, of one namespace or all, from a key on. Do not change the cache while iterating.

        Entries that do not match `labels` may be left out.
        """
        first, end = _bounds(namespace, start)
        keys: Iterable[str] = self._order.between(first, end)
        if not labels.empty and shortcuts.is_on("label-index"):
            # Sorting a key costs about twice as much as examining an entry.
            count_max = min(self._order.count(first, end) // 2, _SORTED_KEYS_MAX)
            if (candidates := self._by_label.candidates(labels, count_max)) is not None:
                keys = sorted(key for key in candidates if first <= key and (end is None or key < end))
        return map(self._entries.__getitem__, keys)

    def count(self, namespace: str = "", start: str = "") -> int:
        """The number of entries in `range`."""
        return self._order.count(*_bounds(namespace, start))

    def since(self, revision: int) -> list[CachedEvent]:
        """Events after a revision, oldest first. Raises TooOld."""
        if revision < self._oldest:
            raise TooOld(revision, self._oldest)
        recent: list[CachedEvent] = []
        for event in reversed(self._history):
            if event.revision <= revision:
                break
            recent.append(event)
        recent.reverse()
        return recent

    # Events from before the cache was filled

    @property
    def oldest(self) -> int:
        """The revision after which every event is known."""
        return self._oldest

    @property
    def earlier_events_max(self) -> int:
        """How many events from before `oldest` may still be added to the history.

        It is 0 once the history has dropped an event for being too old or too large.
        """
        return 0 if self._trimmed else max(HISTORY_EVENTS - len(self._history), 0)

    def entry_of(self, record: Record) -> Entry:
        """Return an entry for a record of the store: the cached one if it has the same revision, or else a new one."""
        key = record.key[len(self.prefix) :]
        held = self._entries.get(key)
        if held is not None and held.revision == record.modified:
            return held
        entry, _ = self._entry(key, record)
        return entry

    def add_earlier(self, events: Sequence[CachedEvent], after: int) -> None:
        """Prepend events to the history. They must be all events after revision `after`, up to `oldest`."""
        assert not self._trimmed and after < self._oldest
        self._history.extendleft(reversed(events))
        self._charge(sum(event.size for event in events))
        self._oldest = after

    # Changing

    def load(self, record: Record) -> None:
        """Add an object during the initial load, without an event. Records come in key order."""
        key = record.key[len(self.prefix) :]
        entry, _ = self._entry(key, record)
        self._entries[key] = entry
        self.size_bytes += len(entry.body)
        self._order.add(key)
        self._by_label.add(key, entry.labels)

    def _entry(self, key: str, record: Record) -> tuple[Entry, Object | None]:
        """A new entry for a record, and the decoded object if indexing had to decode it."""
        namespace, _, name = key.rpartition("/")
        entry = Entry(namespace, name, record.value, record.modified)
        return entry, entry.index(self.resource)

    def apply(self, key: str, record: Record | None, revision: int, now_s: float) -> CachedEvent | None:
        """Apply one change from the store, and return its event. A `record` of None is a deletion.

        Subscribers in this process are called at once; watchers get the event later, from `deliver`. Returns None for
        the deletion of an object that the cache does not have.
        """
        previous = self._entries.get(key)
        if record is None:
            if previous is None:
                return None
            entry = document = None
            del self._entries[key]
            self._order.remove(key)
        else:
            entry, document = self._entry(key, record)
            self._entries[key] = entry
            self.size_bytes += len(entry.body)
            if previous is None:
                self._order.add(key)
        if previous is not None:
            self.size_bytes -= len(previous.body)
            self._replaced_bytes += len(previous.body)
            previous.forget_forms()  # the history is rarely read
        self._index_labels(key, previous, entry)
        self.received += 1
        self.revision = revision
        event = CachedEvent(revision, entry, previous, now_s)
        self._remember(event, now_s)
        if self._subscribers:
            self._call_subscribers(event, document)
        for changed in self._key_subscribers.get(key, ()):
            changed()
        for note_change in self.on_change:
            note_change(key)
        return event

    def _index_labels(self, key: str, previous: Entry | None, entry: Entry | None) -> None:
        before, after = previous.labels if previous else {}, entry.labels if entry else {}
        if before != after:
            self._by_label.remove(key, before)
            self._by_label.add(key, after)

    def deliver(self, event: CachedEvent) -> None:
        """Sends an event to every watcher that it concerns."""
        size = event.size  # in bytes, for the metrics
        for by_selection in self._candidate_watchers(event):
            # The lists are copies, because a watcher that is too far behind is removed while it gets the event.
            for selection, watchers in list(by_selection.items()):
                event_type = selection.classify(event)
                if event_type is not None:
                    self._push(list(watchers), event, event_type, size)
        # The watchers shared one encoded line of JSON. The event stays in the history, which does not need that line.
        event.forget_lines()

    def _push(self, watchers: list[Watcher], event: CachedEvent, type: str, size: int) -> None:
        """Gives the event to each watcher. One that fails is expired, and the others still get the event."""
        for watcher in watchers:
            self.sent.count(watcher.count, size)
            try:
                watcher.push(event, type)
            except Exception:
                log.exception("closing a watch, because an event could not be sent")
                watcher.expire("the event could not be encoded: list again")

    def _remember(self, event: CachedEvent, now_s: float) -> None:
        self._history.append(event)
        self._charge(event.size)
        self.trim(now_s)

    def _charge(self, size: int) -> None:
        """Adds bytes to the size of the history, here and in the server's memory budget."""
        self.history_bytes += size
        self._budget.history += size

    def trim(self, now_s: float) -> None:
        """Drops the oldest events while the history is too old or too long."""
        history = self._history
        while history and (len(history) > HISTORY_EVENTS or history[0].at_s < now_s - HISTORY_S):
            self._drop_oldest()

    def shrink_history(self, bytes_max: int) -> None:
        while self.history_bytes > bytes_max:
            self._drop_oldest()

    def _drop_oldest(self) -> None:
        event = self._history.popleft()
        self._charge(-event.size)
        self._oldest = event.revision
        self._trimmed = True

    def _call_subscribers(self, event: CachedEvent, document: Object | None) -> None:
        """Calls the subscribers of this process. `document` is the decoded object, if it has been decoded already."""
        if document is None:
            entry = event.entry or event.previous
            assert entry is not None, "an event has one of the two"
            document = entry.copy()
        for subscriber in list(self._subscribers):
            try:
                subscriber(event.type, document)
            except Exception:
                log.exception("an event handler failed on a change of %s", self.prefix)

    def forget_history(self, revision: int) -> None:
        """Drops the history and ends all watches: the store's watch broke, and events up to `revision` are missing."""
        self._history.clear()
        self._charge(-self.history_bytes)
        self._oldest = revision
        self._trimmed = False
        for watcher in self.watchers():
            watcher.expire(f"too old resource version: the watch cache was rebuilt at {revision}")

    def retention(self, size: int, count: int) -> Callable[[], int]:
        """Return a function that estimates how many bytes a running response keeps from being freed.

        The response refers to `count` cached objects with `size` bytes in total. That costs 8 bytes per reference. Once
        the cache replaces an object, only the response keeps the old version in memory. So the estimate adds the bytes
        that the cache has replaced since this call, up to `size`.
        """
        before = self._replaced_bytes
        return lambda: 8 * count + min(size, self._replaced_bytes - before)

    def held_keys(self) -> list[str]:
        return list(self._order.between())

    # Watching

    def watchers(self) -> list[Watcher]:
        everywhere = (self._broad, *self._triggered.values())
        return [watcher for by_selection in everywhere for watchers in by_selection.values() for watcher in watchers]

    @property
    def watcher_count(self) -> int:
        return sum(watcher.count for watcher in self.watchers())

    def group(self, selection: Selection, line: Line, outboxes: Outboxes) -> WatchGroup:
        """Return the group of the watchers with this selection and line encoder, and create it if necessary."""
        group_key = (selection, line)
        group = self._groups.get(group_key)
        if group is None:

            def remove() -> None:
                self.remove_watcher(self._groups.pop(group_key))

            group = self._groups[group_key] = WatchGroup(selection, line, outboxes, remove)
            self.add_watcher(group)
        return group

    def add_watcher(self, watcher: Watcher) -> None:
        """Start sending events to a watcher. One that selects a single name, node or namespace is indexed by that."""
        selection = watcher.selection
        trigger = selection.trigger()
        by_selection = self._broad if trigger is None else self._triggered.setdefault(trigger, {})
        by_selection.setdefault(selection, {})[watcher] = None

    def remove_watcher(self, watcher: Watcher) -> None:
        """Stop sending events to a watcher, and drop the index entries that become empty."""
        selection = watcher.selection
        trigger = selection.trigger()
        by_selection = self._broad if trigger is None else self._triggered.get(trigger, {})
        if (watchers := by_selection.get(selection)) is not None:
            watchers.pop(watcher, None)
            if not watchers:
                del by_selection[selection]
        if trigger is not None and not by_selection:
            self._triggered.pop(trigger, None)

    def _candidate_watchers(self, event: CachedEvent) -> Iterator[_BySelection]:
        """Yield the watchers that an event may concern, grouped by selection.

        First come those that are not limited to one name, node or namespace. Then come those that are limited to the
        name, node or namespace of the old or the new object.
        """
        yield self._broad
        if not self._triggered:
            return
        for field in TRIGGER_FIELDS:
            for value in {entry.field(field) for entry in (event.entry, event.previous) if entry is not None}:
                if (by_selection := self._triggered.get((field, value))) is not None:
                    yield by_selection

    def subscribe_to_key(self, key: str, changed: Callable[[], None]) -> Callable[[], None]:
        """Calls `changed` after every change of one object. Returns a function that ends the subscription.

        `changed` must not raise.
        """
        subscribers = self._key_subscribers.setdefault(key, [])
        subscribers.append(changed)
        return lambda: subscribers.remove(changed)

    def subscribe(self, subscriber: Subscriber) -> Callable[[], None]:
        """Call `subscriber` with ADDED for every existing object, and then with every change.

        Subscribers share the decoded objects, so they must not change them. Returns a function that ends the
        subscription.
        """
        for entry in list(self.range()):
            subscriber(ADDED, entry.copy())
        self._subscribers.append(subscriber)

        def unsubscribe() -> None:
            if subscriber in self._subscribers:
                self._subscribers.remove(subscriber)

        return unsubscribe
