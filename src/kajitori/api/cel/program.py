"""Compiles and evaluates expressions: the entry point of this package.

environment = kubernetes_environment({"object": DYN, "params": DYN}) program = compile("object.spec.replicas <=
params.max", environment) program.evaluate({"object": pod, "params": None}) # a Python value, see `values`
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.api.cel.ast import Node
from kajitori.api.cel.checker import check
from kajitori.api.cel.costs import CALL_LIMIT
from kajitori.api.cel.environment import Environment
from kajitori.api.cel.errors import CompileError, CostExceeded, EvaluationError, InstantiationError, Issue
from kajitori.api.cel.frames import CALL_WORK_MAX, Frame, Plan
from kajitori.api.cel.parser import parse
from kajitori.api.cel.planner import plan
from kajitori.api.cel.types import Type


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of an evaluation. If `error` is set, `value` means nothing, but `cost` still counts."""

    value: Any
    cost: int
    error: EvaluationError | None = None
    work: int = 0
    """The time that `cost` does not count; see `frames`."""


@dataclass(frozen=True, slots=True, eq=False)
class Program:
    """A compiled expression. `uses` holds the names of the variables that it mentions."""

    source: str
    type: Type
    uses: frozenset[str]
    tree: Node
    environment: Environment
    _plan: Plan

    def evaluate(self, variables: Mapping[str, Any], limit: int = CALL_LIMIT) -> Any:
        """Returns the value or raises EvaluationError; its subclass CostExceeded means that `limit` was too low."""
        result = self.run(variables, limit)
        if result.error is not None:
            raise result.error
        return result.value

    def run(self, variables: Mapping[str, Any], limit: int = CALL_LIMIT, work_limit: int = CALL_WORK_MAX) -> Result:
        """Returns the value or error together with the cost, for callers who share a budget between expressions."""
        frame = Frame(dict(variables), limit, work_limit)
        try:
            value = frame.evaluate(self._plan)
            if frame.cost > limit:
                raise CostExceeded
        except EvaluationError as error:
            return Result(None, frame.cost, error, frame.work)
        except RecursionError:
            return Result(None, frame.cost, EvaluationError("expression recursion limit exceeded"), frame.work)
        return Result(value, frame.cost, None, frame.work)


def compile(source: str, environment: Environment) -> Program:
    """Compiles an expression. The text of a CompileError is what upstream writes after "compilation failed: "."""
    tree = parse(source, binding=environment.binding)
    uses = check(source, tree, environment)
    try:
        return Program(source, tree.type, uses, tree, environment, plan(tree))
    except EvaluationError as error:
        raise InstantiationError(source, str(error)) from None
    except RecursionError:
        raise CompileError(source, [Issue(-1, 0, "expression recursion limit exceeded")]) from None
