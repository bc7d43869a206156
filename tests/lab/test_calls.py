"""Calls between services, load balancing, limits and users."""

import re
import tracemalloc
from pathlib import Path

import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from kajitori.sim.demand.requests import engine
from tests.support.lab import graph, hpa, simulated

pytestmark = pytest.mark.sweep

ONE_USER = {"users": 1, "thinkTime": "1s", "cpuPerRequest": "1ms"}
TEN_MS = {"cpuPerRequest": "10ms"}
MODES = pytest.mark.parametrize("mode", ["fast", "full"])


@pytest.mark.parametrize(
    ("calls", "expected_ms"),
    [
        (["a", "b"], 21),
        ([{"parallel": ["a", "b"]}], 11),
        ([{"parallel": ["a", "a"]}], 21),
        ([{"service": "a", "count": 3}, {"service": "b", "probability": 0}], 31),
    ],
)
def test_stages_add_up_and_parallel_calls_overlap(calls, expected_ms):
    run = simulated(graph("5s", web={**ONE_USER, "calls": calls}, a=TEN_MS, b={**TEN_MS, "requests": 0}))
    assert run.metrics["latency_mean_ms"] == pytest.approx(expected_ms) and run.metrics["requests"] == 5
    assert [run.services[each][0] for each in ("queue_ms", "cpu_ms", "calls_ms")] == pytest.approx(
        [0, 1, expected_ms - 1]
    )


@pytest.mark.sweep
@MODES
@pytest.mark.parametrize(
    ("nodes", "expected_ms"),
    [({"cpu": 2}, 11), ({"cpu": 1, "count": 2}, 13), ({"cpu": 1, "count": 2, "zones": ["a", "b"]}, 21)],
)
def test_a_call_between_nodes_or_zones_takes_longer(nodes, expected_ms, mode):
    experiment = graph("3s", web={**ONE_USER, "calls": ["db"]}, db=TEN_MS)
    run = simulated(experiment, nodes=[nodes], network={"acrossNodes": "1ms", "acrossZones": "5ms"}, mode=mode)
    assert run.metrics["latency_mean_ms"] == pytest.approx(expected_ms)


def test_a_callee_works_for_attempts_that_were_given_up_and_later_stages_are_skipped():
    call = {"service": "a", "timeout": "5ms", "retries": 2}
    run = simulated(graph("5s", web={**ONE_USER, "calls": [call, "b"]}, a=TEN_MS, b={}))
    assert run.services["requests"].tolist() == [5, 15, 0] and run.metrics["failed_percent"] == 100
    assert run.services["cpu_used_hours"][1] * 3600 == pytest.approx(0.15)
    assert (run.calls["timeouts"].tolist(), run.metrics["retries"]) == ([0, 15, 0], 10)


def test_a_budget_bounds_the_retries():
    found = simulated(graph("10s", web={"requests": 100, "replicas": 0, "client": {"retries": 3, "retryBudget": 0.1}}))
    assert found.metrics["retries"] == pytest.approx(10 + 0.1 * found.metrics["requests"], abs=1.5)


def test_the_backoff_doubles():
    run = simulated(
        graph("80s", web={**ONE_USER, "users": 50, "replicas": 0, "client": {"retries": 3, "backoff": "1s"}})
    )
    assert run.metrics["requests"] == pytest.approx(50 * 80 / (1 + 1 + 2 + 4), rel=0.07)


def test_a_request_keeps_its_place_in_the_pod_while_it_calls():
    web = {"requests": 300, "cpuPerRequest": "1us", "concurrency": 2, "queueLimit": 0, "calls": ["db"]}
    erlang_loss = 4.5 / (1 + 3 + 4.5)
    found = simulated(graph("20s", web=web, db={**TEN_MS, "cpu": 8})).metrics
    assert found["failed_percent"] == pytest.approx(100 * erlang_loss, rel=0.05)


def test_users_come_and_go():
    run = simulated(graph("45s", web={**ONE_USER, "users": {"steps": {"0s": 10, "15s": 30, "30s": 0}}}))
    assert run.requests["requests_per_second"] == pytest.approx([10, 30, 0], rel=0.02)


class Four(lab.Autoscaler):
    def decide(self, service):
        return 4


@pytest.mark.parametrize(
    ("balance", "idle"),
    [({}, 0), ({"per": "connection", "connections": 8}, 3), ({"per": "connection", "maxAge": "1s"}, 0)],
)
def test_kept_connections_do_not_find_new_pods(balance, idle):
    policy = {
        "name": "up",
        "autoscaler": {"use": Four, "services": ["db"]},
        "balance": {"use": "roundrobin", **balance},
    }
    run = simulated(graph("30s", web={"requests": 20, "calls": ["db"]}, db={}), policies=[policy])
    assert run.requests["idle_pods"][-1] == idle
    assert run.requests["busiest_pod_percent"][-1] == pytest.approx(100 if idle else 25, abs=10)


def test_a_rollout_moves_kept_connections_without_a_failure():
    experiment = graph("20s", web={"requests": 90, "calls": ["db"]}, db={**TEN_MS, "balance": {"per": "connection"}})
    events = [{"at": "5s", "rollout": "db"}, {"at": "9s", "rollout": "web"}]
    found = simulated(experiment, mode="full", events=events).metrics
    assert (found["pods"], found["failed_percent"]) == (4, 0)


class Nearby(lab.Balancer):
    def choose(self, pods, caller):
        return self.random.choice([pod for pod in pods if caller and pod.zone == caller.zone] or pods)


class Wrong(lab.Balancer):
    def choose(self, pods, caller):
        return 0


def test_a_class_chooses_the_pod():
    experiment = graph("20s", web={**ONE_USER, "calls": ["db"]}, db={**TEN_MS, "replicas": 2})
    experiment["nodes"] = [{"count": 2, "cpu": 4, "zones": ["a", "b"]}]
    near, anywhere = (
        simulated(experiment, policies=[{"name": "random", "balance": each}]) for each in (Nearby, "random")
    )
    assert near.metrics["latency_mean_ms"] == pytest.approx(11) and anywhere.metrics["latency_mean_ms"] > 11.4
    assert not anywhere.warnings


@MODES
def test_a_wrong_choice_fails_the_run(mode):
    policy = {"name": "wrong", "balance": Wrong, "autoscaler": hpa()}
    with pytest.raises(RunFailed, match=r'balancer "Wrong".*return one of `pods`'):
        simulated(graph("1m", web={"requests": 5}), policies=[policy], mode=mode)


@MODES
def test_an_hpa_follows_the_calls(mode):
    policy = {"name": "hpa", "autoscaler": {"use": hpa(), "services": "all"}}
    experiment = graph("45s", web={"requests": 40, "calls": [{"service": "db", "count": 2}]}, db=TEN_MS)
    assert simulated(experiment, policies=[policy], mode=mode).requests["pods"][-2:].tolist() == [1, 2]


def test_an_autoscaler_sees_all_services_as_they_were_before_any_decision():
    seen = []

    class Watching(lab.Autoscaler):
        def decide(self, service):
            web, db = service.services.values()
            seen.append(
                [web.replicas, db.rate / web.rate, web.calls["db"] / db.rate, web.failed, web.end_to_end.failed]
            )
            return 2

    web = {**ONE_USER, "calls": ["db", "db"], "client": {"timeout": "5ms"}}
    simulated(graph("20s", web=web, db=TEN_MS), policies=[Watching])
    assert seen == [[1, 2, 1, 0, 1]] * 2


def test_all_policies_get_the_same_requests_and_the_report_shows_the_graph(tmp_path):
    policies = ["fixed", {"name": "limited", "services": {"db": {"queueLimit": 0}}}]
    experiment = graph("30s", web={"requests": 30, "calls": ["db"]}, db={})
    fixed, limited = lab.run(experiment, policies=policies, out=tmp_path, progress=False).summary
    assert fixed["requests"] == limited["requests"] and fixed["failed_percent"] == 0 < limited["failed_percent"]
    assert "<dt>Engine</dt><dd>single requests" in (tmp_path / "report.html").read_text()
    assert (tmp_path / "calls/fixed-1.csv").read_text().splitlines()[2].startswith("web,db,")
    is_red = [
        'stroke="#d55e00"' in (tmp_path / f"figures/graph-{name}.svg").read_text() for name in ("fixed", "limited")
    ]
    assert is_red == [False, True]


def test_the_memory_follows_the_requests_in_flight():
    class Measuring(lab.Autoscaler):
        def decide(self, service):
            sizes.append(tracemalloc.get_traced_memory()[0])

    sizes = []
    tracemalloc.start()
    try:
        simulated(graph("90s", web={"requests": 100, "client": {"timeout": "1h"}}), policies=[Measuring])
    finally:
        tracemalloc.stop()
    assert sizes[-1] - sizes[1] < 100_000  # 6,000 further requests


def test_too_many_unfinished_requests_end_the_run(monkeypatch):
    monkeypatch.setattr(engine, "UNFINISHED_MAX", 100)
    with pytest.raises(RunFailed, match="web has over 100 unfinished requests"):
        simulated(graph("1m", web={"requests": 300}))


@pytest.mark.parametrize(
    ("web", "db", "message"),
    [
        ({}, {"calls": ["web"]}, "web -> db -> web is a cycle"),
        ({"calls": ["bd"]}, {}, "must be one of web, db"),
        ({"calls": "db"}, {}, "must be a list"),
        ({"calls": []}, {}, "or a service that calls it"),
        ({"calls": [{"service": "db", "count": 1000}, "db"]}, {}, "1,001 calls"),
        ({"calls": [{"service": "db", "count": 1000, "retries": 10}], "client": {"retries": 10}}, {}, "all retries"),
        ({"calls": [{"service": "db", "probability": 50}]}, {}, "from 0 to 1"),
        ({"calls": [{"service": "db", "backoff": "1s"}]}, {}, "without `retries`"),
        ({}, {"client": {"retries": 1}}, "set this in the calls"),
        ({}, {"balance": "best"}, "random, roundrobin, leastrequest"),
        ({}, {"balance": {"maxAge": "1s"}}, "add `per: connection`"),
        ({"thinkTime": "1s"}, {}, "only for `users`"),
        ({"users": 1, "thinkTime": "0s"}, {}, "1ms or more"),
        ({"requests": 150_000}, {}, "300,000 requests and calls per second"),
        ({"requests": {"constant": 1, "scale": 1e300}}, {}, "gives values above"),
    ],
)
def test_a_mistake_is_rejected_before_the_run(web, db, message):
    with pytest.raises(lab.BadConfiguration, match=re.escape(message)):
        lab.load(graph("1m", web={"requests": 1, "calls": ["db"]} | web, db=db))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["monolith", "retry-storm", "wakeups"])
def test_the_tutorial_shows_the_output_of_its_experiments(name):
    root = Path(__file__).parents[2]
    results = lab.run(root / f"examples/lab/{name}.yaml", progress=False)
    assert repr(results) in (root / "docs/tutorials/microservices-study.md").read_text()
