"""`kubectl -v`: logs each request from level 6, and its bodies from level 8."""

import time
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus

from kajitori.api.values.go_text import quoted
from kajitori.client.wire import WireResponse
from kajitori.learn.shell.call import Call, Connection

REQUESTS_LEVEL, HEADERS_LEVEL, BODIES_LEVEL = 6, 7, 8
_PHRASES = {each.value: each.phrase for each in HTTPStatus}
_BODY_MAX = {8: 1024, 9: 10240}
"""Higher levels show whole bodies."""


class RequestLog:
    """A `Connection`."""

    def __init__(self, connection: Connection, call: Call, level: int) -> None:
        self._connection = connection
        self._call = call
        self._clock = call.context.clock
        self._level = level

    @property
    def address(self) -> object:
        return self._connection.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        self._log_body("Request", body)
        if self._level >= HEADERS_LEVEL:
            lines = "".join(f"\t{name}: {value}\n" for name, value in headers.items())
            self._log(f'"Request" verb="{method}" url={quoted(target)} headers=<\n{lines} >')
        began_s = self._clock.monotonic()
        response = await self._connection.request(method, target, body, headers)
        self._log_response(method, target, response.status, began_s)
        self._log_body("Response", response.body)
        return response

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        began_s = self._clock.monotonic()
        async with self._connection.stream(target, accept) as (status, pieces):
            self._log_response("GET", target, status, began_s)
            yield status, pieces

    async def close(self) -> None:
        await self._connection.close()

    def _log_response(self, method: str, target: str, code: int, began_s: float) -> None:
        status = f"{code} {_PHRASES.get(code, '')}"
        milliseconds = int((self._clock.monotonic() - began_s) * 1000)
        self._log(f'"Response" verb="{method}" url={quoted(target)} status="{status}" milliseconds={milliseconds}')

    def _log_body(self, of: str, body: bytes) -> None:
        if body and self._level >= BODIES_LEVEL:
            shown = body[: _BODY_MAX.get(self._level)]
            rest = f" [truncated {len(body) - len(shown)} chars]" if shown != body else ""
            self._log(f'"{of} Body" body=<\n\t{shown.decode(errors="replace").rstrip()}{rest}\n >')

    def _log(self, message: str) -> None:
        now_s = self._clock.now()
        moment = time.strftime("%m%d %H:%M:%S", time.gmtime(now_s))
        self._call.err(f"I{moment}.{int(now_s % 1 * 1e6):06d} {self._call.pid:7d} kubectl] {message}\n")
