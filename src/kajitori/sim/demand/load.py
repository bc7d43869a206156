"""The demand on a set of pods, and the annotations that put one on a Service."""

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from kajitori.api.meta import Object, annotations_of, namespace_of, spec_of
from kajitori.api.yaml_documents import YamlError, load_yaml
from kajitori.configuration.section import BadConfiguration, Section, duration_s
from kajitori.sim.demand.series import SHAPES, Floats, Series, read_shape

LOAD = "kajitori.dev/simulated-load"
REQUEST_CPU = "kajitori.dev/simulated-request-cpu"
LOAD_MAX = 100_000
TIMEOUT_S = 10.0
SLO_S = 0.2

Draw = Callable[["np.random.Generator", int], Floats]
"""Returns so many random values of a distribution."""


@dataclass(frozen=True, slots=True)
class Cost:
    """The CPU time of a request. `variation` is its standard deviation divided by its mean: 0 for a constant, and 1
    for an exponential distribution."""

    mean_s: float = 0.005
    variation: float = 1.0

    @property
    def residual_s(self) -> float:
        """The mean CPU time that a request in progress still needs when another arrives."""
        return self.mean_s * (1 + self.variation**2) / 2


@dataclass(frozen=True, slots=True)
class Startup:
    """The cores that a pod uses during its first `length_s`."""

    cores: float
    length_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """The demand on the pods that the selector finds. Its series count their time from `start_s`."""

    namespace: str
    selector: Mapping[str, str]
    start_s: float = 0.0
    requests: Series | None = None
    """Requests per second, for all pods together."""
    cost: Cost = Cost()
    timeout_s: float = TIMEOUT_S
    """A request that has waited this long in a queue fails, and costs nothing."""
    slo_s: float = SLO_S
    """A request that takes longer is late."""
    port: int | str = 0
    """The container with this port serves the requests; otherwise the first one with any port, or the first."""
    cpu: Series | None = None
    """The cores that each pod uses besides."""
    utilization: Series | None = None
    """The same as a share of the pod's CPU request."""
    utilization_by_age: Series | None = None
    """The same, with the time counted from each pod's start. Its changes do not shorten the model's steps."""
    startup: Startup | None = None
    """The further usage of the pods that start after `start_s`. Those from the beginning are warm."""
    memory: Series | None = None
    """The bytes that each pod uses."""
    draw_costs_s: Draw | None = None
    """The distribution that `cost` sums up. Only the engine of single requests reads this and the following fields."""
    wakeup_s: float = 0.0
    """The further CPU time of a request or a response that finds its pod idle."""
    replay: Callable[[], Iterator[float]] | None = None
    """Yields the times of a log's requests, of which `requests` has only the rates."""
    users: Series | None = None
    """The number of users, each of whom waits for a response and thinks before the next request."""
    draw_think_s: Draw | None = None
    """The distribution of their think times."""

    def next_change_s(self, now_s: float) -> float:
        """Return the next time at which a rate or a usage changes; infinity if none does."""
        if now_s < self.start_s:
            return self.start_s
        given = (self.requests, self.cpu, self.utilization, self.memory)
        changes_s = [series.next_change_s(now_s - self.start_s) for series in given if series]
        return self.start_s + min(changes_s, default=math.inf)


def load_of(service: Object, start_s: float = 0.0) -> Load | None:
    """Return the load of a Service's annotations; None without one. Raises BadConfiguration."""
    annotations = annotations_of(service)
    cost_s = duration_s(annotations[REQUEST_CPU]) if REQUEST_CPU in annotations else Cost().mean_s
    if not cost_s or cost_s > 3600:
        raise BadConfiguration(f"{REQUEST_CPU}: must be the CPU time of a request, such as 20ms, and at most 1h")
    if LOAD not in annotations:
        return None
    spec = spec_of(service)
    ports = spec.get("ports") or [{}]
    return Load(
        namespace=namespace_of(service),
        selector=spec.get("selector") or {},
        start_s=start_s,
        requests=_requests(annotations[LOAD]),
        cost=Cost(cost_s),
        port=ports[0].get("targetPort") or ports[0].get("port") or 0,
    )


def _requests(text: str) -> Series:
    """Return the series in the text of an annotation. Raises BadConfiguration."""
    try:
        # YAML would read 010 as an octal number.
        given = float(text) if text.isascii() and text.isdecimal() else load_yaml(text)
    except YamlError:
        given = text
    if isinstance(given, dict):
        return read_shape(Section(Path(LOAD), "", given).only(*SHAPES), _rate)
    return Series.constant(_rate(Section(Path(LOAD), "", {}), "value", given))


def _rate(section: Section, place: str, given: Any) -> float:
    """Return a value as requests per second. Raises BadConfiguration."""
    if type(given) not in (int, float) or not 0 <= given <= LOAD_MAX:
        raise section.error(place, f"must be a number of requests per second, from 0 to {LOAD_MAX}")
    return float(given)
