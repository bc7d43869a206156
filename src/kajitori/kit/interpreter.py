"""Command lines for child processes of this Python installation."""

import sys


def module_command(module: str, *arguments: str) -> list[str]:
    """Without -P, a user's `queue.py` or `operator.py` in the working directory would be imported, often as root."""
    return [sys.executable, "-P", "-m", module, *arguments]
