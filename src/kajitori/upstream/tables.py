"""Reads the generated tables. The module that uses a table describes its notation."""

from pathlib import Path
from typing import Any, Literal

import orjson

from kajitori.upstream.release import MINOR, PREVIEW

Table = Literal["enums", "feature_gates", "field_numbers", "go_shapes", "internal_shapes", "roles"]


def table_path(name: Table, minor: int = MINOR) -> Path:
    """The tables of the default version cover the older ones. The preview's have only the entries that differ."""
    return Path(__file__).with_name(f"{name}.preview.json" if minor == PREVIEW else f"{name}.json")


def read_table(name: Table, minor: int = MINOR) -> dict[str, Any]:
    """A new copy, which the caller may change."""
    table = dict(orjson.loads(table_path(name).read_bytes()))
    return table | dict(orjson.loads(table_path(name, minor).read_bytes())) if minor == PREVIEW else table
