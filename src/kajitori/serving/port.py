"""The port on which a component serves health and metrics: /healthz, /livez, /readyz, /metrics, /metrics/slis, /statusz
and
/flagz.

If the port is not available (another cluster on this machine may use it), the component continues without it: a warning
is logged, and the port is tried again with back-off.
"""

import asyncio
import contextlib
import logging
import ssl
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from http import HTTPStatus

from kajitori.api.errors import StatusError
from kajitori.kit import process_metrics
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kit.exposition import Metrics, exposed
from kajitori.kit.health import Health
from kajitori.kit.http_messages import Request, Response, read_request, send_response
from kajitori.kit.http_parser import BadMessage
from kajitori.serving.about import About
from kajitori.serving.certified_callers import CertifiedCallers
from kajitori.serving.guard import Guard, rejected

log = logging.getLogger(__name__)

Page = Callable[[Request], Awaitable[Response]]

TIMEOUT_S = 30.0
"""The limit for a whole request and its response, including the queries to the API server."""
CONNECTIONS_MAX = 100
"""Open connections; further ones are closed at once."""


class StatusPort:
    """`guard` is None for a port that anybody may read, as kube-proxy's are. `pages` are further pages, by path."""

    def __init__(
        self,
        clock: Clock,
        health: Health,
        metrics: Metrics,
        *,
        guard: Guard | None = None,
        callers: CertifiedCallers | None = None,
        about: About | None = None,
        pages: Mapping[str, Page] | None = None,
    ) -> None:
        self._clock = clock
        self._health = health
        self._metrics = metrics
        self._guard = guard
        self._callers = callers
        self._about = about
        self._pages = pages or {}
        self._serving: set[asyncio.Task[None]] = set()
        self.port = 0
        """The port that it listens on; 0 while it does not listen."""
        self.listening = asyncio.Event()

    async def run(self, address: str, port: int, tls: ssl.SSLContext | None = None) -> None:
        """Serve until cancelled; `port` 0 chooses one."""
        backoff, failures = Backoff(initial_s=1.0, max_s=60.0), 0
        while True:
            try:
                server = await asyncio.start_server(self._connection, address, port, ssl=tls)
            except OSError as error:
                failures += 1
                if failures == 1:
                    reason = error.strerror or error
                    log.warning("cannot serve health and metrics on %s:%d: %s; retrying", address, port, reason)
                await self._clock.sleep(backoff.delay_s(failures))
                continue
            async with server:
                self.port = server.sockets[0].getsockname()[1]
                self.listening.set()
                await server.serve_forever()

    async def _connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # The loop refers to tasks only weakly, and the stream drops this one when its connection is lost.
        task = asyncio.current_task()
        assert task is not None
        try:
            if len(self._serving) < CONNECTIONS_MAX:
                self._serving.add(task)
                task.add_done_callback(self._serving.discard)
                await within(self._clock, TIMEOUT_S, self._serve(reader, writer))
        except OSError, TimeoutError, asyncio.IncompleteReadError:
            pass  # the client went away, or was too slow
        except Exception:
            log.exception("a request for health or metrics failed")
        finally:
            with contextlib.suppress(OSError, RuntimeError):
                writer.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            request = await read_request(reader)
        except BadMessage as error:
            await send_response(writer, Response(str(error).encode(), status=HTTPStatus.BAD_REQUEST))
            return
        if request is not None:
            certified = self._callers.identify(writer.get_extra_info("ssl_object")) if self._callers else None
            rejection = await self._guard.rejection(request, certified) if self._guard else None
            await send_response(writer, rejection or await self.respond(request))

    async def respond(self, request: Request) -> Response:
        """The response to a request that has been allowed."""
        accept = request.header("accept")
        if request.path == "/metrics":
            return Response(*self._metrics.exposed(accept))
        if request.path == "/metrics/slis":
            return Response(*exposed((*process_metrics.families(), *self._health.families()), accept))
        if self._about is not None and (response := status_page(self._about, request)) is not None:
            return response
        if (page := self._pages.get(request.path)) is not None:
            return await page(request)
        found = await self._health.respond(request.path, request.query)
        return found or Response(b"404 page not found\n", status=HTTPStatus.NOT_FOUND)


def status_page(about: About, request: Request) -> Response | None:
    """The page that `about` has for this path; None for other paths."""
    try:
        found = about.page(request.path, request.header("accept"))
    except StatusError as error:
        return rejected(error)
    if found is None:
        return None
    response, warning = found
    return replace(response, headers={"Warning": f'299 - "{warning}"'}) if warning else response
