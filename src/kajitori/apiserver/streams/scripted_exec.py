"""Sends the result of a command that no container has run, in the protocols of `exec`: WebSocket channels or SPDY."""

import asyncio
import base64
from collections.abc import Collection
from contextlib import suppress
from typing import NamedTuple

import orjson

from kajitori.api.errors import BadRequest
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.streams.protocol_bridge import V4, V5
from kajitori.kit.spdy import SpdyError, SpdyServerSession
from kajitori.kit.websocket import (
    NORMAL,
    WebSocket,
    WebSocketError,
    handshake,
    is_websocket,
    offered_protocols,
)

TIMEOUT_S = 30.0
"""How long a client may take to open its streams and to close the connection."""
_CHANNELS = {"stdout": 1, "stderr": 2, "error": 3}
_WITH_STATUS = (V5, V4, "v4.base64.channel.k8s.io")
_WEBSOCKET = (*_WITH_STATUS, "channel.k8s.io", "base64.channel.k8s.io", "")
_PIECE_BYTES = 32 << 10


class Result(NamedTuple):
    stdout: bytes
    stderr: bytes
    exit_code: int


async def send_result(context: RequestContext, asked: Collection[str], result: Result) -> Response:
    """`asked` are the streams that the client wants, out of stdin, stdout, stderr and tty. Its input is discarded."""
    over_websocket = is_websocket(context.headers)
    protocol, agreed = _agree_on_websocket(context) if over_websocket else _agree_on_spdy(context)
    if "tty" in asked:  # a terminal has one output
        asked, result = {*asked} - {"stderr"}, result._replace(stdout=result.stdout + result.stderr)
    outputs = {name: data for name, data in (("stdout", result.stdout), ("stderr", result.stderr)) if name in asked}
    outputs["error"] = _status(result.exit_code, protocol)
    reader, writer = await context.take_connection()
    writer.write(agreed)
    try:
        with suppress(OSError, SpdyError, WebSocketError):
            async with asyncio.timeout(TIMEOUT_S):
                if over_websocket:
                    await _over_websocket(reader, writer, protocol, outputs)
                else:
                    await _over_spdy(reader, writer, len(asked) + 1, outputs)
    finally:
        writer.close()
    return CONNECTION_TAKEN


def _agree_on_websocket(context: RequestContext) -> tuple[str, bytes]:
    protocol = next((name for name in offered_protocols(context.headers) or [""] if name in _WEBSOCKET), None)
    if protocol is None:
        raise BadRequest(f"none of the offered WebSocket protocols is supported: use {V5} or {V4}")
    try:
        return protocol, handshake(context.headers, protocol)
    except WebSocketError as error:
        raise BadRequest(str(error)) from None


def _agree_on_spdy(context: RequestContext) -> tuple[str, bytes]:
    if V4 not in context.headers.get("x-stream-protocol-version", ""):
        raise BadRequest(f"none of the offered stream protocols is supported: use {V4}")
    head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
    return V4, f"{head}X-Stream-Protocol-Version: {V4}\r\n\r\n".encode()


def _status(exit_code: int, protocol: str) -> bytes:
    message = f"command terminated with non-zero exit code: exit status {exit_code}"
    if protocol not in _WITH_STATUS:
        return message.encode() if exit_code else b""
    if not exit_code:
        return orjson.dumps({"metadata": {}, "status": "Success"})
    details = {"causes": [{"reason": "ExitCode", "message": str(exit_code)}]}
    return orjson.dumps(
        {"metadata": {}, "status": "Failure", "message": message, "reason": "NonZeroExitCode", "details": details}
    )


async def _over_websocket(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, protocol: str, outputs: dict[str, bytes]
) -> None:
    def message(channel: int, data: bytes) -> bytes:
        if "base64" in protocol:
            return WebSocket.text(b"%d%b" % (channel, base64.b64encode(data)))
        return WebSocket.message(bytes((channel,)) + data)

    writer.write(message(_CHANNELS[next(iter(outputs))], b""))  # an empty message says that the command has begun
    for name, data in outputs.items():
        writer.writelines(
            [message(_CHANNELS[name], data[at : at + _PIECE_BYTES]) for at in range(0, len(data), _PIECE_BYTES)]
        )
    writer.write(WebSocket.close(NORMAL))
    socket = WebSocket()
    while not socket.closed and (data := await reader.read(_PIECE_BYTES)):
        list(socket.receive(data))


async def _over_spdy(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, expected: int, outputs: dict[str, bytes]
) -> None:
    """The client opens one stream for each that it has asked for, and one for the status."""
    session, is_sent = SpdyServerSession(), False
    while not session.gone and (data := await reader.read(_PIECE_BYTES)):
        list(session.receive(data))
        writer.write(bytes(session.replies))
        session.replies.clear()
        if not is_sent and len(session.streams) >= expected:
            is_sent = True
            for name, stream in session.streams.items():
                writer.write(session.data(stream, outputs.get(name, b""), ended=True))
        await writer.drain()
