"""Requests over a small pool of connections to one server, and streams that each have a connection of their own."""

import asyncio
import re
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from urllib.parse import urlsplit

from kajitori.api.batches import PATH as BATCH_PATH
from kajitori.client.connection import Address, Connection, encode_lines, open_streams
from kajitori.client.credentials import Authorization, impersonation_headers
from kajitori.client.idle_connections import IdleConnections
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess, proxy_of
from kajitori.client.renewed_tls import RenewedAddress
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import Clock
from kajitori.kit.deadlines import Deadlines
from kajitori.kit.shares import SharedSlots
from kajitori.kit.translations import Message

# Methods of requests that may be sent again when a kept connection turns out to be dead (RFC 9110, 9.2.2).
SAFE_METHODS = frozenset({"GET", "HEAD", "OPTIONS"})
_NAMESPACE = re.compile(r"/namespaces/([^/?]+(?:/events\b)?)")


@dataclass(frozen=True, slots=True)
class TransportSettings:
    """The limits of a transport.

    `connections` limits concurrent requests (further ones wait their turn, within `timeout_s`); watches are not
    counted. With `spare_connections`, that is the limit of one namespace, and others can use these too.
    """

    connections: int = 8
    timeout_s: float = 60.0
    spare_connections: int = 0


def share_of(target: str, body: bytes, headers: Mapping[str, str]) -> tuple[str, str]:
    """The owner and the group whose share a request uses: its namespace, and its controller's token.

    A namespace's events have a share of their own, because they tell its users why the other writes hang.
    """
    if target == BATCH_PATH:  # all its writes are for one namespace
        target = body.split(b" ", 2)[1].decode()
    found = _NAMESPACE.search(target)
    return found[1] if found else "", headers.get("Authorization", "")


class Transport:
    """The `Wire` to one server over HTTP, as one identity."""

    def __init__(self, access: ClusterAccess, clock: Clock, user_agent: str, settings: TransportSettings) -> None:
        url = urlsplit(access.server)
        if url.scheme not in ("http", "https") or not url.hostname:
            raise ValueError(f"server {access.server!r} is not an http or https URL")
        secure = url.scheme == "https"
        port = url.port or (443 if secure else 80)
        address = Address(
            url.hostname, port, server_name=access.tls_server_name, socket=access.socket, proxy=proxy_of(access)
        )
        self._server = RenewedAddress(address, access if secure else None, clock)
        self._prefix = url.path.rstrip("/")
        host_and_port = str(address)
        self._headers: dict[str, str | tuple[str, ...]] = {
            "Host": host_and_port if url.port else host_and_port.rpartition(":")[0],  # a port only if the URL has one
            "User-Agent": user_agent,
            "Accept": "application/json",
            **impersonation_headers(access),
        }
        self._authorization = Authorization(access, clock)
        self._settings = settings
        self._deadlines = Deadlines(clock, settings.timeout_s)
        self._idle = IdleConnections(clock, settings.connections + settings.spare_connections)
        self._streams: set[Connection] = set()
        self._slots = SharedSlots(settings.connections, settings.spare_connections)
        self._closed = False

    @property
    def address(self) -> Address:
        return self._server.current()

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        try:
            return await self._deadlines.within(self._request(method, target, body, headers))
        except TimeoutError:
            raise self._timeout_error(method, target) from None

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        """Send a GET, and yield the status and the chunks of the body. The connection is closed afterwards.

        An idle connection is reused if there is one, such as that of the list before a watch: each TLS connection takes
        60 kB at both ends.
        """
        connection, status, _ = await self._open_stream(target, {"Accept": accept} if accept else {})
        self._streams.add(connection)
        try:
            # The transport may have been closed while this stream was being opened.
            self._check_open()
            yield status, connection.pieces()
        finally:
            self._streams.discard(connection)
            connection.close()

    async def _open_stream(self, target: str, headers: Mapping[str, str]) -> tuple[Connection, int, dict[str, str]]:
        self._check_open()
        response = self._idle.request(self.address, self._head("GET", target, b"", headers), b"", again=True)
        return await self._with_timeout("GET", target, response)

    async def upgrade(
        self, target: str, headers: Mapping[str, str]
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Sends a GET that asks for another protocol. The caller reads the response and closes the connection."""
        self._check_open()
        head = self._head("GET", target, b"", headers)
        reader, writer = await self._with_timeout("GET", target, open_streams(self.address))
        writer.write(head)
        return reader, writer

    async def close(self) -> None:
        self._closed = True
        self._idle.close()
        for connection in tuple(self._streams):
            connection.close()

    async def _with_timeout[T](self, method: str, target: str, step: Awaitable[T]) -> T:
        try:
            return await self._deadlines.within(step)
        except TimeoutError:
            raise self._timeout_error(method, target) from None

    def _timeout_error(self, method: str, target: str) -> Disconnected:
        problem = Message(t"no response within {self._settings.timeout_s:g} s")
        return Disconnected(f"{self.address}: {method} {target}: " + problem)

    async def _request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        """Send a request when a slot is free."""
        share = share_of(target, body, headers) if self._settings.spare_connections else ("", "")
        await self._slots.acquire(*share)
        try:
            return await self._exchange(method, target, body, headers)
        finally:
            self._slots.release(*share)

    async def _exchange(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        """Send a request, read the whole response, and keep the connection for reuse."""
        self._check_open()
        head = self._head(method, target, body, headers)
        again = method in SAFE_METHODS  # a write whose response was lost may have been applied
        address = self.address
        connection, status, response_headers = await self._idle.request(address, head, body, again=again)
        try:
            response = WireResponse(status, response_headers, await connection.body())
        except BaseException:
            connection.close()
            raise
        self._idle.keep(connection, address)
        return response

    def _check_open(self) -> None:
        if self._closed:
            raise Disconnected(f"{self.address}: this client is closed")

    def _head(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> bytes:
        """The request line and the headers, with the current credentials."""
        all_headers = {**self._headers, **headers}
        if authorization := self._authorization.current():
            all_headers["Authorization"] = authorization
        lines = encode_lines(all_headers)
        path = (self._prefix + target) or "/"
        first = f"{method} {path} HTTP/1.1\r\n".encode("latin-1")
        # A write states its length even if it has no body.
        if body or method not in SAFE_METHODS:
            return b"%b%bContent-Length: %d\r\n\r\n" % (first, lines, len(body))
        return b"%b%b\r\n" % (first, lines)
