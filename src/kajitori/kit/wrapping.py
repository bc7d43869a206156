"""Wraps text by its width in a terminal, in which a Japanese character takes two columns."""

import re
from unicodedata import combining, east_asian_width

_UNIT = re.compile(r"(?:`[^`]*`|[!-_a-~]+|[^ ])[、。\uff0c\uff0e\uff09」』ーゃゅょっャュョッ]* *")
"""What stays on one line: a command, a word or a wide character, with the characters that must not begin a line."""


def display_width(text: str) -> int:
    if text.isascii():
        return len(text)
    return sum(1 + (east_asian_width(each) in "WF") for each in text if not combining(each))


def wrap(line: str, columns: int, indent: str) -> list[str]:
    """Return the lines of at most `columns`; those after the first begin with `indent`. A longer unit is not split."""
    text = line.lstrip(" ")
    lines = [line[: len(line) - len(text)]]
    for unit in _UNIT.findall(text):
        if lines[-1].strip() and display_width(lines[-1] + unit.rstrip(" ")) > columns:
            lines.append(indent)
        lines[-1] += unit
    return [each.rstrip(" ") for each in lines]
