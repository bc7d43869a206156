"""Reads the arguments of `kajitori why`, for the command and for the terminal. Everything raises BadArguments."""

import re
from collections.abc import Sequence

from kajitori.why.facts.rbac import DENIAL, Request


class BadArguments(Exception):
    """The message says what to give instead."""


def checked_request(
    words: Sequence[str], *, has_files: bool, to: str, protocol: str, user: str, namespace: str, all_namespaces: bool
) -> Request | None:
    """Checks that the options fit together, and returns the denied request that the words describe, if any."""
    request = _request(words)
    if words and has_files:
        raise BadArguments("give either KIND/NAME or -f FILE")
    if request and request.user and (user or namespace or all_namespaces):
        raise BadArguments("the error names the user and the namespace: leave out --as, -n and -A")
    if protocol and not to:
        raise BadArguments("--protocol needs --to")
    if all_namespaces and (namespace or has_files or to or (words and not request)):
        raise BadArguments("-A is for a scan or can-i: leave out the object, -f and -n")
    return request


def _request(words: Sequence[str]) -> Request | None:
    if denial := DENIAL.search(" ".join(words)):
        return Request.of(denial)
    if "can-i" not in words[:1] or len(words) == 1:
        return None
    if len(words) not in (3, 4):
        raise BadArguments("give can-i VERB RESOURCE[/SUBRESOURCE] [NAME]")
    return Request("", words[1], "", words[2], name="".join(words[3:]))


def connection(words: Sequence[str], to: str) -> tuple[str, tuple[str, str], str]:
    """The source's name, the target's namespace and name, and the port."""
    kind, source = kind_and_name(words) if words else ("", "")
    if kind.lower() not in ("pod", "pods", "po"):
        raise BadArguments("--to needs a pod as the source: give pod/NAME")
    if (target := re.fullmatch(r"(?:([^/:]+)/)?([^/:]+):([^/:]+)", to)) is None:
        raise BadArguments(f"--to {to}: must be NAME:PORT or NAMESPACE/NAME:PORT, for a pod or a Service")
    return source, (target[1] or "", target[2]), target[3]


def kind_and_name(words: Sequence[str]) -> tuple[str, str]:
    parts = "/".join(words).split("/")
    if len(parts) > 2 or not all(parts):
        raise BadArguments(f"{' '.join(words)!r}: give one object as KIND/NAME, and its namespace with -n")
    return parts[0] if len(parts) == 2 else "pod", parts[-1]
