"""The calls, limits and load balancing of services, which a policy may change, and the network between them."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from typing import Any, NamedTuple

from kajitori.configuration.section import Section
from kajitori.lab.inputs import values
from kajitori.lab.inputs.balancers import read_balance
from kajitori.lab.inputs.code import Code
from kajitori.lab.inputs.operations import operation_entries, read_operations
from kajitori.lab.inputs.values import field
from kajitori.sim.demand.requests.settings import Call, Network, Operation, Retry, Traffic
from kajitori.sim.demand.requests.tallies import UNNAMED

TRAFFIC_FIELDS = ("calls", "threads", "concurrency", "queueLimit", "balance", "client")
CALLS_MAX, ATTEMPTS_MAX, DEPTH_MAX = 1000, 100_000, 30
"""The most calls that one request can cause, the same with all retries, and the longest chain of services."""
RETRIES_MAX = 10
_RETRY_FIELDS = ("timeout", "retries", "backoff", "retryBudget")
_COUNT_MAX = 1_000_000
_THREADS_MAX = 1000
Callees = Mapping[str, Mapping[str, Operation]]
"""The operations of all services, by the names of both."""


def read_network(section: Section) -> Network:
    """Raises BadConfiguration."""
    section.only("sameNode", "acrossNodes", "acrossZones")
    usual = Network()
    same_node_s = field(section, "sameNode", values.seconds, usual.same_node_s)
    across_nodes_s = field(section, "acrossNodes", values.seconds, max(usual.across_nodes_s, same_node_s))
    across_zones_s = field(section, "acrossZones", values.seconds, max(usual.across_zones_s, across_nodes_s))
    return Network(same_node_s, across_nodes_s, across_zones_s)


def read_traffic(entries: Mapping[str, Section], policy: Section, code: Code) -> dict[str, Traffic]:
    """The traffic of each service under a policy, by name, with callees before their callers. Raises BadConfiguration.

    A field comes from the policy's `services`, or else from the policy itself, or else from the workload's entry.
    """
    for name in filter(policy.has, () if entries else ("services", "balance")):
        raise policy.error(name, "the workload has no service: add an entry such as {service: web, ...}")
    changes = policy.section("services").only(*entries)
    callees = {name: read_operations(entry) for name, entry in entries.items()}
    found, origins = {}, {}
    for name, entry in entries.items():
        change = changes.section(name).only(*TRAFFIC_FIELDS, "operations")
        layers = change, policy
        origin = {each: next((layer for layer in layers if layer.has(each)), entry) for each in TRAFFIC_FIELDS}
        if origin["client"].has("client") and not entry.has("requests") and not entry.has("users"):
            raise origin["client"].error("client", f"{name} has no `requests` or `users`: set this in the calls to it")
        origins[name] = _origins_of_calls(entry, change)
        found[name] = Traffic(
            operations={
                operation: replace(callees[name][operation], stages=_stages(section, callees))
                for operation, section in origins[name].items()
            },
            threads=field(origin["threads"], "threads", values.whole_number(1, _THREADS_MAX), 0),
            concurrency=field(origin["concurrency"], "concurrency", values.whole_number(1, _COUNT_MAX), math.inf),
            queue_limit=field(origin["queueLimit"], "queueLimit", values.whole_number(0, _COUNT_MAX), math.inf),
            balance=read_balance(origin["balance"], code),
            client=_retry(origin["client"].section("client").only(*_RETRY_FIELDS)),
        )
    ordered = _sort_callees_first(found, origins)
    _check_fan_out(ordered, origins)
    return ordered


def reached(traffic: Mapping[str, Traffic], from_outside: Mapping[str, float]) -> dict[str, float]:
    """The mean requests that each service gets, without retries, if so many come from outside."""
    return {name: sum(each.values()) for name, each in reached_operations(traffic, from_outside).items()}


def reached_operations(
    traffic: Mapping[str, Traffic], from_outside: Mapping[str, float]
) -> Mapping[str, Mapping[str, float]]:
    """As `reached`, but by service and operation."""
    requests = {name: defaultdict[str, float](float) for name in traffic}

    def send(call: Call, count: float) -> None:
        for operation, share in traffic[call.service].shares(call.operation).items():
            requests[call.service][operation] += count * call.probability * share

    for name in reversed(requests):
        send(Call(name), from_outside.get(name, 0.0))
        for operation, count in requests[name].items():
            for call in traffic[name].operations[operation].calls:
                send(call, count)
    return requests


def _origins_of_calls(entry: Section, change: Section) -> dict[str, Section]:
    """The section with the `calls` of each operation: the policy's `change` to the service, or else the workload."""
    stated = operation_entries(entry)
    if UNNAMED in stated:
        if change.has("operations"):
            raise change.error("operations", "this service has none: change its `calls`")
        return {UNNAMED: change if change.has("calls") else entry}
    for layer in (entry, change):
        if layer.has("calls"):
            raise layer.error("calls", "each operation has its own: write operations: {NAME: {calls: [...]}}")
    changed = change.section("operations").only(*stated)
    return {
        name: changed.section(name) if changed.section(name).only("calls").has("calls") else own
        for name, own in stated.items()
    }


def _items(section: Section, name: str) -> list[Section]:
    """The entries of a list of calls."""
    given = section.fields[name] if section.has(name) else []
    if not isinstance(given, list) or not all(isinstance(each, str | dict) for each in given):
        raise section.error(name, "must be a list such as [cart, {service: db, timeout: 1s}, {parallel: [a, b]}]")
    listed: list[Any] = [{"service": each} if isinstance(each, str) else each for each in given]
    return list(Section(section.file, section.place, {name: listed}).sections(name))


def _stages(section: Section, callees: Callees) -> list[list[Call]]:
    stages = []
    for item in _items(section, "calls"):
        if item.has("parallel"):
            parallel = _items(item.only("parallel"), "parallel")
            stages.append([call for each in parallel for call in _calls(each, callees)])
        else:
            stages += [[call] for call in _calls(item, callees)]
    return stages


def _calls(item: Section, callees: Callees) -> list[Call]:
    """`service` is a name, or SERVICE/OPERATION."""
    item.only("service", "probability", "count", "optional", *_RETRY_FIELDS)
    target, has_operation, operation = item.text("service", required=True).partition("/")
    if target not in callees:
        raise item.error("service", f"{target!r}: must be one of {', '.join(callees)}")
    named = [name for name in callees[target] if name != UNNAMED]
    if has_operation and operation not in named:
        known = f"it has {', '.join(named)}" if named else "add `operations` to it, or write only its name"
        raise item.error("service", f"{target} has no operation {operation!r}: {known}")
    count: int = field(item, "count", values.whole_number(1, CALLS_MAX), 1)
    probability = field(item, "probability", values.share, 1.0)
    return [Call(target, probability, _retry(item), operation, item.flag("optional"))] * count


def _retry(section: Section) -> Retry:
    for name in filter(section.has, () if section.has("retries") else ("backoff", "retryBudget")):
        raise section.error(name, "has no effect without `retries`: set that too")
    return Retry(
        timeout_s=field(section, "timeout", values.positive_seconds, math.inf),
        retries=field(section, "retries", values.whole_number(0, RETRIES_MAX), 0),
        backoff_s=field(section, "backoff", values.seconds, 0.0),
        budget=field(section, "retryBudget", values.share, math.inf),
    )


def _sort_callees_first(
    traffic: Mapping[str, Traffic], origins: Mapping[str, Mapping[str, Section]]
) -> dict[str, Traffic]:
    graph = {name: [call.service for call in each.calls] for name, each in traffic.items()}
    try:
        return {name: traffic[name] for name in TopologicalSorter(graph).static_order()}
    except CycleError as error:
        cycle = error.args[1][::-1]
        operations = traffic[cycle[0]].operations
        first = next(name for name in operations if any(call.service == cycle[1] for call in operations[name].calls))
        why = f"{' -> '.join(cycle)} is a cycle: remove one of its calls"
        raise origins[cycle[0]][first].error("calls", why) from None


class _FanOut(NamedTuple):
    """The most that one request can cause."""

    calls: int
    attempts: int
    depth: int


def _check_fan_out(traffic: Mapping[str, Traffic], origins: Mapping[str, Mapping[str, Section]]) -> None:
    known: dict[tuple[str, str], _FanOut] = {}
    for name, each in traffic.items():
        for operation_name, operation in each.operations.items():
            own = known[name, operation_name] = _fan_out(operation.calls, known)
            for count, most, what in (
                (own.calls, CALLS_MAX, "calls"),
                (own.attempts * (1 + each.client.retries), ATTEMPTS_MAX, "calls with all retries"),
                (own.depth, DEPTH_MAX, "services in a chain"),
            ):
                if count > most:
                    why = f"one request to {name} can involve {count:,} {what}: reduce them to at most {most:,}"
                    raise origins[name][operation_name].error("calls", why)
        # A call without an operation may draw the worst of the mix.
        of_mix = [known[name, operation_name] for operation_name in each.shares()]
        known[name, UNNAMED] = _FanOut(*map(max, zip(*of_mix, strict=True)))


def _fan_out(calls: Sequence[Call], known: Mapping[tuple[str, str], _FanOut]) -> _FanOut:
    below = [(call, known[call.service, call.operation]) for call in calls]
    return _FanOut(
        calls=sum(1 + each.calls for _, each in below),
        attempts=sum((1 + call.retry.retries) * (1 + each.attempts) for call, each in below),
        depth=1 + max((each.depth for _, each in below), default=0),
    )
