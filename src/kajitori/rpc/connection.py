"""One HTTP/2 connection of a client or a server, and the gRPC messages on its streams."""

import asyncio
import struct
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import cast

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import ProtocolError
from h2.frame_buffer import FrameBuffer
from h2.settings import SettingCodes, Settings
from hyperframe.frame import ContinuationFrame, Frame, GoAwayFrame

from kajitori.rpc.status import RpcError

Headers = Sequence[tuple[str, str]]

_PREFIX = struct.Struct(">BI")
"""Before each message: whether it is compressed, and its size."""
_STREAM_WINDOW_BYTES = 1 << 20
"""The peer stops sending on a stream that is this far ahead of its reader."""
_CONNECTION_WINDOW_BYTES = 1 << 30
"""So large that a stream with a slow reader does not hold back the others."""
RESPONSE_HEADER_BYTES_MAX = 16 << 20
"""The limit of grpc-go. An error's message is a header, and may contain a program's whole output."""
_FULL_FRAME_BYTES, _JOINED_BYTES_MAX = 1 << 14, 1 << 20
_RESETS: dict[int, str] = {ErrorCodes.CANCEL: "Canceled", ErrorCodes.REFUSED_STREAM: "Unavailable"}


class _Draining(events.Event):
    def __init__(self, last_stream: int) -> None:
        self.last_stream = last_stream


class _ResponseFrames(FrameBuffer):
    """h2 accepts 64 frames for one block of headers. Full frames are joined here, so that they count by their size."""

    def _update_header_buffer(self, f: Frame | None) -> Frame | None:
        frame, parts = super()._update_header_buffer(f), self._headers_buffer
        if isinstance(f, ContinuationFrame) and len(parts) > 1 and len(f.data) >= _FULL_FRAME_BYTES:
            if len(parts[-2].data) < _JOINED_BYTES_MAX:
                last = parts.pop()
                parts[-1].data += last.data
            if sum(len(part.data) for part in parts) > RESPONSE_HEADER_BYTES_MAX:
                raise ProtocolError(f"the headers are larger than {RESPONSE_HEADER_BYTES_MAX} bytes")
        return frame


class _H2(H2Connection):
    MAX_CLOSED_STREAMS = 1024  # the default would keep megabytes of finished calls

    def _receive_goaway_frame(self, frame: GoAwayFrame) -> tuple[list[Frame], list[events.Event]]:
        """h2 itself rejects every later frame, but a server that stops gracefully still finishes its calls."""
        if frame.error_code != ErrorCodes.NO_ERROR or not self.config.client_side:
            return super()._receive_goaway_frame(frame)
        return [], [_Draining(frame.last_stream_id)]


class Stream:
    """One call. One task may receive while another sends. Its owner must `close` it."""

    def __init__(self, connection: "Connection", number: int) -> None:
        self._connection = connection
        self._h2 = connection.h2
        self._number = number
        self._received = bytearray()
        self._unacknowledged = 0
        self._is_ended = False
        self._failure: tuple[str, str] | None = None
        self.changed = asyncio.Event()
        self.headers: dict[bytes, bytes] = {}
        """The peer's headers and trailers."""
        self.is_refused = False
        """Whether the server has said that it did not begin the call."""
        self.on_failure: Callable[[], object] | None = None

    def send_headers(self, headers: Headers, *, end: bool = False) -> None:
        """Raises RpcError."""
        self._check()
        try:
            self._h2.send_headers(self._number, headers, end_stream=end)
        except ProtocolError as error:
            raise RpcError("Unavailable", f"cannot send: {error}") from error
        self._connection.flush()

    async def send(self, message: bytes, *, end: bool = False) -> None:
        """Waits while the peer or the socket has no room. Raises RpcError."""
        rest = memoryview(_PREFIX.pack(0, len(message)) + message)
        while rest:
            self._check()
            try:
                room = min(self._h2.local_flow_control_window(self._number), self._h2.max_outbound_frame_size)
                if room <= 0 or not self._connection.is_writable:
                    await self._wait()
                    continue
                self._h2.send_data(self._number, bytes(rest[:room]), end_stream=end and len(rest) <= room)
            except ProtocolError as error:
                raise RpcError("Unavailable", f"cannot send: {error}") from error
            self._connection.flush()
            rest = rest[room:]

    async def receive(self) -> bytes | None:
        """The next message; None after the last one. Raises RpcError."""
        while (message := self._take()) is None and not self._is_ended:
            self._check()
            self._acknowledge()
            await self._wait()
        if message is None and self._received:
            raise RpcError("Internal", "the stream ended within a message")
        return message

    def close(self, *, is_done: bool = False) -> None:
        """Cancels the call if it is still open, unless it `is_done`."""
        if self._failure is None:
            with suppress(ProtocolError):  # both sides have ended it
                self._h2.reset_stream(self._number, ErrorCodes.NO_ERROR if is_done else ErrorCodes.CANCEL)
        self._acknowledge()
        self._connection.forget(self._number)

    def handle(self, event: events.Event) -> None:
        match event:
            case events.DataReceived():
                self._received += event.data
                self._unacknowledged += event.flow_controlled_length
            case events.RequestReceived() | events.ResponseReceived() | events.TrailersReceived():
                self.headers.update(event.headers)
            case events.StreamEnded():
                self._is_ended = True
            case events.StreamReset():
                code = int(event.error_code or 0)
                self.is_refused = code == ErrorCodes.REFUSED_STREAM and not self.headers
                self.fail(_RESETS.get(code, "Internal"), f"stream terminated by RST_STREAM with error code {code}")
        self.changed.set()

    def fail(self, code: str, details: str) -> None:
        if self._failure is None:
            self._failure = code, details
            self.changed.set()
            if self.on_failure is not None:
                self.on_failure()

    def _take(self) -> bytes | None:
        if len(self._received) < _PREFIX.size:
            return None
        is_compressed, size = _PREFIX.unpack_from(self._received)
        if is_compressed:
            raise RpcError("Unimplemented", "compressed messages are not supported")
        if size > (most := self._connection.message_bytes_max):
            raise RpcError("ResourceExhausted", f"received message larger than max ({size} vs. {most})")
        if len(self._received) < (end := _PREFIX.size + size):
            return None
        message = bytes(self._received[_PREFIX.size : end])
        del self._received[:end]
        return message

    def _acknowledge(self) -> None:
        size, self._unacknowledged = self._unacknowledged, 0
        if size and self._connection.is_open:
            self._h2.acknowledge_received_data(size, self._number)
        self._connection.flush()

    def _check(self) -> None:
        if self._failure is not None:
            raise RpcError(*self._failure)

    async def _wait(self) -> None:
        self.changed.clear()
        await self.changed.wait()


class Connection(asyncio.Protocol):
    """A server's connection has `accept`, which is called with each new stream."""

    def __init__(self, message_bytes_max: int, accept: Callable[[Stream], None] | None = None) -> None:
        # Validation would end the connection for a status message that ends with a space, which Go sends.
        self.h2 = _H2(H2Configuration(client_side=accept is None, validate_inbound_headers=False))
        if accept is None:
            self._accept_large_headers()
        self.message_bytes_max = message_bytes_max
        self.streams: dict[int, Stream] = {}
        self.is_open = True
        self.is_draining = False
        """Whether the server finishes the open calls, but accepts no more."""
        self.is_writable = True
        self._has_changed = asyncio.Event()
        self.settled = asyncio.Event()
        """Set when the peer has sent its settings, or the connection has ended."""
        self._accept = accept
        self._transport: asyncio.Transport | None = None

    def _accept_large_headers(self) -> None:
        """The limit is among the first settings: a server applies it to its first response."""
        settings = {**self.h2.local_settings, SettingCodes.MAX_HEADER_LIST_SIZE: RESPONSE_HEADER_BYTES_MAX}
        self.h2.local_settings = Settings(initial_values={SettingCodes(code): each for code, each in settings.items()})
        self.h2.decoder.max_header_list_size = RESPONSE_HEADER_BYTES_MAX
        self.h2.incoming_buffer = _ResponseFrames()

    async def room(self) -> bool:
        """Waits until the server accepts another concurrent call. False if it never will on this connection."""
        while self.is_open and not self.is_draining:
            if len(self.streams) < self.h2.remote_settings.max_concurrent_streams:
                return True
            self._has_changed.clear()
            await self._has_changed.wait()
        return False

    def forget(self, number: int) -> None:
        del self.streams[number]
        self._has_changed.set()
        if self.is_draining and not self.streams:
            self.close()

    def open_stream(self) -> Stream:
        """Its headers must be sent before another one is opened. Raises RpcError."""
        try:
            number = self.h2.get_next_available_stream_id()
        except ProtocolError as error:
            self.close("the connection has used up its stream numbers")
            raise RpcError("Unavailable", "the connection has used up its stream numbers") from error
        stream = self.streams[number] = Stream(self, number)
        return stream

    def flush(self) -> None:
        if self._transport is not None and not self._transport.is_closing() and (data := self.h2.data_to_send()):
            self._transport.write(data)

    def close(self, reason: str = "the connection was closed") -> None:
        self.is_open = False
        self.settled.set()
        self._has_changed.set()
        for stream in tuple(self.streams.values()):
            stream.fail("Unavailable", reason)
        if self._transport is not None:
            self._transport.abort()

    # asyncio calls these

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        if not self.is_open:
            self._transport.abort()
            return
        self.h2.initiate_connection()
        self.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: _STREAM_WINDOW_BYTES})
        self.h2.increment_flow_control_window(_CONNECTION_WINDOW_BYTES)
        self.flush()

    def data_received(self, data: bytes) -> None:
        try:
            found = self.h2.receive_data(data)
        except ProtocolError as error:
            self.flush()
            self.close(f"the connection ended with an HTTP/2 error: {error}")
            return
        for event in found:
            self._handle(event)
        self.flush()

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self.close(f"the connection was lost: {error}" if error else "the peer closed the connection")

    def pause_writing(self) -> None:
        self.is_writable = False
        if self._accept is not None and self._transport is not None:
            self._transport.pause_reading()  # or the answers to a client that never reads would pile up

    def resume_writing(self) -> None:
        self.is_writable = True
        if self._accept is not None and self._transport is not None:
            self._transport.resume_reading()
        self._wake_senders()

    def _handle(self, event: events.Event) -> None:
        if isinstance(event, events.RequestReceived) and self._accept is not None:
            accepted = self.streams[event.stream_id] = Stream(self, event.stream_id)
            accepted.handle(event)
            self._accept(accepted)
        elif (stream := self.streams.get(getattr(event, "stream_id", 0))) is not None:
            stream.handle(event)
        elif isinstance(event, events.DataReceived):
            self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        elif isinstance(event, events.RemoteSettingsChanged | events.WindowUpdated):
            self.settled.set()
            self._has_changed.set()
            self._wake_senders()
        elif isinstance(event, _Draining):
            self._drain(event.last_stream)
        elif isinstance(event, events.ConnectionTerminated):
            self.close("the peer is shutting down")

    def _drain(self, last_stream: int) -> None:
        self.is_draining = True
        self._has_changed.set()
        for number, stream in tuple(self.streams.items()):
            if number > last_stream:
                stream.fail("Unavailable", "the server is shutting down")
        if not self.streams:
            self.close()

    def _wake_senders(self) -> None:
        for stream in self.streams.values():
            stream.changed.set()
