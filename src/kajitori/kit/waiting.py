"""Limits for what a command waits for, and its progress meanwhile. Standard library only, as `console` is."""

import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError

PROGRAM_S = 120.0
"""The limit for a program that normally ends within a second."""
TRANSFER_S = 3600.0
"""The limit for a step that copies or builds an image."""
FIRST_REPORT_S, REPORT_S = 10.0, 30.0


@contextmanager
def waiting_for(what: str | Callable[[], str], remedy: str = "") -> Iterator[None]:
    """Report a block that takes long, and turn its timeout into a CommandError. `what` continues "waiting for".

    A thread reports, so the block may do anything except fork.
    """
    began_s, ended = time.monotonic(), threading.Event()

    def describe() -> str:
        return what if isinstance(what, str) else what()

    def report() -> None:
        pause_s = FIRST_REPORT_S
        while not ended.wait(pause_s):
            with suppress(OSError):
                progress(f"waiting for {describe()} ({time.monotonic() - began_s:.0f} s)")
            pause_s = REPORT_S

    reporter = threading.Thread(target=report, name="progress", daemon=True)
    reporter.start()
    try:
        yield
    except (TimeoutError, subprocess.TimeoutExpired) as error:
        failure = f"gave up after {time.monotonic() - began_s:.0f} s of waiting for {describe()}"
        raise CommandError(f"{failure}: {remedy}" if remedy else failure) from error
    finally:
        ended.set()
        reporter.join()


def poll(is_done: Callable[[], object], limit_s: float, pause_s: float) -> None:
    """Call the function until its result is true. Raises TimeoutError."""
    deadline_s = time.monotonic() + limit_s
    while not is_done():
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"timed out after {limit_s:g} s")
        time.sleep(pause_s)
