"""JSON that stays in memory."""

from collections.abc import Iterator, Mapping
from typing import Any

import orjson


def dumps_to_keep(document: Any) -> bytes:
    """Like `orjson.dumps`, whose result keeps a buffer of at least 4 kB however short it is. The copy takes 0.3 µs."""
    return bytes(memoryview(orjson.dumps(document)))


class PackedTable(Mapping[str, Any]):
    """A large table of which few entries are ever read. They stay JSON, which takes a fifth of the memory, and each
    access decodes one."""

    def __init__(self, entries: Mapping[str, Any]) -> None:
        self._packed = {name: dumps_to_keep(entry) for name, entry in entries.items()}

    def __getitem__(self, name: str) -> Any:
        return orjson.loads(self._packed[name])

    def __iter__(self) -> Iterator[str]:
        return iter(self._packed)

    def __len__(self) -> int:
        return len(self._packed)
