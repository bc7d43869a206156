"""Runtime costs of calls, in upstream's units (about 50 ns each). `planner` counts selections and literals.

Walking through a string costs 0.1 per character; a pattern costs 0.25 per character.
"""

from collections.abc import Callable, Mapping
from math import ceil
from typing import Any

from kajitori.api.cel.ast import Call
from kajitori.api.cel.frames import count_work
from kajitori.api.cel.types import SCALAR_KINDS
from kajitori.api.cel.values import Opaque, size_of

CALL_LIMIT = 1_000_000
"""The limit for one expression: upstream's PerCallLimit."""
OBJECT_LIMIT = 10_000_000
"""The limit for all expressions about one object: upstream's RuntimeCELCostBudget."""
MATCH_CONDITIONS_LIMIT = 2_500_000

PER_CHARACTER, PER_PATTERN_CHARACTER = 0.1, 0.25
AUTHORIZATION_COST = 350_000
Cost = Callable[[tuple[Any, ...], Any], int]
_CHEAP_KINDS = SCALAR_KINDS | {"type"}
_FORMAT_PATTERN = 60
_NEW_LIST_COST = 11
_CHARACTERS_PER_WORK, _TRAVERSAL_WORK = 128, 4


def runtime_cost(node: Call) -> Cost | None:
    """The rule that gives a call's cost; None if it always costs 1."""
    kinds = [operand.type.kind for operand in node.operands]
    if node.function in _OPERATORS and all(kind in _CHEAP_KINDS for kind in kinds):
        return None
    if node.function == "ip" and kinds == ["opaque"]:
        return None
    if is_unpriced(node) or (node.function in _PRICED_BY_OVERLOAD and len(node.overloads) > 1):
        return _unpriced
    if node.function in ("string", "bytes") and kinds == [node.function]:
        return None
    return _COSTS.get(node.function)


def is_unpriced(node: Call) -> bool:
    """Whether the call is `matches(text, pattern)`. Upstream charges 1 for it, unlike for `text.matches(pattern)`, and
    existing CRDs depend on that."""
    return node.function == "matches" and node.target is None


def _unpriced(values: tuple[Any, ...], _: Any) -> int:
    """A call that upstream charges 1 for, although it may walk through long strings."""
    count_work(sum([len(each) for each in values if isinstance(each, str | bytes)]) // _CHARACTERS_PER_WORK)
    return 1


def walk(size: float, factor: float = 1.0) -> int:
    return ceil(size * factor * PER_CHARACTER)


def pattern(text: int, expression: int) -> int:
    return walk(1 + text) * ceil(expression * PER_PATTERN_CHARACTER)


def _equality(values: tuple[Any, ...], _: Any) -> int:
    if isinstance(values[0], Opaque):
        return 1
    return walk(min(size_of(values[0]), size_of(values[1])))


def _order(values: tuple[Any, ...], _: Any) -> int:
    if not isinstance(values[0], str | bytes):
        return 1
    return walk(min(size_of(values[0]), size_of(values[1])))


def _addition(values: tuple[Any, ...], _: Any) -> int:
    if not isinstance(values[0], str | bytes):
        return 1
    return walk(size_of(values[0]) + size_of(values[1]))


def _membership(values: tuple[Any, ...], _: Any) -> int:
    return len(values[1]) if isinstance(values[1], list) else 1


def _walked(factor: float) -> Cost:
    return lambda values, _: walk(size_of(values[0]), factor)


def _converted(values: tuple[Any, ...], _: Any) -> int:
    return walk(size_of(values[0])) if isinstance(values[0], str | bytes) else 1


def _made(values: tuple[Any, ...], result: Any) -> int:
    count_work(size_of(values[0]) // _TRAVERSAL_WORK)  # empty strings cost nothing
    return walk(size_of(result), 2)


def _matched(values: tuple[Any, ...], _: Any) -> int:
    return pattern(size_of(values[0]), size_of(values[1]))


def _contained(values: tuple[Any, ...], _: Any) -> int:
    return walk(size_of(values[0])) * walk(size_of(values[1]))


def traversal(value: Any) -> int:
    """The cost of walking through everything inside a value."""
    if isinstance(value, str | bytes):
        return int(len(value) * PER_CHARACTER)
    if isinstance(value, list):
        return sum(map(traversal, value))
    if isinstance(value, Mapping):
        return sum(traversal(key) + traversal(each) for key, each in value.items())
    return 1


def _traversed(values: tuple[Any, ...], _: Any) -> int:
    if isinstance(values[0], list):
        count_work(len(values[0]) * _TRAVERSAL_WORK)  # a short string costs nothing
    return traversal(values[0])


def _listed(values: tuple[Any, ...], result: Any) -> int:
    return _NEW_LIST_COST + size_of(result)


def _flattened(values: tuple[Any, ...], _: Any) -> int:
    depth: int = values[1] if len(values) > 1 else 1
    return _NEW_LIST_COST + depth * size_of(values[0])


def _sets(factor: int) -> Cost:
    return lambda values, _: 1 + factor * size_of(values[0]) * size_of(values[1])


def _paired(values: tuple[Any, ...], _: Any) -> int:
    """Sorting and `distinct` are priced as if they compared every item with every other. sortBy's keys come last."""
    items = values[-1]
    factor = 2 + PER_CHARACTER if items and isinstance(items[0], str | bytes) else 2
    return _NEW_LIST_COST + int(len(items) ** 2 * factor)


def _within(factor: int) -> Cost:
    """containsIP and containsCIDR: the cost of comparing addresses, plus parsing if the argument is text."""

    def cost(values: tuple[Any, ...], _: Any) -> int:
        own = size_of(values[0])
        parsed = walk(size_of(values[1])) if isinstance(values[1], str) else 0
        extra = walk(own) + 1 if factor == 3 else 0
        return walk(own * 2) + extra + parsed

    return cost


def selector_cost(characters: int) -> int:
    """The cost of parsing a selector, with an estimate of how many requirements it holds."""
    return 10 + walk(characters) + ceil(ceil(characters * 0.5) * 50)


_OPERATORS = frozenset({"_==_", "_!=_", "_<_", "_<=_", "_>_", "_>=_", "_+_"})
_PRICED_BY_OVERLOAD = (_OPERATORS - {"_==_", "_!=_"}) | {"@in", "string", "bytes", "sort", "@sortByAssociatedKeys"}
"""Upstream finds the price of these by their overload, and so charges 1 if that is not known until they run."""
_COSTS: Mapping[str, Cost] = {
    "_==_": _equality,
    "_!=_": _equality,
    **dict.fromkeys(("_<_", "_<=_", "_>_", "_>=_"), _order),
    "_+_": _addition,
    "@in": _membership,
    **dict.fromkeys(("startsWith", "endsWith", "format"), _walked(1)),
    **dict.fromkeys(("bytes", "string"), _converted),
    "strings.quote": _walked(1),
    "matches": _matched,
    "contains": _contained,
    **dict.fromkeys(("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"), _traversed),
    **dict.fromkeys(("url", "lowerAscii", "upperAscii", "substring", "trim", "jsonpatch.escapeKey"), _walked(1)),
    **dict.fromkeys(("replace", "split", "ip.isCanonical"), _walked(2)),
    "join": _made,
    **dict.fromkeys(("find", "findAll"), _matched),
    **dict.fromkeys(("cidr", "isIP", "isCIDR", "ip", "quantity", "isQuantity", "semver", "isSemver"), _walked(1)),
    "containsIP": _within(2),
    "containsCIDR": _within(3),
    "validate": lambda values, _: pattern(size_of(values[1]), getattr(values[0], "pattern_size", _FORMAT_PATTERN)),
    "check": lambda values, _: AUTHORIZATION_COST,
    **dict.fromkeys(("fieldSelector", "labelSelector"), lambda values, _: selector_cost(size_of(values[1]))),
    **dict.fromkeys(("slice", "reverse", "lists.range"), _listed),
    "flatten": _flattened,
    **dict.fromkeys(("sort", "@sortByAssociatedKeys", "distinct"), _paired),
    **dict.fromkeys(("sets.contains", "sets.intersects"), _sets(1)),
    "sets.equivalent": _sets(2),
}
