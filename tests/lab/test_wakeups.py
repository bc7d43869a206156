"""The cost of waking up an idle pod."""

import pytest

from kajitori import lab
from tests.support.lab import graph, hpa, simulated, with_service

SLOW_DB = {"cpuPerRequest": "1us", "wait": "1ms"}
ONE_USER = {"users": 1, "thinkTime": "100ms", "cpuPerRequest": "2ms", "cpuPerWakeup": "500us"}


def of_web(run):
    return {column: values[0] for column, values in run.services.items()}


def cpu_ms_per_request(run):
    web = of_web(run)
    return web["cpu_used_hours"] * 3600_000 / web["requests"]


@pytest.mark.parametrize(
    ("calls", "wakeups", "latency_ms"),
    [
        ([], 1, 2.5),
        ([{"service": "db", "count": 3}], 4, 7.0),
        # The second and third response arrive while the pod wakes up for the first.
        ([{"parallel": [{"service": "db", "count": 3}]}], 2, 4.0),
    ],
)
def test_an_idle_pod_pays_for_the_arrival_and_each_response(calls, wakeups, latency_ms):
    db = {"db": SLOW_DB} if calls else {}
    run = simulated(graph("20s", web=ONE_USER | {"calls": calls}, **db))
    assert of_web(run)["wakeups"] / of_web(run)["requests"] == pytest.approx(wakeups, rel=0.01)
    assert cpu_ms_per_request(run) == pytest.approx(2 + 0.5 * wakeups, rel=0.01)
    assert run.metrics["latency_mean_ms"] == pytest.approx(latency_ms, rel=0.01)
    assert not run.services["wakeups"][1:].any()


def test_the_mean_latency_is_that_of_a_queue_with_setup_times():
    # M/D/1 with a setup time s adds (2s + rate * s²) / (2 + 2 * rate * s) to the wait of 2.5 ms.
    run = simulated(graph("2m", web={"requests": 100, "cpuPerRequest": "5ms", "cpuPerWakeup": "4ms"}))
    assert run.metrics["latency_mean_ms"] == pytest.approx(5 + 2.5 + (8 + 1.6) / 2.8, rel=0.03)
    assert of_web(run)["wakeups"] / of_web(run)["requests"] == pytest.approx(0.5 / 1.4, rel=0.03)


def test_a_saturated_pod_pays_nothing_and_its_responses_wait_in_its_queue():
    web = ONE_USER | {"users": 100, "cpu": "200m", "calls": ["db"]}
    run = simulated(graph("15s", web=web, db=SLOW_DB) | {"window": {"from": "5s"}})
    assert run.metrics["requests"] == pytest.approx(1000, rel=0.03)
    assert of_web(run)["wakeups"] < 20
    assert of_web(run)["calls_ms"] == pytest.approx(1, abs=0.1) and of_web(run)["queue_ms"] > 800


def test_wakeups_use_up_the_quota():
    # 30 ms of CPU time need parts of at least three periods with 10 ms each.
    run = simulated(graph("20s", web=ONE_USER | {"cpu": "100m", "thinkTime": "1s", "cpuPerWakeup": "28ms"}))
    assert 110 < run.metrics["latency_mean_ms"] < 300


@pytest.mark.parametrize(("wakeup", "pods"), [("0s", 1), ("15ms", 2)])
def test_the_hpa_sees_wakeups(wakeup, pods):
    run = simulated(
        with_service(hpa(50), "1m", requests=25, cpuPerRequest="2ms", cpuPerWakeup=wakeup, engine="requests")
    )
    assert run.requests["pods"][-1] == pods


def test_a_request_that_cannot_begin_wakes_the_pod_too():
    web = {"requests": 10, "cpuPerRequest": "1us", "cpuPerWakeup": "1ms", "wait": "1h", "concurrency": 1}
    run = simulated(graph("2m", web=web | {"queueLimit": 0}))
    assert cpu_ms_per_request(run) == pytest.approx(1, rel=0.03)


def test_a_degraded_pod_wakes_up_more_slowly():
    events = [{"at": "0s", "degrade": "web", "cpuFactor": 2}]
    run = simulated(graph("20s", web=ONE_USER | {"calls": ["db"]}, db=SLOW_DB), events=events)
    assert cpu_ms_per_request(run) == pytest.approx(6, rel=0.01)


def test_no_request_is_lost_with_a_node_whose_responses_wait():
    web = {"requests": {"steps": {"0s": 150, "4s": 0}}, "cpu": "200m", "cpuPerWakeup": "1ms", "calls": ["db"]}
    events = [{"at": "3s", "for": "5s", "fail": "node-1"}]
    run = simulated(graph("30s", web=web | {"cpuPerRequest": "2ms"}, db=SLOW_DB), events=events)
    assert run.metrics["failed_percent"] > 0 and not run.services["unfinished_requests"].any()


def test_without_a_cost_the_results_are_unchanged():
    web = {"requests": 50, "cpu": "300m", "calls": ["db"]}
    plain, zero = (simulated(graph("10s", web=web | more, db={})) for more in ({}, {"cpuPerWakeup": "0s"}))
    assert repr(plain.metrics) == repr(zero.metrics) and "wakeups" not in zero.services


@pytest.mark.parametrize(
    ("wakeup", "overrides", "message"),
    [
        ({"exponential": "1ms"}, {}, "cpuPerWakeup: must be a constant time from 0s to 1s"),
        ("2s", {}, "cpuPerWakeup: must be a constant time from 0s to 1s"),
        (200, {}, "cpuPerWakeup: 200: must be a duration with a unit"),
        ("1ms", {"engine": "formulas"}, r"the formulas cannot model workload\[0\].cpuPerWakeup"),
        ("1ms", {"mode": "real"}, "cpuPerWakeup: is not possible in the real mode"),
    ],
)
def test_a_cost_that_cannot_be_simulated_is_rejected(wakeup, overrides, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        lab.load(with_service(requests=10, cpuPerWakeup=wakeup), **overrides)
