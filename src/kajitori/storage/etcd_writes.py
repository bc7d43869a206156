"""Applies each write exactly once, even if its response is lost with a failed member.

A write that is not acknowledged may have been carried out, or may be on its way for minutes, in the buffers of a frozen
member. To know for certain, every transaction has two additions:

- It asks for the state of the fence, a key `<prefix>.fence` that all servers share. Once the fence is written again, no
  earlier transaction can succeed any more.
- It leaves a mark of its own in `<prefix>.revision`, whose history then shows which transactions have succeeded.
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
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import SOON_S, Calls, MemberChanged
from kajitori.storage.interface import ABSENT, Full, OutcomeUnknown, Revision, StorageError, Unavailable

WRITE_LIMIT_S = 15.0
"""After this time a write without a known outcome is abandoned."""


@dataclass(slots=True, eq=False)
class _Attempt:
    """One try to send a transaction.

    `fence` is the revision that it expects the fence to have, and `since` a revision before it was sent. `found` is the
    revision of its mark, once that was seen. It is `settled` when its outcome is known and final.
    """

    mark: bytes
    fence: Revision
    since: Revision
    found: Revision = ABSENT
    settled: bool = False


@dataclass(slots=True)
class Writes:
    """Sends writes to etcd, and finds out what became of those without a response."""

    calls: Calls
    clock: Clock
    _fence: Revision = ABSENT
    """The revision at which the fence was written last."""
    _raising: asyncio.Task[None] | None = None
    _own: str = field(default_factory=lambda: uuid.uuid4().hex[:12])
    _count: int = 0
    _open: set[_Attempt] = field(default_factory=set)

    @property
    def _fence_key(self) -> bytes:
        return f"{self.calls.prefix}.fence".encode()

    @property
    def _mark_key(self) -> bytes:
        return f"{self.calls.prefix}.revision".encode()

    async def write(
        self, condition: pb.Compare | None, change: pb.RequestOp, key: bytes, note: bytes = b""
    ) -> tuple[Revision, pb.KeyValue | None]:
        """Carry out the change if the condition holds. Returns its revision; if the condition does not hold, ABSENT and
        what is at the key.

        Raises OutcomeUnknown if the outcome stays unknown, and Unavailable if nothing was written.
        """
        timeout_s = SOON_S
        until_s = self.clock.monotonic() + WRITE_LIMIT_S
        rejections = 0
        while True:
            self._count += 1
            attempt = _Attempt(f"{self._own}.{self._count} ".encode() + note, self._fence, self.calls.newest)
            self._open.add(attempt)
            try:
                transaction = self._transaction(condition, change, key, attempt)
                left_s = until_s - self.clock.monotonic()
                reply = await self.calls.send("KV/Txn", transaction, pb.TxnResponse.FromString, min(timeout_s, left_s))
            except OutcomeUnknown:
                # Repeating it at once could apply the write twice, or report its own success as a conflict.
                await self._settle(attempt, until_s)
                if attempt.found:
                    return attempt.found, None
                if self.clock.monotonic() >= until_s:
                    raise Unavailable(_NOT_WRITTEN) from None
                timeout_s *= 2
                continue
            except Full:
                if await self._was_applied(attempt, until_s):
                    return attempt.found, None
                is_deletion = change.HasField("request_delete_range")
                if condition is None or not is_deletion:
                    raise
                return await self._delete_when_full(condition, change, key)
            except Unavailable:
                rejections += 1
                if self.calls.closed is not None or rejections >= len(self.calls.members.all):
                    raise
                continue
            finally:
                self._open.discard(attempt)
            if reply.succeeded:
                return int(reply.header.revision), None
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
        return attempt.found != ABSENT

    async def _find_mark(self, attempt: _Attempt) -> None:
        """Search the history for the attempt's mark, without writing, and set `attempt.found` if it is there."""
        last = await self.calls.range(pb.RangeRequest(key=self._mark_key))
        revision, since = last.header.revision, attempt.since
        while not last.kvs and revision > since + 1:  # a deletion has removed the mark
            revision -= 1
            last = await self.calls.range(pb.RangeRequest(key=self._mark_key, revision=revision))
        for newest in last.kvs:
            if newest.value == attempt.mark:
                attempt.found = newest.mod_revision
            while not attempt.found and since < newest.mod_revision:
                since = await self._scan_markers({attempt.mark: attempt}, since, newest.mod_revision)

    async def _delete_when_full(
        self, condition: pb.Compare, change: pb.RequestOp, key: bytes
    ) -> tuple[Revision, pb.KeyValue | None]:
        """Delete without a mark, and return the same as `write`. A lost response raises OutcomeUnknown."""
        unmark = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=self._mark_key))
        read = pb.RequestOp(request_range=pb.RangeRequest(key=key))
        transaction = pb.TxnRequest(compare=[condition], success=[change, unmark], failure=[read])
        response = await self.calls.send("KV/Txn", transaction, pb.TxnResponse.FromString)
        if response.succeeded:
            return int(response.header.revision), None
        return ABSENT, next(iter(response.responses[0].response_range.kvs), None)

    def _transaction(
        self, condition: pb.Compare | None, change: pb.RequestOp, key: bytes, attempt: _Attempt
    ) -> pb.TxnRequest:
        """The change and its mark, if the fence and the condition hold; otherwise a read of the key and the fence."""
        fence = pb.Compare(
            result=pb.Compare.EQUAL, target=pb.Compare.MOD, key=self._fence_key, mod_revision=attempt.fence
        )
        mark = pb.RequestOp(request_put=pb.PutRequest(key=self._mark_key, value=attempt.mark))
        reads = [pb.RequestOp(request_range=pb.RangeRequest(key=each)) for each in (key, self._fence_key)]
        conditions = [fence, condition] if condition else [fence]
        return pb.TxnRequest(compare=conditions, success=[change, mark], failure=reads)

    async def _settle(self, attempt: _Attempt, until_s: float) -> None:
        """Find out whether the attempt has succeeded, and see to it that it does not succeed later. Raises
        OutcomeUnknown."""
        while not attempt.settled:
            if self._raising is None or self._raising.done():
                self._raising = asyncio.ensure_future(self._raise_fence())
                # All who wait for it may time out first, and asyncio would then log its error.
                self._raising.add_done_callback(lambda task: task.cancelled() or task.exception())
            try:
                await within(self.clock, until_s - self.clock.monotonic(), asyncio.shield(self._raising))
            except TimeoutError:
                raise OutcomeUnknown(_NOT_KNOWN) from None
            except Unavailable as error:
                raise OutcomeUnknown(str(error)) from error

    async def _raise_fence(self) -> None:
        """Write the fence, which makes all attempts in flight fail from now on, and look for their marks."""
        attempts = {attempt.mark: attempt for attempt in self._open}
        read: Callable[[bytes], pb.PutResponse] = pb.PutResponse.FromString
        response = await self.calls.ask("KV/Put", pb.PutRequest(key=self._fence_key), read, SOON_S)
        fence = response.header.revision
        self._fence = max(self._fence, fence)
        last = await self.calls.range(pb.RangeRequest(key=self._mark_key, revision=fence), SOON_S)
        until = last.kvs[0].mod_revision if last.kvs else fence
        since = min(attempt.since for attempt in attempts.values())
        while since < until:
            since = await self._scan_markers(attempts, since, until)
        for attempt in attempts.values():
            attempt.settled = True

    async def _scan_markers(self, attempts: dict[bytes, _Attempt], since: Revision, until: Revision) -> Revision:
        """Watch the marks from `since` to `until`, and note those of the attempts. Returns the revision reached."""
        try:
            async with aclosing(self.calls.watched(self._fence_key, self._mark_key + b"\0", since)) as responses:
                async for response in responses:
                    if response.compact_revision:
                        # Attempts are younger than anything that is forgotten.
                        return int(response.compact_revision) - 1
                    if response.canceled:
                        raise OutcomeUnknown(f"etcd cancelled a watch: {response.cancel_reason}")
                    for event in response.events:
                        since = event.kv.mod_revision
                        if attempt := attempts.get(event.kv.value):
                            attempt.found = since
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
