"""The calls of a pod that fail, and the servers behind its addresses."""

from kajitori.api.meta import Object
from kajitori.api.times import parse_timestamp
from kajitori.why.explanation import Ref
from kajitori.why.facts.addresses import Address, addresses_of, with_failures
from kajitori.why.facts.containers import containers
from kajitori.why.facts.errors import is_about_telemetry
from kajitori.why.facts.network_log import RecordedFailure
from kajitori.why.facts.paths import path_of
from kajitori.why.facts.services import intended_port, pods_of, port_numbers
from kajitori.why.observations import Call, Witness
from kajitori.why.view import View

_START_S = 10
_TELEMETRY_PORTS = (2003, 4317, 4318, 5775, 5778, 6831, 6832, 8125, 8126, 9411, 14250, 14268, 24224, 55678)
"""Those of OTLP, Jaeger, Zipkin, StatsD, Graphite and Fluentd's protocol."""


async def all_addresses(pod: Object, view: View) -> list[Address]:
    """Return the pod's configured and logged addresses, with those that its node has recorded. Raises Unreadable."""
    return await with_failures(await addresses_of(pod, view), pod, view)


async def list_failing_calls(pod: Object, view: View) -> list[Call]:
    """Raises Unreadable."""
    return [call for each in await all_addresses(pod, view) if (call := call_of(each, view.now_s))]


def call_of(address: Address, now_s: float) -> Call | None:
    """Return the call to an address, if the container's log or its node shows that it fails now."""
    failure = address.failure
    is_recorded = failure is not None and failure.is_of_present_run(now_s) and not _is_probe(failure, now_s)
    if not address.is_failing and not is_recorded:
        return None
    is_optional = address.protocol == "UDP" or _is_telemetry(address)
    return Call(
        address.container.name,
        Ref.of(address.server) if address.server else None,
        address.port or (address.service and intended_port(address.service, 0)) or 0,
        address.protocol,
        address.host,
        _find_witness(address, now_s, is_recorded=is_recorded, is_optional=is_optional),
        is_optional,
    )


def _find_witness(address: Address, now_s: float, *, is_recorded: bool, is_optional: bool) -> Witness:
    # An error that names no host is not about an optional call.
    is_logged = address.is_logged if is_optional else address.is_failing
    if is_logged and (address.is_lasting or is_recorded):
        return Witness.LOG
    if not is_recorded and not address.is_lasting:
        return Witness.PASSING_LINE
    if is_optional or address.failure is None:
        return Witness.ATTEMPT
    if address.trigger is not None:
        return Witness.CHANGE
    return Witness.REPETITION if address.failure.is_ongoing(now_s) and not address.is_only_recorded else Witness.ATTEMPT


def _is_probe(failure: RecordedFailure, now_s: float) -> bool:
    """Whether a program has tried an address only at its start, and runs without that server."""
    every = list(containers(failure.pod))
    starts_s = [parse_timestamp(each.started_at) for each in every if each.started_at]
    is_at_start = failure.last_s < max(starts_s, default=0) + _START_S
    return is_at_start and not failure.is_ongoing(now_s) and not any(each.is_troubled(now_s) for each in every)


def _is_telemetry(address: Address) -> bool:
    """Whether it is that of a collector: by its port, by OpenTelemetry's variables, or by what the program logs."""
    is_declared = any(each.variable.startswith("OTEL_") or is_about_telemetry(each.text) for each in address.evidence)
    return is_declared or address.port in _TELEMETRY_PORTS


def _is_collector(service: Object) -> bool:
    ports = port_numbers(service)
    return bool(ports) and all(each in _TELEMETRY_PORTS for each in ports)


async def find_reach(pod: Object, view: View) -> frozenset[Ref]:
    """Return the Services and workloads that the pod calls, and those that these call. Raises Unreadable."""
    path = await path_of(pod, view)
    logged = [each.service for each in await addresses_of(pod, view) if each.service]
    found = set()
    for service in (each for each in (*path.services, *logged) if not _is_collector(each)):
        found.add(Ref.of(service))
        for server in (await pods_of(service, view))[:1]:
            found.add(Ref.of(await view.workload_of(server)))
    return frozenset(found)
