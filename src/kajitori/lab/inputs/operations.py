"""The operations of a service, and the events that make some of its pods slow or failing."""

import math
import re
from collections.abc import Iterable, Mapping
from typing import Any

from kajitori.configuration.section import Section
from kajitori.lab.inputs import values
from kajitori.lab.inputs.arrivals import on_tick
from kajitori.lab.inputs.values import field
from kajitori.lab.services.service import REPLICAS_MAX
from kajitori.sim.demand.requests.settings import Degradation, Operation
from kajitori.sim.demand.requests.tallies import UNNAMED

OPERATION_FIELDS = ("operations", "wait", "errorRate")
"""The fields of a service that only simulated single requests implement."""
OPERATIONS_MAX = 100
_NAME = re.compile(r"\w[-\w.]{0,62}", re.ASCII)
_WEIGHT_MAX = 1e9
_FACTOR_MAX = 1000
_EFFECTS = ("cpuFactor", "wait", "errorRate")


def operation_entries(entry: Section) -> dict[str, Section]:
    """The operations of a service by name. Without any, the service is its only one. Raises BadConfiguration."""
    if not entry.has("operations"):
        return {UNNAMED: entry}
    given = entry.fields["operations"]
    if not isinstance(given, dict) or not 0 < len(given) <= OPERATIONS_MAX:
        example = "{browse: {weight: 9}, buy: {calls: [db]}}"
        raise entry.error("operations", f"must be a mapping with 1 to {OPERATIONS_MAX} operations, such as {example}")
    listed = entry.section("operations")
    for name in given:
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise entry.error("operations", f"{name!r}: a name is a text of at most 63 letters, digits and - _ .")
    return {name: listed.section(name).only("weight", "cpuPerRequest", "wait", "errorRate", "calls") for name in given}


def read_operations(entry: Section) -> dict[str, Operation]:
    """The operations of a service, without their calls. Raises BadConfiguration.

    What an operation does not state is as the service's entry says.
    """
    usual_waits_s = values.times(entry, "wait")
    usual_error_rate = field(entry, "errorRate", values.share, 0.0)
    operations = {
        name: Operation(
            weight=field(own, "weight", _weight, 1.0),
            draw_costs_s=values.times(own, "cpuPerRequest"),
            draw_waits_s=values.times(own, "wait") or usual_waits_s,
            error_rate=field(own, "errorRate", values.share, usual_error_rate),
        )
        for name, own in operation_entries(entry).items()
    }
    if not any(operation.weight for operation in operations.values()):
        raise entry.error("operations", "all have the `weight` 0: raise one")
    return operations


def _weight(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not 0 <= given <= _WEIGHT_MAX:
        raise section.error(place, f"{given!r}: must be a number from 0 to {_WEIGHT_MAX:,.0f}, such as 3 or 0.25")
    return float(given)


def read_degradations(events: Iterable[Section], starts_s: Mapping[str, float], duration_s: float) -> list[Degradation]:
    """`starts_s` has the start of each service, by its name. Raises BadConfiguration."""
    return [
        _degradation(event.only("at", "for", "degrade", "pods", *_EFFECTS), starts_s, duration_s) for event in events
    ]


def _degradation(event: Section, starts_s: Mapping[str, float], duration_s: float) -> Degradation:
    service, at_s = read_service_event(event, "degrade", starts_s, duration_s)
    if not any(map(event.has, _EFFECTS)):
        raise event.error("degrade", "has no effect: add `cpuFactor: 5`, `wait: 200ms` or `errorRate: 0.5`")
    return Degradation(
        place=event.place,
        service=service,
        at_s=at_s,
        until_s=at_s + field(event, "for", values.seconds_or_forever, math.inf),
        pods=field(event, "pods", values.whole_number(1, REPLICAS_MAX), 1),
        cpu_factor=field(event, "cpuFactor", _factor, 1.0),
        draw_waits_s=values.times(event, "wait"),
        error_rate=field(event, "errorRate", values.share, 0.0),
    )


def _factor(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not 1 <= given <= _FACTOR_MAX:
        raise section.error(place, f"{given!r}: must be a number from 1 to {_FACTOR_MAX}, such as 5")
    return float(given)


def read_service_event(
    event: Section, kind: str, starts_s: Mapping[str, float], duration_s: float
) -> tuple[str, float]:
    """The service that an event names in the field `kind`, and the event's time. Raises BadConfiguration."""
    if (name := event.text(kind, required=True)) not in starts_s:
        raise event.error(kind, f"{name!r}: must be a service of the workload: {', '.join(starts_s) or 'none'}")
    at_s = on_tick(field(event, "at", values.seconds, -1.0))
    if not starts_s[name] <= at_s < duration_s:
        raise event.error("at", "required: a time between the service's start and the end of the run, such as 10m")
    return name, at_s
