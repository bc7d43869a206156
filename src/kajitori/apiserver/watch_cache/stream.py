"""Sends a watch over a connection.

A watch is in one of these states:

- backlog: it sends the existing objects or past events. Newer events accumulate in its group's log.
- live (`is_live`): it sends its group's lines. A bookmark is sent only when no line is pending.
- expired (`_error`): it has left the group and dropped what was unsent. It sends the 410 event when the sink is
  writable.
- ended: it holds nothing and writes nothing.

Nothing is written while the sink is not writable; the connection calls `resume` when it is again. Events that are lost
with a connection need no handling here, because the client resumes from the last revision that it received.
"""

from collections import deque
from collections.abc import Callable, Iterable

import orjson

from kajitori.api.errors import Expired
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.response import Sink
from kajitori.apiserver.watch_cache.broadcast import Line, plain_line
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.apiserver.watch_cache.entry import ADDED, CachedEvent, Entry, event_line
from kajitori.apiserver.watch_cache.kind_cache import KindCache
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.kit.clock import Clock, Timer

LAST_BOOKMARK_S = 2.0
"""How long before its end a watch gets a last bookmark."""


class WatchStream:
    """Sends one client's watch: first the `backlog`, as fast as the client reads, and then new events.

    The backlog covers everything up to now. Each item is an existing object, which is sent as ADDED, or a past event
    with its type. With `initial_end`, a bookmark marks the end of the backlog. `notice_line` encodes bookmarks and
    errors, in the same format as `line`.
    """

    def __init__(
        self,
        cache: WatchCache,
        kind: KindCache,
        resource: Resource,
        selection: Selection,
        clock: Clock,
        *,
        backlog: Iterable[Entry | tuple[CachedEvent, str]] = (),
        line: Line = plain_line,
        timeout_s: float,
        bookmarks: bool = False,
        initial_end: bool = False,
        bookmark_line: Callable[[bytes], bytes] | None = None,
        notice_line: Callable[[str, bytes], bytes] = event_line,
    ) -> None:
        self.at = 0
        self.is_live = False
        self.is_watch_list = initial_end
        self._cache = cache
        self._resource = resource
        self._clock = clock
        self._backlog = deque(backlog)
        # An item is an existing object, or a pair of a past event and its type.
        self.backlog_bytes = sum(len(each.body) if isinstance(each, Entry) else each[0].size for each in self._backlog)
        self._retention = kind.retention(self.backlog_bytes, len(self._backlog))
        self._line = line
        self._bookmark_line = bookmark_line
        self._notice_line = notice_line
        self._timeout_s = timeout_s
        self._bookmarks = bookmarks
        self._initial_end_revision = cache.revision if initial_end else None  # None: no such bookmark
        self._sink: Sink | None = None
        self._timer: Timer | None = None
        self._stop_bookmarks: Callable[[], None] | None = None
        self._error = b""
        self._ended = False
        self._group = cache.group(kind, selection, line)
        self._group.join(self)

    # Called by the connection

    def start(self, sink: Sink) -> None:
        """Begins to write to the connection, and sets the timers for the timeout and for bookmarks."""
        self._sink = sink
        # A last bookmark shortly before the timeout lets the client resume from a recent revision.
        until_last_s = self._timeout_s - LAST_BOOKMARK_S
        if self._bookmarks and until_last_s > 0:
            self._timer = self._clock.call_later(until_last_s, self._bookmark_last)
        else:
            self._timer = self._clock.call_later(self._timeout_s, self._time_out)
        if self._bookmarks:
            self._stop_bookmarks = self._cache.subscribe_bookmarks(self._bookmark)
        self.resume()

    def resume(self) -> None:
        """Writes what is pending, as far as the connection takes it: the error, the backlog, or the group's lines."""
        sink = self._sink
        if sink is None or self._ended:
            return
        if self._error:
            if sink.writable:
                sink.write(self._error)
                self._end()
        elif self.is_live:
            self.catch_up()
        else:
            is_backlog_sent = self._send_backlog(sink)
            if is_backlog_sent:
                self.catch_up()

    def _send_backlog(self, sink: Sink) -> bool:
        """Write the existing objects or past events with which the watch begins, while the connection takes them.

        Returns True when all are written; the watch is then live and gets new events.
        """
        while sink.writable:
            if not self._backlog:
                if self._initial_end_revision:
                    # The client asked for `sendInitialEvents`: this bookmark shows that it has all existing objects.
                    sink.write(self._bookmark_bytes(self._initial_end_revision, initial_end=True))
                self.is_live = True
                return True
            item = self._backlog.popleft()
            if isinstance(item, Entry):  # an existing object is sent as if it had just been created
                event, type = CachedEvent(item.revision, entry=item, previous=None), ADDED
            else:
                event, type = item
            sink.write(self._line(event, type))
            event.forget_lines()  # the event caches its encoded line, which would stay in memory with the history
        return False

    def retained(self) -> int:
        """Estimate the bytes that stay in memory only because this watch has not sent them yet."""
        if self._ended or self._error:
            return 0
        return self._group.bytes_per_member + (self._retention() if self._backlog else 0)

    def stop(self) -> None:
        """Releases everything, and writes nothing more."""
        if self._ended:
            return
        self._ended = True
        self.is_live = False
        self._backlog.clear()
        self._group.leave(self)
        self._sink = None  # breaks a reference cycle, so that the connection and its buffers are freed at once
        if self._timer is not None:
            self._timer.cancel()
        if self._stop_bookmarks is not None:
            self._stop_bookmarks()

    def _end(self) -> None:
        sink = self._sink
        self.stop()
        if sink is not None:
            sink.end()

    def _bookmark_last(self) -> None:
        """Sends a bookmark shortly before the watch's timeout, and schedules that timeout.

        A client that continues after this watch then need not begin far in the past.
        """
        self._cache.deliver()  # a bookmark promises that the watcher has received all earlier events
        self._bookmark()
        self._timer = self._clock.call_later(LAST_BOOKMARK_S, self._time_out)

    def _time_out(self) -> None:
        if self.is_live:
            self.catch_up()
        self._end()

    # Called by the group

    def catch_up(self) -> None:
        """Writes the group's lines that this watcher has not received, as long as the peer takes them."""
        group, sink = self._group, self._sink
        while self.at < group.end and sink is not None and sink.writable:
            lines = group.lines(self.at)
            self.at += len(lines)
            sink.write_all(lines)

    def expire(self, message: str) -> None:
        """Ends the watch with 410, so that the client lists again. Unsent lines are dropped, because the list will
        cover them."""
        if self._error or self._ended:
            return
        self._error = self._notice_line("ERROR", orjson.dumps(Expired(message).status()))
        self.is_live = False
        self._backlog.clear()
        self._group.leave(self)
        self.resume()

    def close(self) -> None:
        self._end()

    def _bookmark(self) -> None:
        """Send a bookmark with the cache's revision. A watch that still has unsent events skips this one."""
        if self.is_live and self._sink is not None:
            self.catch_up()
            # A client resumes from a bookmark, so one that overtook an event would make it miss that event.
            if self.at == self._group.end and self._sink.writable:
                self._sink.write(self._bookmark_bytes(self._cache.revision))

    def _bookmark_bytes(self, revision: int, *, initial_end: bool = False) -> bytes:
        metadata: dict[str, object] = {"resourceVersion": str(revision)}
        if initial_end:
            metadata["annotations"] = {"k8s.io/initial-events-end": "true"}
        body = orjson.dumps(
            {"kind": self._resource.kind, "apiVersion": self._resource.api_version, "metadata": metadata}
        )
        return self._notice_line("BOOKMARK", self._bookmark_line(body) if self._bookmark_line else body)
