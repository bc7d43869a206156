"""Records the store's events in the journal's file, a second's worth at a time and apart from the writes themselves."""

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Protocol

from kajitori.api.kinds import core
from kajitori.api.meta import uid_of
from kajitori.apiserver.journal import erasing
from kajitori.apiserver.journal.blocks import Block, Gap, Lane, Reason
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.journal.drafts import Drafts
from kajitori.apiserver.journal.erasures import KEY as ERASURES
from kajitori.apiserver.journal.erasures import Erasure, Erasures, without
from kajitori.apiserver.journal.file import JournalFile
from kajitori.apiserver.requests.origin import Notes, read_note
from kajitori.apiserver.store.documents import ROOT
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.kit.clock import Clock, Timer, within
from kajitori.kit.shielding import shielded
from kajitori.storage.interface import Compacted, Event, Storage, StorageError, Unavailable

log = logging.getLogger(__name__)


FLUSH_S = 1.0
FLUSH_BYTES = 4 << 20
POSITION_S = 120.0
"""Heartbeats alone are noted this rarely, but before the store compacts them: a crash then leaves no gap."""
IDLE_S = 600.0
"""The interval for expiry while nothing is written."""
PENDING_BYTES_MAX = 32 << 20
CATCH_UP_S = 20.0
_PAGE = 500


class Cipher(Protocol):
    """Encryption at rest, by key in the store."""

    def encrypts(self, key: str) -> bool: ...

    def seal(self, key: str, value: bytes) -> bytes: ...

    async def unseal(self, key: str, sealed: bytes) -> bytes | None: ...


class Journal:
    """A failure of the journal never fails a write: it becomes a gap."""

    def __init__(self, config: JournalConfig, storage: Storage, cache: WatchCache, clock: Clock) -> None:
        self.file = JournalFile(config)
        self.notes = Notes(clock)
        self.cipher: Cipher | None = None
        self.unwritten_until = 0
        """While the file cannot be written: the last revision that is missing from it."""
        self.erasures = Erasures()
        self._erasures_read_at, self._erasures_changed_at = -1, 0
        """Erasures are due while the first revision is below the second."""
        self._config = config
        self._storage = storage
        self._cache = cache
        self._clock = clock
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="journal") if config.path else None
        self._drafts = Drafts(config.size_bytes)
        self._gaps: list[Gap] = []
        self._flushed = self._position = 0
        """The drafts and gaps cover the revisions after the first, up to the second."""
        self._writing = asyncio.Lock()
        self._due = asyncio.Event()
        self._timer: Timer | None = None
        self._delay_s = IDLE_S
        self._resumed = self._failing = self._stopping = False
        self._task: asyncio.Task[None] | None = None

    @property
    def store(self) -> str:
        """The type of the datastore."""
        if self._config.store:
            return self._config.store
        return "etcd" if self._storage.known_revision() is None else "sqlite" if self._config.path else "memory"

    def now_s(self) -> float:
        return self._clock.now()

    def start(self) -> None:
        """Call this when the cache is full, before it has taken an event."""
        self._flushed = self._position = self._cache.revision
        self._cache.recorder = self
        self._due.set()
        self._task = asyncio.create_task(self._run(), name="journal")

    async def stop(self) -> None:
        if self._task is None:
            return
        task, self._task, self._stopping = self._task, None, True
        self._due.set()
        await task
        await self.call(self.file.close)
        if self._thread is not None:
            self._thread.shutdown()

    def take(self, event: Event) -> None:
        drafts = self._drafts
        if event.key == ERASURES:
            self._erasures_changed_at = event.revision
            self._due.set()
        if drafts.size > PENDING_BYTES_MAX:
            self._lose("dropped", event.revision)
            return
        self._position = event.revision
        delay_s = FLUSH_S if drafts.add(event, self._clock.now()) else POSITION_S
        if delay_s < self._delay_s:
            self._flush_in(delay_s)
        if drafts.size > FLUSH_BYTES:
            self._due.set()

    def skip(self, revision: int) -> None:
        self._lose("dropped", revision)
        self._erasures_changed_at = revision
        self._due.set()

    def _lose(self, reason: Reason, revision: int) -> None:
        is_continued = self._gaps and self._gaps[-1].last == self._position
        first = self._gaps.pop().first if is_continued else self._position + 1
        self._gaps.append(Gap(reason, first, revision, self._clock.now()))
        self._position = revision

    def _flush_in(self, delay_s: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._delay_s, self._timer = delay_s, self._clock.call_later(delay_s, self._due.set)

    async def call[**P, T](self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Runs work on the file in its thread."""
        if self._thread is None:
            return work(*args, **kwargs)
        return await asyncio.get_running_loop().run_in_executor(self._thread, partial(work, *args, **kwargs))

    async def _run(self) -> None:
        while True:
            await self._due.wait()
            self._due.clear()
            is_last = self._stopping
            self._flush_in(IDLE_S)
            try:
                await self._flush()
                self._failing = False
            except StorageError as error:
                if not self._failing:
                    log.warning("writes are missing from the journal: %s", error)
                self._failing = True
            if is_last and self._timer is not None:
                self._timer.cancel()
                return

    async def flush(self) -> int:
        """Makes all events that the cache has had readable, and returns their revision. If they cannot be written,
        `unwritten_until` says so, and earlier ones stay readable. Raises Unavailable."""
        if self._stopping:
            raise Unavailable("the API server is shutting down")
        if (
            self.file.position == self._flushed
            and not self._writing.locked()
            and not self._drafts.size
            and not self._gaps
            and not self._must_erase
        ):
            return self._position
        try:
            return await shielded(self._flush())  # a client that disconnects must not interrupt this
        except Unavailable:
            if not self.unwritten_until or self._must_erase:
                raise
            return self.unwritten_until

    async def _flush(self) -> int:
        async with self._writing:
            blocks, gaps, span = self._drafts.take(), self._gaps, (self._flushed, self._position)
            self._gaps, self._flushed = [], self._position
            if not self._resumed:
                await self._resume(span[0])
            try:
                await self._append(blocks, gaps, span)
            except Unavailable:
                self.unwritten_until = span[1]
                raise
            else:
                self.unwritten_until = 0
            finally:
                if self._must_erase:
                    await self._erase(span[1])
            return span[1]

    @property
    def _must_erase(self) -> bool:
        return self._erasures_read_at < self._erasures_changed_at

    async def _erase(self, revision: int) -> None:
        """Applies the erasures up to a revision whose writes are in the file. If that fails, the file is deleted."""
        self.erasures = listed, forgotten = Erasures.of(await self._storage.read(ERASURES))
        if listed:
            try:
                done = await self.call(erasing.applied, self.file)
                if done < forgotten and await self.call(erasing.has_writes_until, self.file, forgotten):
                    await self.call(self.file.erase)
                elif due := [each for each in listed if done < each.until < revision]:
                    for erasure in due:
                        await self._remove(erasure)
                    await self.call(erasing.finish, self.file, due[-1].until)
            except Unavailable as error:
                log.warning("history cannot be erased, so the journal begins again: %s", error)
                await self.call(self.file.erase)
        self._erasures_read_at = revision

    async def _remove(self, erasure: Erasure) -> None:
        for number in await self.call(erasing.concerned, self.file, erasure):
            block = await self.call(erasing.read, self.file, number)
            prefix, cipher = block.lane.prefix, self.cipher
            if block.is_sealed:
                block.bodies = [(cipher and await cipher.unseal(prefix, block.bodies[0])) or b""]
            kept = without(erasure, block)
            if block.is_sealed and cipher is not None and kept.size:
                kept.bodies = [cipher.seal(prefix, b"".join(kept.bodies))] if cipher.encrypts(prefix) else []
            await self.call(erasing.replace, self.file, number, kept)

    async def _append(self, blocks: list[Block], gaps: list[Gap], span: tuple[int, int]) -> None:
        if (cipher := self.cipher) is not None:
            for block in blocks:
                if block.size and cipher.encrypts(block.lane.prefix):
                    block.bodies, block.is_sealed = [cipher.seal(block.lane.prefix, b"".join(block.bodies))], True
            if exposed := {kind for kind in self.file.plain_kinds if cipher.encrypts(Lane("", kind).prefix)}:
                await self.call(self.file.scrub, exposed)
        namespaces = self._cache.kind(core.NAMESPACE)

        def exists(namespace: str) -> bool:
            return namespaces.get(namespace) is not None

        await self.call(self.file.append, blocks, gaps, span, self._cluster(), self._clock.now(), exists)

    def _cluster(self) -> str:
        """The uid of kube-system, which identifies a cluster."""
        entry = self._cache.kind(core.NAMESPACE).get("kube-system")
        return uid_of(entry.object) if entry is not None else ""

    async def _resume(self, until: int) -> None:
        """Records the writes between the file's last one and this server's start, as far as the store has them."""
        try:
            position = await self.call(self.file.resume, self._cluster(), until)
        except Unavailable:  # a damaged file has been replaced by now
            position = await self.call(self.file.resume, self._cluster(), until)
        self._resumed = True
        ends_s = self._clock.monotonic() + CATCH_UP_S
        while position is not None and position < until:
            try:
                left_s = 0.0 if self._stopping else ends_s - self._clock.monotonic()
                events = await within(self._clock, left_s, self._storage.history(ROOT, position, until, _PAGE))
            except (StorageError, TimeoutError) as error:
                is_compacted = isinstance(error, Compacted) and position < error.oldest < until
                last = error.oldest if isinstance(error, Compacted) and is_compacted else until
                await self._append([], [Gap("unrecorded", position + 1, last, self._clock.now())], (position, last))
            else:
                last = events[-1].revision if len(events) >= _PAGE else until
                drafts, now_s, unknown = Drafts(self._config.size_bytes), self._clock.now(), []
                for event in events:
                    time_s = read_note(event.note.decode(errors="replace")).time_s
                    if drafts.add(event, time_s or now_s) and not event.note:
                        unknown.append(event.revision)
                gaps = [Gap("unattributed", unknown[0], unknown[-1], now_s)] if unknown else []
                await self._append(drafts.take(), gaps, (position, last))
            position = last
