"""Chooses between the engine of single requests and the formulas, once for a whole experiment or sweep.

The formulas are an approximation, so only the user chooses them. The size of an experiment never changes its model.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kajitori.configuration.section import Section
from kajitori.lab.inputs.operations import OPERATION_FIELDS
from kajitori.lab.inputs.policies import Policy
from kajitori.lab.inputs.services import ServiceSource
from kajitori.lab.inputs.traffic import TRAFFIC_FIELDS, reached
from kajitori.sim.demand.containers import QUOTA_PERIOD_S
from kajitori.sim.demand.requests.engine import STEP_S

AUTO, REQUESTS, FORMULAS = ENGINES = ("auto", "requests", "formulas")
TITLES = {REQUESTS: "single requests", FORMULAS: "formulas"}
AUTO_EFFORT_MAX = 100_000_000
"""Above this many requests in all runs, about ten minutes of CPU time, the user must choose between speed and
accuracy."""
RATE_MAX = 200_000
"""The most single requests and calls per second."""
_STEP_EFFORT = 20
"""One step of one service costs about as much as this many requests."""
_FEW_PER_SECOND = 100
_SLOW_S = 0.05


class Needs(NamedTuple):
    """What one experiment, or one point of a sweep, asks of its engine."""

    asked: str
    features: list[str]
    """The places of the fields that the formulas lack."""
    effort: float
    """The cost of all its runs, in single requests."""
    peak_rate: float


def needs_of(
    document: Section, services: Sequence[ServiceSource], policies: Sequence[Policy], seeds: int, duration_s: float
) -> Needs:
    """Raises BadConfiguration."""
    lacking = ("users", "cpuPerWakeup", *TRAFFIC_FIELDS, *OPERATION_FIELDS)
    features = [each.entry.at(name) for each in services for name in lacking if each.entry.has(name)]
    features += [event.at("degrade") for event in document.sections("events") if event.has("degrade")]
    features += [each.entry.at(name) for each in policies for name in ("services", "balance") if each.entry.has(name)]
    peaks = {source.service.key.name: source.peak_rate for source in services}
    return Needs(
        asked=document.text("engine", AUTO, one_of=ENGINES),
        features=features,
        effort=seeds * len(policies) * duration_s * sum(map(_effort_per_second, services)) if services else 0.0,
        peak_rate=max(sum(reached(policy.traffic(services), peaks).values()) for policy in policies),
    )


def _effort_per_second(source: ServiceSource) -> float:
    """A request under a quota has further events in each period that it lasts."""
    service = source.service
    periods = _service_time_s(source) / QUOTA_PERIOD_S if service.resources.cpu_limit_milli % 1000 else 0.0
    return source.mean_rate * (1 + periods) + (_STEP_EFFORT + service.replicas) / STEP_S


def choose_engine(document: Section, points: Sequence[Needs]) -> str:
    """REQUESTS or FORMULAS. Raises BadConfiguration."""
    engine, features = points[0].asked, [place for point in points for place in point.features]
    if any(point.asked != engine for point in points):
        raise document.error("engine", "cannot be swept, because all points share one: run the experiment twice")
    if engine == FORMULAS and features:
        raise document.error("engine", f"the formulas cannot model {features[0]}: remove it, or set `engine: requests`")
    peak_rate = max(point.peak_rate for point in points)
    if engine == FORMULAS or (engine == AUTO and not features and not peak_rate):
        return FORMULAS  # without requests, they approximate nothing
    if peak_rate > RATE_MAX:
        why = f"the load can reach {peak_rate:,.0f} requests and calls per second: lower it to at most {RATE_MAX:,}"
        other = "" if features else ", or set `engine: formulas` for an approximation"
        raise document.error("workload", f"{why}, the bound for single requests{other}")
    effort = sum(point.effort for point in points)
    if engine == AUTO and not features and effort > AUTO_EFFORT_MAX:
        raise document.error(
            "engine",
            f"all runs together cost about {effort / 1e6:,.0f} million single requests: set `engine: requests` to "
            "simulate them all, or `engine: formulas` for a fast approximation (or pass --engine)",
        )
    return REQUESTS


def range_warnings(services: Sequence[ServiceSource]) -> list[str]:
    """A warning for each way in which the services leave the range in which the formulas were tested."""
    names: dict[str, list[str]] = {}
    for source in services:
        for reason in _reasons(source) if source.mean_rate else ():
            names.setdefault(reason, []).append(source.service.key.name)
    return [
        f"the formulas are outside their tested range for {', '.join(each[:5])}{', ...' if each[5:] else ''}: "
        f"{reason}: check a part of the experiment with `engine: requests`"
        for reason, each in names.items()
    ]


def _service_time_s(source: ServiceSource) -> float:
    """The mean time that a busy pod needs for one request."""
    limit_milli = source.service.resources.cpu_limit_milli or 1000
    return source.service.load.cost.mean_s / min(1, limit_milli / 1000)


def _reasons(source: ServiceSource) -> Iterator[str]:
    load, size = source.service.load, source.service.resources
    written = source.entry.fields.get("cpuPerRequest")
    if source.patterns["requests"].log:
        yield "they count the requests of a log, and lose its bursts"
    if source.mean_rate < _FEW_PER_SECOND:
        yield f"below {_FEW_PER_SECOND} requests per second, usage scatters, and an autoscaler follows its peaks"
    if load.cost.mean_s > _SLOW_S or load.timeout_s < 100 * _service_time_s(source):
        yield "with slow requests or a short timeout, they miss failures and overstate the latency"
    if size.cpu_limit_milli != size.cpu_milli:
        yield "they promise the idle cores of a node to each pod that may exceed its CPU request"
    if size.cpu_limit_milli < 1000 and size.cpu_limit_milli / 1000 * QUOTA_PERIOD_S > 12 * load.cost.mean_s:
        yield "their percentiles are wrong for requests that are far shorter than the CPU quota"
    if load.cost.variation > 1.5 or (isinstance(written, dict) and "choice" in written):
        yield "their percentiles follow only the mean and the variance of cpuPerRequest"
