"""The control socket of a sandbox: JSON messages with file descriptors. Only the cluster's owner reaches it.

| request | response |
|---|---|
| `run`: a command | `started`, then `exit` and `ending`; meanwhile the client may send `signal` |
| `forward`: a group's name, and its wanted ports | `forwards` and `failures` |
| `socket`: family and type | a socket of the host's network |
"""

import json
import os
import socket
from collections.abc import Sequence
from typing import Any

from kajitori.cluster.datadir.sandbox import SandboxLayout
from kajitori.kit.system.sockets import short_path

Message = dict[str, Any]
DESCRIPTORS_MAX = 64
RESPONSE_S = 120.0
MESSAGE_BYTES_MAX = 4 << 20
_LENGTH_BYTES = 4


def connect(files: SandboxLayout) -> socket.socket | None:
    """None if the sandbox is not running."""
    connection = socket.socket(socket.AF_UNIX)
    try:
        with short_path(files.socket) as path:
            connection.connect(path)
    except FileNotFoundError, ConnectionRefusedError:
        connection.close()
        return None
    return connection


def send(connection: socket.socket, message: Message, descriptors: Sequence[int] = ()) -> None:
    """Raises OSError."""
    body = json.dumps(message).encode()
    socket.send_fds(connection, [len(body).to_bytes(_LENGTH_BYTES)], descriptors)
    connection.sendall(body)


def receive(connection: socket.socket) -> tuple[Message, list[int]]:
    """Blocks until the message is complete. Raises OSError, also at the end of the connection."""
    head, descriptors, _, _ = socket.recv_fds(connection, _LENGTH_BYTES, DESCRIPTORS_MAX)
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    if len(head) < _LENGTH_BYTES:
        raise ConnectionResetError("the connection has ended")
    if (length := int.from_bytes(head)) > MESSAGE_BYTES_MAX:
        raise ConnectionAbortedError(f"a message has more than {MESSAGE_BYTES_MAX} bytes")
    body = bytearray()
    while len(body) < length:
        if not (piece := connection.recv(length - len(body))):
            raise ConnectionResetError("the connection has ended")
        body += piece
    return json.loads(body), descriptors


def request(files: SandboxLayout, message: Message) -> tuple[Message, list[int]]:
    """Raises OSError."""
    if (connection := connect(files)) is None:
        raise ConnectionRefusedError(f"the sandbox does not respond at {files.socket}")
    with connection:
        connection.settimeout(RESPONSE_S)
        send(connection, message)
        response, descriptors = receive(connection)
    if "error" in response:
        raise OSError(response["error"])
    return response, descriptors


def host_socket(files: SandboxLayout, family: int, kind: int) -> socket.socket:
    """A new socket in the host's network namespace. Raises OSError."""
    return socket.socket(fileno=request(files, {"socket": [family, kind]})[1][0])
