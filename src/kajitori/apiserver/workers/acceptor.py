"""Accepts connections in the main process, and passes them round-robin to the workers (`http/handover.py`).

A connection is in one of three states:

- waiting: accepted, but no worker has capacity. While one waits, new connections stay in the kernel's backlog.
- unconfirmed: its descriptor was sent to a worker, and a copy stays open here.
- confirmed: the worker has sent one byte for it, and the copy is closed.

The channel is reliable and ordered, so each byte confirms the worker's oldest unconfirmed connection. When a worker
exits, its unconfirmed connections return to waiting, and only the confirmed ones are lost. A worker that hangs keeps
its unconfirmed connections until it is killed.
"""

import asyncio
import logging
import socket
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field

from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

UNCONFIRMED_MAX = 64
"""Per worker."""
LATE_S = 0.25
"""A worker that has not confirmed a connection for this long only gets more if all workers are late."""
_PAUSE_S = 1.0
"""After `accept` has failed, for example without free descriptors."""


@dataclass(slots=True, eq=False)
class _Worker:
    channel: socket.socket
    unconfirmed: deque[tuple[socket.socket, float]] = field(default_factory=deque)


class Acceptor:
    """Owns, and eventually closes, every socket that it is given."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._loop = asyncio.get_running_loop()
        self._listeners: list[socket.socket] = []
        self._workers: deque[_Worker] = deque()
        self._waiting: deque[socket.socket] = deque()
        self._is_accepting = self._is_pausing = self._is_ending = False

    def listen(self, listener: socket.socket) -> None:
        listener.setblocking(False)
        self._accept_connections(False)
        self._listeners.append(listener)
        self._distribute()

    def add(self, channel: socket.socket) -> None:
        """Hands connections to a worker until it closes its end of the channel, a SOCK_SEQPACKET pair."""
        channel.setblocking(False)
        worker = _Worker(channel)
        self._workers.append(worker)
        self._loop.add_reader(channel, self._read_confirmations, worker)
        self._distribute()

    def end(self) -> None:
        """Closes the listeners as soon as no worker takes connections any more."""
        self._is_ending = True
        self._distribute()

    def close(self) -> None:
        self._is_ending = True
        for worker in list(self._workers):
            self._remove(worker)
        self._distribute()

    def _accept_connections(self, wanted: bool) -> None:
        if wanted == self._is_accepting:
            return
        self._is_accepting = wanted
        for listener in self._listeners:
            if wanted:
                self._loop.add_reader(listener, self._accept, listener)
            else:
                self._loop.remove_reader(listener)

    def _accept(self, listener: socket.socket) -> None:
        try:
            self._waiting.append(listener.accept()[0])
        except BlockingIOError, ConnectionAbortedError:
            return
        except OSError as error:
            log.warning("cannot accept a connection; pausing for %.0f s: %s", _PAUSE_S, error)
            self._pause()
        self._distribute()

    def _pause(self) -> None:
        def resume() -> None:
            self._is_pausing = False
            self._distribute()

        if not self._is_pausing:
            self._is_pausing = True
            self._clock.call_later(_PAUSE_S, resume)

    def _distribute(self) -> None:
        failed = set[_Worker]()
        while self._waiting and (worker := self._next(failed)) is not None:
            try:
                socket.send_fds(worker.channel, [b"c"], [self._waiting[0].fileno()])
            except ConnectionError:  # it has exited, which its reader notices next
                failed.add(worker)
            except OSError as error:
                log.warning("cannot pass a connection to a worker; pausing for %.0f s: %s", _PAUSE_S, error)
                failed.add(worker)
                self._pause()
            else:
                worker.unconfirmed.append((self._waiting.popleft(), self._clock.monotonic()))
        if self._is_ending and not self._workers:
            self._accept_connections(False)
            for each in (*self._listeners, *self._waiting):
                each.close()
            self._listeners.clear()
            self._waiting.clear()
        self._accept_connections(not self._waiting and not self._is_pausing)

    def _next(self, besides: set[_Worker]) -> _Worker | None:
        """The worker whose turn it is. It moves to the end of the rotation."""
        late_s = self._clock.monotonic() - LATE_S
        able = [each for each in self._workers if len(each.unconfirmed) < UNCONFIRMED_MAX and each not in besides]
        if not able:
            return None
        worker = next((each for each in able if not each.unconfirmed or each.unconfirmed[0][1] > late_s), able[0])
        self._workers.remove(worker)
        self._workers.append(worker)
        return worker

    def _read_confirmations(self, worker: _Worker) -> None:
        with suppress(BlockingIOError):
            while True:
                try:
                    if not worker.channel.recv(1):
                        break
                except ConnectionResetError:  # reported once, ahead of the confirmations that are still unread
                    continue
                worker.unconfirmed.popleft()[0].close()
            self._remove(worker)
        self._distribute()

    def _remove(self, worker: _Worker) -> None:
        self._workers.remove(worker)
        self._loop.remove_reader(worker.channel)
        worker.channel.close()
        self._waiting.extend(connection for connection, _ in worker.unconfirmed)
