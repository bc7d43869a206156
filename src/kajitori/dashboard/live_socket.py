"""Carries a tab's `Session` over a WebSocket."""

import asyncio
from collections.abc import AsyncIterator

import orjson

from kajitori.api.errors import BadRequest
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.home import Home
from kajitori.dashboard.session import Session
from kajitori.kit.websocket import PROTOCOL_ERROR, WebSocket, WebSocketError


async def serve(
    cluster: Cluster, home: Home, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, read_only: bool
) -> None:
    """Returns when the tab is gone."""

    async def send(update: bytes) -> None:
        writer.write(WebSocket.text(update))
        await writer.drain()

    try:
        await Session(cluster, home, send, read_only=read_only).run(_messages(reader, writer))
    except (orjson.JSONDecodeError, BadRequest) as error:
        writer.write(WebSocket.close(PROTOCOL_ERROR, str(error)))
    except WebSocketError as error:
        writer.write(WebSocket.close(error.code, str(error)))


async def _messages(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> AsyncIterator[bytes | str]:
    socket = WebSocket()
    while not socket.closed and (data := await reader.read(1 << 16)):
        for message in socket.receive(data):
            yield message
        if socket.replies:
            writer.write(bytes(socket.replies))
            socket.replies.clear()
            await writer.drain()
