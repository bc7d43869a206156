"""The distribution of response times, from the states of the queues that the requests met."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple, Protocol

import numpy as np

from kajitori.sim.demand.load import Cost, Load
from kajitori.sim.demand.series import Floats

_GRID_POINTS = 256
_MOMENTS = (np.arange(8) + 0.5) / 8
"""The parts of a step at which a backlog that grows or shrinks is sampled."""
_DISTINCT_MIN = 32
"""More states than this are merged, where they differ by less than 2 %."""
_STATES_AT_ONCE = 2048
_TINY_S = 1e-9


class Responses(Protocol):
    """The response times of the requests that were served."""

    @property
    def total_s(self) -> float: ...

    def slower_than(self, times_s: Floats) -> Floats:
        """The number of requests that took longer than each time."""


class QueueStates(NamedTuple):
    """One entry for each container and step. It is also the order of the rows where they are a single array."""

    served: Floats
    """The number of requests."""
    first_delay_s: Floats
    last_delay_s: Floats
    """The wait behind the backlog, at the start and at the end of the step. It is still to be bounded."""
    random_wait_s: Floats
    """The mean of the further wait."""
    busy_share: Floats
    speed: Floats
    """The cores that work on one request: 1 at most."""


class ModelResponses:
    """A response time is the delay behind the backlog, an exponential wait if the container is busy, and the service
    time. That is exact for M/M/1. Other service times are matched in their mean and variance."""

    def __init__(self, states: Floats, load: Load) -> None:
        """`states` has the rows of QueueStates."""
        self._cost = load.cost
        rows = _with_sampled_delays(QueueStates(*states), load.timeout_s)
        self._served, self._delay_s, self._wait_s, self._busy_share, self._speed = _merged(rows)

    @property
    def total_s(self) -> float:
        return float(self._served @ (self._delay_s + self._wait_s + self._cost.mean_s / self._speed))

    def slower_than(self, times_s: Floats) -> Floats:
        found = np.zeros(len(times_s))
        for start in range(0, len(self._served), _STATES_AT_ONCE):
            some = slice(start, start + _STATES_AT_ONCE)
            busy, speed = self._busy_share[some], self._speed[some]
            wait_s = self._wait_s[some] / np.maximum(busy, _TINY_S) + _TINY_S
            for phase in _phases(self._cost):
                left_s = np.maximum(times_s[:, None] - (self._delay_s[some] + phase.fixed_s / speed), 0)
                service_s = phase.random_s / speed + _TINY_S
                # The formula for the sum of two exponential times divides by the difference of their means.
                other_s = np.where(np.abs(wait_s - service_s) < 1e-5 * service_s, 1.0001 * service_s, wait_s)
                of_wait = busy * other_s / (other_s - service_s)
                tails = (1 - of_wait) * np.exp(-left_s / service_s) + of_wait * np.exp(-left_s / other_s)
                found += phase.share * (tails @ self._served[some])
        return found


class _Phase(NamedTuple):
    """This share of the requests costs a fixed time plus an exponential one."""

    share: float
    fixed_s: float
    random_s: float


def _phases(cost: Cost) -> Iterator[_Phase]:
    if cost.variation <= 1:
        yield _Phase(1, cost.mean_s * (1 - cost.variation), cost.mean_s * cost.variation)
        return
    usual = (1 + math.sqrt((cost.variation**2 - 1) / (cost.variation**2 + 1))) / 2
    for share in (usual, 1 - usual):
        yield _Phase(share, 0, cost.mean_s / (2 * share))


def _with_sampled_delays(states: QueueStates, timeout_s: float) -> Floats:
    """The rows served, delay, random wait, busy share and speed. A state with a backlog becomes several."""
    rows = np.array([states.served, states.first_delay_s, states.random_wait_s, states.busy_share, states.speed])
    has_backlog = (states.first_delay_s > 0) | (states.last_delay_s > 0)
    if not has_backlog.any():
        return rows
    first_s, last_s = states.first_delay_s[has_backlog, None], states.last_delay_s[has_backlog, None]
    sampled = np.repeat(rows[:, has_backlog], len(_MOMENTS), axis=1)
    sampled[0] /= len(_MOMENTS)
    sampled[1] = (first_s + (last_s - first_s) * _MOMENTS).clip(0, timeout_s).ravel()
    return np.hstack((rows[:, ~has_backlog], sampled))


def _merged(rows: Floats) -> Floats:
    """Replaces similar states by their mean, weighted by the first row. Most pods of a service are alike."""
    if rows.shape[1] <= _DISTINCT_MIN:
        return rows
    classes = (50 * np.log(rows[1:] / 1e-6 + 1)).astype(np.int64)
    _, group = np.unique(2 ** (12 * np.arange(len(classes))) @ classes, return_inverse=True)
    served = np.bincount(group, rows[0])
    sums = np.array([np.bincount(group, rows[0] * row) for row in rows[1:]])
    return np.vstack((served[served > 0], sums[:, served > 0] / served[served > 0]))


def time_grid(loads: Sequence[Load]) -> Floats:
    """Times at which the distribution of these loads is evaluated for its percentiles."""
    shortest_s = min(load.cost.mean_s for load in loads) / 10
    return np.geomspace(shortest_s, max(3 * load.timeout_s + 1000 * load.cost.mean_s for load in loads), _GRID_POINTS)


def percentiles_s(grid_s: Floats, slower: Floats, served: float, percents: Sequence[float]) -> list[float]:
    """`slower` is the number of served requests that took longer than each time of the grid. NaN without requests."""
    if served <= 0:
        return [math.nan] * len(percents)
    # An exponential tail is a straight line after this logarithm.
    rarity = np.maximum.accumulate(-np.log(np.maximum(slower / served, 1e-12)))
    wanted = -np.log(np.maximum(1 - np.array(percents) / 100, 1e-11))
    return list(np.interp(wanted, np.append(0, rarity), np.append(0, grid_s)).tolist())
