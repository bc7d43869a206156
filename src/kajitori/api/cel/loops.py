"""Comprehensions. Each macro has its own loop, with the same costs and errors as the Fold that it expands to.

The costs per element follow from that Fold: `all` reads the accumulator twice and calls one function besides its
predicate, `map` reads it once, makes a list and adds it, and so on.
"""

from collections.abc import Callable, Iterable, Mapping, MutableMapping
from functools import partial
from typing import Any

from kajitori.api.cel.ast import MAP_INSERT, Call, Fold, Ident, ListOf, Node
from kajitori.api.cel.errors import CostExceeded, EvaluationError, no_overload
from kajitori.api.cel.frames import ABSENT, Constant, Frame, Plan, restore
from kajitori.api.cel.values import bounded, distinct_key, map_of_entries

_ALL_COST, _EXISTS_COST = 3, 4
_APPEND_COST, _LIST_COST = 2, 10
_INSERT_COST = 2
_RESULT_COST = 1
_STEP_WORK = 2
"""The work of a step, which may cost nothing."""

Advance = Callable[[Any], None]
"""Assigns an element to the loop's variable."""
Loop = Callable[[Frame, Iterable[Any], Advance], Any]


def plan_fold(node: Fold, plan: Callable[[Node], Plan]) -> Plan:
    one, two = node.variable, node.variable2
    elements = _pairs if two else _elements
    range_plan, loop = plan(node.range), _loop(node, plan)

    def run(frame: Frame) -> Any:
        over = elements(range_plan(frame))
        variables = frame.variables
        before, before2 = variables.get(one, ABSENT), variables.get(two, ABSENT)
        try:
            return loop(frame, over, _advance(variables, one, two))
        finally:
            restore(variables, one, before)
            if two:
                restore(variables, two, before2)

    return run


def _elements(over: Any) -> Iterable[Any]:
    """The elements of a list, or the keys of a map."""
    if isinstance(over, list | Mapping):
        return over
    raise no_overload()


def _pairs(over: Any) -> Iterable[Any]:
    """The indexes and elements of a list, or the keys and values of a map."""
    if isinstance(over, list):
        return enumerate(over)
    if isinstance(over, Mapping):
        return over.items()
    raise no_overload()


def _advance(variables: MutableMapping[str, Any], one: str, two: str) -> Advance:
    if not two:
        return partial(variables.__setitem__, one)

    def both(pair: tuple[Any, Any]) -> None:
        variables[one], variables[two] = pair

    return both


def _loop(node: Fold, plan: Callable[[Node], Plan]) -> Loop:
    step = node.step
    assert isinstance(step, Call)
    if node.macro in ("all", "exists"):
        return _quantified(plan(step.args[1]), node.macro == "all")
    if node.macro == "exists_one":
        return _exactly_one(plan(step.args[0]))
    where, kept = _filtered(step)
    condition = None if where is None else plan(where)
    if kept.function == MAP_INSERT:
        return _inserting(condition, [plan(arg) for arg in kept.args[1:]])
    added = kept.args[1]
    assert isinstance(added, ListOf)
    return _collecting(condition, plan(added.elements[0]))


def _filtered(step: Call) -> tuple[Node | None, Call]:
    """Splits a step into its filter, if it has one, and the call that adds the element."""
    if step.function != "_?_:_":
        return None, step
    kept = step.args[1]
    assert isinstance(kept, Call) and isinstance(step.args[2], Ident)
    return step.args[0], kept


def _quantified(predicate: Plan, wanted: bool) -> Loop:
    """all (`wanted`) or exists: one deciding element is enough, even if others fail."""
    cost = _ALL_COST if wanted else _EXISTS_COST

    def decide(frame: Frame, over: Iterable[Any], advance: Advance) -> bool:
        failed: EvaluationError | None = None
        frame.cost += 1
        limit = frame.limit
        for each in (rest := iter(over)):
            frame.cost += cost
            if frame.cost > limit or frame.work > frame.work_limit:
                raise CostExceeded
            advance(each)
            try:
                value = predicate(frame)
            except CostExceeded:
                raise
            except EvaluationError as error:
                failed = error
                continue
            if value is not wanted:
                if type(value) is bool:
                    # Upstream evaluates the loop condition once more if another element follows.
                    frame.cost += cost - 1 if next(rest, ABSENT) is not ABSENT else 0
                    return not wanted
                failed = no_overload()
        if failed is not None:
            raise failed
        return wanted

    return decide


def _charge(frame: Frame, cost: int) -> None:
    frame.cost += cost
    frame.work += _STEP_WORK
    if frame.cost > frame.limit or frame.work > frame.work_limit:
        raise CostExceeded


def _exactly_one(predicate: Plan) -> Loop:
    def count(frame: Frame, over: Iterable[Any], advance: Advance) -> bool:
        found = 0
        frame.cost += 2
        for each in over:
            advance(each)
            value = predicate(frame)
            if type(value) is not bool:
                raise no_overload()
            found += value
            _charge(frame, 2 if value else 0)
        return found == 1

    return count


def _passes(frame: Frame, condition: Plan | None) -> bool:
    if condition is None:
        return True
    value = condition(frame)
    if type(value) is not bool:
        raise no_overload()
    if not value:
        _charge(frame, 0)
    return value


def _collecting(condition: Plan | None, element: Plan) -> Loop:
    # Each step appends a list of one element, which is free if it is a constant.
    step_cost = _APPEND_COST if isinstance(element, Constant) else _APPEND_COST + _LIST_COST

    def collect(frame: Frame, over: Iterable[Any], advance: Advance) -> list[Any]:
        found: list[Any] = []
        frame.cost += _RESULT_COST
        for each in over:
            advance(each)
            if _passes(frame, condition):
                found.append(element(frame))
                _charge(frame, step_cost)
        bounded(len(found))
        return found

    return collect


def _inserting(condition: Plan | None, parts: list[Plan]) -> Loop:
    """transformMap (key and value) and transformMapEntry (a map)."""

    def insert(frame: Frame, over: Iterable[Any], advance: Advance) -> Mapping[Any, Any]:
        found: dict[tuple[bool, Any], tuple[Any, Any]] = {}
        frame.cost += _RESULT_COST
        for each in over:
            advance(each)
            if not _passes(frame, condition):
                continue
            _charge(frame, _INSERT_COST)
            values = [part(frame) for part in parts]
            entries = map_of_entries([(values[0], values[1])]) if len(values) == 2 else values[0]
            if not isinstance(entries, Mapping):
                raise no_overload()
            frame.work += len(entries) * _STEP_WORK
            for key, value in entries.items():
                if distinct_key(key) in found:
                    raise EvaluationError(f"insert failed: key {key} already exists")
                found[distinct_key(key)] = (key, value)
            bounded(len(found))
        return map_of_entries(list(found.values()))

    return insert
