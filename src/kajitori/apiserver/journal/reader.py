"""Serves queries of the journal: changes with their states, and a namespace at a past revision."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

import orjson

from kajitori.api.meta import Object
from kajitori.api.times import micro_timestamp
from kajitori.apiserver.journal import documents, lookup
from kajitori.apiserver.journal.access import Access
from kajitori.apiserver.journal.blocks import Entry, Gap, Lane, Scope, resource_of
from kajitori.apiserver.journal.drafts import EXCLUDED, WITH_HEARTBEATS
from kajitori.apiserver.journal.recorder import Journal
from kajitori.apiserver.store.documents import ROOT
from kajitori.apiserver.watch_cache.cache import WatchCache

RESPONSE_BYTES_MAX = 16 << 20
"""The states that one response is made from."""

Detail = Literal["none", "changes", "states"]


@dataclass(frozen=True, slots=True)
class Window:
    """The revisions are exclusive."""

    after: int
    before: int
    limit: int
    oldest_first: bool
    detail: Detail
    actor: str
    """An actor's type, or empty for all."""


class _Stored(NamedTuple):
    """The place of a state in a block."""

    entry: Entry
    offset: int
    size: int


_State = _Stored | bytes
"""Bytes are those of the watch cache, or empty."""


def _before(entry: Entry) -> _State:
    return _Stored(entry, entry.line.offset, entry.line.before_bytes) if entry.line.before_bytes else b""


def _size(state: _State) -> int:
    return len(state) if isinstance(state, bytes) else state.size


class JournalReader:
    """Methods return the response's bytes, and raise Unavailable."""

    def __init__(self, journal: Journal, cache: WatchCache) -> None:
        self._journal = journal
        self._cache = cache

    async def changes(self, scope: Scope, window: Window, revision: int, access: Access) -> bytes:
        """`revision` is one that has been flushed; later changes are left to the next query."""
        call, file, before = self._journal.call, self._journal.file, min(window.before, revision + 1)
        span = window.after, before
        found = await call(lookup.page, file, scope, span, window.limit + 1, window.oldest_first, window.actor)
        entries, bodies = found[: window.limit], list[bytes]()
        if window.detail != "none":
            pairs = list(zip(map(_before, entries), await self._after(entries, scope.name), strict=True))
            entries = entries[: _fitting(_size(old) + _size(new) for old, new in pairs)]
            bodies = await self._load([state for pair in pairs[: len(entries)] for state in pair])
        detailed = entries if bodies else ()
        visible = [await self._visible(access, each.namespace, each.kind, each.line.name) for each in detailed]
        gaps, since_s = await self._gaps(scope, window.after, before, revision)
        server = {"store": self._journal.store, "time": micro_timestamp(self._journal.now_s())}

        def render() -> bytes:
            items = [documents.change_document(entry, self._journal.notes.process) for entry in entries]
            for item, entry, old, new, now in zip(items, entries, bodies[::2], bodies[1::2], visible, strict=False):
                item |= documents.details(entry, old, new, now, with_states=window.detail == "states")
            about = {"more": len(found) > len(entries), "revision": revision, "since": micro_timestamp(since_s)}
            return _encoded(items, {**about, **server, "gaps": gaps})

        return await call(render)

    async def _visible(self, access: Access, namespace: str, kind: str, name: str) -> bytes | None:
        """Return the object's present state, empty without one; None if the user may also see its earlier values."""
        if await access.reads_secrets(namespace):
            return None
        cached = self._cache.existing(f"{ROOT}{kind}/")
        current = cached.get(f"{namespace}/{name}".lstrip("/")) if cached is not None else None
        return current.body if current is not None else b""

    async def _after(self, entries: Sequence[Entry], name: str) -> list[_State]:
        """The state after each write."""
        states: dict[int, _State] = {}
        for entry in entries:
            line, kind = entry.line, self._cache.existing(f"{ROOT}{entry.kind}/")
            current = kind.get(f"{entry.namespace}/{line.name}".lstrip("/")) if kind is not None else None
            if line.is_deletion:
                states[line.revision] = b""
            elif line.after_bytes:
                states[line.revision] = _Stored(entry, line.offset + line.before_bytes, line.after_bytes)
            elif current is not None and current.revision == line.revision:
                states[line.revision] = current.body
        if replaced := [entry for entry in entries if entry.line.revision not in states]:
            await self._journal.flush()
            following = await self._journal.call(lookup.successors, self._journal.file, replaced, name)
            states |= {revision: _before(entry) for revision, entry in following.items()}
        return [states.get(entry.line.revision, b"") for entry in entries]

    async def snapshot(self, scope: Scope, revision: int, newest: int, access: Access) -> bytes:
        """An object's state is the one before its first write after the revision, or else the current one."""
        assert scope.namespace
        found: list[tuple[str, str, int, _State]] = []
        for kind, floor in scope.floors.items():
            if revision <= floor or kind in EXCLUDED | WITH_HEARTBEATS:
                continue
            cached = self._cache.existing(f"{ROOT}{kind}/")
            current = cached.range(scope.namespace) if cached is not None else ()
            states: dict[str, tuple[int, _State]] = {each.name: (each.revision, each.body) for each in current}
            await self._journal.flush()
            later = await self._journal.call(lookup.first_writes, self._journal.file, scope.namespace, kind, revision)
            states |= {name: (entry.line.previous, _before(entry)) for name, entry in later.items()}
            found += [
                (kind, name, written, state if written <= revision else b"")
                for name, (written, state) in sorted(states.items())
                if written
            ]
        shown = found[: _fitting(_size(state) for *_, state in found)]
        bodies = await self._load([state for *_, state in shown])
        visible = {(kind, name): await self._visible(access, scope.namespace, kind, name) for kind, name, *_ in shown}
        gaps, _ = await self._gaps(scope, revision - 1, lookup.NEWEST, newest)

        def render() -> bytes:
            pairs = list(zip(shown, bodies, strict=True))
            items = (
                documents.state_document(body, written, visible[kind, name])
                for (kind, name, written, _), body in pairs
                if body
            )
            unknown = [{"resource": resource_of(kind), "name": name} for (kind, name, *_), body in pairs if not body]
            about = {"namespace": scope.namespace, "revision": revision, "truncated": len(shown) < len(found)}
            return _encoded(items, {**about, "unknown": unknown, "gaps": gaps})

        return await self._journal.call(render)

    async def _gaps(self, scope: Scope, after: int, before: int, newest: int) -> tuple[list[Object], float]:
        gaps, since_s = await self._journal.call(lookup.gaps, self._journal.file, scope, after, before)
        gaps += [gap for gap in self._journal.erasures.gaps(after) if lookup.concerns(gap, scope)]
        if (last := self._journal.unwritten_until) > after:
            first = await self._journal.call(lookup.position, self._journal.file) + 1
            gaps += [Gap("dropped", first, last, self._journal.now_s())] if first <= min(last, before - 1) else []
        if (floor := max(scope.floors.values(), default=0)) > max(after, 0):
            gaps.append(Gap("hidden", 1, floor, 0.0))
        if len(scope.floors) == 1:
            gaps += [Gap("excluded", 1, newest, 0.0, kind=kind) for kind in scope.floors if kind in EXCLUDED]
        return documents.gap_documents(gaps), since_s

    async def _load(self, states: Sequence[_State]) -> list[bytes]:
        """The bytes of the states; empty for those that are gone, or that no key decrypts any more."""
        found = [state if isinstance(state, bytes) else b"" for state in states]
        by_block: defaultdict[int, list[tuple[int, _Stored]]] = defaultdict(list)
        for at, state in enumerate(states):
            if isinstance(state, _Stored):
                by_block[state.entry.block].append((at, state))
        for block, places in by_block.items():
            bodies, is_plain = await self._journal.call(lookup.bodies, self._journal.file, block)
            if bodies and not is_plain:
                entry, cipher = places[0][1].entry, self._journal.cipher
                bodies = (cipher and await cipher.unseal(Lane(entry.namespace, entry.kind).prefix, bodies)) or b""
            for at, state in places:
                found[at] = bodies[state.offset : state.offset + state.size]
        return found


def _fitting(sizes: Iterable[int]) -> int:
    """How many of the first items fit into one response; at least one."""
    count = total = 0
    for size in sizes:
        total += size
        if count and total > RESPONSE_BYTES_MAX:
            break
        count += 1
    return count


def _encoded(items: Iterable[Object | None], about: Object) -> bytes:
    """Items are encoded one by one, so that the event loop's thread gets its turns in between."""
    return b'%b,"items":[%b]}' % (orjson.dumps(about)[:-1], b",".join([orjson.dumps(item) for item in items]))
