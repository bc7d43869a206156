"""The node agent's gRPC client and server, each against the reference implementation."""

import asyncio
from contextlib import aclosing, asynccontextmanager

import grpc.aio
import pytest
import uvloop
from h2.errors import ErrorCodes
from hyperframe.frame import ContinuationFrame, HeadersFrame

from kajitori.rpc.channel import MESSAGE_BYTES_MAX, Channel
from kajitori.rpc.connection import Connection
from kajitori.rpc.server import CALLS_MAX, serving, unary
from kajitori.rpc.status import RpcError, trailers_of

LARGE = bytes(range(256)) * 12_000
"""Larger than the window of a stream."""


@asynccontextmanager
async def reference_server(path, ended=None, release=None):
    async def echo(request, context):
        return request

    async def huge(request, context):
        return bytes(MESSAGE_BYTES_MAX + 1)

    async def fail(request, context):
        await context.abort(grpc.StatusCode.NOT_FOUND, request.decode())

    async def endless(request, context):
        try:
            while True:
                yield LARGE
        finally:
            ended.set()

    async def hang(request, context):
        await (release or asyncio.Event()).wait()
        return request

    methods = {each.__name__: grpc.unary_unary_rpc_method_handler(each) for each in (echo, huge, fail, hang)}
    methods["endless"] = grpc.unary_stream_rpc_method_handler(endless)
    server = grpc.aio.server(
        handlers=[grpc.method_handlers_generic_handler("s", methods)], options=[("grpc.max_concurrent_streams", 8)]
    )
    server.add_insecure_port(f"unix:{path}")
    await server.start()
    try:
        yield server
    finally:
        await server.stop(None)


async def failure(call):
    with pytest.raises(RpcError) as raised:
        await call
    return raised.value.code, raised.value.details


def test_concurrent_calls_get_their_own_responses_and_errors(tmp_path):
    async def main():
        channel, requests = Channel(str(tmp_path / "s")), [b"", LARGE, *(b"%d" % n for n in range(1000))]
        async with reference_server(tmp_path / "s"):
            assert await asyncio.gather(*(channel.call("/s/echo", each) for each in requests)) == requests
            assert await failure(channel.call("/s/fail", "100% 無い\n ".encode())) == ("NotFound", "100% 無い\n ")
            assert (await failure(channel.call("/s/absent", LARGE)))[0] == "Unimplemented"
            assert (await failure(channel.call("/s/huge", b"")))[0] == "ResourceExhausted"
            assert (await failure(channel.call("/s/hang", b"", 0.01)))[0] == "DeadlineExceeded"
            assert await channel.call("/s/echo", b"still", 10**9) == b"still"

    uvloop.run(main())


@pytest.mark.parametrize("size", [70_000, 1_200_000])
def test_a_large_error_keeps_its_code_and_text(tmp_path, size):
    async def main():
        channel = Channel(str(tmp_path / "s"))
        async with reference_server(tmp_path / "s"):
            assert await failure(channel.call("/s/fail", b"x" * size)) == ("NotFound", "x" * size)

    uvloop.run(main())


def test_headers_beyond_the_limit_end_the_connection(monkeypatch):
    monkeypatch.setattr("kajitori.rpc.connection.RESPONSE_HEADER_BYTES_MAX", 100_000)
    connection = Connection(MESSAGE_BYTES_MAX)
    connection.data_received(HeadersFrame(1, b"").serialize())
    for _ in range(7):
        assert connection.is_open
        connection.data_received(ContinuationFrame(1, bytes(1 << 14)).serialize())
    assert not connection.is_open


def test_an_unread_stream_holds_back_no_call_and_is_cancelled_with_its_reader(tmp_path):
    async def main():
        channel, ended = Channel(str(tmp_path / "s")), asyncio.Event()
        async with reference_server(tmp_path / "s", ended):
            async with aclosing(channel.stream("/s/endless", b"")) as responses:
                assert await anext(responses) == LARGE
                assert await channel.call("/s/echo", LARGE) == LARGE
                assert await anext(responses) == LARGE
            await ended.wait()

    uvloop.run(main())


def test_a_channel_is_unavailable_only_while_its_server_is_away(tmp_path):
    async def main():
        channel = Channel(str(tmp_path / "s"))
        for _ in range(2):
            assert (await failure(channel.call("/s/echo", b"")))[0] == "Unavailable"
            async with reference_server(tmp_path / "s"):
                hanging = asyncio.ensure_future(failure(channel.call("/s/hang", b"")))
                assert await channel.call("/s/echo", b"a") == b"a"
            assert (await hanging)[0] in ("Unavailable", "Canceled")  # a stopping grpcio sends either

    uvloop.run(main())


def test_a_server_that_stops_gracefully_finishes_its_calls(tmp_path):
    async def main():
        channel, release = Channel(str(tmp_path / "s")), asyncio.Event()
        async with reference_server(tmp_path / "s", release=release) as server:
            slow = asyncio.ensure_future(channel.call("/s/hang", b"done"))
            await channel.call("/s/echo", b"")
            connection = await channel.connect()
            stopping = asyncio.ensure_future(server.stop(60))
            while not connection.is_draining:
                await asyncio.sleep(0)
            release.set()
            assert await slow == b"done"
            assert not connection.is_open
            await stopping

    uvloop.run(main())


def test_the_server_responds_within_its_limits(tmp_path):
    async def main():
        waiting, cancelled = asyncio.Semaphore(0), asyncio.Semaphore(0)

        async def respond(request):
            if request == b"fail":
                raise RpcError("Aborted", "100% 無い")
            if request == b"bug":
                raise KeyError("a")
            if request == b"hang":
                waiting.release()
                try:
                    await asyncio.Event().wait()
                finally:
                    cancelled.release()
            return request

        async def status(method, request):
            with pytest.raises(grpc.aio.AioRpcError) as raised:
                await channel.unary_unary(method)(request)
            return raised.value.code().name, raised.value.details()

        path = tmp_path / "s"
        async with (
            serving(path, {"/s/m": unary(respond)}, len(LARGE)),
            grpc.aio.insecure_channel(f"unix:{path}") as channel,
        ):
            assert await status("/s/m", b"fail") == ("ABORTED", "100% 無い")
            assert await status("/s/m", b"bug") == ("UNKNOWN", "KeyError: 'a'")
            assert (await status("/s/absent", b""))[0] == "UNIMPLEMENTED"
            assert (await status("/s/m", LARGE + b"!"))[0] == "RESOURCE_EXHAUSTED"
            hanging = [channel.unary_unary("/s/m")(b"hang") for _ in range(CALLS_MAX)]
            for _ in hanging:
                await waiting.acquire()
            assert (await status("/s/m", b""))[0] == "RESOURCE_EXHAUSTED"
            for call in hanging:
                call.cancel()
                await cancelled.acquire()
            assert await channel.unary_unary("/s/m")(LARGE) == LARGE
        assert not path.exists()

    uvloop.run(main())


@pytest.mark.parametrize("refusals", [3, 4])
def test_a_refused_call_is_sent_again_a_few_times(tmp_path, monkeypatch, refusals):
    monkeypatch.setattr("kajitori.rpc.channel.REFUSALS_MAX", 3)
    calls = []

    def accept(stream):
        calls.append(stream)
        if len(calls) <= refusals:
            stream._h2.reset_stream(stream._number, ErrorCodes.REFUSED_STREAM)
        else:
            stream.send_headers(((":status", "200"), *trailers_of(RpcError("NotFound", "served"))), end=True)

    async def main():
        path = str(tmp_path / "s")
        async with await asyncio.get_running_loop().create_unix_server(lambda: Connection(1, accept), path):
            channel = Channel(path)
            code, _ = await failure(channel.call("/s/a", b""))
            channel.close()
        assert (code, len(calls)) == ("NotFound" if refusals == 3 else "Unavailable", 4)

    uvloop.run(main())
