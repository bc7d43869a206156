"""Selects the lines of the programs' output that a report shows. Pure."""

import re
from collections.abc import Mapping

TEST = "test"
"""The name of the test's log."""
LAST_LINES = 40
EARLIER_LINES = 20
LINE_LENGTH_MAX = 500
_COMPLAINT = re.compile(r"error|fail|assert|expected|mismatch", re.IGNORECASE)


def format_logs(logs: Mapping[str, str]) -> str:
    """The last lines of each log, by the name of its program."""
    return "\n".join(line for name, text in sorted(logs.items()) for line in format_log(name, text))


def format_log(name: str, text: str) -> list[str]:
    """A test runner prints its failed assertion, and then events and its clean-up. So the earlier lines of the test's
    log are shown too, if they have words such as "error"."""
    lines = text.splitlines()
    earlier = lines[:-LAST_LINES] if name == TEST else []
    complaints = [line for line in earlier if _COMPLAINT.search(line)]
    shown = []
    if complaints:
        shown += [f"  Earlier lines of the {name} that mention a failure:", *map(_indent, complaints[-EARLIER_LINES:])]
    if lines:
        shown += [f"  Last output of the {name}:", *map(_indent, lines[-LAST_LINES:])]
    return shown


def _indent(line: str) -> str:
    return f"    {line}" if len(line) <= LINE_LENGTH_MAX else f"    {line[:LINE_LENGTH_MAX]}..."
