"""Connections kept open for the next request, to one server or to several."""

from collections import OrderedDict

from kajitori.client.connection import Address, Connection
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import Clock

IDLE_S_MAX = 60.0
"""A kept connection older than this may already be closed by the other side, so it is not used again."""


class IdleConnections:
    """Keeps up to `most` connections; beyond that the one unused for longest is closed."""

    def __init__(self, clock: Clock, most: int) -> None:
        self._clock = clock
        self._most = most
        self._kept: OrderedDict[Connection, Address] = OrderedDict()

    async def request(
        self, address: Address, head: bytes, body: bytes, *, again: bool
    ) -> tuple[Connection, int, dict[str, str]]:
        """Send over a kept connection or a new one. Returns the connection, and the response's status and headers.
        Raises Disconnected.

        `again` says whether the request may be repeated (RFC 9110, 9.2.2). Then it is sent again when a kept connection
        proves to be dead, and once more when the server went away before it responded. After reading the whole body,
        give the connection to `keep`; in every other case close it.
        """
        failures = 0
        while True:
            connection = self._take(address) or await Connection.open(address)
            try:
                status, headers = await connection.request(head, body)
            except Disconnected:
                was_closed_while_idle = connection.requests > 1 and not connection.responded
                connection.close()
                # An idle connection that the server had closed does not count as a failure.
                if not was_closed_while_idle:
                    failures += 1
                if not again or failures > 1:
                    raise
            except BaseException:
                connection.close()
                raise
            else:
                return connection, status, headers

    def keep(self, connection: Connection, address: Address) -> None:
        """Keep a connection for the next request if it is reusable, or else close it."""
        if not connection.reusable:
            connection.close()
            return
        connection.idle_since_s = self._clock.monotonic()
        self._kept[connection] = address
        if len(self._kept) > self._most:
            oldest, _ = self._kept.popitem(last=False)
            oldest.close()

    def close(self) -> None:
        """Close the kept connections, and every one that is returned later."""
        self._most = 0
        while self._kept:
            connection, _ = self._kept.popitem()
            connection.close()

    def _take(self, address: Address) -> Connection | None:
        """Remove and return the most recently used idle connection to this address, or None.

        The server is least likely to have closed that one.
        """
        while (connection := self._newest(address)) is not None:
            del self._kept[connection]
            if connection.reusable and self._clock.monotonic() - connection.idle_since_s < IDLE_S_MAX:
                return connection
            connection.close()
        return None

    def _newest(self, address: Address) -> Connection | None:
        """The most recently used idle connection to this address, which may no longer be usable; or None."""
        for connection, kept_address in reversed(self._kept.items()):
            if kept_address is address or kept_address == address:  # `is` saves comparing all fields
                return connection
        return None
