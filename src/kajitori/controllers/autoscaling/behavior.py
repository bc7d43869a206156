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
    """The recent proposals and size changes of one autoscaler, as pairs of a time and a number of replicas."""

    proposals: list[tuple[float, int]] = field(default_factory=list)
    changes: list[tuple[float, int]] = field(default_factory=list)

    def begin(self, current: int, now_s: float) -> None:
        """Count the present size as the first proposal, so that a restart of this process does not shrink anything."""
        if not self.proposals:
            self.proposals.append((now_s, current))

    def note_change(self, change: int, now_s: float) -> None:
        """Record that `change` replicas were added (removed, if negative), and drop changes that no policy reads."""
        self.changes = [(at, size) for at, size in self.changes if at > now_s - _PERIOD_S_MAX] + [(now_s, change)]


@dataclass(frozen=True, slots=True)
class Decision:
    """The number of replicas to set, and why it differs from the proposal.

    `stabilized` has the reason and message for the condition AbleToScale, and `limited` those for ScalingLimited.
    """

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
    """Apply the stabilization windows, the rate policies and min/maxReplicas to the `proposed` number of replicas.

    The proposal is recorded in `memory`. `stabilization_s` is the scale-down window for an autoscaler that sets none.
    """
    min_replicas = autoscaler["spec"].get("minReplicas", 1)
    max_replicas = autoscaler["spec"]["maxReplicas"]
    behavior = autoscaler["spec"].get("behavior")
    if not behavior:
        # Take the highest recent proposal, but grow to at most twice the current size, or to 4.
        size = max(proposed, *_recent(memory, now_s - stabilization_s), 0)
        _remember(memory, proposed, now_s, stabilization_s)
        most, too_many = _upper_bound(max_replicas, rate_limit=max(2 * current, 4))
        decision = _bounded(size, min_replicas, TOO_FEW, most, too_many)
        return decision if size == proposed else replace(decision, stabilized=HIGHER)
    up, down = _rules(behavior, "scaleUp", _UP), _rules(behavior, "scaleDown", _DOWN)
    up_window_s = up["stabilizationWindowSeconds"]
    down_window_s = down.get("stabilizationWindowSeconds", stabilization_s)
    # The lowest and the highest proposal in the stabilization windows keep the size from flapping.
    lowest = min([proposed, *_recent(memory, now_s - up_window_s)])
    highest = max([proposed, *_recent(memory, now_s - down_window_s)])
    _remember(memory, proposed, now_s, max(up_window_s, down_window_s))
    # Scale up only to the lowest recent proposal, and down only to the highest.
    size = min(max(current, lowest), highest)
    decision = Decision(size)
    if size > current:
        most, too_many = _upper_bound(max_replicas, rate_limit=_ceiling(up, current, memory.changes, now_s))
        decision = _bounded(size, 0, TOO_FEW, most, too_many)
    elif size < current:
        floor = _floor(down, current, memory.changes, now_s)
        least, too_few = (floor, TOO_FAST_DOWN) if floor > min_replicas else (min_replicas, TOO_FEW)
        decision = _bounded(size, least, too_few, size, TOO_MANY)
    if size == proposed:
        return decision
    # A stabilization window has held the size back, which the condition AbleToScale reports.
    return replace(decision, stabilized=LOWER if proposed >= current else HIGHER)


def _recent(memory: ScalingHistory, since_s: float) -> list[int]:
    return [size for at, size in memory.proposals if at > since_s]


def _remember(memory: ScalingHistory, proposed: int, now_s: float, window_s: float) -> None:
    """Record the `proposed` number of replicas, and drop the proposals that are older than `window_s`."""
    memory.proposals = [(at, size) for at, size in memory.proposals if at > now_s - window_s] + [(now_s, proposed)]


def _bounded(size: int, least: int, too_few: Reason, most: int, too_many: Reason) -> Decision:
    """Clamp `size` between `least` and `most`. `too_few` and `too_many` are the reasons to report for each bound."""
    if size < least:
        return Decision(least, limited=too_few, is_limited=True)
    if size > most:
        return Decision(most, limited=too_many, is_limited=True)
    return Decision(size)


def _upper_bound(max_replicas: int, rate_limit: int) -> tuple[int, Reason]:
    """Return the lower of `max_replicas` and `rate_limit`, with the reason to report if it limits the size."""
    return (rate_limit, TOO_FAST_UP) if rate_limit < max_replicas else (max_replicas, TOO_MANY)


def _rules(behavior: Object, direction: str, usual: Object) -> Object:
    """Return the rules for "scaleUp" or "scaleDown", with the defaults in `usual` for fields that are not set."""
    return {**usual, **{key: value for key, value in (behavior.get(direction) or {}).items() if value is not None}}


def _changed(changes: Sequence[tuple[float, int]], period_s: float, now_s: float) -> int:
    """Return the net number of replicas that were added in the last `period_s`; negative if more were removed."""
    return sum(change for at, change in changes if at > now_s - period_s)


def _ceiling(rules: Object, current: int, changes: Sequence[tuple[float, int]], now_s: float) -> int:
    """Return the most replicas that the scale-up policies allow now, given the recent `changes`."""
    if rules["selectPolicy"] == "Disabled":
        return current
    sizes: list[int] = []
    for policy in rules["policies"]:
        # A policy limits the change within its period, so it counts from the size at the start of that period.
        start = current - _changed(changes, policy["periodSeconds"], now_s)
        by_percent = math.ceil(start * (1 + policy["value"] / 100))
        sizes.append(start + policy["value"] if policy["type"] == "Pods" else by_percent)
    return max(current, min(sizes) if rules["selectPolicy"] == "Min" else max(sizes))


def _floor(rules: Object, current: int, changes: Sequence[tuple[float, int]], now_s: float) -> int:
    """Return the fewest replicas that the scale-down policies allow now, given the recent `changes`."""
    if rules["selectPolicy"] == "Disabled":
        return current
    sizes: list[int] = []
    for policy in rules["policies"]:
        # A policy limits the change within its period, so it counts from the size at the start of that period.
        start = current - _changed(changes, policy["periodSeconds"], now_s)
        by_percent = int(start * (1 - policy["value"] / 100))
        sizes.append(start - policy["value"] if policy["type"] == "Pods" else by_percent)
    # "Min" selects the policy with the smallest change, which in a scale-down is the largest size.
    return min(current, max(sizes) if rules["selectPolicy"] == "Min" else min(sizes))


def into_bounds(autoscaler: Object, current: int) -> tuple[int, str] | None:
    """Return min- or maxReplicas, with a message, if `current` is beyond that bound; None if it is within both."""
    if current > (most := autoscaler["spec"]["maxReplicas"]):
        return most, "Current number of replicas above Spec.MaxReplicas"
    if current < (least := autoscaler["spec"].get("minReplicas", 1)):
        return least, "Current number of replicas below Spec.MinReplicas"
    return None


def tolerances_of(autoscaler: Object, usual: float) -> Tolerances:
    """Return the autoscaler's tolerances for both directions, with `usual` for each that it does not set."""
    behavior = (autoscaler["spec"].get("behavior") or {}) if enabled("HPAConfigurableTolerance") else {}
    return Tolerances(
        down=tolerance_of(behavior.get("scaleDown") or {}, usual),
        up=tolerance_of(behavior.get("scaleUp") or {}, usual),
    )


def tolerance_of(rules: Object, usual: float) -> float:
    """Return the `tolerance` of scale-up or scale-down rules as a fraction such as 0.1; `usual` if it is unset."""
    given = rules.get("tolerance")
    return usual if given is None else quantity.parse(given).nanos / 1e9
