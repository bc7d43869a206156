"""How and when a stopping server ends its connections."""

import asyncio

from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.requests.response import Response
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.ports import free_port


class Connection:
    """Ends as soon as it is asked to."""

    taken = False

    def __init__(self, server: HttpServer, streams: bool) -> None:
        self.server = server
        self.streams = streams
        self.drained_s = -1.0

    def drain(self) -> None:
        self.drained_s = self.server.clock.monotonic()
        self.server.closed(self)  # type: ignore[arg-type]

    def abort(self) -> None: ...


async def drained(watches_s: float) -> tuple[list[float], list[float]]:
    """The times in seconds after which the watches and the other connections ended."""
    clock = VirtualClock()

    async def application(request: object) -> Response:
        return Response()

    server = HttpServer(application, clock)  # type: ignore[arg-type]
    watches, others = ([Connection(server, streams) for _ in range(4)] for streams in (True, False))
    for connection in (*watches, *others):
        server.opened(connection)  # type: ignore[arg-type]
    began_s = clock.monotonic()
    draining = asyncio.create_task(server.drain(10.0, watches_s))
    await clock.advance(20)
    await draining
    return sorted(w.drained_s - began_s for w in watches), [other.drained_s - began_s for other in others]


async def test_watches_close_gradually_during_the_grace_period() -> None:
    watches, others = await drained(8.0)
    assert watches == [2.0, 4.0, 6.0, 8.0]
    assert others == [0.0] * 4


async def test_without_a_grace_everything_ends_at_once() -> None:
    assert await drained(0.0) == ([0.0] * 4, [0.0] * 4)


async def test_a_request_whose_body_is_arriving_gets_its_response_whatever_its_method() -> None:
    async with ControlPlane() as plane:
        await plane.server.serve(("127.0.0.1",), port := free_port(), None)
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"UNKNOWN /api/v1/namespaces HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")
        assert b" 100 " in await reader.readuntil(b"\r\n\r\n")
        draining = asyncio.create_task(plane.server._http.drain(10.0, 0.0))
        await plane.settle()
        writer.write(b"{}")
        assert (await reader.read()).startswith(b"HTTP/1.1 405 ")
        writer.close()
        await draining
