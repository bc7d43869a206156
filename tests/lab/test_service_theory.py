"""The formulas against queueing theory, and against a simulation of single requests."""

import heapq
import math
from functools import partial

import numpy as np
import pytest

from tests.support.lab import simulated, with_service

by_formulas = partial(simulated, engine="formulas")
LOADS = [0.3, 0.5, 0.7, 0.9]
COSTS = {
    "constant": ("5ms", lambda rng, count: np.full(count, 0.005)),
    "uniform": ({"uniform": ["0ms", "10ms"]}, lambda rng, count: rng.uniform(0, 0.01, count)),
    "lognormal": (
        {"lognormal": {"median": "3.0327ms", "sigma": 1}},
        lambda rng, count: 0.0030327 * rng.lognormal(0, 1, count),
    ),
}


def metrics(**service):
    """The metrics of a service whose pods have one core by default, which no quota interrupts."""
    return by_formulas(with_service(**{"cpu": 1} | service)).metrics


def response_times_s(arrivals_s, services_s):
    """Lindley's recursion for one server, as a running minimum."""
    drift_s = np.append(0, np.cumsum(services_s[:-1] - np.diff(arrivals_s)))
    return drift_s - np.minimum.accumulate(drift_s) + services_s


def throttled_response_times_s(arrivals_s, costs_s, limit):
    """One thread that may use `limit` of each period of 100 ms, as under the kernel's CFS quota."""
    now_s, period, quota_s, times_s = 0.0, 0, limit / 10, []
    for arrival_s, cost_s in zip(arrivals_s.tolist(), costs_s.tolist(), strict=True):
        now_s, left_s = max(now_s, arrival_s), cost_s
        while left_s:
            if now_s >= (period + 1) / 10:
                period, quota_s = max(period + 1, int(10 * now_s)), limit / 10
            spent_s = min(left_s, quota_s, (period + 1) / 10 - now_s)
            left_s, quota_s = left_s - spent_s, quota_s - spent_s
            now_s = (period + 1) / 10 if left_s else now_s + spent_s
        times_s.append(now_s - arrival_s)
    return np.array(times_s)


def poisson(rng, rate, from_s, until_s):
    return np.sort(rng.uniform(from_s, until_s, rng.poisson(rate * (until_s - from_s))))


@pytest.mark.parametrize("load", LOADS)
def test_each_pod_is_an_m_m_1_queue(load):
    found = metrics(requests=3 * 100 * load, replicas=3, cpuPerRequest={"exponential": "10ms"})
    mean_ms = 10 / (1 - load)
    assert found["latency_mean_ms"] == pytest.approx(mean_ms, rel=0.01)
    assert found["latency_p50_ms"] == pytest.approx(mean_ms * math.log(2), rel=0.01)
    assert found["latency_p99_ms"] == pytest.approx(mean_ms * math.log(100), rel=0.01)
    assert found["late_percent"] == pytest.approx(100 * math.exp(-200 / mean_ms), rel=0.02)
    assert found["failed_percent"] == 0


@pytest.mark.sweep
@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize(("cost", "variance"), [("constant", 0), ("uniform", 1 / 3), ("lognormal", math.e - 1)])
def test_the_mean_is_that_of_pollaczek_and_khinchine(load, cost, variance):
    expected_ms = 5 * (1 + load * (1 + variance) / (2 * (1 - load)))
    found = metrics(requests=200 * load, cpuPerRequest=COSTS[cost][0])
    assert found["latency_mean_ms"] == pytest.approx(expected_ms, rel=0.03)


@pytest.mark.sweep
@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("cost", COSTS)
def test_percentiles_are_near_those_of_single_requests(load, cost):
    rng, (written, draw) = np.random.default_rng(1), COSTS[cost]
    arrivals_s = poisson(rng, 200 * load, 0, 5000)
    times_ms = 1000 * response_times_s(arrivals_s, draw(rng, len(arrivals_s)))
    found = metrics(requests=200 * load, cpuPerRequest=written)
    assert found["latency_mean_ms"] == pytest.approx(times_ms.mean(), rel=0.05)
    assert found["latency_p99_ms"] == pytest.approx(np.percentile(times_ms, 99), rel=0.25)


@pytest.mark.sweep
@pytest.mark.parametrize("load", [0.3, 0.6, 0.8])
@pytest.mark.parametrize("limit", [0.1, 0.25, 0.5])
def test_a_limit_below_one_core_is_near_the_quota_of_the_kernel(limit, load):
    rng, rate = np.random.default_rng(1), 200 * limit * load
    arrivals_s = poisson(rng, rate, 0, 40_000 / rate)
    times_ms = 1000 * throttled_response_times_s(arrivals_s, rng.exponential(0.005, len(arrivals_s)), limit)
    found = metrics(requests=rate, cpu=limit)
    assert found["latency_mean_ms"] == pytest.approx(times_ms.mean(), rel=0.35)
    assert found["latency_p99_ms"] == pytest.approx(np.percentile(times_ms, 99), rel=0.35)
    assert 0.5 < found["latency_p50_ms"] / np.median(times_ms) < 2


@pytest.mark.sweep
@pytest.mark.parametrize("cost_ms", [1, 80])
def test_single_requests_follow_the_quota_of_the_kernel(cost_ms, tmp_path):
    arrivals_s = poisson(np.random.default_rng(1), 200 / cost_ms, 0, 30 * cost_ms)
    costs_s = np.full(len(arrivals_s), cost_ms / 1000)
    np.savetxt(tmp_path / "log", arrivals_s, "%.6f")
    log = {"trace": str(tmp_path / "log"), "columns": {"time": 1}}
    found = simulated(
        with_service(None, f"{30 * cost_ms}s", requests=log, cpu=0.25, cpuPerRequest=f"{cost_ms}ms", engine="requests")
    ).metrics
    # The periods of a pod begin at a random offset.
    by_offset = (1000 * throttled_response_times_s(arrivals_s + ms / 1000, costs_s, 0.25) for ms in range(0, 100, 4))
    possible = [pytest.approx([each.mean(), *np.percentile(each, [50, 99])], rel=0.05) for each in by_offset]
    assert [found[f"latency_{name}_ms"] for name in ("mean", "p50", "p99")] in possible


def test_a_pod_with_several_cores_is_near_an_m_m_c_queue():
    rng, free_s, times_s = np.random.default_rng(1), [0.0] * 4, []
    arrivals_s = poisson(rng, 640, 0, 300)
    for arrival_s, cost_s in zip(arrivals_s.tolist(), rng.exponential(0.005, len(arrivals_s)).tolist(), strict=True):
        heapq.heapreplace(free_s, end_s := max(arrival_s, free_s[0]) + cost_s)
        times_s.append(end_s - arrival_s)
    found = metrics(requests=640, cpu=4)
    assert found["latency_mean_ms"] == pytest.approx(1000 * np.mean(times_s), rel=0.05)
    assert found["latency_p99_ms"] == pytest.approx(1000 * np.percentile(times_s, 99), rel=0.1)


def test_an_overload_builds_a_linear_backlog_which_then_drains():
    rows = by_formulas(with_service(requests={"steps": {"0s": 120, "1m": 60}}, timeout="1m", duration="2m")).requests
    assert rows["backlog"] == pytest.approx([300, 600, 900, 1200, 600, 0, 0, 0], abs=1e-6)
    assert rows["cpu_used"] == pytest.approx([0.5] * 6 + [0.3] * 2)


@pytest.mark.unsampled
def test_the_latency_of_an_overload_is_that_of_single_requests():
    rng, times_s = np.random.default_rng(1), []
    for _ in range(40):
        arrivals_s = np.concatenate([poisson(rng, 120, 0, 60), poisson(rng, 60, 60, 300)])
        times_s.append(throttled_response_times_s(arrivals_s, rng.exponential(0.005, len(arrivals_s)), 0.5))
    times_ms = 1000 * np.concatenate(times_s)
    found = metrics(requests={"steps": {"0s": 120, "1m": 60}}, timeout="1m", duration="5m", slo="1s", cpu=0.5)
    assert found["latency_mean_ms"] == pytest.approx(times_ms.mean(), rel=0.05)
    assert found["latency_p95_ms"] == pytest.approx(np.percentile(times_ms, 95), rel=0.05)
    assert found["late_percent"] == pytest.approx(100 * (times_ms > 1000).mean(), rel=0.05)


def test_requests_beyond_the_timeout_fail():
    run = by_formulas(with_service(requests=125, timeout="2s", cpu=1, cpuPerRequest={"exponential": "10ms"}))
    assert run.metrics["unfinished_requests"] == pytest.approx(250)
    assert run.metrics["failed_percent"] == pytest.approx(100 * (25 * 600 - 250) / (125 * 600 - 250))
    assert run.requests["latency_mean_ms"][-1] == pytest.approx(2010)
    assert run.requests["latency_p99_ms"][-1] == pytest.approx(2000 + 10 * math.log(100), abs=2)
