"""Applies each write exactly once, even if its response is lost with a failed member.

A write that is not acknowledged may have been carried out, or may be on its way for minutes, in the buffers of a frozen
member. To know for certain, every transaction has two additions:

- It requires that the key `<prefix>.fence`, which all servers share, still has a certain revision. That revision is a
  fencing token: once the key is written again ("the fence is raised"), no earlier transaction can succeed any more.
- It writes a unique ID, its mark, to `<prefix>.revision`, whose history then shows which transactions have succeeded.
  The change's note follows the mark after a space.

So a write without a response raises the fence through another member, looks for its mark, and is repeated only if there
is none.

A full etcd takes no marks. A deletion then removes the mark instead, which makes etcd's own revision the store's.
"""

import asyncio
import uuid
from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass, field

from kajitori.kit.clock import Clock, within
from kajitori.kit.rpc import grpc
from kajitori.kit.shielding import shielded
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import SOON_S, Calls, MemberChanged
from kajitori.storage.interface import ABSENT, Full, OutcomeUnknown, Revision, StorageError, Unavailable

WRITE_LIMIT_S = 15.0
"""After this time a write without a known outcome is abandoned."""


@dataclass(slots=True, eq=False)
class _Attempt:
    """One attempt to send a write's transaction to etcd."""

    mark: bytes
    """The unique value that the transaction writes to the revision key. It identifies the attempt in etcd's history."""
    fence: Revision
    """The revision that the fence key must still have for the transaction to succeed."""
    since: Revision
    """A revision from before the transaction was sent. The search for its mark begins there."""
    committed_at: Revision = ABSENT
    """The revision at which the mark was found; ABSENT while it has not been found."""
    settled: bool = False
    """Whether the outcome is final: the transaction has either been committed, or can no longer be."""


@dataclass(slots=True)
class Writes:
    """Sends writes to etcd, and finds out what became of those without a response."""

    calls: Calls
    clock: Clock
    _fence: Revision = ABSENT
    """The revision at which the fence was written last."""
    _raising: asyncio.Task[None] | None = None
    _writer_id: str = field(default_factory=lambda: uuid.uuid4().hex[:12])
    _count: int = 0
    _in_flight: set[_Attempt] = field(default_factory=set)

    @property
    def _fence_key(self) -> bytes:
        return f"{self.calls.prefix}.fence".encode()

    @property
    def _mark_key(self) -> bytes:
        return f"{self.calls.prefix}.revision".encode()

    async def write(
        self, condition: pb.Compare | None, change: pb.RequestOp, key: bytes, note: bytes = b""
    ) -> tuple[Revision, pb.KeyValue | None]:
        """Apply `change` to `key` exactly once, if `condition` holds.

        Returns the new revision and None. If the condition does not hold, it returns ABSENT and the key's current
        value, or None for a missing key. Watchers get `note` with the change's event.

        If a response is lost, the write is repeated only after etcd's history has shown that it was not applied. Raises
        OutcomeUnknown if that cannot be determined in time, and Unavailable if nothing was written.
        """
        timeout_s = SOON_S
        until_s = self.clock.monotonic() + WRITE_LIMIT_S
        rejections = 0
        while True:
            self._count += 1
            mark = f"{self._writer_id}.{self._count} ".encode() + note  # identifies this attempt in etcd's history
            attempt = _Attempt(mark, fence=self._fence, since=self.calls.newest)
            self._in_flight.add(attempt)
            try:
                transaction = self._transaction(condition, change, key, attempt)
                left_s = until_s - self.clock.monotonic()
                reply = await self.calls.send("KV/Txn", transaction, pb.TxnResponse.FromString, min(timeout_s, left_s))
            except OutcomeUnknown:
                # Repeating it at once could apply the write twice, or report its own success as a conflict.
                await self._settle(attempt, until_s)
                if attempt.committed_at:
                    return attempt.committed_at, None
                if self.clock.monotonic() >= until_s:
                    raise Unavailable(_NOT_WRITTEN) from None
                timeout_s *= 2
                continue
            except Full:
                if await self._was_applied(attempt, until_s):
                    return attempt.committed_at, None
                is_deletion = change.HasField("request_delete_range")
                if condition is None or not is_deletion:
                    raise
                return await self._delete_when_full(condition, change, key)
            except Unavailable:
                # The write was certainly not applied, so it is safe to repeat: once for each member.
                rejections += 1
                if self.calls.closed is not None or rejections >= len(self.calls.members.all):
                    raise
                continue
            finally:
                self._in_flight.discard(attempt)
            if reply.succeeded:
                return int(reply.header.revision), None
            # A comparison failed, and etcd has read the key and the fence key instead. Writing the fence key ("raising
            # the fence") is how any server invalidates all transactions in flight, including this one.
            at_key, at_fence = (response.response_range.kvs for response in reply.responses)
            fence = at_fence[0].mod_revision if at_fence else ABSENT
            if fence == attempt.fence:  # so it is the caller's condition that failed
                return ABSENT, at_key[0] if at_key else None
            # The fence was raised meanwhile, which is no conflict: try again with its new revision.
            self._fence = max(self._fence, fence)

    async def _was_applied(self, attempt: _Attempt, until_s: float) -> bool:
        """Whether an attempt that got "database full" was applied nevertheless. Raises OutcomeUnknown.

        etcd applies the transaction that first exceeds its quota, but reports an error for it.
        """
        try:
            await within(self.clock, until_s - self.clock.monotonic(), self._find_mark(attempt))
        except (TimeoutError, StorageError) as error:
            raise OutcomeUnknown(_FULL_NOT_KNOWN) from error
        return attempt.committed_at != ABSENT

    async def _find_mark(self, attempt: _Attempt) -> None:
        """Find out whether an attempt was committed, and if so set `attempt.committed_at`.

        Every committed attempt has written its unique ID (its mark) to the revision key, so this searches that key's
        history. It writes nothing, and so also works when etcd is full.
        """
        last = await self.calls.range(pb.RangeRequest(key=self._mark_key))
        revision, since = last.header.revision, attempt.since
        # A deletion in a full etcd removes the revision key, so step back to a revision at which the key existed.
        while not last.kvs and revision > since + 1:
            revision -= 1
            last = await self.calls.range(pb.RangeRequest(key=self._mark_key, revision=revision))
        if not last.kvs:
            return
        newest = last.kvs[0]
        if newest.value == attempt.mark:
            attempt.committed_at = newest.mod_revision
        # If the newest mark is another write's, search the earlier ones.
        while not attempt.committed_at and since < newest.mod_revision:
            since = await self._scan_markers({attempt.mark: attempt}, since, newest.mod_revision)

    async def _delete_when_full(
        self, condition: pb.Compare, change: pb.RequestOp, key: bytes
    ) -> tuple[Revision, pb.KeyValue | None]:
        """Delete a key although etcd is full, and return the same as `write`.

        A full etcd rejects every put, so the transaction deletes the revision key instead of writing a mark to it.
        Without a mark, a lost response cannot be resolved, and raises OutcomeUnknown.
        """
        unmark = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=self._mark_key))
        read = pb.RequestOp(request_range=pb.RangeRequest(key=key))
        transaction = pb.TxnRequest(compare=[condition], success=[change, unmark], failure=[read])
        response = await self.calls.send("KV/Txn", transaction, pb.TxnResponse.FromString)
        if response.succeeded:
            return int(response.header.revision), None
        at_key = response.responses[0].response_range.kvs
        return ABSENT, at_key[0] if at_key else None

    def _transaction(
        self, condition: pb.Compare | None, change: pb.RequestOp, key: bytes, attempt: _Attempt
    ) -> pb.TxnRequest:
        """Build the etcd transaction for one attempt.

        If `condition` holds and the fence key is unchanged, it applies `change` and writes the attempt's mark.
        Otherwise it reads `key` and the fence key, so that the caller can see which comparison failed.
        """
        fence = pb.Compare(
            result=pb.Compare.EQUAL, target=pb.Compare.MOD, key=self._fence_key, mod_revision=attempt.fence
        )
        mark = pb.RequestOp(request_put=pb.PutRequest(key=self._mark_key, value=attempt.mark))
        reads = [pb.RequestOp(request_range=pb.RangeRequest(key=each)) for each in (key, self._fence_key)]
        conditions = [fence, condition] if condition else [fence]
        return pb.TxnRequest(compare=conditions, success=[change, mark], failure=reads)

    async def _settle(self, attempt: _Attempt, until_s: float) -> None:
        """Wait until the outcome of an attempt without a response is final.

        Afterwards, `attempt.committed_at` is set if it was applied; if not, it can no longer be applied. Concurrent
        callers share one `_raise_fence` task. Raises OutcomeUnknown if that fails, or takes beyond `until_s`.
        """
        while not attempt.settled:
            if self._raising is None or self._raising.done():
                self._raising = asyncio.ensure_future(self._raise_fence())
                # All who wait for it may time out first, and asyncio would then log its error.
                self._raising.add_done_callback(lambda task: task.cancelled() or task.exception())
            try:
                await within(self.clock, until_s - self.clock.monotonic(), shielded(self._raising))
            except TimeoutError:
                raise OutcomeUnknown(_NOT_KNOWN) from None
            except Unavailable as error:
                raise OutcomeUnknown(str(error)) from error

    async def _raise_fence(self) -> None:
        """Write the fence key, and then find out which of the attempts in flight were committed before that.

        Every transaction requires the fence key to be unchanged, so none of them can succeed after this write.
        """
        attempts = {attempt.mark: attempt for attempt in self._in_flight}
        read: Callable[[bytes], pb.PutResponse] = pb.PutResponse.FromString
        response = await self.calls.ask("KV/Put", pb.PutRequest(key=self._fence_key), read, SOON_S)
        fence = response.header.revision
        self._fence = max(self._fence, fence)
        # The search ends at the last mark before the fence: no attempt can have been committed after that.
        last = await self.calls.range(pb.RangeRequest(key=self._mark_key, revision=fence), SOON_S)
        until = last.kvs[0].mod_revision if last.kvs else fence
        since = min(attempt.since for attempt in attempts.values())
        while since < until:
            since = await self._scan_markers(attempts, since, until)
        for attempt in attempts.values():
            attempt.settled = True

    async def _scan_markers(self, attempts: dict[bytes, _Attempt], since: Revision, until: Revision) -> Revision:
        """Read the revision key's history from `since` to `until`, and record which attempts were committed.

        `attempts` maps each mark to its attempt. Returns the revision that was reached; if the stream ended before
        `until`, the caller continues from there.
        """
        try:
            async with aclosing(self.calls.watched(self._fence_key, self._mark_key + b"\0", since)) as responses:
                async for response in responses:
                    if response.compact_revision:
                        # The attempts are newer than any compacted revision, so it is safe to skip those.
                        return int(response.compact_revision) - 1
                    if response.canceled:
                        raise OutcomeUnknown(f"etcd cancelled a watch: {response.cancel_reason}")
                    for event in response.events:
                        since = event.kv.mod_revision
                        if attempt := attempts.get(event.kv.value):
                            attempt.committed_at = since
                    if since >= until:
                        break
            return since
        except MemberChanged:
            return since
        except grpc.aio.AioRpcError as error:
            self.calls.leave(self.calls.members.chosen)
            raise self.calls.unreachable(self.calls.members.chosen, error.details() or "") from error


def note_in(mark: bytes) -> bytes:
    """The change's note, which follows the mark after a space."""
    return mark.partition(b" ")[2]


_NOT_KNOWN = "timed out, and the write may or may not have been applied: check that etcd has a quorum and is reachable"
_FULL_NOT_KNOWN = "etcd's database is full, and the write may or may not have been applied: delete objects"
_NOT_WRITTEN = "timed out, and the write was not applied: check that etcd has a quorum and is reachable"
