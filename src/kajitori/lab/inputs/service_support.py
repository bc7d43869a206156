"""Rejects what an experiment with services cannot do in its mode."""

import math
from collections.abc import Sequence

from kajitori.configuration.section import Section
from kajitori.kit.system.resources import cores
from kajitori.lab.inputs.arrivals import Source, Workload
from kajitori.lab.inputs.policies import REAL_SUFFIX, Policy
from kajitori.lab.inputs.services import ServiceSource
from kajitori.lab.inputs.study import LAST_ARRIVAL

REAL_DURATION_MAX_S = 2 * 3600.0
REAL_RATE_MAX = 500.0
REAL_TIMEOUT_MAX_S = 60.0
_NOT_REAL = "is not possible in the real mode: remove it, or choose another `mode`"


def check_services(
    document: Section,
    services: Sequence[ServiceSource],
    policies: Sequence[Policy],
    seeds: Sequence[int],
    *,
    has_rollouts: bool,
) -> list[str]:
    """Returns notes. Raises BadConfiguration."""
    for policy in policies:
        policy.autoscalers.assign(services)
        if services and policy.queue:
            raise policy.entry.error("queue", "a queue policy is for jobs that end: remove it, or the services")
    if not services:
        return []
    if has_rollouts and document.text("mode", "fast") == "fast":
        raise document.error("events", "a rollout needs the Deployment controller: set `mode: full`")
    if document.section("window").fields.get("until") == LAST_ARRIVAL:
        raise document.section("window").error("until", "requests arrive until the end of the run: write a time")
    is_random = any(pattern.is_random for source in services for pattern in source.patterns.values())
    if len(seeds) > 1 and not is_random:
        return ["the services have the same load with every seed: to vary it, set `noise` or a random `skip`"]
    return []


def check_real_mode(
    document: Section, sources: Sequence[Source], policies: Sequence[Policy], seeds: Sequence[int], duration_s: float
) -> None:
    """Real containers run services on one node, with a bounded load. Raises BadConfiguration."""
    services = [source for source in sources if isinstance(source, ServiceSource)]
    if len(services) < len(sources):
        raise document.error("workload", f"anything but a `service` {_NOT_REAL}")
    if duration_s > REAL_DURATION_MAX_S or duration_s % 1:
        raise document.error("duration", "the real mode takes this long: use whole seconds, and at most 2h")
    for event in document.sections("events"):
        if event.has("fail"):
            raise event.error("fail", f"a node failure {_NOT_REAL}")
    for source in services:
        _check_real_service(source)
    for policy in policies:
        _check_real_policy(policy, services)
    for seed in seeds:
        _check_real_load(document, services, seed)


def _check_real_service(source: ServiceSource) -> None:
    entry, service = source.entry, source.service
    for name in filter(entry.has, ("start", "cpuUsage", "memoryUsage", "spec")):
        raise entry.error(name, _NOT_REAL)
    if not 0 < service.resources.cpu_limit_milli <= 1000:
        raise entry.error("cpu", "the real mode's server has one thread: its CPU limit must be 1 or less")
    if service.load.timeout_s > REAL_TIMEOUT_MAX_S:
        raise entry.error("timeout", f"must be {REAL_TIMEOUT_MAX_S:g}s or less in the real mode")


def _check_real_policy(policy: Policy, services: Sequence[ServiceSource]) -> None:
    for name in policy.entry.fields.keys() - {"name", "autoscaler"}:
        raise policy.entry.error(name, _NOT_REAL)
    if policy.name.endswith(REAL_SUFFIX):
        raise policy.entry.error("name", f"the real mode adds {REAL_SUFFIX!r} to each name: choose another")
    for scalers in policy.autoscalers.assign(services).values():
        for metric in scalers.hpa["spec"]["metrics"] if scalers.hpa else ():
            if metric["type"] not in ("Resource", "ContainerResource"):
                raise policy.entry.error("autoscaler", f"an HPA metric of the type {metric['type']} {_NOT_REAL}")


def _check_real_load(document: Section, services: Sequence[ServiceSource], seed: int) -> None:
    workload = Workload()
    for source in services:
        source.add_to(workload, seed)
    peaks = [(max(load.requests.levels), load.cost.mean_s) for load in workload.loads.values() if load.requests]
    rate, busy = math.fsum(rate for rate, _ in peaks), math.fsum(rate * cost_s for rate, cost_s in peaks)
    if rate > REAL_RATE_MAX or busy > cores() / 2:
        raise document.error(
            "workload",
            f"the load reaches {rate:,.0f} requests per second and {busy:.1f} cores; the real mode sends at most "
            f"{REAL_RATE_MAX:g}, and uses at most half of this machine's {cores()} cores: lower it with `peak`",
        )
