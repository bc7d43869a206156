"""Eviction, waiting and rejection when the memory budget is exhausted."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from kajitori.api.errors import TooManyRequests
from kajitori.apiserver.http.limits import Limits
from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.http.protocol import HttpConnection
from kajitori.apiserver.memory_budget import STALLED_S, WAIT_S
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.kit.clock import VirtualClock

MIB = 1 << 20
LIMIT = 16 * MIB
SHARED = b"s" * (3 * MIB)
UPLOAD = b"POST /0 HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % (2 * MIB)


class Client(asyncio.Transport):
    """A connection whose client reads only on request."""

    def __init__(self, server: HttpServer, data: bytes) -> None:
        super().__init__()
        self.received = bytearray()
        self.is_closed = False
        self._window = 1000
        self.connection = HttpConnection(server)
        self.connection.connection_made(self)
        self.send(data)

    def send(self, data: bytes) -> None:
        for start in range(0, len(data), 1 << 16):
            self.connection.data_received(data[start : start + (1 << 16)])

    async def read(self, size: int) -> None:
        self._window = len(self.received) + size
        self.connection.resume_writing()
        for _ in range(100):
            await asyncio.sleep(0)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.received += data
        if len(self.received) > self._window:
            self.connection.pause_writing()

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            asyncio.get_running_loop().call_soon(self.connection.connection_lost, None)

    abort = close

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None: ...

    def is_closing(self) -> bool:
        return self.is_closed

    def get_write_buffer_size(self) -> int:
        return 0

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self.protocol = protocol

    def pause_reading(self) -> None: ...

    def resume_reading(self) -> None: ...


class BudgetedServer:
    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.server = HttpServer(self._respond, self.clock, Limits(memory_bytes=LIMIT))
        self.budget = self.server.budget
        self.served = 0

    async def _respond(self, request: Request) -> Response:
        self.served += 1
        if request.path == "/retaining":
            return Response(stream=self._endless(), retains=lambda: 5 * MIB)
        return Response(200, SHARED if request.path == "/shared" else b"x" * int(request.path[1:]))

    async def _endless(self):
        while True:
            yield b"x" * 50_000

    async def get(self, what: object, times: int = 1) -> Client:
        client = Client(self.server, f"GET /{what} HTTP/1.1\r\n\r\n".encode() * times)
        await self.clock.advance(0.01)
        return client


@asynccontextmanager
async def budgeted_server() -> AsyncIterator[BudgetedServer]:
    budgeted = BudgetedServer()
    yield budgeted
    for connection in list(budgeted.server._connections):
        connection._transport.abort()
    await budgeted.clock.settle()
    assert budgeted.budget.used == 0


async def test_the_reader_that_stalled_first_is_evicted_and_an_older_healthy_one_is_not() -> None:
    async with budgeted_server() as budgeted:
        healthy, *stalled = [await budgeted.get(3 * MIB) for _ in range(4)]
        await healthy.read(MIB)
        await budgeted.get(3 * MIB)
        assert [each.is_closed for each in (healthy, *stalled)] == [False, True, False, False]
        await healthy.read(3 * MIB)
        assert healthy.received.count(b"x") == 3 * MIB


async def test_trickle_reading_does_not_count_as_progress() -> None:
    async with budgeted_server() as budgeted:
        trickling, *others = [await budgeted.get(3 * MIB) for _ in range(4)]
        await trickling.read(1)
        await budgeted.get(3 * MIB)
        assert [each.is_closed for each in (trickling, *others)] == [True, False, False, False]


async def test_a_response_that_many_clients_get_counts_once() -> None:
    async with budgeted_server() as budgeted:
        assert not any(each.is_closed for each in [await budgeted.get("shared") for _ in range(20)])


async def test_a_response_larger_than_the_budget_is_served() -> None:
    async with budgeted_server() as budgeted:
        client = await budgeted.get(LIMIT + MIB)
        await budgeted.clock.advance(10 * STALLED_S)
        await client.read(2 * LIMIT)
        assert client.received.count(b"x") == LIMIT + MIB


async def test_a_response_that_is_never_read_ends_with_the_idle_timeout() -> None:
    async with budgeted_server() as budgeted:
        client = await budgeted.get(MIB)
        await budgeted.clock.advance(2 * budgeted.server.limits.idle_timeout_s)
        assert client.is_closed


async def test_pipelined_requests_wait_until_their_client_reads() -> None:
    async with budgeted_server() as budgeted:
        client = await budgeted.get(50_000, times=10)
        assert budgeted.served == 1
        await client.read(MIB)
        assert client.received.count(b"x") == 500_000


async def test_a_connection_that_was_taken_over_knows_its_unsent_bytes_and_can_be_evicted() -> None:
    async with budgeted_server() as budgeted:
        client = Client(budgeted.server, b"")
        _, writer = await client.connection.take()
        writer.write(b"x" * (3 * MIB))
        assert writer.transport.get_write_buffer_size() == 3 * MIB - len(client.received)
        draining = asyncio.create_task(writer.drain())
        await budgeted.clock.advance(0.01)
        assert not draining.done()
        for _ in range(4):
            await budgeted.get(3 * MIB)
        assert client.is_closed
        draining.cancel()


async def test_unfinished_uploads_get_429_oldest_first_and_displace_no_reader() -> None:
    async with budgeted_server() as budgeted:
        reader, uploads = await budgeted.get(3 * MIB), []
        for _ in range(8):
            uploads.append(Client(budgeted.server, UPLOAD + b" " * (2 * MIB - 1)))
            await budgeted.clock.advance(0.01)
        assert [b"429 Too Many" in each.received for each in uploads] == [True] * 5 + [False] * 3
        assert b"Retry-After: 1" in uploads[0].received
        assert not reader.is_closed
        uploads[-1].send(b" ")
        await budgeted.clock.settle()
        assert uploads[-1].received.startswith(b"HTTP/1.1 200")


async def test_replaced_objects_count_against_stalled_clients() -> None:
    async with budgeted_server() as budgeted:
        clients = [await budgeted.get("retaining") for _ in range(5)]
        await budgeted.clock.advance(2 * STALLED_S)
        assert [each.is_closed for each in clients] == [True, True, False, False, False]


async def test_new_work_is_rejected_while_readers_fill_the_budget_and_admitted_once_they_stall() -> None:
    async with budgeted_server() as budgeted:
        clients = [await budgeted.get(3 * MIB) for _ in range(4)]
        with pytest.raises(TooManyRequests):
            budgeted.budget.admit()
        await budgeted.clock.advance(STALLED_S)
        budgeted.budget.admit()
        assert [each.is_closed for each in clients] == [True, False, False, False]


async def test_a_reservation_waits_for_a_limited_time_and_smaller_ones_pass_it() -> None:
    async with budgeted_server() as budgeted:

        async def work(size: int, user: str = "ann", body: int = 0) -> None:
            async with budgeted.budget.reserve(size, user, body):
                pass

        async with AsyncExitStack() as stack:
            await stack.enter_async_context(budgeted.budget.reserve(10 * LIMIT, "ann"))
            late = asyncio.create_task(work(LIMIT, body=3 * MIB))
            await budgeted.clock.advance(1)
            await work(MIB)
            with pytest.raises(TooManyRequests):
                await work(LIMIT, body=3 * MIB)
            other = asyncio.create_task(work(LIMIT, "bob", 3 * MIB))
            await budgeted.clock.advance(WAIT_S - 0.5)
            assert isinstance(late.exception(), TooManyRequests)
        await other
