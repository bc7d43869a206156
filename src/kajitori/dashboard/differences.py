"""Turns the old and the new value of a field into what the page shows. Pure."""

import difflib
from collections.abc import Sequence

import orjson

from kajitori.api.meta import Object

VALUE_MAX = 600
"""Longer values, and texts of several lines, are shown as a difference of lines."""
LINES_MAX = 200
_COMPARED_MAX = 1000
"""difflib needs quadratic time, so a longer changed part counts as replaced."""
_CONTEXT_LINES, _CONTEXT_CHARACTERS = 2, 80


def describe_field(field: Object) -> Object:
    """Return `path` with `old` and `new` as text, because JavaScript would round large numbers. Two long texts become
    `lines`, those of a unified diff, and `moreLines`, the number that were left out."""
    texts = {name: each if isinstance(each, str) else orjson.dumps(each).decode() for name, each in field.items()}
    old, new = texts.get("old"), texts.get("new")
    if old is None or new is None:
        return {name: _shorten(each, 0) for name, each in texts.items()}
    if "\n" not in old + new and max(len(old), len(new)) <= VALUE_MAX:
        return texts
    lines = _compare_lines(old.split("\n"), new.split("\n"))
    return {"path": texts["path"], "lines": lines[:LINES_MAX], "moreLines": max(0, len(lines) - LINES_MAX)}


def _compare_lines(old: list[str], new: list[str]) -> list[str]:
    start = max(0, _count_equal(old, new) - _CONTEXT_LINES)
    end = max(0, _count_equal(old[start:][::-1], new[start:][::-1]) - _CONTEXT_LINES)
    old, new = old[start : len(old) - end], new[start : len(new) - end]
    if max(len(old), len(new)) > _COMPARED_MAX:
        return [f"@@ {start + 1} @@", *_describe_replacement(old, new)]
    lines = []
    for group in difflib.SequenceMatcher(None, old, new).get_grouped_opcodes(_CONTEXT_LINES):
        _, _, _, first_new, _ = group[0]
        lines.append(f"@@ {start + first_new + 1} @@")
        for operation, old_from, old_to, new_from, new_to in group:
            if operation == "equal":
                lines += [f" {_shorten(each, 0)}" for each in old[old_from:old_to]]
            else:
                lines += _describe_replacement(old[old_from:old_to], new[new_from:new_to])
    return lines


def _count_equal(old: Sequence[str], new: Sequence[str]) -> int:
    """Count the lines or the characters with which both begin."""
    differing = (place for place, (left, right) in enumerate(zip(old, new, strict=False)) if left != right)
    return next(differing, min(len(old), len(new)))


def _describe_replacement(old: list[str], new: list[str]) -> list[str]:
    """A long line is shown from just before its first difference to the line that replaces it."""
    equal = {place: _count_equal(*pair) for place, pair in enumerate(zip(old, new, strict=False))}
    return [
        sign + _shorten(line, equal.get(place, 0) - _CONTEXT_CHARACTERS)
        for sign, lines in (("-", old), ("+", new))
        for place, line in enumerate(lines)
    ]


def _shorten(text: str, start: int) -> str:
    if len(text) <= VALUE_MAX:
        return text
    start = max(0, start)
    before = "…" if start else ""
    after = "…" if start + VALUE_MAX < len(text) else ""
    return before + text[start : start + VALUE_MAX] + after
