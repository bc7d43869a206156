"""A scheduler plugin that calls the learner's `score(pod, node)`.

Only the playground creates it: there, the code runs in the learner's own browser tab. `kajitori dashboard` never does.
"""

import reprlib
import sys
import traceback
from collections.abc import Callable
from numbers import Real
from types import FrameType, SimpleNamespace
from typing import Any, ClassVar, override

import numpy as np

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.kit.translations import Message, in_all_languages
from kajitori.scheduler.framework import SCORE_MAX, Score, Scores
from kajitori.scheduler.model.cluster import Cluster
from kajitori.scheduler.model.node_table import Mask
from kajitori.scheduler.model.pod_view import PodView

FILE = "score.py"
CHARACTERS_MAX, LINES_MAX, DECISIONS_MAX = 20_000, 100_000, 8


class ScoringError(Exception):
    """The message names the line of the learner's text."""


class _Endless(BaseException):
    """Not an Exception, so that an `except Exception` in the loop does not catch it."""


class LearnerScore(Score):
    """It scores only the pods of one namespace, and its weight lets one point outweigh all other plugins."""

    name = "LearnerScore"
    weight: ClassVar[int] = 2000

    def __init__(self) -> None:
        self.remove()

    def remove(self) -> None:
        self._function: Callable[[object, object], object] | None = None
        self._source = self._namespace = self._error = ""
        self._decisions: list[Object] = []

    def install(self, source: str, namespace: str) -> None:
        """Raises BadRequest, and then keeps the function of before."""
        if len(source) > CHARACTERS_MAX:
            raise BadRequest(Message(t"{FILE} may have {CHARACTERS_MAX} characters"))
        names: dict[str, Any] = {"__name__": "score"}
        try:
            _guarded(lambda: exec(compile(source, FILE, "exec"), names))  # noqa: S102
        except ScoringError as error:
            raise BadRequest(str(error)) from None
        if not callable(names.get("score")):
            raise BadRequest(Message(t"{FILE} must define the function score(pod, node)"))
        self.remove()
        self._function, self._source, self._namespace = names["score"], source, namespace

    def state(self) -> Object:
        """The installed text, its last error, and the scores that it gave for the latest pods."""
        return {"source": self._source, "error": in_all_languages(self._error), "decisions": self._decisions}

    @override
    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        if self._function is None or pod.namespace != self._namespace:
            return None
        scores, rows = np.zeros(len(feasible)), feasible.nonzero()[0].tolist()
        try:
            for row in rows:
                scores[row] = _called(self._function, pod, cluster, row)
        except ScoringError as error:
            self._error = str(error)
            raise
        decision = {"pod": pod.name, "scores": {cluster.nodes.names[row]: int(scores[row]) for row in rows}}
        self._error, self._decisions = "", [*self._decisions, decision][-DECISIONS_MAX:]
        return scores


def _called(function: Callable[[object, object], object], pod: PodView, cluster: Cluster, row: int) -> int:
    nodes = cluster.nodes
    node = SimpleNamespace(
        name=nodes.names[row],
        labels=dict(nodes.labels[row]),
        pods=[_shown(each) for each in nodes.pods[row].values() if each.namespace != "kube-system"],
        cpu=int(nodes.allocatable_of("cpu")[row]),
        requested_cpu=int(nodes.requested_of("cpu")[row]),
    )
    found = _guarded(lambda: function(_shown(pod), node))
    if isinstance(found, bool) or not isinstance(found, Real) or not 0 <= float(found) <= SCORE_MAX:
        shown = reprlib.Repr(maxlist=2, maxother=40).repr(found)
        raise ScoringError(Message(t"score() returned {shown} for {node.name}: return a number from 0 to {SCORE_MAX}"))
    return round(float(found))


def _shown(pod: PodView) -> SimpleNamespace:
    return SimpleNamespace(name=pod.name, labels=dict(pod.labels), cpu=pod.requests.get("cpu", 0))


def _guarded[T](run: Callable[[], T]) -> T:
    """The whole cluster shares this thread, so an endless loop has to be ended. Raises ScoringError."""
    left = LINES_MAX

    def count(frame: FrameType, _event: str, _argument: object) -> Any:
        nonlocal left
        if (left := left - 1) < 0:
            raise _Endless(Message(t"stopped after {LINES_MAX} steps: is there an endless loop?"))
        return count if frame.f_code.co_filename == FILE else None

    before = sys.gettrace()
    sys.settrace(count)
    try:
        return run()
    except BaseException as error:  # also SystemExit
        sys.settrace(before)
        lines = [each.lineno for each in traceback.extract_tb(error.__traceback__) if each.filename == FILE]
        line = lines[-1] if lines else error.lineno if isinstance(error, SyntaxError) else None
        name = "" if isinstance(error, _Endless) else f"{type(error).__name__}: "
        message = error.msg if isinstance(error, SyntaxError) else error
        raise ScoringError(f"{FILE}{f', line {line}' if line else ''}: {name}" + str(message)) from None
    finally:
        sys.settrace(before)
