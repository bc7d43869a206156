"""Reads the rules of `faults`, and makes the errors with which they respond. Pure."""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.api.errors import (
    BadRequest,
    Conflict,
    Expired,
    Forbidden,
    InternalError,
    Invalid,
    NotFound,
    ServiceUnavailable,
    StatusError,
    Timeout,
    TooManyRequests,
    Unauthorized,
)
from kajitori.apiserver.http.disruption import INJECTED, TOO_OLD
from kajitori.apiserver.requests.info import RequestInfo

ERRORS: Mapping[int, Callable[[RequestInfo], StatusError]] = {
    400: lambda _: BadRequest(INJECTED),
    401: lambda _: Unauthorized(),
    403: lambda info: Forbidden(f"{info.resource or info.path} is forbidden: {INJECTED}"),
    404: lambda info: NotFound.of(info.group, info.resource, info.name),
    409: lambda info: Conflict.modified(info.group, info.resource, info.name),
    410: lambda _: Expired(TOO_OLD),
    422: lambda info: Invalid(f'{info.resource} "{info.name}" is invalid: {INJECTED}'),
    429: lambda _: TooManyRequests("the server has received too many requests and has asked us to try again later"),
    500: lambda _: InternalError(INJECTED),
    503: lambda _: ServiceUnavailable("the server is currently unable to handle the request"),
    504: lambda _: Timeout("the server was unable to return a response in the time allotted"),
}


def _is_number(value: Any, most: float = math.inf) -> bool:
    return type(value) in (int, float) and 0 <= value <= most


_SECONDS = (_is_number, "must be a number of seconds")
FIELDS: Mapping[str, tuple[Callable[[Any], bool], str]] = {
    "on": (lambda value: isinstance(value, str), "must be a regular expression for `METHOD /path`"),
    "share": (lambda value: _is_number(value, 1), "must be a number from 0 to 1"),
    "times": (lambda value: value is None or (type(value) is int and value >= 0), "must be a whole number"),
    "answer": (lambda value: value in (0, *ERRORS), f"choose from {', '.join(map(str, ERRORS))}"),
    "cut": (lambda value: value in ("", "before", "after"), "choose before or after"),
    "delay_s": _SECONDS,
    "late_s": _SECONDS,
}
"""Every field of a rule, with the check of its value and the fix."""


@dataclass(slots=True, eq=False)
class Rule:
    """`on` is searched in `METHOD /path`, where a watch has the method WATCH. A rule without an effect exempts its
    requests from later rules."""

    on: re.Pattern[str]
    share: float = 1.0
    times: int | None = None
    """How often the rule still applies; None forever."""
    answer: int = 0
    """The status of the response; the request is not carried out."""
    cut: str = ""
    """Drop the connection `before` or `after` the request is carried out."""
    delay_s: float = 0.0
    late_s: float = 0.0
    """The longest delay of a watch's events, which keep their order."""
    fired: int = 0
    """The number of requests and watches that it has affected."""

    @property
    def only_late(self) -> bool:
        return bool(self.late_s) and not self.delay_s

    @property
    def reaches_open_watches(self) -> bool:
        """Only a rule that names watches ends open ones: a rule for all requests is not used up by them."""
        return bool(self.late_s or ((self.answer or self.cut) and "WATCH" in self.on.pattern))


def read_rule(document: Any) -> Rule:
    """Raises BadRequest, whose message names the mistake."""
    if not isinstance(document, dict):
        raise BadRequest(f"rule {document!r}: must be a mapping; pass each rule as a separate argument")
    for name, value in document.items():
        if name not in FIELDS:
            raise BadRequest(f"rule {document}: unknown field {name}; valid fields are {', '.join(FIELDS)}")
        is_valid, fix = FIELDS[name]
        if not is_valid(value):
            raise BadRequest(f"rule {document}: {name} {value!r}: {fix}")
    if len(effects := [name for name in ("answer", "cut", "late_s") if document.get(name)]) > 1:
        raise BadRequest(f"rule {document}: {' and '.join(effects)} are mutually exclusive; write a rule for each")
    try:
        return Rule(**{**document, "on": re.compile(document.get("on", ""))})
    except re.error as error:
        raise BadRequest(f"rule {document}: on: {error}") from error
