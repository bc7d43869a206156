"""A client of the streaming protocols. Both WebSocket and SPDY appear as numbered channels."""

import base64
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, suppress

from wsproto.connection import CLIENT, Connection
from wsproto.events import BytesMessage, CloseConnection, TextMessage

from kajitori.kit.http_parser import read_response
from kajitori.kit.spdy import SpdySession
from kajitori.kit.streams import PIECE_BYTES, Ends
from tools.compare.streams.side import BODY_BYTES_MAX, Side, show_rejection

Streams = Mapping[int, Mapping[str, str]]
"""The headers of the SPDY stream for each channel."""
_CLOSE = 255
_WEBSOCKET = {"Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}


class Rejected(Exception):
    """The server did not upgrade the connection."""


class Channels:
    """`transport` is `ws`, `spdy`, or `tunnel` for SPDY within a WebSocket. `protocol` is the server's choice."""

    def __init__(self, ends: Ends, transport: str, protocol: str, streams: Streams) -> None:
        self._reader, self._writer = ends
        self._socket = Connection(CLIENT) if transport != "spdy" else None
        self._spdy = SpdySession() if transport != "ws" else None
        self._message = b""
        self._streams: dict[int, int] = {}
        self.protocol = protocol
        self.received: defaultdict[int, bytearray] = defaultdict(bytearray)
        self.ended: set[int] = set()
        """The SPDY streams that the server has closed."""
        self.close_code: int | None = None
        if self._spdy:
            for channel, headers in streams.items():
                self._streams[channel], frame = self._spdy.open(headers)
                self._write(frame)

    def _write(self, data: bytes) -> None:
        if self.close_code is None and not self._writer.is_closing():
            self._writer.write(self._socket.send(BytesMessage(data)) if self._socket else data)

    def send(self, channel: int, data: bytes) -> None:
        for start in range(0, len(data), PIECE_BYTES):
            piece = data[start : start + PIECE_BYTES]
            if self._spdy:
                self._write(self._spdy.data(self._streams[channel], piece))
            elif "base64" in self.protocol:
                self._write(b"%d%b" % (channel, base64.b64encode(piece)))
            else:
                self._write(bytes((channel,)) + piece)

    def close(self, channel: int) -> None:
        if self._spdy:
            self._write(self._spdy.data(self._streams[channel], b"", ended=True))
        else:
            self.send(_CLOSE, bytes((channel,)))

    async def receive(self, until: Callable[[], object] = bool) -> None:
        """Receives until the condition holds, or the server closes the connection."""
        with suppress(ConnectionError):
            while not until() and self.close_code is None and (data := await self._reader.read(PIECE_BYTES)):
                if self._socket:
                    self._receive_frames(self._socket, data)
                else:
                    self._deliver(data)

    def _receive_frames(self, socket: Connection, data: bytes) -> None:
        socket.receive_data(data)
        for event in socket.events():
            if isinstance(event, CloseConnection):
                self.close_code = int(event.code)
                return
            if isinstance(event, BytesMessage | TextMessage):
                self._message += event.data.encode() if isinstance(event.data, str) else event.data
                if event.message_finished:
                    self._deliver(self._message)
                    self._message = b""

    def _deliver(self, data: bytes) -> None:
        if self._spdy:
            channels = {stream: channel for channel, stream in self._streams.items()}
            for piece in self._spdy.receive(data):
                if piece.payload:
                    self.received[channels[piece.stream]] += piece.payload
                if piece.ended:
                    self.ended.add(channels[piece.stream])
        elif "binary" in self.protocol:  # a log has no channels
            self.received[0] += base64.b64decode(data) if "base64" in self.protocol else data
        elif "base64" in self.protocol:
            self.received[int(data[:1])] += base64.b64decode(data[1:])
        else:
            self.received[data[0]] += data[1:]


@asynccontextmanager
async def connect(
    side: Side, target: str, via: str, streams: Streams, *, slow: bool = False
) -> AsyncIterator[Channels]:
    """`via` is the transport and the offered protocols without `.k8s.io`, as in `ws:v5.channel`. Raises Rejected."""
    transport, _, names = via.partition(":")
    offer = ", ".join(f"{name}.k8s.io" for name in names.split(",") if name)
    is_spdy = transport == "spdy"
    header = "X-Stream-Protocol-Version" if is_spdy else "Sec-WebSocket-Protocol"
    headers = {"Connection": "Upgrade", **({"Upgrade": "SPDY/3.1"} if is_spdy else _WEBSOCKET)}
    if offer:
        headers[header] = offer
    async with side.request(target, headers, "POST" if is_spdy else "GET", slow=slow) as ends:
        response = await read_response(ends[0], BODY_BYTES_MAX)
        if response.status != 101:
            raise Rejected(show_rejection(response))
        agreed = next((value for name, value in response.headers if name.lower() == header.lower()), "")
        yield Channels(ends, transport, agreed.removesuffix(".k8s.io"), streams)
