"""Sets of indexes as the API writes them: `0,2-4`."""

from collections.abc import Iterable

NAMED_MAX = 1_000_000


class TooManyIndexes(ValueError):
    """A Job's status lists so many indexes that expanding them would exhaust the memory that all controllers share."""


def parse(text: str, completions: int) -> set[int]:
    """Expand a text such as "0,2-4" into a set, without the indexes from `completions` on.

    Raises TooManyIndexes beyond NAMED_MAX, because any writer of the status can set the text.
    """
    found: set[int] = set()
    for part in filter(None, text.split(",")):
        first, _, last = part.partition("-")
        named = range(int(first), min(int(last or first) + 1, completions))
        if len(found) + len(named) > NAMED_MAX:
            raise TooManyIndexes(f"The status lists more than {NAMED_MAX:,} indexes. Split the work into several Jobs.")
        found.update(named)
    return found


def show(indexes: Iterable[int]) -> str:
    """Format indexes as the API does: {0, 2, 3, 4} becomes "0,2-4"."""
    runs: list[list[int]] = []
    for index in sorted(set(indexes)):
        if runs and index == runs[-1][1] + 1:
            runs[-1][1] = index
        else:
            runs.append([index, index])
    return ",".join(_run(first, last) for first, last in runs)


def _run(first: int, last: int) -> str:
    """Format the consecutive indexes from `first` to `last`: "3", "3,4" or "3-5"."""
    if first == last:
        return str(first)
    return f"{first},{last}" if last == first + 1 else f"{first}-{last}"
