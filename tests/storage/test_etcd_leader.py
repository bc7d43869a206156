"""When a member of etcd does not respond, requests go to one that has a leader."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import grpc
import grpc.aio
import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import SOON_S, Calls
from kajitori.storage.etcd_channel import CALL_TIMEOUT_S, EtcdAddress
from kajitori.storage.etcd_leader import AGAIN_S, FOUND_MAX_S, choose
from kajitori.storage.etcd_writes import WRITE_LIMIT_S, Writes
from kajitori.storage.interface import OutcomeUnknown, Unavailable

A, B, C = "a:1", "b:1", "c:1"
NUMBERS = {A: 1, B: 2, C: 3}


def follows(member: str, leader: str = "", *, learns: bool = False) -> pb.StatusResponse:
    header = pb.ResponseHeader(member_id=NUMBERS[member])
    return pb.StatusResponse(header=header, leader=NUMBERS.get(leader, 0), isLearner=learns)


@pytest.mark.parametrize(
    ("leaders", "found"),
    [
        ({A: B, B: B}, B),
        ({A: C, B: C}, ""),  # the lost leader is not forgotten yet
        ({A: "", B: ""}, ""),
        ({A: A, B: ""}, ""),  # a leader that is cut off believes in itself for another while
        ({A: B, B: B, C: B}, B),
        ({A: A}, ""),
    ],
)
def test_member_is_usable_only_if_its_leader_responds_too(leaders: dict[str, str], found: str) -> None:
    responses = {member: follows(member, leader) for member, leader in leaders.items()}
    assert choose(responses, 3, A) == found


def test_a_learner_takes_no_requests() -> None:
    assert choose({A: follows(A, A), B: follows(B, A, learns=True)}, 2, A) == ""


class Wire:
    """Members of which the silent ones do not respond, and the others know the leader of the moment."""

    def __init__(self, calls: Calls, leader: str, silent: set[str]) -> None:
        self.leader, self.silent, self.asked = leader, silent, list[str]()
        calls.members.call_to = self.call_to  # type: ignore[method-assign]

    async def call_to(self, member: str, method: str, request: Any, read: Callable[[bytes], Any], _: float) -> Any:
        await asyncio.sleep(0)
        if member in self.silent:
            code, nothing = grpc.StatusCode.DEADLINE_EXCEEDED, grpc.aio.Metadata()
            raise grpc.aio.AioRpcError(code, nothing, nothing, "no answer")
        if method.endswith("Status"):
            return follows(member, self.leader)
        self.asked.append(member)
        return pb.RangeResponse(header=pb.ResponseHeader(revision=7))


@asynccontextmanager
async def first_member_left(wire_of: Callable[[Calls], Wire]) -> AsyncIterator[tuple[Calls, Wire, VirtualClock]]:
    """Yields calls whose first member has just left a request without a response."""
    clock = VirtualClock()
    calls = Calls(EtcdAddress((A, B, C)), clock)
    wire = wire_of(calls)
    calls.leave(A)
    yield calls, wire, clock
    await calls.close()


async def test_a_dead_member_is_passed_over() -> None:
    async with first_member_left(lambda calls: Wire(calls, leader=C, silent={B})) as (calls, wire, _clock):
        await calls.range(pb.RangeRequest())
        assert wire.asked == [C]


async def test_requests_wait_for_a_new_leader() -> None:
    async with first_member_left(lambda calls: Wire(calls, leader=B, silent={B})) as (calls, wire, clock):
        asking = asyncio.ensure_future(calls.range(pb.RangeRequest()))
        await clock.advance(1)
        assert wire.asked == []
        wire.leader = C
        await clock.advance(AGAIN_S)
        await asking
        assert wire.asked == [C]


async def test_without_a_leader_the_next_member_reports_the_error() -> None:
    async with first_member_left(lambda calls: Wire(calls, leader="", silent=set())) as (calls, wire, clock):
        asking = asyncio.ensure_future(calls.range(pb.RangeRequest()))
        await clock.advance(FOUND_MAX_S + AGAIN_S)
        await asking
        assert wire.asked == [B]


class Minority(Wire):
    """One member of three is left, and uses up all the time that a request has."""

    def __init__(self, calls: Calls, clock: VirtualClock) -> None:
        super().__init__(calls, leader="", silent=set())
        self.clock = clock

    async def call_to(
        self, member: str, method: str, request: Any, read: Callable[[bytes], Any], limit_s: float
    ) -> Any:
        if member == A and method.endswith("Status"):
            return follows(A)
        code, nothing = grpc.StatusCode.DEADLINE_EXCEEDED, grpc.aio.Metadata()
        if member == A:
            await self.clock.sleep(limit_s)
            raise grpc.aio.AioRpcError(code, nothing, nothing, "Deadline Exceeded")
        raise grpc.aio.AioRpcError(grpc.StatusCode.UNAVAILABLE, nothing, nothing, "Connection refused")


async def test_a_long_read_is_tried_elsewhere_too() -> None:
    clock = VirtualClock()
    calls = Calls(EtcdAddress((A, B, C)), clock)

    async def call_to(member: str, method: str, _request: Any, _read: Any, limit_s: float) -> Any:
        if member == A:
            await clock.sleep(limit_s)
            nothing = grpc.aio.Metadata()
            raise grpc.aio.AioRpcError(grpc.StatusCode.DEADLINE_EXCEEDED, nothing, nothing, "Deadline Exceeded")
        if method.endswith("Status"):
            return follows(member, B)
        await clock.sleep(2)
        return pb.RangeResponse(count=7)

    calls.members.call_to = call_to  # type: ignore[method-assign, assignment]
    reading = asyncio.ensure_future(calls.range(pb.RangeRequest()))
    await clock.advance(CALL_TIMEOUT_S + 3)
    assert (await reading).count == 7
    await calls.close()


async def test_without_a_majority_every_request_ends_in_time() -> None:
    clock = VirtualClock()
    calls = Calls(EtcdAddress((A, B, C)), clock)
    Minority(calls, clock)
    put = pb.RequestOp(request_put=pb.PutRequest(key=b"a"))
    reading = [asyncio.ensure_future(calls.range(pb.RangeRequest(), limit_s)) for limit_s in (SOON_S, 4.0)]
    writing = asyncio.ensure_future(Writes(calls, clock).write(None, put, b"a"))
    await clock.advance(CALL_TIMEOUT_S + 0.1)
    assert all(isinstance(each.exception(), Unavailable) for each in reading)
    await clock.advance(WRITE_LIMIT_S - CALL_TIMEOUT_S)
    assert isinstance(writing.exception(), OutcomeUnknown)
    await calls.close()
