"""Fault points: how they follow from recorded writes, and how a later run recognizes them. Pure."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from kajitori.apiserver.requests.info import RequestInfo

ANY_NAME = "*"
_VERBS = frozenset(("create", "update", "patch", "delete", "deletecollection"))
_UNRECORDED_GROUPS = frozenset(
    ("authentication.k8s.io", "authorization.k8s.io", "coordination.k8s.io", "events.k8s.io")
)


class FaultType(StrEnum):
    KILL = "kill"
    REJECT = "reject"
    LOSE = "lose"
    MISS = "miss"
    CONFLICT = "conflict"
    LAG = "lag"
    STALE = "stale"
    DRIFT = "drift"


DEFAULT_FAULTS = (FaultType.KILL, FaultType.REJECT, FaultType.LOSE, FaultType.MISS)
RETRIED_FAULTS = (FaultType.REJECT, FaultType.LOSE, FaultType.CONFLICT)
"""The operator sees an error, and may retry after a delay."""


def parse_faults(text: str) -> list[FaultType]:
    """Raises ValueError."""
    names = [name.strip() for name in text.split(",")]
    if unknown := set(names) - {"all", *FaultType}:
        raise ValueError(f"--faults: unknown fault {min(unknown)!r}: choose from {', '.join(FaultType)}, or all")
    return [fault for fault in FaultType if fault in names or "all" in names]


@dataclass(frozen=True, slots=True)
class Write:
    verb: str
    resource: str
    """The plural, followed by `/SUBRESOURCE` if there is one."""
    name: str

    def __str__(self) -> str:
        return f"{self.verb} {self.resource} {self.name}".removesuffix(f" {ANY_NAME}")

    def with_any_name(self) -> "Write":
        return replace(self, name=ANY_NAME)


def is_write(info: RequestInfo) -> bool:
    """Whether a request can be a fault point. Events, Leases and reviews are not part of an operator's result."""
    is_event = (info.group, info.resource) == ("", "events")
    return bool(info.resource) and info.verb in _VERBS and info.group not in _UNRECORDED_GROUPS and not is_event


def write_of(info: RequestInfo, name_in_body: str) -> Write:
    resource = f"{info.resource}/{info.subresource}" if info.subresource else info.resource
    return Write(info.verb, resource, info.name or name_in_body or ANY_NAME)


@dataclass(frozen=True, slots=True)
class FaultPoint:
    """A fault at the `number`th write that equals `write`. Writes that change nothing are not counted, because their
    number depends on timing. For MISS, the write is a step of the test, for DRIFT the deletion of a child, and
    otherwise a write of the operator."""

    fault: FaultType
    write: Write
    number: int

    def __str__(self) -> str:
        return f"{self.fault}:{self.write.verb}:{self.write.resource}:{self.write.name}:{self.number}"


def parse_point(text: str) -> FaultPoint:
    """The inverse of `str`. Raises ValueError."""
    found = re.fullmatch(rf"({'|'.join(FaultType)}):({'|'.join(_VERBS)}):([^:]+):(.+):([1-9][0-9]{{0,8}})", text)
    if found is None:
        raise ValueError(f"{text!r} is not a fault point: copy one from a report, such as kill:create:secrets:db:1")
    return FaultPoint(FaultType(found[1]), Write(found[2], found[3], found[4]), int(found[5]))


def list_points(runs: Sequence[Sequence[Write]], faults: Sequence[FaultType]) -> list[FaultPoint]:
    """The fault points of the writes of several runs. A name that is not in all of them is taken to be random."""
    stable = set(runs[0]).intersection(*runs)
    numbered = dict.fromkeys(each for writes in runs for each in _number_writes(writes, stable))
    return [FaultPoint(fault, write, number) for write, number in numbered for fault in faults]


def list_read_points(
    runs: Sequence[Sequence[Write]], possible: Sequence[Sequence[Collection[FaultType]]]
) -> list[FaultPoint]:
    """The points of the faults that depend on how the operator reads. `possible` has them by run and write."""
    stable = set(runs[0]).intersection(*runs)
    points = (
        FaultPoint(fault, write, number)
        for writes, faults_by_write in zip(runs, possible, strict=True)
        for (write, number), faults in zip(_number_writes(writes, stable), faults_by_write, strict=False)
        for fault in faults
    )
    return list(dict.fromkeys(points))


def _number_writes(writes: Sequence[Write], stable: set[Write]) -> Iterator[tuple[Write, int]]:
    counts = Counter[Write]()
    for write in writes:
        counts.update({write, write.with_any_name()})
        pattern = write if write in stable else write.with_any_name()
        yield pattern, counts[pattern]


class WriteLog:
    """Records the writes of one client in one run, and finds the fault point among them."""

    def __init__(self, point: FaultPoint | None) -> None:
        self.writes: list[Write] = []
        self.possible: list[Collection[FaultType]] = []
        """For each write, those of CONFLICT, LAG and STALE that can affect it."""
        self.reached: Write | None = None
        """The write at which the fault was injected."""
        self._point = point
        self._matches = 0

    def is_next(self, write: Write) -> bool:
        """Whether the write is the fault point, provided that it changes something."""
        is_due = self._point is not None and self._matches + 1 == self._point.number
        return is_due and self.reached is None and self._is_match(write)

    def record(
        self, write: Write, possible: Collection[FaultType] = (), *, can_inject: bool = True
    ) -> FaultType | None:
        """Count a write that changes something. Returns the fault to inject."""
        is_reached = can_inject and self.is_next(write)
        self.writes.append(write)
        self.possible.append(possible)
        self._matches += self._is_match(write)
        if self._point is None or not is_reached:
            return None
        self.reached = write
        return self._point.fault

    def _is_match(self, write: Write) -> bool:
        return self._point is not None and self._point.write in (write, write.with_any_name())
