"""Sends the same lines to many watchers: they share one log of lines, and each watcher has its own position in it.

An event costs the same for one watcher as for hundreds until it is written to their connections. A slow watcher stays
behind in the log without a copy of its own; one that falls too far behind must list again.

Invariant: `end - len(_lines) <= member.at <= end` for every member. A line is dropped only when all members have it, so
each member gets every line after it joined exactly once and in order, or is expired.
"""

import logging
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from kajitori.apiserver.watch_cache.dispatch import Outbox
from kajitori.apiserver.watch_cache.entry import CachedEvent
from kajitori.apiserver.watch_cache.selection import Selection

log = logging.getLogger(__name__)

SMALL_GROUP_MAX = 8
"""Groups up to this size are never queued behind a large one."""
LINES_MAX = 4096
LINES_BYTES = 64 << 20
"""How far a watcher may fall behind, beyond what its connection buffers. All watchers share the bytes of the log."""
WRITE_BYTES = 64 * 1024
"""Bytes that are written to a connection between two checks for backpressure."""

Line = Callable[[CachedEvent, str], bytes]
"""Encodes an event of a type as one line of the stream, including the newline."""


def plain_line(event: CachedEvent, type: str) -> bytes:
    return event.line(type)


class _Deferred:
    """A line that is encoded only when a member needs it. Until then, all groups share the event."""

    __slots__ = ("event", "type")

    def __init__(self, event: CachedEvent, type: str) -> None:
        self.event = event
        self.type = type

    def __len__(self) -> int:
        """The object's size, which stands in for the length of the line until that is encoded."""
        return self.event.size


class Member(Protocol):
    """A watch in a group."""

    at: int
    """The member's position in the log: the number of lines that it has received, or that came before it joined."""
    is_live: bool
    """Whether it has sent its backlog and has not ended, so that the group's lines can be written to it."""

    def catch_up(self) -> None: ...

    def expire(self, message: str) -> None: ...

    def close(self) -> None: ...


class Outboxes(NamedTuple):
    """The outbox for small groups, and that for large ones.

    Large groups have their own outbox, so that a single watcher never waits behind hundreds of others.
    """

    small: Outbox
    large: Outbox


class WatchGroup:
    """Shares one log of encoded events among all watches (members) with the same selection and output format.

    The kind's cache sees the whole group as a single `Watcher`. Lines are delivered in rounds, each of which visits
    every member once. `on_empty` is called when the last member has left.
    """

    def __init__(self, selection: Selection, line: Line, outboxes: Outboxes, on_empty: Callable[[], None]) -> None:
        self.selection = selection
        self.end = 0
        """The number of lines so far."""
        self._line = line
        self._outboxes = outboxes
        self._on_empty = on_empty
        self._members: dict[Member, None] = {}
        self._lines: list[bytes | _Deferred] = []
        self._bytes = 0
        self._round: list[Member] | None = None
        """The members that the current round has yet to serve. None between rounds."""
        self._round_until = 0
        self._is_scheduled = False
        """Whether the group is in an outbox."""
        self._batch: Sequence[bytes] = ()
        """The last result of `lines`. It is valid for the position `_batch_at` while the log ends at `_batch_end`."""
        self._batch_at = self._batch_end = 0

    # Called by members

    def join(self, member: Member) -> None:
        member.at = self.end
        self._members[member] = None

    def leave(self, member: Member) -> None:
        if member not in self._members:  # an expired watch leaves again when it stops
            return
        del self._members[member]
        if not self._members:
            self._on_empty()

    def lines(self, at: int) -> Sequence[bytes]:
        """Return the next batch of encoded lines for a member at position `at`, which must be before `end`.

        The batch is cached, so that members at the same position share one list.
        """
        if at != self._batch_at or self.end != self._batch_end:
            first_held = self.end - len(self._lines)
            self._batch = self._next(at - first_held)
            self._batch_at, self._batch_end = at, self.end
        return self._batch

    def _next(self, first: int) -> Sequence[bytes]:
        """The encoded lines from this index of `_lines` on, until they reach `WRITE_BYTES`."""
        lines, size = [], 0
        for number in range(first, len(self._lines)):
            line = self._lines[number]
            if isinstance(line, _Deferred):
                event = line.event
                line = self._line(event, line.type)
                # The event caches its encoded line, which would stay in memory with the history.
                event.forget_lines()
            lines.append(line)
            size += len(line)
            if size >= WRITE_BYTES:
                break
        return lines

    @property
    def bytes_per_member(self) -> int:
        """Each watch's share of the memory that the group's undelivered events take."""
        return self._bytes // max(len(self._members), 1)

    # Called by the cache

    @property
    def count(self) -> int:
        return len(self._members)

    @property
    def held(self) -> int:
        """The number of events that the group keeps in memory, until all of its watches have received them."""
        return len(self._lines)

    def push(self, event: CachedEvent, type: str) -> None:
        """Add an event to the log, and schedule its delivery."""
        # A long log keeps the shared events: encoded copies would take memory for every group with a slow watcher.
        is_short = self._bytes + event.size <= WRITE_BYTES
        line = self._line(event, type) if is_short else _Deferred(event, type)
        self._lines.append(line)
        self._bytes += len(line)
        self.end += 1
        if not self._is_scheduled:
            self._schedule()
        if len(self._lines) > LINES_MAX or self._bytes > LINES_BYTES:
            self._expire_laggards()

    def expire(self, message: str) -> None:
        for member in list(self._members):
            member.expire(message)

    def close(self) -> None:
        for member in list(self._members):
            member.close()

    def _schedule(self) -> None:
        """Queue the group for delivery. Large groups have their own queue, so that they do not delay small ones."""
        self._is_scheduled = True
        outbox = self._outboxes.small if len(self._members) <= SMALL_GROUP_MAX else self._outboxes.large
        outbox.add(self)

    def _expire_laggards(self) -> None:
        """End the watches that are more than `LINES_MAX` or `LINES_BYTES` behind, with 410."""
        self._drop_delivered()
        # Count the newest lines that fit both limits. A member that still needs an older line has fallen behind.
        kept, kept_bytes = 0, 0
        for line in reversed(self._lines):
            kept_bytes += len(line)
            if kept == LINES_MAX or kept_bytes > LINES_BYTES:
                break
            kept += 1
        for member in [member for member in self._members if member.at < self.end - kept]:
            member.expire(f"the watch fell {kept} events behind and was closed: list again")
        self._drop_delivered()

    # Called by the outbox

    def send(self, limit: int) -> int:
        """Write the pending events to at most `limit` watches, and return how many were served.

        A round serves every watch of the group once, and may take several calls. A result below `limit` means that it
        is over.
        """
        if self._round is None:
            self._round = list(self._members)
            self._round.reverse()  # members are taken from the end, in the order in which they joined
            self._round_until = self.end
        round, served = self._round, 0
        while round and served < limit:
            member = round.pop()
            if member.is_live:
                self._deliver(member)
                served += 1
        if served < limit:
            self._end_round()
        return served

    @staticmethod
    def _deliver(member: Member) -> None:
        try:
            member.catch_up()
        except Exception:
            log.exception("closing a watch, because an event could not be sent")
            member.close()

    def _end_round(self) -> None:
        self._round = None
        self._drop_delivered()
        self._is_scheduled = False
        if self.end > self._round_until:  # members that were served early lack the lines that came during the round
            self._schedule()

    def _drop_delivered(self) -> None:
        """Drop the lines that every member has received."""
        # Positions count all lines since the group began, so this is the position of `_lines[0]`.
        first_held = self.end - len(self._lines)
        slowest_at = min((member.at for member in self._members), default=self.end)
        delivered_count = slowest_at - first_held
        if delivered_count > 0:
            self._bytes -= sum(map(len, self._lines[:delivered_count]))
            del self._lines[:delivered_count]
            self._batch, self._batch_end = (), 0  # the cached batch would keep the dropped lines in memory
