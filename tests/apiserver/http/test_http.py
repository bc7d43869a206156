"""The HTTP layer on real sockets: framing, limits, streams, upgrades, draining, and clients that misbehave."""

import asyncio
import gzip
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import Mock

import pytest

from kajitori.apiserver.http import encoding
from kajitori.apiserver.http.limits import Limits
from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.http.protocol import HttpConnection
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, Response
from kajitori.apiserver.requests.types import Request
from kajitori.kit.clock import SystemClock, VirtualClock

LIMITS = Limits(header_bytes_max=2048, body_bytes_max=4096, pipelined_max=2, write_buffer_bytes=1024)


@pytest.fixture
def anyio_backend():
    return "asyncio", {"use_uvloop": True}  # the event loop of production


class Ticker:
    """A streamed body that the test controls."""

    def __init__(self):
        self.sink = None
        self.stopped = asyncio.Event()

    def start(self, sink):
        self.sink = sink
        sink.write(b"first")

    def resume(self):
        pass

    def stop(self):
        self.stopped.set()


class Site:
    """The application: a few paths, each for one behaviour."""

    def __init__(self):
        self.requests: list[Request] = []
        self.ticker = Ticker()
        self.release = asyncio.Event()

    async def __call__(self, request):
        self.requests.append(request)
        match request.path:
            case "/echo":
                return Response(200, request.body, "text/plain")
            case "/slow":
                await self.release.wait()
                return Response(200, b"slow")
            case "/large":
                return Response(200, b"x" * 300_000)
            case "/huge":
                return Response(200, bytes(range(256)) * 80_000)
            case "/watch":
                return Response(200, source=self.ticker)
            case "/stream":
                return Response(200, stream=self.numbers())
            case "/broken":
                return Response(200, stream=self.broken())
            case "/upgrade":
                reader, writer = await request.connection.take()
                writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
                while data := await reader.read(100):
                    writer.write(data.upper())
                writer.close()
                return CONNECTION_TAKEN
        return Response(200, request.path.encode(), "text/plain")

    async def numbers(self):
        for number in range(3):
            yield str(number).encode()

    async def broken(self):
        yield b"half"
        raise RuntimeError("the source failed")


@asynccontextmanager
async def serving_site(limits=LIMITS, clock=None) -> AsyncIterator[tuple[Site, HttpServer, int]]:
    site = Site()
    server = HttpServer(site, clock or SystemClock(), limits)
    port = await server.start("127.0.0.1", 0)
    try:
        async with asyncio.timeout(60):
            yield site, server, port
    finally:
        site.release.set()
        await server.drain(1)


async def respond(reader) -> tuple[int, dict[str, str], bytes]:
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    lines = head.split("\r\n")
    headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines[1:] if line)}
    if headers.get("transfer-encoding") == "chunked":
        body = b"".join([piece async for piece in chunks(reader)])
    else:
        body = await reader.readexactly(int(headers.get("content-length", 0)))
    return int(lines[0].split()[1]), headers, body


async def chunks(reader):
    while size := int(await reader.readline(), 16):
        yield await reader.readexactly(size)
        await reader.readline()
    await reader.readline()


async def test_many_requests_on_one_connection_are_served_in_order():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"".join(b"GET /%d HTTP/1.1\r\nHost: x\r\n\r\n" % i for i in range(40)))
        for index in range(40):
            assert (await respond(reader))[2] == b"/%d" % index
        writer.close()


async def test_a_pipelined_request_waits_for_the_one_before():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /slow HTTP/1.1\r\nHost: x\r\n\r\nGET /fast HTTP/1.1\r\nHost: x\r\n\r\n")
        while not site.requests:
            await asyncio.sleep(0)
        site.release.set()
        assert (await respond(reader))[2] == b"slow"
        assert (await respond(reader))[2] == b"/fast"
        writer.close()


async def test_a_request_may_arrive_byte_by_byte():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        for byte in b"POST /echo?a=b%20c HTTP/1.1\r\nHost: x\r\nX-Two: 1\r\nX-Two: 2\r\nContent-Length: 4\r\n\r\nbody":
            writer.write(bytes([byte]))
            await writer.drain()
        assert (await respond(reader))[2] == b"body"
        request = site.requests[0]
        assert request.query.get("a") == "b c" and request.headers["x-two"] == "1, 2"
        writer.close()


async def test_chunked_bodies_expectations_head_and_closing():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n")
        assert await reader.readuntil(b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
        writer.write(b"3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n")
        assert (await respond(reader))[2] == b"abcde"
        writer.write(
            b"HEAD /four HTTP/1.1\r\nHost: x\r\n\r\nGET /last HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
        )
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        assert "Content-Length: 5" in head
        _, headers, body = await respond(reader)
        assert body == b"/last" and headers["connection"] == "close"
        assert await reader.read() == b""
        writer.close()


async def test_percent_encoding_and_absolute_targets():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET http://host/a%20b?q HTTP/1.1\r\nHost: x\r\n\r\n")
        assert (await respond(reader))[2] == b"/a b"
        assert site.requests[0].raw_path == "/a%20b"
        writer.close()


@pytest.mark.parametrize(
    ("sent", "status"),
    [
        (b"NONSENSE\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\nBad Header\r\n\r\n", 400),
        (b"POST /echo HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\nX: " + b"y" * 3000 + b"\r\n\r\n", 431),
        (b"GET /" + b"y" * 3000 + b" HTTP/1.1\r\n\r\n", 431),
        (b"POST /echo HTTP/1.1\r\nContent-Length: 5000\r\n\r\n", 413),
        (b"POST /echo HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1388\r\n" + b"x" * 5000 + b"\r\n", 413),
    ],
)
async def test_malformed_request_is_rejected_and_the_connection_closed(sent, status):
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(sent)
        assert (await respond(reader))[0] == status
        assert await reader.read() == b""
        assert site.requests == []
        writer.close()


async def test_unfinished_request_times_out():
    clock = VirtualClock()

    async with serving_site(clock=clock) as (_site, server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET / HTTP/1.1\r\nHost: ")
        while not any(connection._incoming for connection in server._connections):
            await asyncio.sleep(0)
        await clock.advance(LIMITS.header_timeout_s + 1)
        assert (await respond(reader))[0] == 408
        assert await reader.read() == b""
        writer.close()


async def test_an_idle_connection_is_closed_and_a_busy_one_is_not():
    clock = VirtualClock()

    async with serving_site(clock=clock) as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /slow HTTP/1.1\r\nHost: x\r\n\r\n")
        while not site.requests:
            await asyncio.sleep(0)
        await clock.advance(10 * LIMITS.idle_timeout_s)
        site.release.set()
        assert (await respond(reader))[2] == b"slow"
        await clock.advance(LIMITS.idle_timeout_s * 2 + 1)
        assert await reader.read() == b""
        writer.close()


async def test_a_client_that_ignores_the_closing_of_its_connection_is_dropped():
    clock, transport = VirtualClock(), Mock(get_extra_info={}.get)
    transport.is_closing = lambda: transport.close.called
    HttpConnection(HttpServer(Site(), clock, LIMITS)).connection_made(transport)
    await clock.advance(LIMITS.header_timeout_s + LIMITS.close_timeout_s - 1)
    assert transport.close.called and not transport.abort.called
    await clock.advance(2)
    assert transport.abort.called


async def test_more_connections_than_allowed_are_closed():
    async with serving_site(limits=Limits(connections_max=1)) as (_site, _server, port):
        held = await asyncio.open_connection("127.0.0.1", port)
        held[1].write(b"GET /a HTTP/1.1\r\nHost: x\r\n\r\n")
        await respond(held[0])
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with pytest.raises((ConnectionResetError, asyncio.IncompleteReadError)):
            writer.write(b"GET /b HTTP/1.1\r\nHost: x\r\n\r\n")
            await reader.readuntil(b"\r\n\r\n")
        writer.close()
        held[1].close()


async def test_gzip_only_for_large_bodies_and_only_when_asked():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /large HTTP/1.1\r\nHost: x\r\n\r\n")
        _, headers, body = await respond(reader)
        assert "content-encoding" not in headers and len(body) == 300_000
        writer.write(b"GET /large HTTP/1.1\r\nHost: x\r\nAccept-Encoding: gzip\r\n\r\n")
        _, headers, body = await respond(reader)
        assert headers["content-encoding"] == "gzip" and len(gzip.decompress(body)) == 300_000
        writer.write(b"GET /small HTTP/1.1\r\nHost: x\r\nAccept-Encoding: gzip\r\n\r\n")
        _, headers, _ = await respond(reader)
        assert "content-encoding" not in headers
        writer.close()


async def test_a_large_document_is_compressed_as_it_is_streamed():
    async def pieces():
        for letter in b"abc":
            yield bytes([letter]) * 1000

    response = Response(stream=pieces(), document_bytes=1 << 30)
    assert encoding.wants_gzip(response, "gzip") and not encoding.wants_gzip(response, "")
    assert not encoding.wants_gzip(Response(stream=response.stream), "gzip")
    packed = encoding.gzipped(response)
    assert ("Content-Encoding", "gzip") in packed.headers
    assert (
        gzip.decompress(b"".join([piece async for piece in packed.stream])) == b"a" * 1000 + b"b" * 1000 + b"c" * 1000
    )


async def test_a_pushed_stream_and_the_next_request_on_its_connection():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /watch HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readuntil(b"\r\n\r\n")
        pieces = chunks(reader)
        assert await anext(pieces) == b"first"
        site.ticker.sink.write(b"second")
        assert await anext(pieces) == b"second"
        site.ticker.sink.end()
        with pytest.raises(StopAsyncIteration):
            await anext(pieces)
        writer.write(b"GET /next HTTP/1.1\r\nHost: x\r\n\r\n")
        assert (await respond(reader))[2] == b"/next"
        writer.close()


async def test_a_stream_stops_when_its_reader_has_gone():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /watch HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readuntil(b"\r\n\r\n")
        writer.close()
        await site.ticker.stopped.wait()


async def test_slow_reader_causes_backpressure():
    async with serving_site() as (site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=1024)
        writer.write(b"GET /watch HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readuntil(b"\r\n\r\n")
        sink = site.ticker.sink
        for _ in range(10_000):
            if not sink.writable:
                break
            sink.write(b"x" * 65536)
            await asyncio.sleep(0)
        assert not sink.writable
        writer.transport.abort()


async def test_others_are_served_while_a_large_body_waits_for_its_reader():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=1024)
        writer.write(b"GET /huge HTTP/1.1\r\nHost: x\r\n\r\nGET /next HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readuntil(b"\r\n\r\n")
        other, asking = await asyncio.open_connection("127.0.0.1", port)
        asking.write(b"GET /other HTTP/1.1\r\nHost: x\r\n\r\n")
        assert (await respond(other))[2] == b"/other"
        assert await reader.readexactly(256 * 80_000) == bytes(range(256)) * 80_000
        assert (await respond(reader))[2] == b"/next"
        asking.close()
        writer.close()


async def test_pulled_stream_completes_or_aborts_visibly():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /stream HTTP/1.1\r\nHost: x\r\n\r\n")
        assert (await respond(reader))[2] == b"012"
        writer.write(b"GET /broken HTTP/1.1\r\nHost: x\r\n\r\n")
        with pytest.raises((asyncio.IncompleteReadError, ValueError)):
            await respond(reader)
        writer.close()


async def test_http_1_0_stream_ends_by_closing_the_connection():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /stream HTTP/1.0\r\n\r\n")
        assert (await reader.read()).endswith(b"\r\n\r\n012")
        writer.close()


async def test_an_upgrade_hands_over_the_connection_with_what_was_read():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET /upgrade HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\nearly")
        assert (await reader.readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 101")
        assert await reader.readexactly(5) == b"EARLY"
        writer.write(b"more")
        assert await reader.readexactly(4) == b"MORE"
        writer.write_eof()
        assert await reader.read() == b""
        writer.close()


async def test_declined_upgrade_is_served_as_a_normal_request():
    async with serving_site() as (_site, _server, port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        upgrade = b"GET /plain HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"
        writer.write(upgrade + b"GET /next HTTP/1.1\r\nHost: x\r\n\r\n")
        assert (await respond(reader))[2] == b"/plain"
        assert (await respond(reader))[2] == b"/next"
        writer.close()


async def test_drain_finishes_active_requests_and_accepts_no_new_ones():
    async with serving_site() as (site, server, port):
        busy = await asyncio.open_connection("127.0.0.1", port)
        busy[1].write(b"GET /slow HTTP/1.1\r\nHost: x\r\n\r\n")
        watching = await asyncio.open_connection("127.0.0.1", port)
        watching[1].write(b"GET /watch HTTP/1.1\r\nHost: x\r\n\r\n")
        idle = await asyncio.open_connection("127.0.0.1", port)
        while len(site.requests) < 2 or len(server._connections) < 3:
            await asyncio.sleep(0)
        draining = asyncio.create_task(server.drain(5))
        assert await idle[0].read() == b""
        assert (await watching[0].read()).endswith(b"5\r\nfirst\r\n0\r\n\r\n"), "a watch ends in good order"
        site.release.set()
        _, headers, body = await respond(busy[0])
        assert body == b"slow" and headers["connection"] == "close"
        await draining
        with pytest.raises(OSError):
            await asyncio.open_connection("127.0.0.1", port)
        for _, writer in (busy, watching, idle):
            writer.close()
