"""/debug/api_priority_and_fairness/dump_*: readable tables of the levels, the queues and the waiting requests."""

from collections.abc import Iterable, Sequence

from kajitori.apiserver.flow.control import FlowControl
from kajitori.apiserver.requests.response import Response
from kajitori.kit.tables import aligned

PREFIX = "/debug/api_priority_and_fairness"
_LEVELS = (
    "PriorityLevelName",
    "ActiveQueues",
    "IsIdle",
    "IsQuiescing",
    "WaitingRequests",
    "ExecutingRequests",
    "DispatchedRequests",
    "RejectedRequests",
    "TimedoutRequests",
    "CancelledRequests",
)
_QUEUES = ("PriorityLevelName", "Index", "PendingRequests", "SeatsWaitedFor", "NextDispatchR")
_REQUESTS = (
    "PriorityLevelName",
    "FlowSchemaName",
    "QueueIndex",
    "RequestIndexInQueue",
    "FlowDistingsher",
    "WaitedSeconds",
    "InitialSeats",
)


def respond(control: FlowControl, path: str, now_s: float) -> Response | None:
    """The table at the path; None for other paths."""
    match path.removeprefix(f"{PREFIX}/"):
        case "dump_priority_levels":
            return _table(_LEVELS, _levels(control))
        case "dump_queues":
            return _table(_QUEUES, _queues(control))
        case "dump_requests":
            return _table(_REQUESTS, _requests(control, now_s))
    return None


def _levels(control: FlowControl) -> Iterable[Sequence[object]]:
    for name, level in sorted(control.configuration.levels.items()):
        schema_counters = [counters for (of, _), counters in control.schema_counters.items() if of == name]
        reasons: dict[str, int] = {}
        for counters in schema_counters:
            for reason, count in counters.rejected.items():
                reasons[reason] = reasons.get(reason, 0) + count
        yield (
            name,
            sum(1 for _ in level.queues.lines()),
            _shown(level.demand == 0),
            _shown(False),
            level.queues.waiting,
            sum(counters.executing for counters in schema_counters),
            sum(counters.dispatched for counters in schema_counters),
            reasons.get("queue-full", 0) + reasons.get("concurrency-limit", 0),
            reasons.get("time-out", 0),
            reasons.get("cancelled", 0),
        )


def _queues(control: FlowControl) -> Iterable[Sequence[object]]:
    for name, level in sorted(control.configuration.levels.items()):
        for index, line, tag in level.queues.lines():
            yield name, index, len(line), sum(waiting.width for waiting in line), f"{tag:.6f}ss"


def _requests(control: FlowControl, now_s: float) -> Iterable[Sequence[object]]:
    for name, level in sorted(control.configuration.levels.items()):
        for index, line, _ in level.queues.lines():
            for position, waiting in enumerate(line):
                schema, _, distinguisher = waiting.schema.partition("\0")
                yield name, schema, index, position, distinguisher, f"{now_s - waiting.arrived_s:.3f}", waiting.width


def _shown(flag: bool) -> str:
    return "true" if flag else "false"


def _table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> Response:
    lines = aligned(([f"{cell}," for cell in row] for row in (head, *rows)), gap=1)
    return Response(200, "".join(line.rstrip(",") + "\n" for line in lines).encode(), "text/plain")
