"""The state of one evaluation: its variables, and its cost and work so far.

The cost is upstream's, and decides whether an expression is too expensive. It misses much of what takes time: comparing
two objects costs 1, however large they are. That time is counted as work, in units of about the same duration.
"""

from collections.abc import Callable, MutableMapping
from contextvars import ContextVar
from typing import Any

from kajitori.api.cel.errors import CostExceeded

ABSENT = object()

CALL_WORK_MAX = 10_000_000
"""The limit of work for one expression: a few seconds. It is far above the cost limit, which normally applies first."""
OBJECT_WORK_MAX = 40_000_000
"""The limit of work for all expressions about one object."""


class Frame:
    """The state of one evaluation. `variables` must not be shared: loops write into them."""

    __slots__ = ("cost", "limit", "variables", "work", "work_limit")

    def __init__(self, variables: MutableMapping[str, Any], limit: int, work_limit: int = CALL_WORK_MAX) -> None:
        self.variables = variables
        self.cost = 0
        self.limit = limit
        self.work = 0
        self.work_limit = work_limit

    def evaluate(self, plan: Plan) -> Any:
        """Run a plan, and count in this frame the work that its functions report."""
        token = _current.set(self)
        try:
            return plan(self)
        finally:
            _current.reset(token)


Plan = Callable[[Frame], Any]
_current: ContextVar[Frame] = ContextVar("frame")


class Constant:
    """The plan of a value that is known when the expression is compiled. It costs nothing."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value

    def __call__(self, frame: Frame) -> Any:
        return self.value


def count_work(units: int) -> None:
    """Add to the work of the running evaluation. Raises CostExceeded beyond its limit."""
    frame = _current.get()
    frame.work += units
    if frame.work > frame.work_limit:
        raise CostExceeded


def restore(variables: MutableMapping[str, Any], name: str, before: Any) -> None:
    """Gives a variable back the value that it had before a loop."""
    if before is ABSENT:
        variables.pop(name, None)
    else:
        variables[name] = before
