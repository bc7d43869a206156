"""Signals between processes.

On Windows, Ctrl-C and Ctrl-Break arrive as SIGINT, and SIGTERM is an event that is named after the receiver's pid. As
on other systems, SIGTERM ends a process that does not handle it. No other signal ever arrives there.
"""

import asyncio
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from signal import SIGINT as SIGINT
from signal import SIGTERM as SIGTERM


def _in_running_loop(handler: Callable[[int], object]) -> Callable[[int], None]:
    """Returns a function that a signal handler or another thread can call."""
    loop = asyncio.get_running_loop()

    def deliver(number: int) -> None:
        with suppress(RuntimeError):  # the loop is closed, and the process is ending
            loop.call_soon_threadsafe(handler, number)

    return deliver


def is_ignored(number: int) -> bool:
    """Whether this process ignores the signal, as it does SIGHUP under nohup."""
    return number in signal.valid_signals() and signal.getsignal(number) == signal.SIG_IGN


if sys.platform == "win32":
    import _winapi

    from kajitori.kit.system import kernel32

    SIGHUP, SIGQUIT, SIGKILL, SIGUSR1, SIGUSR2, SIGWINCH = 1, 3, 9, 10, 12, 28
    _CHECK_S = 0.1
    _on_terminate: list[Callable[[], None]] = []

    def on_signal(numbers: Iterable[int], handler: Callable[[int], object]) -> None:
        deliver = _in_running_loop(handler)
        for number in numbers:
            if number == SIGINT:
                for key in (SIGINT, signal.SIGBREAK):
                    signal.signal(key, lambda *_: deliver(SIGINT))
            elif number == SIGTERM:
                if not _on_terminate:
                    event = kernel32.create_event(_event_name(os.getpid()))
                    threading.Thread(target=_await_termination, args=(event,), name="SIGTERM", daemon=True).start()
                _on_terminate.append(lambda: deliver(SIGTERM))

    def _event_name(pid: int) -> str:
        return f"kajitori-terminate-{pid}"

    def _await_termination(event: int) -> None:
        while True:
            _winapi.WaitForSingleObject(event, _winapi.INFINITE)
            for deliver in _on_terminate[-1:]:
                deliver()

    def send(pid: int, number: int) -> None:
        if number == SIGTERM:
            with suppress(FileNotFoundError):
                kernel32.set_event(_event_name(pid))
                return
        kernel32.terminate(pid, 128 + number)

    def block(numbers: Iterable[int]) -> None:
        """Windows blocks none."""

    def unblock_all() -> None:
        """Windows blocks none."""

    def cpu_alarm(limit_s: float, handler: Callable[[], object]) -> Callable[[], None]:
        deadline_s = 0.0

        def restart() -> None:
            nonlocal deadline_s
            deadline_s = time.process_time() + limit_s

        def watch() -> None:
            while time.process_time() < deadline_s:
                time.sleep(_CHECK_S)
            signal.raise_signal(signal.SIGILL)

        restart()
        signal.signal(signal.SIGILL, lambda *_: handler())  # Windows itself never sends this one
        threading.Thread(target=watch, name="CPU alarm", daemon=True).start()
        return restart

else:
    SIGHUP, SIGQUIT, SIGKILL = signal.SIGHUP, signal.SIGQUIT, signal.SIGKILL
    SIGUSR1, SIGUSR2, SIGWINCH = signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH

    def on_signal(numbers: Iterable[int], handler: Callable[[int], object]) -> None:
        """Call `handler` with the signal's number in the running event loop, once per signal."""
        deliver = _in_running_loop(handler)
        for number in numbers:
            # uvloop calls its own handler twice for a signal that arrives while it dispatches another. It is registered
            # only so that the loop wakes up, and restores the default action when it closes.
            asyncio.get_running_loop().add_signal_handler(number, lambda: None)
            signal.signal(number, lambda received, _: deliver(received))
            signal.siginterrupt(number, False)

    def send(pid: int, number: int) -> None:
        """Raises ProcessLookupError and PermissionError."""
        os.kill(pid, number)

    def block(numbers: Iterable[int]) -> None:
        """Keep these signals pending until `unblock_all`. Child processes inherit that."""
        signal.pthread_sigmask(signal.SIG_BLOCK, numbers)

    def unblock_all() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, ())

    def cpu_alarm(limit_s: float, handler: Callable[[], object]) -> Callable[[], None]:
        """Interrupt the main thread with `handler` when this process has used so much more CPU time. Returns a function
        that starts the count again."""

        def restart() -> None:
            signal.setitimer(signal.ITIMER_VIRTUAL, limit_s)

        signal.signal(signal.SIGVTALRM, lambda *_: handler())
        restart()
        return restart
