"""Finds devices for the claims of one pod on one node. Pure.

A depth-first search takes requests, their options and the devices in order, so the result is the first solution in that
order, as upstream's is. Two rules skip branches that cannot succeed: too few devices are left, or an interchangeable
device has already failed in the same place. The problem is NP-hard all the same, so the search counts its steps.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple

from kajitori.api.cel.errors import CelError
from kajitori.api.meta import Object
from kajitori.api.objects.node_fit import tolerates
from kajitori.api.values.quantity import Quantity, from_value, parse, value
from kajitori.scheduler.devices.pools import CounterId, Device, DeviceId, Pool, Reach
from kajitori.scheduler.devices.requests import Claim, Option
from kajitori.scheduler.devices.usage import Usage
from kajitori.upstream.features import enabled

DEVICES_MAX = 32
"""The API's limit for one claim."""
NODE_STEPS_MAX = 100_000
ATTEMPT_STEPS_MAX = 300_000
NO_FIT = "cannot allocate all claims"
INVALID_POOLS = "invalid resource pools were encountered"
TOO_COMPLEX = f"timed out trying to allocate devices (no result in {NODE_STEPS_MAX} search steps)"


class AllocationError(Exception):
    """A claim or class is faulty, or a pool is in a state that allows no decision. The whole attempt fails."""


class BudgetSpent(Exception):
    """The attempt has used all its steps."""


class SearchPaused(BaseException):
    """The attempt's slice is over. Like a cancellation, this passes through the handlers for errors of plugins."""


class _TooComplex(Exception):
    pass


@dataclass(slots=True, eq=False)
class Budget:
    """The steps that one scheduling attempt has left for all nodes. A unit of CEL cost counts as a step."""

    steps: int = ATTEMPT_STEPS_MAX
    pauses_at: float = -math.inf
    """The search pauses when fewer steps are left."""

    def stop_pausing(self) -> None:
        self.pauses_at = -math.inf


class Pick(NamedTuple):
    option: Option
    device: Device
    consumed: dict[str, Quantity]


Solution = list[list[Pick]]
"""The picks of each claim."""


class Step(Enum):
    """What resuming the search for one request has led to."""

    SATISFIED = auto()
    PAUSED = auto()
    EXHAUSTED = auto()


class Search:
    """Each generator yields SATISFIED for every way to satisfy its part, and undoes that way when it is resumed."""

    def __init__(self, claims: Sequence[Claim], reach: Reach, usage: Usage, budget: Budget) -> None:
        self._claims, self._reach, self._usage, self._budget = claims, reach, usage, budget
        self._steps = 0
        self._requests: list[tuple[Claim, Sequence[Option], int]] = []
        self._stack: list[Iterator[Step]] = []
        self._picks: dict[Claim, list[Pick]] = {claim: [] for claim in claims}
        self._holders: dict[Device, list[Claim]] = {}
        self._consumed: Counter[tuple[DeviceId, str]] = Counter()
        self._free_counters: dict[Pool, dict[CounterId, int]] = {}
        self._values: dict[Claim, list[list[Any]]] = {claim: [[] for _ in claim.constraints] for claim in claims}
        """For each constraint, the attribute of each picked device."""
        self._all: dict[Option, list[Device]] = {}
        self._kinds: dict[Device, Hashable] = {}

    def run(self) -> Solution | str:
        """Return the picks, or the reason why the node cannot satisfy the claims.

        Raises AllocationError, BudgetSpent, and SearchPaused, after which another call continues.
        """
        try:
            if self._satisfy_all():
                return list(self._picks.values())
        except _TooComplex:
            return TOO_COMPLEX
        return INVALID_POOLS if any(pool.is_invalid for pool in self._reach.pools) else NO_FIT

    def _satisfy_all(self) -> bool:
        if not self._stack:
            self._requests = [(claim, options, room) for claim in self._claims for options, room in self._plan(claim)]
            if not self._requests:
                return True
            self._stack.append(self._satisfy(*self._requests[0]))
        while self._stack:
            step = next(self._stack[-1], Step.EXHAUSTED)
            if step is Step.EXHAUSTED:
                # This request does not fit beside the earlier picks, so the previous request tries its next way.
                self._stack.pop()
            elif step is Step.PAUSED:
                # The stack keeps the position for the next call.
                raise SearchPaused
            elif len(self._stack) == len(self._requests):
                return True
            else:
                self._stack.append(self._satisfy(*self._requests[len(self._stack)]))
        return False

    def _plan(self, claim: Claim) -> Iterator[tuple[Sequence[Option], int]]:
        """Each request, with the number of devices that the claim may hold after it so that the later ones fit."""
        for options in claim.requests:
            self._all |= {option: self._all_devices(claim, option) for option in options if option.wants_all}
        least = [min(map(self._count, options)) for options in claim.requests]
        if sum(least) > DEVICES_MAX:
            excess = f"number of requested devices {sum(least)} exceeds the claim limit of {DEVICES_MAX}"
            raise AllocationError(f"claim {claim}: {excess}")
        for index, options in enumerate(claim.requests):
            yield options, DEVICES_MAX - sum(least[index + 1 :])

    def _count(self, option: Option) -> int:
        return len(self._all[option]) if option.wants_all else option.spec.get("count", 1)

    def _all_devices(self, claim: Claim, option: Option) -> list[Device]:
        for pool in self._reach.pools:
            if pool.is_invalid or not pool.is_complete:
                state = f"resource pool {pool.id} is currently {'invalid' if pool.is_invalid else 'being updated'}"
                raise AllocationError(f"claim {claim}, request {option.own_name}: asks for all devices, but {state}")
        selected = (device for device in self._reach.devices if self._is_selected(claim, option, device))
        return [device for device in selected if self._consumption(option, device) is not None]

    def _satisfy(self, claim: Claim, options: Sequence[Option], room: int) -> Iterator[Step]:
        for option in options:
            count = self._count(option)
            if count and len(self._picks[claim]) + count <= room:
                yield from self._take_all(claim, option, 0) if option.wants_all else self._take(claim, option, count, 0)

    def _take_all(self, claim: Claim, option: Option, start: int) -> Iterator[Step]:
        if start == len(self._all[option]):
            yield Step.SATISFIED
        elif pick := self._candidate(claim, option, self._all[option][start]):
            if not self._meets_constraints(claim, pick):
                why = f"cannot add device {pick.device} because a claim constraint would not be satisfied"
                raise AllocationError(f"claim {claim}, request {option.own_name}: {why}")
            self._hold(claim, pick)
            yield from self._take_all(claim, option, start + 1)
            self._release(claim, pick)

    def _take(self, claim: Claim, option: Option, count: int, start: int) -> Iterator[Step]:
        """Take `count` of the devices from position `start` on."""
        if not count:
            yield Step.SATISFIED
            return
        if self._budget.steps < self._budget.pauses_at:
            yield Step.PAUSED
        candidates = self._candidates(claim, option, start)
        failed: set[Hashable] = set()
        left: int | None = None
        while (left is None or left >= count) and (found := next(candidates, None)):
            position, pick = found
            if not failed or self._kind(pick.device) not in failed:
                self._hold(claim, pick)
                yield from self._take(claim, option, count - 1, position + 1)
                self._release(claim, pick)
                failed.add(self._kind(pick.device))
            if left is None:  # most searches succeed at once, and never look at the other devices
                rest = list(candidates)
                candidates, left = iter(rest), len(rest)
            else:
                left -= 1

    def _candidates(self, claim: Claim, option: Option, start: int) -> Iterator[tuple[int, Pick]]:
        devices = self._reach.devices
        for position in range(start, len(devices)):
            pick = self._candidate(claim, option, devices[position])
            if pick and self._meets_constraints(claim, pick):
                yield position, pick

    def _candidate(self, claim: Claim, option: Option, device: Device) -> Pick | None:
        self._step()
        if not self._is_free(claim, option, device) or not self._is_selected(claim, option, device):
            return None
        consumed = self._consumption(option, device)
        if consumed is None or not _tolerates_taints(option, device) or not self._has_counters(device):
            return None
        return Pick(option, device, consumed if device.is_shareable else {})

    def _step(self) -> None:
        self._steps += 1
        self._budget.steps -= 1
        if self._steps > NODE_STEPS_MAX:
            raise _TooComplex
        if self._budget.steps < 0:
            raise BudgetSpent

    def _is_free(self, claim: Claim, option: Option, device: Device) -> bool:
        if option.is_admin:
            return device.is_shareable or claim not in self._holders.get(device, ())
        return device.id not in self._usage.exclusive and (device.is_shareable or not self._is_in_use(device))

    def _is_in_use(self, device: Device) -> bool:
        return bool(self._holders.get(device)) or device.id in self._usage.shares

    def _is_selected(self, claim: Claim, option: Option, device: Device) -> bool:
        for owner, index, expression in option.selectors(claim):
            selected = device.selected.get(expression)
            if selected is None:
                self._step()
                try:
                    selected, cost = device.evaluate(expression)
                except CelError as error:
                    raise AllocationError(f"{owner}: selector #{index}: CEL runtime error: {error}") from None
                self._budget.steps -= cost
            if not selected:
                return False
        return True

    def _consumption(self, option: Option, device: Device) -> dict[str, Quantity] | None:
        """None if the device has too little left. A device that is not shared only has to be large enough."""
        requested = (option.spec.get("capacity") or {}).get("requests") or {}
        if not requested and not device.is_shareable:
            return {}
        capacities = device.document.get("capacity") or {}
        amounts = consumption(requested, capacities)
        for name, amount in (amounts or {}).items():
            used = self._usage.consumed[device.id, name] + self._consumed[device.id, name]
            if used + amount.nanos > parse(capacities[name]["value"]).nanos:
                return None
        return amounts

    def _has_counters(self, device: Device) -> bool:
        if not self._takes_counters(device):
            return True
        if device.pool not in self._free_counters:
            self._free_counters[device.pool] = self._usage.free_counters(device.pool)
        return all(free >= device.counters.get(name, 0) for name, free in self._free_counters[device.pool].items())

    def _takes_counters(self, device: Device) -> bool:
        """All shares of a device consume its counters once."""
        return bool(device.counters) and not (device.is_shareable and self._is_in_use(device))

    def _meets_constraints(self, claim: Claim, pick: Pick) -> bool:
        for index in pick.option.constraints:
            value, others = _attribute(claim, index, pick.device), self._values[claim][index]
            must_match = "matchAttribute" in claim.constraints[index]
            if value is None or (others and (value in others) != must_match):
                return False
        return True

    def _hold(self, claim: Claim, pick: Pick) -> None:
        self._account(pick, 1)
        self._holders.setdefault(pick.device, []).append(claim)
        self._picks[claim].append(pick)
        for index in pick.option.constraints:
            self._values[claim][index].append(_attribute(claim, index, pick.device))

    def _release(self, claim: Claim, pick: Pick) -> None:
        for index in pick.option.constraints:
            self._values[claim][index].pop()
        self._picks[claim].pop()
        self._holders[pick.device].pop()
        self._account(pick, -1)

    def _account(self, pick: Pick, sign: int) -> None:
        device = pick.device
        for name, amount in pick.consumed.items():
            self._consumed[device.id, name] += sign * amount.nanos
        if self._takes_counters(device):
            for counter, nanos in device.counters.items():
                self._free_counters[device.pool][counter] -= sign * nanos

    def _kind(self, device: Device) -> Hashable:
        """Equal for two devices if no request or constraint of the pod can tell them apart."""
        if device.is_shareable or self._is_in_use(device) or device.id in self._usage.exclusive:
            return device
        if device not in self._kinds:
            try:
                self._kinds[device] = tuple(self._traits(device))
            except AllocationError:  # reported only if the search comes to that request
                self._kinds[device] = device
        return self._kinds[device]

    def _traits(self, device: Device) -> Iterator[Hashable]:
        yield (device.pool, frozenset(device.counters.items())) if device.counters else None
        for claim in self._claims:
            yield tuple(_attribute(claim, index, device) for index in range(len(claim.constraints)))
            for option in (option for options in claim.requests for option in options):
                self._step()
                is_eligible = self._is_selected(claim, option, device) and self._consumption(option, device) is not None
                yield is_eligible, _tolerates_taints(option, device)


def _attribute(claim: Claim, constraint: int, device: Device) -> Hashable:
    rule = claim.constraints[constraint]
    return device.attribute(rule.get("matchAttribute") or rule["distinctAttribute"])


def _tolerates_taints(option: Option, device: Device) -> bool:
    return not enabled("DRADeviceTaints") or all(
        tolerates(option.spec.get("tolerations") or (), taint)
        for taint in device.document.get("taints") or ()
        if taint["effect"] in ("NoSchedule", "NoExecute")
    )


def consumption(requested: Mapping[str, str], capacities: Mapping[str, Object]) -> dict[str, Quantity] | None:
    """The amount of every capacity, rounded up by its request policy. None if the device lacks a requested capacity,
    or its policy allows no such amount (KEP-5075)."""
    if not requested.keys() <= capacities.keys():
        return None
    amounts = {}
    for name, capacity in capacities.items():
        policy = capacity.get("requestPolicy") or {}
        amount = _rounded(requested[name], policy) if name in requested else policy.get("default", capacity["value"])
        if amount is None:
            return None
        amounts[name] = parse(amount)
    return amounts


def _rounded(amount: str, policy: Object) -> str | None:
    if valid := policy.get("validValues"):
        return next((each for each in valid if parse(each).nanos >= parse(amount).nanos), None)
    limits = policy.get("validRange")
    if not limits:
        return amount
    if parse(amount).nanos < parse(limits["min"]).nanos:
        amount = limits["min"]
    elif step := value(limits.get("step", 0)):
        amount = from_value(value(amount) + (value(limits["min"]) - value(amount)) % step, "binary")
    return None if "max" in limits and parse(amount).nanos > parse(limits["max"]).nanos else amount
