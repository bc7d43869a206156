"""Ends a sandbox whose start hangs, before the command that waits for it gives up."""

import os
import signal
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType

START_S = 100
"""Less than `launch.LIMIT_S`, so that the command can report the reason."""


@contextmanager
def limiting_start() -> Iterator[None]:
    """Exit the process if the block takes too long. Call this in the main thread of the sandbox's process 1."""
    before = signal.signal(signal.SIGALRM, _give_up)
    signal.alarm(START_S)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


def _give_up(_number: int, frame: FrameType | None) -> None:
    try:
        sys.stderr.write(f"gave up after {START_S} s of waiting for {_awaited_program() or _describe_step(frame)}\n")
    finally:
        os._exit(1)  # an optional step would swallow an exception


def _awaited_program() -> str:
    """The name of a child process that should have ended; "" if there is none, or the kernel does not list them."""
    with suppress(OSError):
        for children in Path("/proc/self/task").glob("*/children"):
            for pid in children.read_text().split():
                if (name := Path(f"/proc/{pid}/comm").read_text().strip()) != "slirp4netns":
                    return f"the program {name}"
    return ""


def _describe_step(frame: FrameType | None) -> str:
    own = [each for each in traceback.extract_stack(frame) if Path(each.filename).parent == Path(__file__).parent]
    return f"the step at {Path(own[-1].filename).name}:{own[-1].lineno}" if own else "the start"
