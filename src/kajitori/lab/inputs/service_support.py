"""Rejects what an experiment with services cannot do in its mode."""

import math
from collections.abc import Sequence

from kajitori.api.meta import key_of
from kajitori.configuration.section import Section
from kajitori.kit.system.resources import cores
from kajitori.lab.inputs.arrivals import Source, Workload
from kajitori.lab.inputs.manifests import ManifestSource
from kajitori.lab.inputs.operations import OPERATION_FIELDS
from kajitori.lab.inputs.policies import REAL_SUFFIX, Policy
from kajitori.lab.inputs.services import ServiceSource
from kajitori.lab.inputs.snapshot import Snapshot
from kajitori.lab.inputs.study import LAST_ARRIVAL
from kajitori.lab.inputs.traffic import reached
from kajitori.sim.demand.requests.balancing import RandomChoice

REAL_DURATION_MAX_S = 2 * 3600.0
REAL_RATE_MAX = 500.0
REAL_TIMEOUT_MAX_S = 60.0
_NOT_REAL = "is not possible in the real mode: remove it, or choose another `mode`"


def check_services(
    document: Section, services: Sequence[ServiceSource], policies: Sequence[Policy], *, has_rollouts: bool
) -> None:
    """Raises BadConfiguration."""
    for policy in policies:
        policy.autoscalers.assign(services)
        if services and policy.queue:
            raise policy.entry.error("queue", "a queue policy is for jobs that end: remove it, or the services")
    called = {call.service for policy in policies for each in policy.traffic(services).values() for call in each.calls}
    for source in services:
        if not source.patterns and source.service.key.name not in called:
            why = "required: requests per second, such as 200; or else `users`, `cpuUsage`, or a service that calls it"
            raise source.entry.error("requests", why)
    if document.has("network") and not called:
        raise document.error("network", "delays only the calls between services: add `calls`, or remove this field")
    if not services:
        for name in filter(document.has, ("engine", "scrapeInterval")):
            raise document.error(name, "is only for an experiment with a `service`: remove it")
        return
    if has_rollouts and document.text("mode", "fast") == "fast":
        raise document.error("events", "a rollout needs the Deployment controller: set `mode: full`")
    if document.section("window").fields.get("until") == LAST_ARRIVAL:
        raise document.section("window").error("until", "requests arrive until the end of the run: write a time")


def check_own_objects(services: Sequence[ServiceSource], sources: Sequence[Source]) -> None:
    """A service creates a Deployment and a Service, so nothing else may declare them. Raises BadConfiguration."""
    entries = {source.service.key: source.entry for source in services}
    declared = [(each.obj, "manifests") for one in sources if isinstance(one, ManifestSource) for each in one.manifests]
    declared += [(obj, "snapshot") for one in sources if isinstance(one, Snapshot) for obj in one.services]
    for obj, origin in declared:
        if obj["kind"] in ("Deployment", "Service") and (entry := entries.get(key_of(obj))):
            why = f"it creates its own {obj['kind']}, but one of this name is in the {origin}"
            raise entry.error("service", f"{entry.text('service')!r}: {why}: remove that, or rename one of them")


def note_equal_seeds(services: Sequence[ServiceSource], seeds: Sequence[int]) -> list[str]:
    """A note if the formulas, which compute expected values, get the same load with all seeds."""
    is_random = any(pattern.is_random for source in services for pattern in source.patterns.values())
    if services and len(seeds) > 1 and not is_random:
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
    if document.has("scrapeInterval"):
        raise document.error("scrapeInterval", _NOT_REAL)
    for event in document.sections("events"):
        if event.has("fail"):
            raise event.error("fail", f"a node failure {_NOT_REAL}")
        if event.has("degrade"):
            raise event.error("degrade", _NOT_REAL)
    for source in services:
        _check_real_service(source)
    for policy in policies:
        _check_real_policy(policy, services)
    for seed in seeds:
        for policy in policies:
            _check_real_load(document, services, policy, seed)


def _check_real_service(source: ServiceSource) -> None:
    entry, service = source.entry, source.service
    only_simulated = ("start", "cpuUsage", "memoryUsage", "spec", "users", "startup", "cpuPerWakeup", *OPERATION_FIELDS)
    for name in filter(entry.has, only_simulated):
        raise entry.error(name, _NOT_REAL)
    if not 0 < service.resources.cpu_limit_milli <= 1000:
        raise entry.error("cpu", "the real mode's server has one thread: its CPU limit must be 1 or less")
    if service.load.timeout_s > REAL_TIMEOUT_MAX_S:
        raise entry.error("timeout", f"must be {REAL_TIMEOUT_MAX_S:g}s or less in the real mode")


def _check_real_policy(policy: Policy, services: Sequence[ServiceSource]) -> None:
    for name in policy.entry.fields.keys() - {"name", "autoscaler", "balance", "services"}:
        raise policy.entry.error(name, _NOT_REAL)
    if policy.name.endswith(REAL_SUFFIX):
        raise policy.entry.error("name", f"the real mode adds {REAL_SUFFIX!r} to each name: choose another")
    for name, traffic in policy.traffic(services).items():
        if traffic.balance.make_balancer is not RandomChoice:
            raise policy.entry.error("", f"a real Service chooses at random, so the `balance` of {name} {_NOT_REAL}")
        if traffic.threads > 1:
            raise policy.entry.error("", f"the real server has one thread, so `threads` of {name} {_NOT_REAL}")
        if any(call.is_optional for call in traffic.calls):
            raise policy.entry.error("", f"an `optional` call of {name} {_NOT_REAL}")
    for scalers in policy.autoscalers.assign(services).values():
        for metric in scalers.hpa["spec"]["metrics"] if scalers.hpa else ():
            if metric["type"] not in ("Resource", "ContainerResource"):
                raise policy.entry.error("autoscaler", f"an HPA metric of the type {metric['type']} {_NOT_REAL}")


def _check_real_load(document: Section, services: Sequence[ServiceSource], policy: Policy, seed: int) -> None:
    workload = Workload()
    for source in services:
        source.add_to(workload, seed)
    outside = {key.name: max(load.requests.levels) for key, load in workload.loads.items() if load.requests}
    peaks = reached(policy.traffic(services), outside)
    rate = math.fsum(peaks.values())
    busy = math.fsum(peaks[key.name] * load.cost.mean_s for key, load in workload.loads.items())
    if rate > REAL_RATE_MAX or busy > cores() / 2:
        raise document.error(
            "workload",
            f"the load reaches {rate:,.0f} requests per second and {busy:.1f} cores; the real mode sends at most "
            f"{REAL_RATE_MAX:g}, and uses at most half of this machine's {cores()} cores: lower it with `peak`",
        )
