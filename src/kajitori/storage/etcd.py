"""The store in an etcd v3 cluster: its own revisions, transactions, watches and history, shared by several servers.

Objects have the keys `<prefix>/...`. The store also has keys of its own, which it never returns:

- `<prefix>.revision` is written in the same transaction as each change, so that its revision is that of our newest
  change, whatever else is kept in the same etcd.
- `<prefix>.offset` is added to all of etcd's revisions. A store that was moved here goes on counting where it was,
  and one that was restored continues above the lost revisions.
- `<prefix>.turn.<task>` says when a periodic task was last done.
- `<prefix>.fence` is written to invalidate transactions whose response was lost; see `etcd_writes`.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing
from itertools import groupby

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.latest import Latest
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import SOON_S, Calls, MemberChanged
from kajitori.storage.etcd_channel import CALL_TIMEOUT_S, EtcdAddress
from kajitori.storage.etcd_cluster import DEFRAGMENT_LIMIT_S
from kajitori.storage.etcd_writes import Writes, note_in
from kajitori.storage.interface import (
    ABSENT,
    FIRST,
    LATEST,
    Change,
    Compacted,
    Conflict,
    Event,
    FutureRevision,
    Key,
    Page,
    Put,
    Record,
    Revision,
    StorageError,
)
from kajitori.storage.ranges import prefix_end

logger = logging.getLogger(__name__)

# Older revisions are compacted even before the API server asks for it. Every server of a shared cluster does so; only
# the first request has an effect.
HISTORY_REVISIONS = 100_000
SLACK_REVISIONS = 500
# Every consistent read asks for the newest revision. While one such query runs, later callers wait up to this long for
# it to end, and then share a single new query.
SHARED_MAX_S = 0.05
# A watch whose member went away is resumed at another one; after this many tries in a row it ends with Unavailable.
WATCH_TRIES = 8
# etcd sends a current watch one message per revision, and a busy event loop reads those more slowly than it writes. A
# new watch gets its backlog in one message, within 0.1 s. So a watch starts again when it is far behind, and keeps
# doing so while the backlogs are large.
LAG_REVISIONS_MAX = 128
LARGE_BACKLOG_REVISIONS = 32
# Consistent reads wait three seconds for the watch: a cluster that has recovered must be noticed within that.
BACKOFF = Backoff(initial_s=0.1, max_s=1.0)
# The first character of every key.
_SLASH = "/"
# The value of the revision key in the transaction that changes the offset.
_NEW_OFFSET = b"offset"


class _FellBehind(Exception):
    """A new stream would deliver the following events faster."""


class EtcdStorage:
    """Implements `kajitori.storage.interface.Storage`. Keys live under the address's prefix."""

    def __init__(self, address: EtcdAddress, clock: Clock, history_revisions: int = HISTORY_REVISIONS) -> None:
        self.calls = Calls(address, clock)
        self._writes = Writes(self.calls, clock)
        self._prefix = address.prefix
        self._revision_key = f"{address.prefix}.revision".encode()
        self._offset: Revision | None = None
        self._last_watched: pb.KeyValue | None = None
        """The newest write of the revision key that a watch has shown. No other write has its value."""
        self.is_same_cluster: Callable[[], Awaitable[bool]] | None = None
        """Tells by the content whether etcd still has the same data, for when its history cannot."""
        self._clock = clock
        self._newest = Latest(self._ask_revision, SHARED_MAX_S)
        self._history_revisions = history_revisions
        self._compacted_to: Revision = FIRST
        self._compaction: asyncio.Task[None] | None = None

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        response = await self._range(pb.RangeRequest(key=self._key(key)), at, SOON_S)
        return self._record(response.kvs[0]) if response.kvs else None

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        begin = self._key(max(prefix, start) or _SLASH)
        response = await self._range(pb.RangeRequest(key=begin, range_end=self._end(prefix), limit=limit), at)
        records = tuple(self._record(kv) for kv in response.kvs)
        revision = at if at != LATEST else response.header.revision + await self.offset()
        return Page(records, revision, response.more, response.count - len(records))

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        """Write one change if its key has the revision `expect`, and return the new revision. Raises Conflict."""
        offset = await self.offset()  # the store's revisions are etcd's plus this
        key = self._key(change.key)
        condition = None  # etcd checks it and writes in one transaction
        if isinstance(change, Put):
            write = pb.RequestOp(request_put=pb.PutRequest(key=key, value=change.value))
        else:
            write = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key))
            # Deleting a key that does not exist must not make a new revision.
            condition = pb.Compare(result=pb.Compare.NOT_EQUAL, target=pb.Compare.MOD, key=key, mod_revision=ABSENT)
        if expect == ABSENT:
            condition = _is_at(key, ABSENT)
        elif expect is not None:
            # A revision from before the store was moved to etcd must match nothing: -1, because 0 means "absent".
            condition = _is_at(key, expect - offset if expect > offset else -1)
        revision, current = await self._writes.write(condition, write, key, change.note)
        if revision:
            self._compact_if_due(revision + offset)
            return revision + offset
        if expect is None:
            return await self.revision()  # nothing was there to delete
        raise Conflict(change.key, self._record(current) if current else None)

    async def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        """Yield every event after a revision. A stream that breaks is resumed after the last complete transaction."""
        position, failures = max(after, FIRST), 0
        # Loads the revision offset, which `_watched` needs.
        await self.offset()
        while True:
            member = self.calls.members.chosen
            try:
                async with aclosing(self._watched(prefix, self._end(prefix), position, is_live=True)) as revisions:
                    async for revision, events in revisions:
                        failures = 0
                        for event in events:
                            yield event
                        position = revision
                reason = "the member closed the watch"
            except _FellBehind:
                continue
            except MemberChanged:
                # The stream was moved to another connection, which does not count as a failure.
                await self._clock.sleep(BACKOFF.initial_s)
                continue
            except grpc.aio.AioRpcError as error:
                reason = error.details() or error.code().name
            except asyncio.CancelledError:
                # Either `close` cancelled the wait, or the caller itself was cancelled.
                if self.calls.closed is None:
                    raise
                reason = "closed"
            if self.calls.closed is not None:
                raise self.calls.closed
            failures += 1
            if failures >= WATCH_TRIES:
                raise self.calls.unreachable(member, reason)
            self.calls.leave(member)
            await self._clock.sleep(BACKOFF.delay_s(failures))

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> Sequence[Event]:
        # The events are read from a watch, which would wait for a revision that does not exist yet.
        until = min(until, await self.revision())
        position = max(after, FIRST)
        if position >= until:
            return ()
        while True:
            try:
                return await self.calls.translated(self._read_past_events(prefix, position, until, limit), position)
            except MemberChanged:
                continue

    async def revision(self) -> Revision:
        return await self._newest.get()

    async def _ask_revision(self) -> Revision:
        """Read the revision of our newest change from etcd."""
        response = await self._range(pb.RangeRequest(key=self._revision_key), LATEST, SOON_S)
        # The revision key is missing in a new store, and after a deletion in a full etcd.
        etcd_revision = response.kvs[0].mod_revision if response.kvs else response.header.revision
        return int(etcd_revision) + await self.offset()

    def known_revision(self) -> None:
        """Return None: other servers write too, so only etcd knows the newest revision."""

    async def compact(self, before: Revision, *, physical: bool = False) -> None:
        """Compact the revisions before `before`, unless that has been done.

        `physical` waits until etcd has removed the revisions from its file, which it does in the background.
        """
        etcd_revision = before - await self.offset()
        # Such a revision is from before the store was moved to etcd, so etcd has nothing to compact.
        if etcd_revision < FIRST:
            return
        try:
            request = pb.CompactionRequest(revision=etcd_revision, physical=physical)
            timeout_s = DEFRAGMENT_LIMIT_S if physical else CALL_TIMEOUT_S
            await self.calls.ask("KV/Compact", request, pb.CompactionResponse.FromString, timeout_s)
        except Compacted:
            return

    async def take_turn(self, task: str, since: Revision) -> bool:
        """Return whether this server should run a periodic task now.

        It should not if any server has run the task after revision `since`. Each run is recorded in a key with a
        compare-and-swap, so only one of several servers that ask at once gets True.
        """
        key = f"{self._prefix}.turn.{task}".encode()
        last_run = await self._range(pb.RangeRequest(key=key))
        last = last_run.kvs[0].mod_revision if last_run.kvs else ABSENT
        has_run_since = last != ABSENT and last + await self.offset() > since
        if has_run_since:
            return False
        put = pb.RequestOp(request_put=pb.PutRequest(key=key))
        request = pb.TxnRequest(compare=[_is_at(key, last)], success=[put])
        response = await self.calls.send("KV/Txn", request, pb.TxnResponse.FromString)
        return bool(response.succeeded)

    async def size_bytes(self) -> int:
        status = await self.calls.ask("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse.FromString)
        return int(status.dbSize)

    async def close(self) -> None:
        if self._compaction is not None:
            self._compaction.cancel()
        await self.calls.close()

    # revisions

    async def offset(self) -> Revision:
        """The difference between the store's revisions and etcd's, which never changes while the store is in use."""
        if self._offset is None:
            response = await self.calls.range(pb.RangeRequest(key=offset_key(self._prefix)), SOON_S)
            self._offset = _offset_in(response)
        return self._offset

    async def skip_revisions(self, old_offset: Revision, new_offset: Revision) -> None:
        """Give all objects revisions above `new_offset`, and expire the watches from earlier ones.

        This changes nothing if another server has already replaced `old_offset`. Running servers notice the change as
        a rollback. Call it before the store is used.
        """
        key = offset_key(self._prefix)
        stored = await self.calls.range(pb.RangeRequest(key=key))
        if _offset_in(stored) == old_offset:
            # The compaction comes first, so that an interruption cannot leave a history that old clients resume. An
            # empty etcd has nothing to compact before a write.
            mark = pb.PutRequest(key=self._revision_key, value=_NEW_OFFSET)
            written = await self.calls.ask("KV/Put", mark, pb.PutResponse.FromString)
            await self.compact(written.header.revision + await self.offset())
            values = {key: str(new_offset).encode(), self._revision_key: _NEW_OFFSET}
            puts = [pb.RequestOp(request_put=pb.PutRequest(key=each, value=value)) for each, value in values.items()]
            is_unchanged = _is_at(key, stored.kvs[0].mod_revision if stored.kvs else ABSENT)
            request = pb.TxnRequest(compare=[is_unchanged], success=puts)
            await self.calls.ask("KV/Txn", request, pb.TxnResponse.FromString)
        self._offset = None

    async def _check_history(self) -> None:
        """Raise the error of a rollback unless etcd still has the history that this store has seen.

        A restore breaks every watch, so each new stream checks this. Revisions alone would not show it, because other
        servers may have written as many again.
        """
        stored = await self.calls.range(pb.RangeRequest(key=offset_key(self._prefix)), SOON_S)
        if _offset_in(stored) != self._offset:
            raise self.calls.report_rollback("its revisions were renumbered")
        seen = self._last_watched
        if seen is None:
            await self._check_cluster()
            return
        try:
            found = await self.calls.range(pb.RangeRequest(key=seen.key, revision=seen.mod_revision), SOON_S)
            is_lost = list(found.kvs) != [seen]
        except FutureRevision:
            is_lost = True
        except Compacted:
            # A watch from there expires too, and its reader lists again.
            await self._check_cluster()
            is_lost = False
        if is_lost:
            raise self.calls.report_rollback(f"it has lost the write of revision {seen.mod_revision}")

    async def _check_cluster(self) -> None:
        if self.is_same_cluster is not None and not await self.is_same_cluster():
            raise self.calls.report_rollback("it has the objects of another cluster")

    @property
    def _known_offset(self) -> Revision:
        assert self._offset is not None, "every operation begins with `offset`"
        return self._offset

    async def _range(self, request: pb.RangeRequest, at: Revision = LATEST, timeout_s: float = 0.0) -> pb.RangeResponse:
        """Send a range request that reads at the store's revision `at`.

        A `timeout_s` of 0 selects the default timeout. Errors name the store's revisions, not etcd's.
        """
        offset = await self.offset()
        if at:
            # etcd takes 0 and less for the newest revision.
            request.revision = max(at - offset, FIRST)
        try:
            return await (self.calls.range(request, timeout_s) if timeout_s else self.calls.range(request))
        except Compacted as error:
            raise Compacted(at, error.oldest + offset) from None
        except FutureRevision as error:
            raise FutureRevision(at, error.current + offset) from None

    # keys and records

    def _key(self, key: Key) -> bytes:
        return (self._prefix + key).encode()

    def _end(self, prefix: Key) -> bytes:
        """The first key in etcd after all keys with this prefix."""
        end = prefix_end(self._prefix + (prefix or _SLASH))
        assert end is not None, "the store's own prefix has an end"
        return end.encode()

    def _record(self, kv: pb.KeyValue) -> Record:
        offset = self._known_offset
        return Record(self._name(kv), kv.value, kv.create_revision + offset, kv.mod_revision + offset)

    def _name(self, kv: pb.KeyValue) -> Key:
        """The store's key for a key of etcd, which is the same without the store's prefix."""
        return kv.key.decode()[len(self._prefix) :]

    def _event(self, event: pb.WatchEvent) -> Event:
        """Convert an event of etcd to one of the store.

        Raises Compacted when the record that this event replaced has already been forgotten.
        """
        kv = event.kv
        revision = kv.mod_revision + self._known_offset
        deleted = event.type == pb.WatchEvent.DELETE
        previous = self._record(event.prev_kv) if event.HasField("prev_kv") else None
        is_creation = not deleted and kv.create_revision == kv.mod_revision
        # etcd omits the previous record if it has been compacted.
        if previous is None and not is_creation:
            raise Compacted(revision - 1, revision)
        return Event(self._name(kv), revision, None if deleted else self._record(kv), previous)

    # watches

    async def _read_past_events(self, prefix: Key, after: Revision, until: Revision, limit: int) -> list[Event]:
        """Read the events of a prefix between two revisions.

        This watches all of our keys: a watch of the prefix alone might get no event that shows it has reached `until`.
        """
        past_events = list[Event]()
        async with aclosing(self._watched(prefix, self._end(""), after)) as revisions:
            async for revision, events in revisions:
                if revision <= until:
                    past_events += events
                if revision >= until or len(past_events) >= limit:
                    return past_events
        raise self.calls.unreachable(self.calls.members.chosen, "the member closed the watch")

    async def _watched(
        self, prefix: Key, end: bytes, after: Revision, *, is_live: bool = False
    ) -> AsyncGenerator[tuple[Revision, list[Event]]]:
        """Open one watch stream, and yield the revision and the events of each transaction after `after`.

        Only events of keys with `prefix` are included. The watched key range ends before `end`. It begins at the
        revision key, because that key's value carries the `Event.note` of each change.

        Raises Compacted, MemberChanged or AioRpcError. With `is_live`, it raises _FellBehind when the stream lags so
        far that a new one would catch up faster.
        """
        if self.calls.closed is not None:
            raise self.calls.closed
        wanted_prefix = self._key(prefix or _SLASH)
        arrived: list[pb.WatchEvent] = []
        async with aclosing(self.calls.watched(self._revision_key, end, after - self._known_offset)) as responses:
            async for response in responses:
                if is_live and response.created:
                    await self._check_history()
                if response.compact_revision:
                    raise Compacted(after, response.compact_revision + self._known_offset)
                if response.canceled:
                    return
                arrived += response.events
                transactions = [list(group) for _, group in groupby(arrived, _revision_of)]
                # Only a fragment ends in the middle of a transaction.
                arrived = transactions.pop() if response.fragment and transactions else []
                for changes in transactions:
                    events = [self._event(each) for each in changes if each.kv.key.startswith(wanted_prefix)]
                    # A transaction of `commit` changes one object, and then writes the note to the revision key.
                    last_write = changes[-1].kv
                    if events and last_write.key == self._revision_key:
                        events[0].note = note_in(last_write.value)
                    # A deletion of the revision key has no value.
                    if is_live and last_write.key == self._revision_key and last_write.value:
                        self._last_watched = last_write
                        if last_write.value == _NEW_OFFSET:
                            await self._check_history()
                    yield _revision_of(changes[0]) + self._known_offset, events
                if is_live and transactions and not response.fragment:
                    lag = self.calls.newest - _revision_of(transactions[0][0])
                    # etcd puts several revisions into one message only for a watch that is catching up.
                    is_backlog = len(transactions) > 1
                    if lag > (LARGE_BACKLOG_REVISIONS if is_backlog else LAG_REVISIONS_MAX):
                        raise _FellBehind

    # history

    def _compact_if_due(self, newest: Revision) -> None:
        """Start a compaction in the background if the history is too long and none is running."""
        due = newest - self._compacted_to >= self._history_revisions + SLACK_REVISIONS
        if due and (self._compaction is None or self._compaction.done()):
            self._compaction = asyncio.ensure_future(self._compact_quietly(newest - self._history_revisions))

    async def _compact_quietly(self, before: Revision) -> None:
        """Compact, and only log a failure: a later write tries again."""
        try:
            await self.compact(before)
            self._compacted_to = before
        except StorageError as error:
            logger.info("compaction at %d: %s", before, error)


def offset_key(prefix: str) -> bytes:
    return f"{prefix}.offset".encode()


def _offset_in(response: pb.RangeResponse) -> Revision:
    return int(response.kvs[0].value) if response.kvs else 0


def _revision_of(event: pb.WatchEvent) -> Revision:
    return int(event.kv.mod_revision)


def _is_at(key: bytes, revision: Revision) -> pb.Compare:
    """The condition that a key was last modified at this revision of etcd."""
    return pb.Compare(result=pb.Compare.EQUAL, target=pb.Compare.MOD, key=key, mod_revision=revision)
