"""A simulated TCP connection. A client offers one end in a `CONNECT` request, and a server may accept it."""

import asyncio

UNREAD_BYTES_MAX = 16 << 20
"""Beyond this, the connection is closed."""


class Socket:
    def __init__(self, peer: Socket | None = None) -> None:
        self.peer: Socket = peer or Socket(self)
        self.is_accepted = False
        self._unread = bytearray()
        self._has_ended = False
        self._changed = asyncio.Event()

    def write(self, data: bytes) -> None:
        """Never waits. Data for a closed connection is dropped."""
        if len(self.peer._unread) + len(data) > UNREAD_BYTES_MAX:
            self.close()
        elif not self.peer._has_ended:
            self.peer._unread += data
            self.peer._changed.set()

    async def read(self) -> bytes:
        """All that has arrived; empty at the end."""
        while not (self._unread or self._has_ended):
            self._changed.clear()
            await self._changed.wait()
        data, self._unread = bytes(self._unread), bytearray()
        return data

    def end(self) -> None:
        """Ends this direction."""
        self.peer._has_ended = True
        self.peer._changed.set()

    def close(self) -> None:
        self.end()
        self.peer.end()
