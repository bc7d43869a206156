from typing import Any

import pytest

from kajitori.apiserver.customresources import conversion_cache
from kajitori.apiserver.customresources.conversion_cache import Memory, ShownDocuments


def test_unchanged_document_is_parsed_once_and_reused() -> None:
    reads = []

    def read(obj: dict[str, Any]) -> dict[str, Any]:
        reads.append(obj["metadata"]["name"])
        return obj

    shown = ShownDocuments("Widget", "example.com/v1", read, Memory())
    same = b'{"kind":"Widget","apiVersion":"example.com/v1","metadata":{"name":"a"}}'
    assert shown(same) is same
    assert shown(bytes(bytearray(same))) is same
    other = same.replace(b"/v1", b"/v2")
    assert shown(other) == same
    assert reads == ["a", "a"]


def test_least_recently_used_entries_are_evicted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(conversion_cache, "DOCUMENTS", 2)
    memory: Memory[str] = Memory()
    for key in ("a", "b"):
        memory.put(key, b"x", 1)
    memory.get("a")
    memory.put("c", b"x", 1)
    assert [memory.get(key) for key in ("a", "b", "c")] == [b"x", None, b"x"]
    memory.put("d", b"x", conversion_cache.BYTES + 1)
    assert memory.get("d") is None
