"""Reads the logs that are no tables: a web server's access log, and JSON Lines."""

import json
import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from kajitori.configuration.section import BadConfiguration
from kajitori.lab.inputs.traces.layout import BLANKS, Layout, Rows, collect_columns, is_table
from kajitori.lab.inputs.traces.table import Table

_ACCESS = re.compile(
    r"(?P<client>\S+) [^\[]{0,300}\[(?P<time>\d[^\]]{10,40})\] "
    r'"(?P<method>[^" ]*+) ?(?P<path>[^" ]*+).*?" (?P<status>\d{3}) (?P<bytes>\d+|-)'
)
"""The Common Log Format, with which the combined format of Apache and nginx begins."""
_COMMON_WORDS = 10
_FIRST_LINES = 5
"""A line of an access log among so many decides the format. A later one does only if the file is no table."""
_SEARCHED = 1_000_000
"""The format is looked for in so many characters."""
_JSON_OBJECT = re.compile(r'\s*\{\s*"')
Split = Callable[[str], list[str]]
"""Returns the cells of a line. Raises ValueError with the reason."""


def read_log(path: Path, text: str, layout: Layout) -> Table | None:
    """None if the file is no such log, or the experiment describes it as a table. Raises BadConfiguration.

    A log may begin with other lines: a cut one in an excerpt, or a server's start-up messages.
    """
    if layout.names:
        return None
    lines = text[:_SEARCHED].lstrip().split("\n")
    if layout.delimiter == BLANKS and not layout.has_header and (access := next(filter(_ACCESS.match, lines), "")):
        width = max(_COMMON_WORDS, len(access.split()))
        return _table(path, text, layout, [str(each + 1) for each in range(width)], partial(_words, width))
    if layout.delimiter or not layout.has_header:
        return None
    may_be_access = bool(_ACCESS.groupindex.keys() & layout.required)
    begins_as_access = may_be_access and any(map(_ACCESS.match, lines[:_FIRST_LINES]))
    if not begins_as_access and not any(map(_JSON_OBJECT.match, lines[:2])) and is_table(path, text, layout):
        return None
    # Start-up messages may be in the other format, so the more frequent one wins.
    objects = sum(bool(_JSON_OBJECT.match(line)) for line in lines)
    accesses = sum(bool(_ACCESS.match(line)) for line in lines if may_be_access and not _JSON_OBJECT.match(line))
    if begins_as_access or accesses > objects:
        return _table(path, text, layout, list(_ACCESS.groupindex), _access_cells)
    if objects:
        keys = list(dict.fromkeys(layout.required))
        table = _table(path, text, layout, keys, partial(_json_cells, keys))
        for column in table.columns:
            if column.cells == [""]:
                raise BadConfiguration(f"{path}: no line has the key {column.name}: write a nested one as OUTER.INNER")
        return table
    return None


def _table(path: Path, text: str, layout: Layout, header: Sequence[str], split: Split) -> Table:
    skipped: dict[str, tuple[int, int]] = {}

    def rows() -> Rows:
        for number, found in enumerate(re.finditer(r".*\n|.+", text), 1):
            if not (line := found[0].strip()) or line.startswith("#"):
                continue
            try:
                yield number, split(line)
            except ValueError as error:
                if not layout.skips_invalid:
                    raise BadConfiguration(f"{path}:{number}: {error}: remove it, or set `skipInvalid: true`") from None
                count, first = skipped.get(str(error), (0, number))
                skipped[str(error)] = count + 1, first

    lines, columns = collect_columns(header, rows())
    return Table(path, columns, np.array(lines, np.int32), BLANKS, ".", layout.skips_invalid, skipped)


def _words(width: int, line: str) -> list[str]:
    """The lines of an access log differ in their number of words, but begin alike."""
    return (line.split() + [""] * width)[:width]


def _access_cells(line: str) -> list[str]:
    if not (found := _ACCESS.match(line)):
        raise ValueError("the line is not in the format of an access log")
    return list(found.groups())


def _json_cells(keys: Sequence[str], line: str) -> list[str]:
    try:
        record = json.loads(line)
    except ValueError, RecursionError:
        record = None
    if not isinstance(record, dict):
        raise ValueError("the line is not a JSON object")
    return [_cell(record, key) for key in keys]


def _cell(record: Any, key: str) -> str:
    """The value of `KEY` or `OUTER.INNER`; empty if there is none."""
    for name in [key] if key in record else key.split("."):
        record = record.get(name) if isinstance(record, dict) else None
    return "" if record is None else record if isinstance(record, str) else json.dumps(record)
