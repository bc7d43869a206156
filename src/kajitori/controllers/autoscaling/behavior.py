"""Limits the speed of resizing: bounds, stabilisation, and policies such as "four pods or double, every 15 s". Pure."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from kajitori.api.meta import Object
from kajitori.api.values import quantity
from kajitori.controllers.autoscaling.replicas import Tolerances
from kajitori.controllers.settings import STABILIZATION_S
from kajitori.upstream.features import enabled

_UP: Object = {
    "stabilizationWindowSeconds": 0,
    "selectPolicy": "Max",
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ],
}
_DOWN: Object = {"selectPolicy": "Max", "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}]}
_PERIOD_S_MAX = 1800
"""The longest period of a policy, so that older changes can be forgotten."""

Reason = tuple[str, str]
"""A condition's reason and message."""

WITHIN = ("DesiredWithinRange", "the desired count is within the acceptable range")
TOO_MANY = ("TooManyReplicas", "the desired replica count is more than the maximum replica count")
TOO_FEW = ("TooFewReplicas", "the desired replica count is less than the minimum replica count")
TOO_FAST_UP = ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate")
TOO_FAST_DOWN = ("ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate")
READY = ("ReadyForNewScale", "recommended size matches current size")
LOWER = (
    "ScaleUpStabilized",
    "recent recommendations were lower than current one, applying the lowest recent recommendation",
)
HIGHER = (
    "ScaleDownStabilized",
    "recent recommendations were higher than current one, applying the highest recent recommendation",
)


@dataclass(slots=True)
class ScalingHistory:
    """An autoscaler's memory between rounds: the sizes proposed and the changes made, each with its moment."""

    proposals: list[tuple[float, int]] = field(default_factory=list)
    changes: list[tuple[float, int]] = field(default_factory=list)

    def begin(self, current: int, now_s: float) -> None:
        """Count the present size as the first proposal, so that a restart of this process does not shrink anything."""
        if not self.proposals:
            self.proposals.append((now_s, current))

    def note_change(self, change: int, now_s: float) -> None:
        self.changes = [(at, size) for at, size in self.changes if at > now_s - _PERIOD_S_MAX] + [(now_s, change)]


@dataclass(frozen=True, slots=True)
class Decision:
    """`stabilized` and `limited` are reason and message for AbleToScale and ScalingLimited."""

    replicas: int
    stabilized: Reason = READY
    limited: Reason = WITHIN
    is_limited: bool = False


def limit(
    autoscaler: Object,
    current: int,
    proposed: int,
    memory: ScalingHistory,
    now_s: float,
    stabilization_s: float = STABILIZATION_S,
) -> Decision:
    """The size to set now; remembers the proposal. `stabilization_s` is the default of the wait before shrinking."""
    least = autoscaler["spec"].get("minReplicas", 1)
    most = autoscaler["spec"]["maxReplicas"]
    behavior = autoscaler["spec"].get("behavior")
    if not behavior:
        size = max(proposed, *_recent(memory, now_s - stabilization_s), 0)
        _remember(memory, proposed, now_s, stabilization_s)
        decision = _bounded(size, least, TOO_FEW, *_nearer(most, TOO_MANY, max(2 * current, 4), TOO_FAST_UP))
        return decision if size == proposed else replace(decision, stabilized=HIGHER)
    up, down = _rules(behavior, "scaleUp", _UP), _rules(behavior, "scaleDown", _DOWN)
    up_s, down_s = up["stabilizationWindowSeconds"], down.get("stabilizationWindowSeconds", stabilization_s)
    lowest = min([proposed, *_recent(memory, now_s - up_s)])
    highest = max([proposed, *_recent(memory, now_s - down_s)])
    _remember(memory, proposed, now_s, max(up_s, down_s))
    size = min(max(current, lowest), highest)
    decision = Decision(size)
    if size > current:
        ceiling = _ceiling(up, current, memory.changes, now_s)
        decision = _bounded(size, 0, TOO_FEW, *_nearer(most, TOO_MANY, ceiling, TOO_FAST_UP))
    elif size < current:
        floor = _floor(down, current, memory.changes, now_s)
        least, too_few = (floor, TOO_FAST_DOWN) if floor > least else (least, TOO_FEW)
        decision = _bounded(size, least, too_few, size, TOO_MANY)
    return decision if size == proposed else replace(decision, stabilized=LOWER if proposed >= current else HIGHER)


def _recent(memory: ScalingHistory, since_s: float) -> list[int]:
    return [size for at, size in memory.proposals if at > since_s]


def _remember(memory: ScalingHistory, proposed: int, now_s: float, window_s: float) -> None:
    memory.proposals = [(at, size) for at, size in memory.proposals if at > now_s - window_s] + [(now_s, proposed)]


def _bounded(size: int, least: int, too_few: Reason, most: int, too_many: Reason) -> Decision:
    if size < least:
        return Decision(least, limited=too_few, is_limited=True)
    if size > most:
        return Decision(most, limited=too_many, is_limited=True)
    return Decision(size)


def _nearer(most: int, too_many: Reason, limit: int, too_fast: Reason) -> tuple[int, Reason]:
    return (limit, too_fast) if limit < most else (most, too_many)


def _rules(behavior: Object, direction: str, usual: Object) -> Object:
    return {**usual, **{key: value for key, value in (behavior.get(direction) or {}).items() if value is not None}}


def _changed(changes: Sequence[tuple[float, int]], period_s: float, now_s: float) -> int:
    return sum(change for at, change in changes if at > now_s - period_s)


def _ceiling(rules: Object, current: int, changes: Sequence[tuple[float, int]], now_s: float) -> int:
    if rules["selectPolicy"] == "Disabled":
        return current
    sizes: list[int] = []
    for policy in rules["policies"]:
        start = current - _changed(changes, policy["periodSeconds"], now_s)
        by_percent = math.ceil(start * (1 + policy["value"] / 100))
        sizes.append(start + policy["value"] if policy["type"] == "Pods" else by_percent)
    return max(current, min(sizes) if rules["selectPolicy"] == "Min" else max(sizes))


def _floor(rules: Object, current: int, changes: Sequence[tuple[float, int]], now_s: float) -> int:
    if rules["selectPolicy"] == "Disabled":
        return current
    sizes: list[int] = []
    for policy in rules["policies"]:
        start = current - _changed(changes, policy["periodSeconds"], now_s)
        by_percent = int(start * (1 - policy["value"] / 100))
        sizes.append(start - policy["value"] if policy["type"] == "Pods" else by_percent)
    return min(current, max(sizes) if rules["selectPolicy"] == "Min" else min(sizes))


def into_bounds(autoscaler: Object, current: int) -> tuple[int, str] | None:
    """The size and the reason if the target is outside the autoscaler's range: then no metric is read."""
    if current > (most := autoscaler["spec"]["maxReplicas"]):
        return most, "Current number of replicas above Spec.MaxReplicas"
    if current < (least := autoscaler["spec"].get("minReplicas", 1)):
        return least, "Current number of replicas below Spec.MinReplicas"
    return None


def tolerances_of(autoscaler: Object, usual: float) -> Tolerances:
    behavior = (autoscaler["spec"].get("behavior") or {}) if enabled("HPAConfigurableTolerance") else {}
    return Tolerances(*(tolerance_of(behavior.get(way) or {}, usual) for way in ("scaleDown", "scaleUp")))


def tolerance_of(rules: Object, usual: float) -> float:
    """The relative deviation from the target at which these rules change nothing."""
    given = rules.get("tolerance")
    return usual if given is None else quantity.parse(given).nanos / 1e9
