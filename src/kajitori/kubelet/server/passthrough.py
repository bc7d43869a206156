"""Relays an upgraded connection (SPDY/3.1 or WebSocket) between the client and containerd."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

from kajitori.kit.http_messages import Request
from kajitori.kit.http_parser import encode_head
from kajitori.kit.streams import Ends, copy_both_ways

Relay = Callable[[Ends, Ends], Awaitable[None]]
_HOP_HEADERS = ("host", "authorization", "content-length", "transfer-encoding")


async def pass_through(
    request: Request,
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    url: str,
    relay: Relay = copy_both_ways,
) -> None:
    """`url` is the one-time address that the runtime returned. Returns when either side has closed."""
    target = urlsplit(url)
    back_reader, back_writer = await asyncio.open_connection(target.hostname, target.port)
    path = target.path + (f"?{target.query}" if target.query else "")
    headers = [(k, v) for k, v in request.headers if k.lower() not in _HOP_HEADERS]
    with contextlib.closing(back_writer):
        back_writer.write(encode_head(f"{request.method} {path} HTTP/1.1", [("Host", target.netloc), *headers]))
        await relay((reader, writer), (back_reader, back_writer))
