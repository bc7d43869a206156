"""Generates the reference of the checks, for docs/reference/why-checks.md."""

import re
from collections.abc import Iterator

from kajitori.why.check import Check, all_checks


def markdown() -> str:
    return "\n".join(line for each in sorted(all_checks(), key=lambda each: each.id) for line in _entry(each)).rstrip()


def _entry(check: Check) -> Iterator[str]:
    kinds = ", ".join(each.kind for each in check.kinds) or "all"
    yield from (f"## {check.id}", "", check.description, "")
    yield f"Kinds: {kinds}." + ("" if check.in_scans else " Not part of a scan.")
    yield from ("", "| case | message |", "|---|---|")
    for name, text in check.cases.items():
        further = dict.fromkeys(each for each in re.findall(r"\{\w+\}", text.fix) if each not in text.message)
        in_fix = f" (fix: {', '.join(further)})" if further else ""
        yield f"| `{name}` | {_cell(text.message + in_fix)} |"
    yield ""


def _cell(text: str) -> str:
    """Parameters are shown as code."""
    parts = re.split(r"(`[^`]*`)", text.replace("|", r"\|"))
    return "".join(part if part.startswith("`") else re.sub(r"((?:\{\w+\})+)", r"`\1`", part) for part in parts)
