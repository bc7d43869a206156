"""Settings of the Python interpreter, and command lines for its child processes."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager

YOUNG_MAX = 20_000
"""New objects after which Python looks for cycles among them. With its own 700 it does so at every request, which takes
a tenth of the time; almost all objects are freed without it."""


def module_command(module: str, *arguments: str) -> list[str]:
    """Without -P, a user's `queue.py` or `operator.py` in the working directory would be imported, often as root."""
    return [sys.executable, "-P", "-m", module, *arguments]


@contextmanager
def importing() -> Iterator[None]:
    """Each dataclass with slots leaves a discarded class behind. Collected soon, its memory serves the next module;
    collected later, it leaves holes. Only new objects are searched, so this costs no more time."""
    usual = gc.get_threshold()
    gc.set_threshold(2000, 1 << 30)
    try:
        yield
    finally:
        gc.set_threshold(*usual)
