"""Finds the values that keep a check's expression from being true, so that the lesson can show them."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice, takewhile
from typing import Any

import orjson

from kajitori.api.cel.ast import Call, Fold, Ident, ListOf, Node, Select
from kajitori.api.cel.costs import CALL_LIMIT
from kajitori.api.cel.errors import CostExceeded, EvaluationError
from kajitori.api.cel.frames import Frame
from kajitori.api.cel.json_values import plain
from kajitori.api.cel.planner import plan
from kajitori.api.columns.cells import at
from kajitori.api.meta import Object
from kajitori.learn.course.expressions import Expression

SHOWN_MAX, ITEMS_MAX, CHARACTERS_MAX = 3, 20, 120
"""Further observations, items of a loop and characters of a value are left out."""
_PLANNING_COST = 500
_MISSING = object()
_Seen = Iterator[tuple[str, Any]]


@dataclass(frozen=True, slots=True)
class _Scope:
    """`labels` name the current items of loops. All scopes of one expression share the cost in `spent`."""

    variables: Mapping[str, Any]
    labels: Mapping[str, str]
    spent: Frame

    def evaluate(self, node: Node) -> Any:
        frame = Frame(dict(self.variables), CALL_LIMIT - self.spent.cost)
        value = _MISSING
        with suppress(EvaluationError):
            value = plain(frame.evaluate(plan(node)))
        self.spent.cost += frame.cost + frame.work + _PLANNING_COST
        if self.spent.cost > CALL_LIMIT:
            raise CostExceeded
        return value


def observe(expression: Expression, variables: Mapping[str, Any]) -> list[Object]:
    """Each has `what` was read, and its `value` as a text, or None if it does not exist."""
    seen: dict[str, str | None] = {}
    with suppress(CostExceeded):
        for what, value in _explain(expression.program.tree, _Scope(variables, {}, Frame({}, CALL_LIMIT))):
            is_hidden = "secret" in expression.source and what != "secrets"
            if not what.startswith(("remembered", "responses", "size(responses")):
                seen[what] = None if value is _MISSING else "***" if is_hidden else shorten(_summarize(value))
    return [{"what": what, "value": value} for what, value in islice(seen.items(), SHOWN_MAX)]


def shorten(text: str) -> str:
    return text if len(text) <= CHARACTERS_MAX else text[:CHARACTERS_MAX] + "…"


def _name_item(item: Any) -> Any:
    return at(item, "metadata.name") or at(item, "name") or at(item, "type")


def _summarize(value: Any) -> str:
    if isinstance(value, list | dict):
        return f"[{', '.join(str(_name_item(each) or each) for each in value)}]"
    return orjson.dumps(value).decode()


def _split_conjunction(node: Node) -> list[Node]:
    if isinstance(node, Call) and node.function == "_&&_":
        return [part for each in node.args for part in _split_conjunction(each)]
    return [node]


def _count_true(node: Node, scope: _Scope) -> int:
    """How many parts of `a && b && c` are true before the first that is not."""
    return len(list(takewhile(lambda part: scope.evaluate(part) is True, _split_conjunction(node))))


def _read_path(node: Node, scope: _Scope) -> tuple[str, Any] | None:
    """For `a.b["c"]`: its text and value, or those of its first part that is missing. None for any other node."""
    if isinstance(node, Ident):
        return scope.labels.get(node.name, node.name), scope.evaluate(node)
    if isinstance(node, Select):
        parent, key = _read_path(node.operand, scope), node.name
    elif isinstance(node, Call) and node.function == "_[_]":
        parent, key = _read_path(node.args[0], scope), scope.evaluate(node.args[1])
        if key is _MISSING:
            return _read_path(node.args[1], scope)
    else:
        return None
    if parent is None or parent[1] is _MISSING:
        return parent
    label = f"{parent[0]}.{key}" if isinstance(key, str) else f"{parent[0]}[{key}]"
    try:
        return label, parent[1][key]
    except (LookupError, TypeError):
        return label, _MISSING


def _explain(node: Node, scope: _Scope) -> _Seen:
    if path := _read_path(node, scope):
        yield path
    elif isinstance(node, Fold):
        yield from _explain_loop(node, scope)
    elif isinstance(node, Select):
        yield from _explain(node.operand, scope)
    elif isinstance(node, ListOf):
        yield from (seen for each in node.elements for seen in _explain(each, scope))
    elif not isinstance(node, Call):
        return
    elif node.function == "_&&_":
        parts = _split_conjunction(node)
        yield from _explain(parts[min(_count_true(node, scope), len(parts) - 1)], scope)
    elif node.function == "size" and (path := _read_path(node.operands[0], scope)):
        yield f"size({path[0]})", scope.evaluate(node)
    else:
        yield from (seen for each in node.operands for seen in _explain(each, scope))


def _explain_loop(loop: Fold, scope: _Scope) -> _Seen:
    """Shows the items that fail `all`, or come closest to passing `exists`."""
    items = scope.evaluate(loop.range)
    is_search = loop.macro in ("all", "exists") and not loop.variable2 and isinstance(items, list | dict)
    if not (is_search and items and isinstance(loop.step, Call)):
        yield from _explain(loop.range, scope)
        return
    label, _ = _read_path(loop.range, scope) or (loop.variable, None)
    predicate = loop.step.args[1]
    scopes = [
        replace(
            scope,
            variables={**scope.variables, loop.variable: item},
            labels={**scope.labels, loop.variable: f"{label}[{_name_item(item) or place}]"},
        )
        for place, item in enumerate(islice(items, ITEMS_MAX))
    ]
    counts = [_count_true(predicate, each) for each in scopes]
    chosen = min(counts) if loop.macro == "all" else max(counts)
    seen = [
        one for each, count in zip(scopes, counts, strict=True) if count == chosen for one in _explain(predicate, each)
    ]
    has_only_names = all(what.endswith(("].name", "].metadata.name")) for what, _ in seen)
    yield from [(label, items)] if has_only_names else seen
