"""Validation stops once a response is full, whichever list or map of whichever kind is invalid."""

from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from importlib import import_module
from typing import Any

import pytest

from kajitori.api import field_errors, metadata
from kajitori.api.errors import StatusError
from kajitori.api.field_errors import FieldError
from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource
from kajitori.api.schema import conform
from kajitori.api.schema.nodes import INT32, INT64, LIST, MAP, QUANTITY, STRING, STRUCT, Node, node_of
from kajitori.apiserver.rest import metadata as object_metadata
from kajitori.apiserver.rest.creating import check
from kajitori.apiserver.rest.update_errors import check_update
from tests.support.apiserver.every_kind import DOCUMENTS

ITEMS, ERRORS_MAX = 200, 5
Path = tuple[str | int, ...]


def collections(node: Node, at: Path, seen: set[tuple[str, str]]) -> Iterator[tuple[Path, Node]]:
    """Every list and map below a node, once for each struct that has it."""
    if node.kind == LIST and node.element is not None:
        yield from collections(node.element, (*at, 0), seen)
    for name, field in node.fields.items() if node.kind == STRUCT else ():
        if (node.definition, name) not in seen:
            seen.add((node.definition, name))
            if field.node.kind in (LIST, MAP):
                yield (*at, name), field.node
            yield from collections(field.node, (*at, name), seen)


def invalid_items(node: Node) -> Any:
    def item(number: int) -> Any:
        assert node.element is not None
        return {STRUCT: {}, LIST: [], STRING: f"-!{number}", INT32: -1, INT64: -1, QUANTITY: -1}.get(node.element.kind)

    return [item(n) for n in range(ITEMS)] if node.kind == LIST else {f"-!{n}": item(n) for n in range(ITEMS)}


def with_value(holder: Any, at: Path, value: Any) -> Any:
    if not at:
        return value
    if at[0] == 0:
        return [with_value(holder[0] if holder else None, at[1:], value)]
    return {**(holder or {}), at[0]: with_value((holder or {}).get(at[0]), at[1:], value)}


def validate(resource: Resource, at: Path, node: Node) -> Iterator[None]:
    """Validates a creation and an update, and yields after each."""
    names = {"name": "a", "namespace": "a" if resource.namespaced else ""}
    old = {**deepcopy(DOCUMENTS.get((resource.group, resource.plural), {})), "metadata": names}
    new = with_value(deepcopy(old), at, invalid_items(node))
    for each in (old, new):
        conform(resource, each)
        if resource.default is not None:
            resource.default(each)
    with suppress(StatusError):
        check(resource, new)
    yield
    with suppress(StatusError):
        check_update(resource, new, old, "status" if at[0] == "status" else "")
    yield


def test_errors_for_a_long_list_are_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (field_errors, metadata, object_metadata, import_module("kajitori.api.validation.volumes")):
        monkeypatch.setattr(module, "ERRORS_MAX", ERRORS_MAX)
    made: list[None] = []
    construct = FieldError.__init__
    monkeypatch.setattr(FieldError, "__init__", lambda *a, **k: (made.append(None), construct(*a, **k))[1])
    counts: dict[tuple[str, Path], int] = {}
    seen: set[tuple[str, str]] = set()
    for resource in BUILTIN:
        for at, node in collections(node_of(resource.definition), (), seen):
            with suppress(StatusError):  # some items cannot be decoded
                for _ in validate(resource, at, node):
                    counts[resource.kind, at] = max(counts.get((resource.kind, at), 0), len(made))
                    made.clear()
    assert sum(count >= ERRORS_MAX for count in counts.values()) > 100, "the items are invalid"
    assert {where: count for where, count in counts.items() if count >= ITEMS} == {}
