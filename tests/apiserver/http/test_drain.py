"""How and when a stopping server ends its connections."""

import asyncio

from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.requests.response import Response
from kajitori.kit.clock import VirtualClock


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


def drained(watches_s: float) -> tuple[list[float], list[float]]:
    """The times in seconds after which the watches and the other connections ended."""

    async def main() -> tuple[list[float], list[float]]:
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

    return asyncio.run(main())


def test_watches_close_gradually_during_the_grace_period() -> None:
    watches, others = drained(8.0)
    assert watches == [2.0, 4.0, 6.0, 8.0]
    assert others == [0.0] * 4


def test_without_a_grace_everything_ends_at_once() -> None:
    assert drained(0.0) == ([0.0] * 4, [0.0] * 4)
