"""Makes users' text safe to print."""

import re

_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]+")


def printable(line: str) -> str:
    """Text from objects, containers and webhooks must not control the terminal or forge lines."""
    return _CONTROL.sub(" ", line).rstrip()
