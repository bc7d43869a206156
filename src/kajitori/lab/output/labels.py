"""Shortens the texts of a figure."""

from collections import Counter
from collections.abc import Iterable
from itertools import takewhile

from kajitori.lab.output.drawing import Drawing


def shortened(drawing: Drawing, text: str, room: float) -> str:
    """Loses the middle, since similar names differ at one of their ends."""
    short, kept = text, min(len(text), 100)
    while kept > 2 and drawing.width_of(short) > room:
        kept -= 1
        short = f"{text[: kept - kept // 2]}…{text[-(kept // 2) :]}"
    return short


def distinct_labels(drawing: Drawing, names: Iterable[str], room: float) -> list[str]:
    """A label for each of the different names, such that no two are equal.

    Names that would look alike lose the beginning that they share. If that does not help, they are numbered.
    """
    labels = {name: shortened(drawing, name, room) for name in names}
    for label, count in Counter(labels.values()).items():
        alike = [name for name in labels if labels[name] == label] if count > 1 else []
        shared = len(list(takewhile(lambda column: len(set(column)) == 1, zip(*alike, strict=False))))
        labels |= {name: shortened(drawing, f"…{name[shared:]}", room) for name in alike}
    if len(set(labels.values())) < len(labels):
        return [shortened(drawing, f"{name} ({number})", room) for number, name in enumerate(labels, 1)]
    return list(labels.values())
