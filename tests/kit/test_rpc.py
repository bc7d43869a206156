"""The settings of grpcio: limits, errors, reconnection and child processes."""

import asyncio
import os
import re
import subprocess
import sys
from contextlib import aclosing, asynccontextmanager
from pathlib import Path

import grpc.aio
import pytest

import kajitori
from kajitori.kit.rpc import CALLS_MAX, MESSAGE_BYTES_MAX, Channel, RpcError, serving, unary

LARGE = bytes(range(256)) * 12_000
"""Larger than the window of a stream."""


@pytest.fixture
def anyio_backend():
    return "asyncio", {"use_uvloop": True}  # the event loop of production


@asynccontextmanager
async def plain_server(path, ended=None):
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
        await asyncio.Event().wait()
        return request

    methods = {each.__name__: grpc.unary_unary_rpc_method_handler(each) for each in (echo, huge, fail, hang)}
    methods["endless"] = grpc.unary_stream_rpc_method_handler(endless)
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("s", methods)])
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


async def test_concurrent_calls_get_their_own_responses_and_errors(tmp_path):
    channel, requests = Channel(f"unix:{tmp_path}/s"), [b"", LARGE, *(b"%d" % n for n in range(100))]
    async with plain_server(tmp_path / "s"):
        assert await asyncio.gather(*(channel.call("/s/echo", each) for each in requests)) == requests
        assert await failure(channel.call("/s/fail", "100% 無い\n ".encode())) == ("NotFound", "100% 無い\n ")
        assert (await failure(channel.call("/s/absent", LARGE)))[0] == "Unimplemented"
        assert (await failure(channel.call("/s/huge", b"")))[0] == "ResourceExhausted"
        assert (await failure(channel.call("/s/hang", b"", 0.01)))[0] == "DeadlineExceeded"
        assert await channel.call("/s/echo", b"still", 10**9) == b"still"


@pytest.mark.parametrize("size", [70_000, 1_200_000])
async def test_a_large_error_keeps_its_code_and_text(tmp_path, size):
    channel = Channel(f"unix:{tmp_path}/s")
    async with plain_server(tmp_path / "s"):
        assert await failure(channel.call("/s/fail", b"x" * size)) == ("NotFound", "x" * size)


async def test_an_unread_stream_holds_back_no_call_and_is_cancelled_with_its_reader(tmp_path):
    channel, ended = Channel(f"unix:{tmp_path}/s"), asyncio.Event()
    async with plain_server(tmp_path / "s", ended):
        async with aclosing(channel.stream("/s/endless", b"")) as responses:
            assert await anext(responses) == LARGE
            assert await channel.call("/s/echo", LARGE) == LARGE
            assert await anext(responses) == LARGE
        await ended.wait()


async def test_a_channel_reaches_a_restarted_server(tmp_path):
    channel = Channel(f"unix:{tmp_path}/s")
    for _ in range(2):
        assert (await failure(channel.call("/s/echo", b"")))[0] == "Unavailable"
        async with plain_server(tmp_path / "s"):
            assert await channel.call("/s/echo", b"a", wait=True) == b"a"
            hanging = asyncio.ensure_future(failure(channel.call("/s/hang", b"")))
            await channel.call("/s/echo", b"")
        assert (await hanging)[0] in ("Unavailable", "Canceled")  # a stopping grpcio sends either


CALLS_AND_CHILDREN = """
import asyncio, os, pathlib, sys, uvloop
from kajitori.kit import rpc

async def main():
    async def spawn(request):
        await (await asyncio.create_subprocess_exec("true")).wait()
        if not os.fork():
            os.execvp("true", ["true"])
        return request

    async with rpc.serving(pathlib.Path(sys.argv[1]), "s", dict(m=rpc.unary(spawn)), 100):
        channel = rpc.Channel("unix:" + sys.argv[1])
        await asyncio.gather(*(channel.call("/s/m", b"") for _ in range(20)))
        await channel.close()

uvloop.run(main())
"""


def test_child_processes_cause_no_warnings(tmp_path):
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", CALLS_AND_CHILDREN, tmp_path / "s"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GRPC_")}
    ended = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert (ended.returncode, ended.stderr) == (0, "")


def test_only_the_module_with_the_settings_imports_grpc():
    importing = re.compile(r"^ *(import|from) grpc\b", re.MULTILINE)
    package = Path(kajitori.__file__).parent
    assert [file for file in package.rglob("*.py") if importing.search(file.read_text())] == [package / "kit/rpc.py"]


async def test_the_server_responds_within_its_limits(tmp_path):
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

    async def outcome():
        return (await asyncio.gather(channel.unary_unary("/s/m")(b""), return_exceptions=True))[0]

    path = tmp_path / "s"
    async with (
        serving(path, "s", {"m": unary(respond)}, len(LARGE)),
        grpc.aio.insecure_channel(f"unix:{path}") as channel,
    ):
        assert await status("/s/m", b"fail") == ("ABORTED", "100% 無い")
        assert (await status("/s/m", b"bug"))[0] == "UNKNOWN"
        assert (await status("/s/absent", b""))[0] == "UNIMPLEMENTED"
        assert (await status("/s/m", LARGE + b"!"))[0] == "RESOURCE_EXHAUSTED"
        hanging = [channel.unary_unary("/s/m")(b"hang") for _ in range(CALLS_MAX)]
        for _ in hanging:
            await waiting.acquire()
        assert (await status("/s/m", b""))[0] == "RESOURCE_EXHAUSTED"
        for call in hanging:
            call.cancel()
            await cancelled.acquire()
        while not isinstance(await outcome(), bytes):  # gRPC frees a call's slot a moment after its handler ends
            await asyncio.sleep(0)
        assert await channel.unary_unary("/s/m")(LARGE) == LARGE
    assert not path.exists()
