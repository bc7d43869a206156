"""Compares a cache with the plain way, for every change of a single input."""

import dataclasses
import inspect
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np
import pytest

from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.scheduler.model.row_cache import ALL, RowCache


def vary(value: Any) -> Iterator[Any]:
    """The copies of a value that differ in one leaf, or lack one item. A new field is varied without being named."""
    if dataclasses.is_dataclass(value):
        fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        yield from (type(value)(**each) for each in vary(fields))
    elif hasattr(value, "_asdict"):
        yield from (type(value)(**each) for each in vary(value._asdict()))
    elif isinstance(value, dict):
        yield from ({**value, key: each} for key in value for each in vary(value[key]))
    elif isinstance(value, list | tuple):
        for index, item in enumerate(value):
            for replacement in ((), *((each,) for each in vary(item))):
                yield type(value)((*value[:index], *replacement, *value[index + 1 :]))
    elif isinstance(value, bool):
        yield not value
    else:
        yield value + ("2" if isinstance(value, str) else 1)


async def assert_cache_agrees(create: Callable[[], Callable[[Any], Any]], base: Any, others: Iterable[Any]) -> None:
    """`create` returns a function with an empty cache. No earlier call may change the result of a later one."""

    async def call_in_turn(*inputs: Any) -> Any:
        function = create()
        for each in inputs:
            result = function(each)
            result = await result if inspect.isawaitable(result) else result
        return result

    expected = await call_in_turn(base)
    differences = 0
    for other in others:
        plain = await call_in_turn(other)
        assert await call_in_turn(base, other) == plain, other
        assert await call_in_turn(other, base, base) == expected, other
        differences += plain != expected
    assert differences, "no input changes the result, so this compares nothing"


@contextmanager
def without_caches() -> Iterator[None]:
    """All shortcuts are off, and no BoundedCache stores anything."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(shortcuts, "turned_off", lambda: frozenset(shortcuts.NAMES))
        patch.setattr(BoundedCache, "__setitem__", lambda *_: None)
        yield


@contextmanager
def checking_rows() -> Iterator[None]:
    """Every result that a scheduler plugin takes from the row cache is also computed."""
    by_row = RowCache.by_row
    is_right = []

    def check(self, key, log, rows, compute, at=None):
        cached = by_row(self, key, log, rows, compute, at)
        is_right.append((key, np.array_equal(cached, compute(ALL))))
        return cached

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RowCache, "by_row", check)
        yield
    assert is_right
    assert {key for key, is_equal in is_right if not is_equal} == set()
