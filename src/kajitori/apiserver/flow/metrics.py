"""apiserver_flowcontrol_*: metrics of the levels and schemas, under upstream's names."""

from collections.abc import Callable, Iterator
from functools import partial

from kajitori.apiserver.flow.control import FlowControl
from kajitori.apiserver.flow.counters import LENGTH_BUCKETS, WAIT_BUCKETS_S, SchemaCounters
from kajitori.apiserver.flow.level import Level
from kajitori.kit.exposition import Distribution, Family, Labels, Sample

_PREFIX = "apiserver_flowcontrol_"
_OF_LEVEL: tuple[tuple[str, str, Callable[[Level], float]], ...] = (
    ("nominal_limit_seats", "Nominal number of seats, before lending.", lambda level: level.seats.nominal),
    ("lower_limit_seats", "Seats that are never lent.", lambda level: level.seats.lower),
    ("upper_limit_seats", "Maximum number of seats, with borrowing.", lambda level: level.seats.upper),
    ("current_limit_seats", "Current number of seats, after lending.", lambda level: level.current().limit),
    (
        "demand_seats_high_watermark",
        "Peak number of seats in use since the last adjustment.",
        lambda level: level.current().peak,
    ),
    (
        "target_seats",
        "Target number of seats, before the server's limit is applied.",
        lambda level: level.current().target,
    ),
    ("demand_seats_smoothed", "Demand, smoothed.", lambda level: level.current().smoothed),
)
_OF_SCHEMA: tuple[tuple[str, str, Callable[[SchemaCounters], float]], ...] = (
    ("current_inqueue_requests", "Requests in queues.", lambda counters: counters.waiting),
    ("current_inqueue_seats", "Seats requested by queued requests.", lambda counters: counters.waiting_seats),
    ("current_executing_requests", "Requests being executed.", lambda counters: counters.executing),
    ("current_executing_seats", "Seats in use.", lambda counters: counters.seats),
)


def families(control: FlowControl) -> Iterator[Family]:
    for name, help, of_level in _OF_LEVEL:
        yield Family(_PREFIX + name, "gauge", help, partial(_levels, control, of_level))
    for name, help, of_schema in _OF_SCHEMA:
        yield Family(_PREFIX + name, "gauge", help, partial(_schemas, control, of_schema))
    yield Family(
        f"{_PREFIX}dispatched_requests_total",
        "counter",
        "Requests that were dispatched.",
        partial(_schemas, control, lambda counters: counters.dispatched),
    )
    yield Family(f"{_PREFIX}rejected_requests_total", "counter", "Requests rejected.", partial(_rejected, control))
    yield Family(
        f"{_PREFIX}request_wait_duration_seconds",
        "histogram",
        "Time that requests spent in queues.",
        partial(_waits, control),
    )
    yield Family(
        f"{_PREFIX}request_queue_length_after_enqueue",
        "histogram",
        "Length of the queue after a request has joined it.",
        partial(_lengths, control),
    )


def _levels(control: FlowControl, value: Callable[[Level], float]) -> list[Sample]:
    return [({"priority_level": name}, value(level)) for name, level in control.configuration.levels.items()]


def _labelled(control: FlowControl) -> Iterator[tuple[Labels, SchemaCounters]]:
    for (level, schema), counters in control.schema_counters.items():
        yield {"flow_schema": schema, "priority_level": level}, counters


def _schemas(control: FlowControl, value: Callable[[SchemaCounters], float]) -> list[Sample]:
    return [(labels, value(counters)) for labels, counters in _labelled(control)]


def _rejected(control: FlowControl) -> list[Sample]:
    return [
        ({**labels, "reason": reason}, count)
        for labels, counters in _labelled(control)
        for reason, count in counters.rejected.items()
    ]


def _waits(control: FlowControl) -> Iterator[Sample]:
    """Waiting times. Requests that found a seat at once waited 0 s; they are not counted one by one, but added here."""
    for labels, counters in _labelled(control):
        for ran, counts in counters.waited.items():
            at_once = counters.dispatched - sum(counts) if ran else 0
            shown = [counts[0] + max(at_once, 0), *counts[1:]]
            if any(shown):
                found = Distribution(WAIT_BUCKETS_S, shown, counters.waited_sum_s[ran])
                yield {**labels, "execute": "true" if ran else "false"}, found


def _lengths(control: FlowControl) -> list[Sample]:
    return [
        (labels, Distribution(LENGTH_BUCKETS, counters.lengths, counters.lengths_sum))
        for labels, counters in _labelled(control)
        if any(counters.lengths)
    ]
