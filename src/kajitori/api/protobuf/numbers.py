"""The protobuf field numbers of upstream's types. In the table, `=N` is the embedded struct with the number N."""

from dataclasses import dataclass, field
from typing import Any

from kajitori.upstream.features import active, per_features
from kajitori.upstream.tables import read_table

_INLINE = "="


@dataclass(slots=True)
class Numbers:
    """Field names by number. `inline` holds embedded structs, whose fields belong to the surrounding one."""

    names: dict[int, str] = field(default_factory=dict)
    inline: dict[int, "Numbers"] = field(default_factory=dict)


@per_features
def _table() -> dict[str, dict[str, Any]]:
    return read_table("field_numbers", active().minor)


def _numbers(entries: dict[str, Any]) -> Numbers:
    numbers = Numbers()
    for name, value in entries.items():
        if name.startswith(_INLINE):
            numbers.inline[int(name[1:])] = _numbers(value)
        else:
            numbers.names[value] = name
    return numbers


@per_features
def numbers_of(definition: str) -> Numbers:
    return _numbers(_table().get(definition, {}))
