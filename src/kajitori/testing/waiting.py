"""The conditions that `Cluster.until` waits for, and the text of a wait that failed. Pure."""

import json
from collections.abc import Callable, Mapping
from typing import Any

from kajitori.api.meta import status_of

Condition = str | Callable[[Mapping[str, Any]], object]
"""The type of a condition that is to be True, `TYPE=STATUS`, `deleted`, or a function of the object."""

MISSING_FIELD = (LookupError, TypeError, AttributeError, StopIteration, ValueError)
"""The errors of a function that reads a field that is not there yet: `status["a"]`, `items[0]`, `status.get("a") > 1`,
`status.get("a").get("b")`, `next(...)` over no conditions, and `[only] = items`."""


def holds(condition: Condition, found: Mapping[str, Any] | None) -> object:
    """Whether the condition is met. One that was computed for an earlier generation is not, as in `kubectl wait`."""
    if condition == "deleted" or found is None:
        return condition == "deleted" and found is None
    if callable(condition):
        return condition(found)
    entry = _named(condition, found)
    wanted = condition.partition("=")[2] or "True"
    return entry is not None and str(entry.get("status")).lower() == wanted.lower() and not _stale(entry, found)


def _named(condition: str, found: Mapping[str, Any]) -> Mapping[str, Any] | None:
    name = condition.partition("=")[0].lower()
    conditions = status_of(found).get("conditions") or ()
    return next((each for each in conditions if str(each.get("type")).lower() == name), None)


def _stale(entry: Mapping[str, Any], found: Mapping[str, Any]) -> bool:
    observed = entry.get("observedGeneration", found["status"].get("observedGeneration"))
    return isinstance(observed, int) and observed < found["metadata"].get("generation", 0)


def state_of(condition: Condition, found: Mapping[str, Any] | None) -> str:
    if found is None:
        return "it does not exist"
    status, metadata = f"its status is {json.dumps(status_of(found))}", found["metadata"]
    if metadata.get("deletionTimestamp"):
        return f"it is being deleted and waits for its finalizers {metadata.get('finalizers') or []}; {status}"
    if isinstance(condition, str) and (entry := _named(condition, found)) is not None and _stale(entry, found):
        return f"observedGeneration is behind generation {metadata['generation']}; {status}"
    return status
