"""Services in the workload, and the events that roll them out."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from kajitori.api.formats import label_errors
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import SERVICE
from kajitori.api.meta import Object, ObjectKey
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.lab.demand import Request
from kajitori.lab.inputs import values
from kajitori.lab.inputs.arrivals import Workload, duration_text, generator, on_tick
from kajitori.lab.inputs.objects import checked
from kajitori.lab.inputs.operations import OPERATION_FIELDS, operation_entries, read_operations, read_service_event
from kajitori.lab.inputs.patterns import FindFile, Pattern
from kajitori.lab.inputs.pods import SPEC_FIELDS, WORKLOAD
from kajitori.lab.inputs.traffic import TRAFFIC_FIELDS
from kajitori.lab.inputs.values import field
from kajitori.lab.services.service import CONTAINER, PORT, REPLICAS_MAX, Resources, Service
from kajitori.sim.behaviour import READY_AFTER
from kajitori.sim.demand.load import SLO_S, TIMEOUT_S, Cost, Load, Startup
from kajitori.sim.demand.series import Floats, ReadLevel, Series
from kajitori.sim.groups import checked_labels

RATE_MAX = 1e9
USERS_MAX = 100_000
WAKEUP_MAX_S = 1.0
DEFAULT_COST = {"exponential": "5ms"}
_NONE = "none"
_STRATEGY = ("maxSurge", "maxUnavailable")
_FIELDS = (
    *("service", "namespace", "start", "replicas", "requests", "cpuPerRequest", "slo", "timeout", "readyAfter"),
    *("cpu", "cpuLimit", "memory", "memoryLimit", "cpuUsage", "memoryUsage", "labels", "spec", *_STRATEGY),
    *("users", "thinkTime", "startup", "cpuPerWakeup", *TRAFFIC_FIELDS, *OPERATION_FIELDS),
)
_COST_SAMPLES, _COST_QUANTILES = 200_000, 1000


def _rate(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not 0 <= given <= RATE_MAX:
        raise section.error(place, f"{given!r}: must be a number of requests per second, such as 200 or 0.5")
    return float(given)


def _cores(section: Section, place: str, given: Any) -> float:
    return values.cpu_milli(section, place, given) / 1000


def _wakeup_s(section: Section, place: str, given: Any) -> float:
    if isinstance(given, dict | list) or (time_s := values.seconds(section, place, given)) > WAKEUP_MAX_S:
        raise section.error(place, f"must be a constant time from 0s to {WAKEUP_MAX_S:g}s, such as 200us")
    return time_s


_PATTERNS: dict[str, ReadLevel] = {
    "requests": _rate,
    "users": values.whole_number(0, USERS_MAX),
    "cpuUsage": _cores,
    "memoryUsage": values.memory_bytes,
}


class ServiceSource:
    """`service` is the service without its series. Raises BadConfiguration."""

    def __init__(self, entry: Section, find_file: FindFile, duration_s: float) -> None:
        self.entry = entry.only(*_FIELDS)
        key = ObjectKey(entry.text("namespace", "default"), entry.text("service", required=True))
        if label_errors(key.namespace):
            raise entry.error("namespace", f"{key.namespace!r}: use lowercase letters, digits and hyphens")
        if duration_s == math.inf:
            raise entry.error("service", "a service never ends: set the experiment's `duration`, such as 1d")
        start_s = on_tick(field(entry, "start", values.seconds, 0.0))
        if start_s >= duration_s:
            raise entry.error("start", "is not before the end of the run: lower it, or raise `duration`")
        self.patterns = {
            name: Pattern(entry, name, read, find_file, duration_s - start_s)
            for name, read in _PATTERNS.items()
            if entry.has(name)
        }
        self.notes = [note for pattern in self.patterns.values() for note in pattern.notes]
        costs = _with_default(entry, "cpuPerRequest", DEFAULT_COST)
        cost, costs_s = _cost(costs)
        cost, operation_costs_s = _cost_of_mix(entry, cost)
        selector = {WORKLOAD: key.name}
        load = Load(
            namespace=key.namespace,
            selector=selector,
            start_s=start_s,
            cost=cost,
            timeout_s=field(entry, "timeout", values.positive_seconds, TIMEOUT_S),
            slo_s=field(entry, "slo", values.positive_seconds, SLO_S),
            startup=_startup(entry),
            draw_costs_s=values.times(costs, "cpuPerRequest"),
            wakeup_s=field(entry, "cpuPerWakeup", _wakeup_s, 0.0),
            draw_think_s=values.times(_with_default(entry, "thinkTime", {"exponential": "1s"}), "thinkTime"),
        )
        rates = self.patterns["requests"].series(0) if entry.has("requests") else Series.constant(0)
        self.mean_rate = rates.mean(0, duration_s - start_s)
        """The mean of `requests`, for one seed."""
        self.peak_rate = max(rates.levels) + self._most_rate_of_users(load)
        """The most requests per second from outside the cluster."""
        resources, ready_s = _resources(entry), on_tick(field(entry, "readyAfter", values.seconds, 0.0))
        service = Service(
            key=key,
            start_s=start_s,
            replicas=field(entry, "replicas", values.whole_number(0, REPLICAS_MAX), 1),
            resources=resources,
            ready_s=ready_s,
            slo_s=load.slo_s,
            load=load,
            costs_s=costs_s,
            operation_costs_s=operation_costs_s,
            template=_template(entry, key.name, resources, ready_s),
            strategy={name: entry.fields[name] for name in _STRATEGY if entry.has(name)},
        )
        checked(SERVICE, service.service(), lambda _, why: entry.error("service", why))
        self.service = replace(
            service, template=checked(DEPLOYMENT, service.deployment(), self._error)["spec"]["template"]
        )

    def _most_rate_of_users(self, load: Load) -> float:
        """Their requests per second if responses took no time."""
        entry = self.entry
        if not entry.has("users"):
            if entry.has("thinkTime"):
                raise entry.error("thinkTime", "is only for `users`: set their number, or remove this field")
            return 0.0
        assert load.draw_think_s is not None
        if (think_s := float(load.draw_think_s(generator(0), _COST_QUANTILES).mean())) < 0.000999:
            raise entry.error("thinkTime", "must be 1ms or more on average, such as {uniform: [1s, 5s]}")
        if (users := max(self.patterns["users"].series(0).levels)) > USERS_MAX:
            raise entry.error("users", f"reaches {users:,.0f}: use at most {USERS_MAX:,}")
        return users / think_s

    def _error(self, place: str, why: str) -> BadConfiguration:
        return self.entry.error(next((name for name in _STRATEGY if name in place), "spec"), f"{place}: {why}")

    def add_to(self, workload: Workload, seed: int) -> None:
        service, size = self.service, self.service.resources
        series = {name: pattern.series(seed, service.key.name, name) for name, pattern in self.patterns.items()}
        load = replace(
            service.load,
            requests=series.get("requests"),
            cpu=series.get("cpuUsage"),
            memory=series.get("memoryUsage"),
            users=series.get("users"),
        )
        if load.requests and self.patterns["requests"].log:
            load = replace(load, replay=partial(self.patterns["requests"].replay, seed, service.key.name, "requests"))
        workload.need_namespace(service.key.namespace)
        workload.mix[Request(size.cpu_milli, size.memory_bytes)] += max(1, service.replicas)
        workload.services.append(replace(service, load=load))
        workload.loads[service.key] = load
        workload.has_usage = True


def _with_default(entry: Section, name: str, default: object) -> Section:
    return entry if entry.has(name) else replace(entry, fields={name: default})


def _cost(spec: Section) -> tuple[Cost, Floats]:
    """The mean and variation of a request's CPU time, and equally likely values of it."""
    given = spec.fields["cpuPerRequest"]
    samples_s = np.sort(values.distribution(spec, "cpuPerRequest", values.seconds)(generator(0), _COST_SAMPLES))
    if not isinstance(given, dict):
        cost = Cost(float(samples_s[0]), 0.0)
    elif list(given) == ["exponential"]:
        cost = Cost(values.seconds(spec, "cpuPerRequest", given["exponential"]), 1.0)
    else:
        cost = Cost(float(samples_s.mean()), float(samples_s.std() / (samples_s.mean() or 1)))
    if not 1e-6 <= cost.mean_s <= 3600:
        raise spec.error("cpuPerRequest", "must be from 1us to 1h on average, such as 5ms or {exponential: 5ms}")
    return cost, samples_s.reshape(_COST_QUANTILES, -1).mean(axis=1)


def _cost_of_mix(entry: Section, usual: Cost) -> tuple[Cost, dict[str, float]]:
    """The cost of a request of the service's mix, and the mean CPU time of each named operation."""
    operations = read_operations(entry)
    if not entry.has("operations"):
        return usual, {}
    costs = {
        name: _cost(own)[0] if own.has("cpuPerRequest") else usual for name, own in operation_entries(entry).items()
    }
    weights = [operation.weight for operation in operations.values()]
    mean_s = float(np.average([cost.mean_s for cost in costs.values()], weights=weights))
    residual_s = np.average([cost.mean_s * cost.residual_s for cost in costs.values()], weights=weights) / mean_s
    variation = math.sqrt(max(0.0, 2 * residual_s / mean_s - 1))
    return Cost(mean_s, variation), {name: cost.mean_s for name, cost in costs.items()}


def _startup(entry: Section) -> Startup | None:
    if not entry.has("startup"):
        return None
    section = entry.section("startup").only("cpu", "for")
    if not section.has("cpu") or not section.has("for"):
        raise entry.error("startup", "needs the CPU usage of a new pod and its length, such as {cpu: 500m, for: 1m}")
    return Startup(field(section, "cpu", _cores, 0.0), field(section, "for", values.positive_seconds, 0.0))


def _resources(entry: Section) -> Resources:
    """A limit is the request, unless the entry has another one."""
    if not field(entry, "cpu", values.cpu_milli, 0):
        raise entry.error("cpu", "required: the CPU request of a pod, such as 500m")
    amounts = []
    for name, read in (("cpu", values.cpu_milli), ("memory", values.memory_bytes)):
        request, limit_name = field(entry, name, read, 0), f"{name}Limit"
        limit = 0 if entry.fields.get(limit_name) == _NONE else field(entry, limit_name, read, request)
        if 0 < limit < request:
            raise entry.error(limit_name, f"must be at least `{name}`, or `{_NONE}`")
        amounts += [request or limit, limit]
    return Resources(*amounts)


def _template(entry: Section, name: str, resources: Resources, ready_s: float) -> Object:
    labels = {**checked_labels(entry, "labels", entry.section("labels").fields), WORKLOAD: name}
    container = {
        "name": CONTAINER,
        "image": "lab",
        "ports": [{"containerPort": PORT}],
        "resources": resources.document(),
    }
    spec = entry.section("spec").only(*SPEC_FIELDS).document()
    return {
        "metadata": {"labels": labels, "annotations": {READY_AFTER: duration_text(ready_s)}},
        "spec": spec | {"containers": [container], "automountServiceAccountToken": False},
    }


class Rollout(NamedTuple):
    """A rolling update of the service with this name."""

    at_s: float
    service: str


def read_rollouts(events: Iterable[Section], starts_s: Mapping[str, float], duration_s: float) -> list[Rollout]:
    """`starts_s` has the start of each service, by its name. Raises BadConfiguration."""
    found = (read_service_event(event.only("at", "rollout"), "rollout", starts_s, duration_s) for event in events)
    return [Rollout(at_s, name) for name, at_s in found]
