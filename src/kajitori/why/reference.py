"""Generates the reference of the checks, for docs/reference/why-checks.md."""

import re
from collections import Counter
from collections.abc import Iterator

from kajitori.why.check import Check, all_checks

_CASES_MIN, _SHARED_WORDS_MIN = 20, 4


def markdown() -> str:
    return "\n".join(line for each in sorted(all_checks(), key=lambda each: each.id) for line in _entry(each)).rstrip()


def _entry(check: Check) -> Iterator[str]:
    kinds = ", ".join(each.kind for each in check.kinds) or "all"
    yield from (f"## {check.id}", "", check.description, "")
    yield f"Kinds: {kinds}." + ("" if check.in_scans else " Not part of a scan.")
    beginning = _find_beginning(check)
    yield from ("", f"In the table, ... stands for: {_cell(beginning)}") if beginning else ()
    yield from ("", "| case | message |", "|---|---|")
    for name, text in check.cases.items():
        further = dict.fromkeys(each for each in re.findall(r"\{\w+\}", text.fix) if each not in text.message)
        in_fix = f" (fix: {', '.join(further)})" if further else ""
        message = text.message.replace(f"{beginning} ", "... ", 1) if beginning else text.message
        yield f"| `{name}` | {_cell(message + in_fix)} |"
    yield ""


def _find_beginning(check: Check) -> str:
    """The longest run of words with which many of its messages begin; empty if there is none."""
    messages = [text.message.split() for text in check.cases.values()]
    counts = Counter(" ".join(words[:end]) for words in messages for end in range(_SHARED_WORDS_MIN, len(words)))
    return max((each for each, count in counts.items() if 2 * count > len(messages) >= _CASES_MIN), key=len, default="")


def _cell(text: str) -> str:
    """Parameters are shown as code."""
    parts = re.split(r"(`[^`]*`)", text.replace("|", r"\|"))
    return "".join(part if part.startswith("`") else re.sub(r"((?:\{\w+\})+)", r"`\1`", part) for part in parts)
