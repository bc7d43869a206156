"""Requests to the members of an etcd cluster, with etcd's errors in the terms of the store.

Requests go to the first member, which is this server's own, and to others while it does not respond. Revisions are
etcd's here; `etcd.py` adds the store's offset.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Any

from kajitori.kit.clock import Clock, within
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import CALL_TIMEOUT_S, UNREACHABLE, EtcdAddress, Members
from kajitori.storage.etcd_leader import find_member
from kajitori.storage.interface import (
    LATEST,
    Compacted,
    Full,
    FutureRevision,
    OutcomeUnknown,
    Revision,
    StorageError,
    TooLarge,
    Unavailable,
)

logger = logging.getLogger(__name__)


SOON_S = 1.5
"""How long a small request waits for a member before another one is asked. A new leader is elected within two seconds,
and each further try waits twice as long, so that a slow cluster is not overloaded with retries."""
FILES_CHECK_S = 5.0
"""How often a client in use checks whether its certificates have changed."""
HOME_POLL_S, HOME_RESPONSE_S = 2.0, 1.0
"""After a failover: how often the first ("home") member is polled, and how long it has to respond."""
_LINEARIZABLE = ("KV/Range", "KV/Txn", "KV/Put")
"""Even a lagging member responds to these with at least every revision that was known before the request."""
# A member that has lost the others ends the watch instead of falling silent.
_WITH_LEADER = (("hasleader", "true"),)
# gRPC's errors for a request that etcd did not carry out: it rejected the caller, or the request was never sent.
_FORBIDDEN = (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)
_IMPOSSIBLE = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.UNIMPLEMENTED)
_REJECTED = (
    *(grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.OUT_OF_RANGE),
    *(grpc.StatusCode.NOT_FOUND, grpc.StatusCode.ALREADY_EXISTS),
)
# The limit of etcd itself, and the slightly higher one of its gRPC server.
_TOO_LARGE = ("request is too large", "larger than max")
_IS_LEARNER = "not supported for learner"
"""Its code is UNAVAILABLE in etcd 3.4, and FAILED_PRECONDITION in 3.6."""
_NOT_SENT = (
    *("failed to connect to all addresses", "Connection refused", "no leader"),
    *(_IS_LEARNER, "too many requests"),
)


def _is_cancelled() -> bool:
    """Whether the current task itself is being cancelled, and not only something that it awaits."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


class MemberChanged(Exception):
    """The stream ended because requests go to another member now."""


class Calls:
    """Sends requests and watches to etcd, and fails over between its members.

    `newest` is the highest revision in any response so far.
    """

    def __init__(self, address: EtcdAddress, clock: Clock) -> None:
        self.members = Members(address)
        self.prefix = address.prefix
        self.newest: Revision = 0
        self.closed: Unavailable | None = None
        self.rollback: OutcomeUnknown | None = None
        """The error of every call after etcd has returned to earlier data."""
        self.on_rollback: Callable[[], None] = lambda: None
        self._clock = clock
        self._streams: dict[Any, str] = {}
        """The open watch streams, each with the address of its member."""
        self._moved: set[Any] = set()
        """The streams that were cancelled so that their readers start again on another connection."""
        self._waits: set[asyncio.Future[Any]] = set()
        self._failover: asyncio.Task[None] | None = None
        """Runs while another member is sought. Requests wait for it."""
        self._returning: asyncio.Task[None] | None = None
        self._files_checked_s = clock.monotonic()
        self._closing_old_channels: asyncio.Future[list[None]] | None = None
        """Closes the connections that still use the previous certificates."""

    async def send[T](
        self, method: str, request: Any, response: Callable[[bytes], T], timeout_s: float = CALL_TIMEOUT_S
    ) -> T:
        """Send one request to the chosen member, without a retry.

        Raises OutcomeUnknown when it may have been carried out.
        """
        self._reload_certificates()
        await self._wait_for_failover()
        if self.closed is not None:
            raise self.closed
        reached = self.newest
        call = self.members.call(f"/etcdserverpb.{method}", request, response, timeout_s)
        reply = await self.translated(call, at=getattr(request, "revision", LATEST))
        revision = reply.header.revision  # type: ignore[attr-defined]
        if method in _LINEARIZABLE and revision < reached:
            raise self.report_rollback(f"its revision went back from {reached} to {revision}")
        if self.rollback is not None:
            raise self.rollback
        self.newest = max(self.newest, revision)
        return reply

    def report_rollback(self, evidence: str) -> OutcomeUnknown:
        """Reject all further calls, because what their callers have read before is void. Returns their error."""
        if self.rollback is None:
            self.rollback = self.closed = OutcomeUnknown(
                f"etcd {self.members.chosen} has other data than before, as after a restore: {evidence}; "
                "the API server must restart"
            )
            logger.error("%s", self.rollback)
            self.on_rollback()
        return self.rollback

    async def ask[T](
        self, method: str, request: Any, response: Callable[[bytes], T], timeout_s: float = CALL_TIMEOUT_S
    ) -> T:
        """Send a request that is safe to repeat, and retry it on other members if one does not respond.

        `response` parses the response's bytes. The retries stop `CALL_TIMEOUT_S` after the first attempt began, but
        they always get at least `timeout_s`. If they time out, the first attempt's error is raised.
        """
        until_s = self._clock.monotonic() + CALL_TIMEOUT_S
        try:
            return await self.send(method, request, response, timeout_s)
        except Unavailable as error:
            if self.closed is not None:
                raise
            with suppress(TimeoutError):
                left_s = max(until_s - self._clock.monotonic(), timeout_s)
                return await within(self._clock, left_s, self._ask_again(method, request, response, timeout_s, error))
            raise

    async def _ask_again[T](
        self, method: str, request: Any, response: Callable[[bytes], T], timeout_s: float, last: Unavailable
    ) -> T:
        """Retry a request that failed with the error `last`, doubling the timeout each time.

        Every member gets one attempt. After that, the retries continue only while the error is OutcomeUnknown.
        """
        tries = 1
        while isinstance(last, OutcomeUnknown) or tries < len(self.members.all):
            tries += 1
            timeout_s *= 2
            try:
                return await self.send(method, request, response, timeout_s)
            except Unavailable as error:
                last = error
                if self.closed is not None:
                    break
        raise last

    async def range(self, request: pb.RangeRequest, timeout_s: float = CALL_TIMEOUT_S) -> pb.RangeResponse:
        read: Callable[[bytes], pb.RangeResponse] = pb.RangeResponse.FromString
        return await self.ask("KV/Range", request, read, timeout_s)

    async def translated[T](self, call: Awaitable[T], at: Revision = LATEST) -> T:
        """Await a gRPC call, and raise its error as a StorageError. An unreachable member causes a failover."""
        member = self.members.chosen
        try:
            return await call
        except grpc.aio.AioRpcError as error:
            if self.closed is not None:
                raise self.closed from None
            if error.code() in UNREACHABLE or _IS_LEARNER in (error.details() or ""):
                self.leave(member)
            raise await self._storage_error(error, member, at) from error
        # `close` cancels the running calls. Their callers must get an error, and not a cancellation.
        except asyncio.CancelledError:
            if self.closed is not None:
                raise self.closed from None
            raise

    async def _storage_error(self, error: grpc.aio.AioRpcError, member: str, at: Revision) -> StorageError:
        """The StorageError for an error of etcd. `at` is the revision that the request asked for."""
        details = error.details() or ""
        if "has been compacted" in details:
            return Compacted(at, await self._oldest(at))
        if "future revision" in details:
            response = await self.range(pb.RangeRequest(key=f"{self.prefix}.revision".encode()))
            return FutureRevision(at, response.header.revision)
        if any(words in details for words in _TOO_LARGE):
            return TooLarge(f"etcd {member}: {details}: make the object smaller, or raise etcd's --max-request-bytes")
        if error.code() in _IMPOSSIBLE:
            return Unavailable(f"etcd {member}: {details}")
        if error.code() in _FORBIDDEN:
            return Unavailable(
                f"etcd {member}: {details}: use the certificate of an etcd user with access to {self.prefix}"
            )
        if "database space exceeded" in details:
            return Full(
                f"etcd {member}: its database is full: delete objects; the embedded etcd then recovers by itself, an "
                "external one needs compaction, defragmentation and `etcdctl alarm disarm`"
            )
        if error.code() in _REJECTED:
            return Unavailable(f"etcd {member}: {details or error.code().name}")
        return self.unreachable(member, details or error.code().name)

    def unreachable(self, member: str, reason: str) -> Unavailable:
        """The error for a member that did not respond: OutcomeUnknown, unless the request was surely not applied."""
        may_be_applied = not any(words in reason for words in _NOT_SENT)
        remedy = "check that etcd has a quorum and is reachable"
        if "SSL" in reason.upper():
            remedy = "check its address and --etcd-cafile, --etcd-certfile and --etcd-keyfile"
        elif not self.members.secured:
            remedy += ", and whether they require TLS (--etcd-cafile)"
        message = f"etcd {member}: {reason}: {remedy}"
        return OutcomeUnknown(message) if may_be_applied else Unavailable(message)

    # members

    def _reload_certificates(self) -> None:
        """Reload the certificates if their files have changed. Streams then move to new connections."""
        if (now_s := self._clock.monotonic()) - self._files_checked_s < FILES_CHECK_S:
            return
        self._files_checked_s = now_s
        if old_channels := self.members.renewed():
            logger.info("reloaded the etcd certificates")
            for stream in tuple(self._streams):
                self._move(stream)
            self._closing_old_channels = asyncio.gather(
                *(channel.close(grace=CALL_TIMEOUT_S) for channel in old_channels)
            )

    def leave(self, member: str) -> None:
        """Stop using a member that does not respond.

        If requests currently go to it, start a failover. Otherwise only restart the watch streams that are still
        connected to it.
        """
        if member != self.members.chosen:
            self._move_streams(member)
        elif len(self.members.all) > 1 and self._failover is None:
            self._failover = asyncio.ensure_future(self._fail_over(member))

    async def _wait_for_failover(self) -> None:
        if self._failover is not None:
            await asyncio.wait((self._failover,))

    async def _fail_over(self, lost: str) -> None:
        """Find a member that has a leader, and switch to it."""
        try:
            self.members.turn_from(lost, await find_member(self.members, self._clock, lost))
        finally:
            self._failover = None
        self._move_streams(lost)

    def _move_streams(self, member: str) -> None:
        """Cancel the watch streams to a lost member, so that their readers reconnect to the chosen one.

        This also starts the task that switches back to the first (preferred) member once it responds.
        """
        for stream, stream_member in tuple(self._streams.items()):
            if stream_member == member:
                self._move(stream)
        if self._returning is None or self._returning.done():
            self._returning = asyncio.ensure_future(self._return_home())

    def _move(self, stream: Any) -> None:
        """Cancel a stream, so that its reader gets MemberChanged."""
        self._moved.add(stream)
        stream.cancel()

    async def _return_home(self) -> None:
        """Poll the first member until it responds, and then send requests there again."""
        request = pb.RangeRequest(key=f"{self.prefix}.revision".encode())
        while not self.members.at_home:
            await self._clock.sleep(HOME_POLL_S)
            with suppress(grpc.aio.AioRpcError):
                home = self.members.all[0]
                await self.members.call_to(
                    home, "/etcdserverpb.KV/Range", request, pb.RangeResponse.FromString, HOME_RESPONSE_S
                )
                self.members.return_home()

    # watches

    async def watched(self, begin: bytes, end: bytes, after: Revision) -> AsyncGenerator[pb.WatchResponse]:
        """Open one watch stream, and yield etcd's responses with the events after revision `after`.

        It watches the keys from `begin` up to, but not including, `end`. Raises Compacted, MemberChanged or
        AioRpcError.
        """
        create = pb.WatchCreateRequest(
            key=begin, range_end=end, start_revision=max(after, 0) + 1, prev_kv=True, fragment=True
        )
        await self._wait_for_failover()
        if self.closed is not None:
            raise self.closed
        member = self.members.chosen
        call = self.members.channel().stream_stream(
            "/etcdserverpb.Watch/Watch",
            request_serializer=pb.WatchRequest.SerializeToString,
            response_deserializer=pb.WatchResponse.FromString,
        )(metadata=_WITH_LEADER)
        self._streams[call] = member
        try:
            await self._until_closed(call.write(pb.WatchRequest(create_request=create)))
            while (response := await self._until_closed(call.read())) is not grpc.aio.EOF:
                yield response
        except grpc.aio.AioRpcError:
            if call in self._moved and self.closed is None:
                raise MemberChanged from None
            raise
        except asyncio.CancelledError:
            # The stream was cancelled, perhaps by a member that is stopping, and not its reader.
            if self.closed is None and not _is_cancelled():
                raise MemberChanged from None
            raise
        except asyncio.InvalidStateError:
            raise MemberChanged from None  # it ended before the request was written
        finally:
            del self._streams[call]
            self._moved.discard(call)
            call.cancel()

    async def _until_closed[T](self, step: Awaitable[T]) -> T:
        """Await one read or write of a watch stream, as a task that `close` can find and cancel."""
        wait = asyncio.ensure_future(step)
        self._waits.add(wait)
        try:
            return await wait
        finally:
            self._waits.discard(wait)

    async def _oldest(self, at: Revision) -> Revision:
        """Return etcd's oldest readable revision, given a revision `at` that has been compacted.

        etcd reports it when a watch starts at a compacted revision. If that watch fails, `at` is returned.
        """
        with suppress(MemberChanged, grpc.aio.AioRpcError):
            async with aclosing(self.watched(f"{self.prefix}.revision".encode(), b"", at - 1)) as responses:
                async for response in responses:
                    if response.compact_revision:
                        return int(response.compact_revision)
                    # The first response only confirms the watch. Any other shows that `at` can be watched.
                    if not response.created:
                        break
        return at

    async def close(self) -> None:
        if self.closed is not None and self.closed is not self.rollback:
            return
        self.closed = Unavailable("the store is closed")
        if self._returning is not None:
            self._returning.cancel()
        for wait in (*self._waits, *self._streams):
            wait.cancel()
        if self._failover is not None:
            self._failover.cancel()
        await self.members.close()
