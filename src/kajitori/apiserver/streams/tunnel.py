"""Passes an upgraded connection through byte by byte, whatever its protocol (SPDY/3.1, WebSocket).

Each direction holds at most one piece of 64 KiB besides the transports' own buffers, so that a slow reader slows down
the writer.
"""

import asyncio
import contextlib
from collections.abc import Mapping

from kajitori.api.errors import StatusError
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.streams.dial_errors import dial_words
from kajitori.apiserver.streams.relay import handed_on
from kajitori.client.connection import KEEPALIVE, Address, encode_head
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import SystemClock, within
from kajitori.kit.http_parser import BadMessage, Message, read_response
from kajitori.kit.streams import Ends, copy_both_ways
from kajitori.kit.system.sockets import keep_alive

DIAL_TIMEOUT_S = 30.0
"""Longest time for connecting to a backend, including TLS (upstream's)."""

_REJECTION_BYTES_MAX = 1 << 20
# Headers that a backend must not see, or that belong to one hop only.
_NOT_FORWARDED = frozenset(
    ("authorization", "host", "content-length", "transfer-encoding", "keep-alive", "te", "trailer", "expect")
)
_TOKEN_PROTOCOL = "base64url.bearer.authorization.k8s.io."


def is_token(protocol: str) -> bool:
    """Whether the name of a WebSocket protocol is really a browser's bearer token."""
    return protocol.startswith(_TOKEN_PROTOCOL)


def wants_upgrade(context: RequestContext) -> bool:
    tokens = (token.strip().lower() for token in context.headers.get("connection", "").split(","))
    return "upgrade" in tokens and bool(context.headers.get("upgrade"))


def forwarded_headers(headers: Mapping[str, str], host: str) -> dict[str, str]:
    """The client's headers without its credentials, and without those that concern only its own connection."""
    named = {token.strip().lower() for token in headers.get("connection", "").split(",")} - {"upgrade"}
    kept = {
        name: value
        for name, value in headers.items()
        if name not in _NOT_FORWARDED and name not in named and not name.startswith(("impersonate-", "proxy-"))
    }
    if protocols := kept.get("sec-websocket-protocol"):
        names = [name.strip() for name in protocols.split(",")]
        kept["sec-websocket-protocol"] = ", ".join(n for n in names if not is_token(n))
    return {"host": host, **kept}


async def pass_through(
    context: RequestContext,
    address: Address,
    target: str,
    headers: Mapping[str, str | tuple[str, ...]] | None = None,
) -> Response:
    """Asks the backend for the same upgrade. If it agrees, joins the two connections until either ends. `headers`
    replace the client's own, which are otherwise sent without its credentials."""
    sent = headers if headers is not None else forwarded_headers(context.headers, str(address))
    try:
        response = await upgraded(address, context.method, target, sent)
        if isinstance(response, Response):
            return response
        backend, head = response
        try:
            client = await context.take_connection()
            with contextlib.closing(client[1]):
                client[1].write(head)
                await copy_both_ways(client, backend)
        finally:
            backend[1].close()
        return CONNECTION_TAKEN
    except (OSError, EOFError, Disconnected) as error:
        raise not_dialled(address, error) from error


def not_dialled(address: Address, error: BaseException) -> StatusError:
    """The error for a failed connection. Upstream responds with 500 without a reason."""
    return StatusError(f"error dialing backend: {dial_words(address, error)}")


async def upgraded(
    address: Address, method: str, target: str, headers: Mapping[str, str | tuple[str, ...]]
) -> tuple[Ends, bytes] | Response:
    """The backend's upgraded connection and the head of its response; only the response if it declines. Raises
    StatusError, OSError, EOFError, Disconnected."""
    reader, writer = await _open(address)
    try:
        writer.write(encode_head(method, target, headers))
        await writer.drain()
        try:
            response = await read_response(reader, 0 if method == "HEAD" else _REJECTION_BYTES_MAX)
        except BadMessage as error:
            raise Disconnected(f"{address}: no valid response to the upgrade request: {error}") from error
    except BaseException:
        writer.close()
        raise
    if response.status == 101:
        return (reader, writer), bytes(response.head)
    writer.close()
    return _rejection(response)


async def _open(address: Address) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    name = (address.server_name or address.host) if address.tls else None
    dial = asyncio.open_connection(address.host, address.port, ssl=address.tls, server_hostname=name)
    try:
        reader, writer = await within(SystemClock(), DIAL_TIMEOUT_S, dial)
    except OSError as error:
        raise not_dialled(address, error) from error
    if (raw := writer.get_extra_info("socket")) is not None:
        # With keep-alive, a vanished node is noticed even on a session without traffic.
        keep_alive(raw, *KEEPALIVE)
    return reader, writer


def _rejection(response: Message) -> Response:
    """The backend's own response, for the client."""
    headers: dict[str, str] = {}
    for name, value in response.headers:
        key = name.lower()
        joint = "\n" if key == "set-cookie" else ", "
        headers[key] = f"{headers[key]}{joint}{value}" if key in headers else value
    return Response(
        response.status, bytes(response.body), headers.get("content-type", "text/plain"), handed_on(headers)
    )
