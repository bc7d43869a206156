"""Connects a tab's WebSocket to `pods/exec`. After both handshakes, frames pass through unchanged."""

import asyncio
import base64
import secrets

import orjson

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.dashboard.params import Params, Target
from kajitori.dashboard.remote import RemoteCluster
from kajitori.kit.clock import within
from kajitori.kit.http_parser import BadMessage, read_response
from kajitori.kit.streams import copy_both_ways
from kajitori.kit.translations import Message, in_all_languages
from kajitori.kit.websocket import NORMAL, WebSocket

SHELL = ("sh", "-c", "export TERM=xterm-256color; command -v bash >/dev/null && exec bash || exec sh")
_STATUS_CHANNEL = b"\x03"
_REJECTION_BYTES_MAX = 64 << 10
_TIMEOUT_S = 30.0


def exec_path(params: Params) -> str:
    """Raises BadRequest."""
    pod = Target("v1", "pods", params.segment("namespace", required=True), params.segment("pod", required=True))
    return pod.path("exec", container=params.text("container"), command=SHELL, stdin="true", stdout="true", tty="true")


async def relay(cluster: RemoteCluster, path: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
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
            await within(cluster.clock, _TIMEOUT_S, _accepted(from_pod))
            await copy_both_ways((reader, writer), (from_pod, to_pod))
        finally:
            to_pod.close()
    except (StatusError, Disconnected, TimeoutError) as error:
        status = orjson.dumps({"status": "Failure", "message": in_all_languages(str(error))})
        writer.write(WebSocket.message(_STATUS_CHANNEL + status) + WebSocket.close(NORMAL))
        await writer.drain()


async def _accepted(reader: asyncio.StreamReader) -> None:
    """Reads the response to the upgrade request. Raises StatusError and Disconnected."""
    try:
        response = await read_response(reader, _REJECTION_BYTES_MAX)
    except (OSError, BadMessage) as error:
        raise Disconnected(Message(t"the API server did not open the terminal: {error}")) from error
    if response.status != 101:
        raise error_of(WireResponse(response.status, {}, bytes(response.body)))
