"""Reads the standard output of a command in a container, through `pods/exec` over a WebSocket."""

import asyncio
import base64
import secrets
from collections.abc import Awaitable, Callable, Mapping

from wsproto.connection import CLIENT, Connection
from wsproto.events import BytesMessage, CloseConnection

from kajitori.client.interface import Disconnected
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.kit.http_parser import BadMessage, read_response

Upgrade = Callable[[str, Mapping[str, str]], Awaitable[tuple[asyncio.StreamReader, asyncio.StreamWriter]]]
"""Sends a GET with these headers on a new connection, as `Transport.upgrade` does."""
_BYTES_MAX = 64 << 10
_STDOUT = b"\x01"


async def output_of(upgrade: Upgrade, path: str) -> bytes:
    """The first 64 KiB, or a little more. Raises StatusError and Disconnected."""
    headers = {
        "Accept": "*/*",  # containerd rejects a request for JSON
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(secrets.token_bytes(16)).decode(),
        "Sec-WebSocket-Protocol": "v4.channel.k8s.io",
    }
    reader, writer = await upgrade(path, headers)
    try:
        response = await read_response(reader, _BYTES_MAX)
        if response.status != 101:
            raise error_of(WireResponse(response.status, {}, bytes(response.body)))
        return await _standard_output(reader)
    except (OSError, BadMessage) as error:
        raise Disconnected(f"the command's output was cut off: {error}") from error
    finally:
        writer.close()


async def _standard_output(reader: asyncio.StreamReader) -> bytes:
    connection, output, channel = Connection(CLIENT), bytearray(), b""
    while len(output) < _BYTES_MAX and (data := await reader.read(_BYTES_MAX)):
        connection.receive_data(data)
        for event in connection.events():
            if isinstance(event, CloseConnection):
                return bytes(output)
            if isinstance(event, BytesMessage):
                piece = bytes(event.data)
                channel, piece = (channel, piece) if channel else (piece[:1], piece[1:])
                output += piece if channel == _STDOUT else b""
                channel = b"" if event.message_finished else channel
    return bytes(output)
