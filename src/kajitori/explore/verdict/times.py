"""Recognizes times in the forms that programs commonly write. Pure."""

import re
from collections.abc import Iterable
from datetime import datetime
from typing import Any

from kajitori.api.meta import Object

MASK = "<time>"
PAST_S = 86400
FUTURE_S = 400 * 86400
"""A number is a Unix time only if it is this close to the run. The future includes expiry dates."""
_MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*"
_WEEKDAY = "(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? )?"
_CLOCK = r"\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: [AP]M)?(?:Z| ?[+-]\d\d:?\d\d)?"
_FORMS = (
    rf"\d{{4}}[-/]\d\d[-/]\d\d[T _]{_CLOCK}(?: \w+ m=[+-][\d.]+)?",  # RFC 3339, SQL, Python and Go
    rf"{_WEEKDAY}\d\d?[ /-]{_MONTH}[ /-]\d{{2,4}}[ :]{_CLOCK}",  # HTTP, mail and access logs
    rf"{_WEEKDAY}{_MONTH} +\d\d?(?:, \d{{4}},?)? {_CLOCK}(?:(?: [A-Z]+)? \d{{4}})?",  # date(1) and syslog
    rf"\d\d?[./]\d\d?[./]\d{{4}},? {_CLOCK}",
    r"(?<!\d)20\d\d-?[01]\d-?[0-3]\d[Tt_-]?[0-2]\d(?:[.-]?[0-5]\d){1,2}(?!\d)",  # in names and labels
)
_TEXT = re.compile("|".join(_FORMS))
_UNIX = re.compile(r"(?<![^\W_])(\d{10})(?:\.\d+|(?:\d{3}){0,3})(?![^\W_])")
_DIGITS = re.compile(r"\d:\d\d|\d{4}")


def mask_times_in_name(name: str) -> str:
    """The name with `*` for each time. The date of the run is unknown here, so any ten digits count as a Unix time."""
    return _UNIX.sub("*", _TEXT.sub("*", name)) if _DIGITS.search(name) else name


def newest_creation_s(objects: Iterable[Object]) -> float:
    newest = max((obj["metadata"].get("creationTimestamp", "") for obj in objects), default="")
    return datetime.fromisoformat(newest).timestamp() if newest else 0.0


def mask_times(value: Any, now_s: float) -> Any:
    """A copy of a JSON value with MASK in place of each time."""
    if isinstance(value, dict):
        if "openAPIV3Schema" in value:  # large, and constant
            return value
        return {mask_times(name, now_s): mask_times(item, now_s) for name, item in value.items()}
    if isinstance(value, list):
        return [mask_times(item, now_s) for item in value]
    if not _DIGITS.search(text := str(value)):
        return value
    text = _TEXT.sub(MASK, text)
    text = _UNIX.sub(lambda found: MASK if -PAST_S < int(found[1]) - now_s < FUTURE_S else found[0], text)
    return text if MASK in text else value
