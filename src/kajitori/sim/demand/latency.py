"""The distribution of response times, from the states of the queues that the requests met."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple, Protocol

import numpy as np

from kajitori.sim.demand.load import Cost, Load
from kajitori.sim.demand.series import Floats

QUOTA_PERIOD_S = 0.1
"""The kernel enforces a CPU limit as a quota for each such period: the default of the kubelet's cpuCFSQuotaPeriod."""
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
    """The cores that work on one request in the long run: 1 at most."""
    quota_share: Floats
    """`speed` as a share of the speed without the container's CPU limit."""


class _Tail(NamedTuple):
    """A term of the distribution of even times: so many requests take `fixed_s` plus an exponential time."""

    requests: Floats
    """Negative in one of the two terms of a sum of exponential times."""
    fixed_s: Floats
    random_s: Floats
    quota_share: Floats


class ModelResponses:
    """The even time of a request is its response time in a container that always works at `speed`: the delay behind the
    backlog, an exponential wait if the container is busy, and the service time. That is exact for M/M/1. Other service
    times are matched in their mean and variance.

    A CPU limit lets a container work at full speed until it has used one period's quota, like a token bucket of that
    size. The first QUOTA_PERIOD_S of an even time therefore shrink by the factor `quota_share`.
    """

    def __init__(self, states: Floats, load: Load) -> None:
        """`states` has the rows of QueueStates."""
        self._cost = load.cost
        self._rows = _merged(_with_sampled_delays(QueueStates(*states), load.timeout_s))

    @property
    def total_s(self) -> float:
        total_s = 0.0
        for requests, fixed_s, random_s, quota_share in self._tails():
            left_s = np.maximum(QUOTA_PERIOD_S - fixed_s, 0)
            in_first_period_s = QUOTA_PERIOD_S - left_s - random_s * np.expm1(-left_s / random_s)
            total_s += float(requests @ (fixed_s + random_s - (1 - quota_share) * in_first_period_s))
        return total_s

    def slower_than(self, times_s: Floats) -> Floats:
        found, times_s = np.zeros(len(times_s)), times_s[:, None]
        for requests, fixed_s, random_s, quota_share in self._tails():
            even_s = np.minimum(times_s / quota_share, times_s + (1 - quota_share) * QUOTA_PERIOD_S)
            found += np.exp(np.minimum(fixed_s - even_s, 0) / random_s) @ requests
        return found

    def _tails(self) -> Iterator[_Tail]:
        for start in range(0, self._rows.shape[1], _STATES_AT_ONCE):
            served, delay_s, mean_wait_s, busy, speed, quota_share = self._rows[:, start : start + _STATES_AT_ONCE]
            wait_s = mean_wait_s / np.maximum(busy, _TINY_S) + _TINY_S
            for phase in _phases(self._cost):
                requests, fixed_s = phase.share * served, delay_s + phase.fixed_s / speed
                service_s = phase.random_s / speed + _TINY_S
                # The formula for the sum of two exponential times divides by the difference of their means.
                other_s = np.where(np.abs(wait_s - service_s) < 1e-5 * service_s, 1.0001 * service_s, wait_s)
                waiting = requests * busy * other_s / (other_s - service_s)
                yield _Tail(requests - waiting, fixed_s, service_s, quota_share)
                yield _Tail(waiting, fixed_s, other_s, quota_share)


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
    """The rows of the states, with one delay in place of two. A state with a backlog becomes several."""
    served, delay_s, _, *others = states
    rows = np.array([served, delay_s, *others])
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
    longest_s = max(3 * load.timeout_s + 1000 * load.cost.mean_s for load in loads)
    grid_s = np.geomspace(shortest_s, longest_s, _GRID_POINTS)
    # In a lasting overload, all times are within one gap of that grid, and p99 would be less than the mean.
    near_timeouts_s = [max(0.0, load.timeout_s - QUOTA_PERIOD_S) + grid_s[::4] for load in loads]
    return np.union1d(grid_s, np.concatenate(near_timeouts_s))


def percentiles_s(grid_s: Floats, slower: Floats, served: float, percents: Sequence[float]) -> list[float]:
    """`slower` is the number of served requests that took longer than each time of the grid. NaN without requests."""
    if served <= 0:
        return [math.nan] * len(percents)
    # An exponential tail is a straight line after this logarithm.
    rarity = np.maximum.accumulate(-np.log(np.maximum(slower / served, 1e-12)))
    wanted = -np.log(np.maximum(1 - np.array(percents) / 100, 1e-11))
    return list(np.interp(wanted, np.append(0, rarity), np.append(0, grid_s)).tolist())
