"""Connects a tab's WebSocket to `pods/exec`. After both handshakes, frames pass through unchanged."""

import asyncio
import base64
import secrets
from contextlib import suppress

import httptools
import orjson

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import error_of
from kajitori.client.wire import Answer
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.kit.clock import within
from kajitori.kit.racing import until_either_ends
from kajitori.kit.websocket import NORMAL, WebSocket

SHELL = ("sh", "-c", "export TERM=xterm-256color; command -v bash >/dev/null && exec bash || exec sh")
_STATUS_CHANNEL = b"\x03"
_PATIENCE_S = 30.0


def exec_path(params: Params) -> str:
    """Raises BadRequest."""
    pod = Target("v1", "pods", params.segment("namespace", required=True), params.segment("pod", required=True))
    return pod.path("exec", container=params.text("container"), command=SHELL, stdin="true", stdout="true", tty="true")


async def relay(cluster: Cluster, path: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """A browser cannot read a rejected handshake, so the tab gets a rejection as the command's status."""
    headers = {
        "Accept": "*/*",  # containerd rejects a request for JSON
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(secrets.token_bytes(16)).decode(),
        "Sec-WebSocket-Protocol": "v4.channel.k8s.io",
    }
    try:
        from_pod, to_pod = await cluster.upgrade(path, headers)
        try:
            await within(cluster.clock, _PATIENCE_S, _accepted(from_pod))
            await until_either_ends(_copy(reader, to_pod), _copy(from_pod, writer))
        finally:
            to_pod.close()
    except (StatusError, Disconnected, TimeoutError) as error:
        status = orjson.dumps({"status": "Failure", "message": str(error)})
        writer.write(WebSocket.message(_STATUS_CHANNEL + status) + WebSocket.close(NORMAL))
        await writer.drain()


class _Rejection:
    """Collects a response for httptools."""

    def __init__(self) -> None:
        self.body, self.is_complete = b"", False

    def on_body(self, body: bytes) -> None:
        self.body += body

    def on_message_complete(self) -> None:
        self.is_complete = True


async def _accepted(reader: asyncio.StreamReader) -> None:
    """Reads the response's head. Raises StatusError and Disconnected."""
    rejection = _Rejection()
    parser = httptools.HttpResponseParser(rejection)
    try:
        parser.feed_data(await reader.readuntil(b"\r\n\r\n"))
        while not rejection.is_complete and len(rejection.body) < 1 << 16 and (data := await reader.read(1 << 16)):
            parser.feed_data(data)
    except httptools.HttpParserUpgrade:
        return
    except (OSError, EOFError, asyncio.LimitOverrunError, httptools.HttpParserError) as error:
        raise Disconnected(f"the API server did not open the terminal: {error}") from error
    raise error_of(Answer(parser.get_status_code(), {}, rejection.body))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
