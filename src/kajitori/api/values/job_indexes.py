"""Sets of a Job's indexes as the API writes them: `0,2-4`."""

import re

from kajitori.api.values.go_text import quoted

_NUMBER = re.compile(r"[+-]?[0-9]+")


def index_ranges(text: str, completions: int) -> list[range]:
    """The ranges in rising order. Raises ValueError, in upstream's wording, also for an index that the Job does not
    have."""
    found: list[range] = []
    for part in text.split(",") if text else ():
        bounds = part.split("-")
        if len(bounds) > 2:
            rule = "an index interval can have at most two parts separated by '-'"
            raise ValueError(f"the fragment {quoted(part)} violates the requirement that {rule}")
        first, last = _index(bounds[0], completions), _index(bounds[-1], completions)
        before, after = (first, last) if len(bounds) > 1 and first >= last else (found[-1][-1] if found else -1, first)
        if before >= after:
            raise ValueError(f"non-increasing order, previous: {before}, current: {after}")
        found.append(range(first, last + 1))
    return found


def _index(text: str, completions: int) -> int:
    if not _NUMBER.fullmatch(text):
        raise ValueError(f"cannot convert string to integer for index: {quoted(text)}")
    if int(text) >= completions:
        raise ValueError(f"too large index: {quoted(text)}")
    return int(text)
