"""The server's half of WebSocket (RFC 6455), on wsproto: bytes go in, whole messages come out, no I/O."""

from collections.abc import Iterator, Mapping
from functools import cache

from wsproto.connection import SERVER, Connection, ConnectionState
from wsproto.events import BytesMessage, CloseConnection, Ping, TextMessage
from wsproto.utilities import generate_accept_token

from kajitori.kit.http_parser import encode_head

MESSAGE_BYTES_MAX = 1 << 20
"""`receive` rejects longer messages (1009). `receive_pieces` has no limit, because it holds nothing."""
NORMAL, PROTOCOL_ERROR, TOO_BIG, INTERNAL_ERROR = 1000, 1002, 1009, 1011


@cache
def _sender() -> Connection:
    """Frames the messages of all connections: a whole message without compression leaves no state behind."""
    return Connection(SERVER)


class WebSocketError(Exception):
    """The client violates the protocol; `code` is sent to it when the connection is closed."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


def offered_protocols(headers: Mapping[str, str]) -> list[str]:
    return [name.strip() for name in headers.get("sec-websocket-protocol", "").split(",") if name.strip()]


def is_websocket(headers: Mapping[str, str]) -> bool:
    return headers.get("upgrade", "").lower() == "websocket"


def handshake(headers: Mapping[str, str], protocol: str) -> bytes:
    """The response that upgrades a request to a WebSocket. It names no protocol if `protocol` is empty. Raises
    WebSocketError if the request is invalid."""
    key = headers.get("sec-websocket-key", "")
    if headers.get("sec-websocket-version") != "13" or not key:
        raise WebSocketError(PROTOCOL_ERROR, "a WebSocket needs Sec-WebSocket-Version: 13 and a Sec-WebSocket-Key")
    accept = generate_accept_token(key.encode("latin-1", "replace")).decode()
    lines = [("Upgrade", "websocket"), ("Connection", "Upgrade"), ("Sec-WebSocket-Accept", accept)]
    if protocol:
        lines.append(("Sec-WebSocket-Protocol", protocol))
    return encode_head("HTTP/1.1 101 Switching Protocols", lines)


class WebSocket:
    """`replies` collects frames that must be sent back (pongs, the closing frame); the owner takes them after each
    `receive`. Holds at most one incomplete message."""

    def __init__(self) -> None:
        self._connection = Connection(SERVER)
        self._message = bytearray()
        self.replies = bytearray()
        self.closed = False
        """Whether the client has sent its closing frame."""

    def receive(self, data: bytes) -> Iterator[bytes]:
        """Complete messages, text or binary. Raises WebSocketError."""
        for piece, is_last in self.receive_pieces(data):
            self._message += piece
            if len(self._message) > MESSAGE_BYTES_MAX:
                raise WebSocketError(TOO_BIG, f"a message is longer than {MESSAGE_BYTES_MAX} bytes")
            if is_last:
                message, self._message = bytes(self._message), bytearray()
                yield message

    def receive_pieces(self, data: bytes) -> Iterator[tuple[bytes, bool]]:
        """The pieces of messages as they arrive, each with whether it ends its message. Raises WebSocketError."""
        if self.closed:
            return
        self._connection.receive_data(data)
        for event in self._connection.events():
            if isinstance(event, BytesMessage | TextMessage):
                yield event.data.encode() if isinstance(event.data, str) else bytes(event.data), event.message_finished
            elif isinstance(event, Ping):
                self.replies += self._connection.send(event.response())
            elif isinstance(event, CloseConnection):
                if self._connection.state is ConnectionState.OPEN:  # wsproto reports a parse error as this event
                    raise WebSocketError(event.code, event.reason or "a frame is malformed")
                self.closed = True
                self.replies += self._connection.send(CloseConnection(event.code))

    @staticmethod
    def message(payload: bytes) -> bytes:
        return _sender().send(BytesMessage(payload))

    @staticmethod
    def text(payload: bytes) -> bytes:
        return _sender().send(TextMessage(payload.decode(errors="replace")))

    @staticmethod
    def close(code: int, reason: str = "") -> bytes:
        return Connection(SERVER).send(CloseConnection(code, reason))
