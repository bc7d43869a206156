"""The engine of single requests against queueing theory, and against SimPy."""

import math

import numpy as np
import pytest

from tests.support.lab import graph, simulated
from tools.benchmarks.lib import simpy_mesh
from tools.benchmarks.lib.simpy_services import Plain, SimpyModel, as_experiment

pytestmark = pytest.mark.slow
FREE = {"cpuPerRequest": "1us"}


def chain(length, cost):
    services = {f"s{n}": {"cpuPerRequest": cost, "calls": [f"s{n + 1}"]} for n in range(length)}
    services["s0"]["requests"] = 140
    services[f"s{length - 1}"]["calls"] = []
    return services


def balanced(rule):
    return graph("15s", web={"requests": 8000, "replicas": 50, "balance": rule}) | {"window": {"from": "1s"}}


THEORY = {
    "Jackson network": (graph("5m", **chain(3, {"exponential": "5ms"})), 50.0),
    "constant stages, of which only the first has a queue": (graph("1m", **chain(5, "5ms")), 30.8),
    "fork and join": (
        graph("6m", web={**FREE, "requests": 140, "calls": [{"parallel": ["a", "b"]}]}, a={}, b={}),
        23.5,
    ),
    "five parallel calls to one pod": (
        graph("20m", web={**FREE, "requests": 28, "calls": [{"parallel": [{"service": "a", "count": 5}]}]}, a={}),
        60.0,
    ),
    "random": (balanced("random"), 25.0),
    "round robin": (balanced("roundrobin"), 13.7),
    "the better of two": (balanced("leastrequest"), 9.7),
    "mean value analysis": (graph("15m", web={"users": 200}) | {"window": {"from": "10s"}}, 57.5),
}


@pytest.mark.parametrize("name", THEORY)
def test_the_mean_latency_is_that_of_the_theory(name):
    experiment, expected_ms = THEORY[name]
    assert simulated(experiment).metrics["latency_mean_ms"] == pytest.approx(expected_ms, rel=0.05)


def test_the_timeout_bounds_the_wait():
    found = simulated(graph("8m", web={"requests": 180, "timeout": "20ms"})).metrics
    decay = math.exp(-0.1 * 20 / 5)
    assert found["failed_percent"] == pytest.approx(100 * 0.1 * 0.9 * decay / (1 - 0.81 * decay), rel=0.05)
    assert found["latency_p99_ms"] < 20 + 5 * math.log(100)


@pytest.mark.parametrize(
    ("rate", "limit", "recovers"), [(280, None, False), (157, None, False), (143, None, True), (280, 100, True)]
)
def test_a_retry_storm_lasts_if_twice_the_load_exceeds_the_capacity(rate, limit, recovers):
    """The capacity is 300 per second."""
    web = {"requests": rate, "cpuPerRequest": "3333us", "queueLimit": limit, "client": {"timeout": "1s", "retries": 1}}
    experiment = graph("1m" if rate > 200 else "5m", web=web)
    run = simulated(experiment, events=[{"at": "15s", "fail": "node", "for": "10s"}])
    assert run.requests["client_failed_percent"][[0, -1]].tolist() == [0, 0 if recovers else 100]


@pytest.mark.parametrize(
    "services",
    [
        {"web": Plain(4, 2, [["a", "b"], ["b"]]), "a": Plain(8, probability=0.4), "b": Plain(4, 2)},
        {"web": Plain(2, 1, [["a"]]), "a": Plain(9, 1, [["b"]], queue_limit=2), "b": Plain(5, queue_limit=1)},
        {"web": Plain(2, 1, [["a"]]), "a": Plain(10, 2, queue_limit=3, timeout_ms=15, retries=1)},
    ],
    ids=["probabilities", "queue limits", "timeouts and retries"],
)
def test_a_network_equals_its_model_in_simpy(services):
    found, peer = simulated(as_experiment(services, 100, 120)).metrics, SimpyModel(services, 100, 120)
    times_ms = 1000 * np.array(peer.latencies_s["web"])
    assert found["latency_mean_ms"] == pytest.approx(times_ms.mean(), rel=0.05)
    assert found["latency_p95_ms"] == pytest.approx(np.percentile(times_ms, 95), rel=0.05)
    assert found["failed_percent"] == pytest.approx(100 * (1 - len(times_ms) / peer.sent), abs=2)


def assert_latencies_agree(mean_ms, p95_ms, peer):
    times_ms = 1000 * np.array(peer.latencies_s)
    assert [mean_ms, p95_ms] == pytest.approx([times_ms.mean(), np.percentile(times_ms, 95)], rel=0.05)


def exponential(mean_ms):
    return {"cpuPerRequest": {"exponential": f"{mean_ms}ms"}}


def test_two_operations_equal_their_model_in_simpy():
    browse = {"weight": 3, "wait": {"exponential": "5ms"}, "calls": [{"service": "db/read", "optional": True}]}
    web = {"browse": exponential(2) | browse, "buy": exponential(12) | {"calls": ["db/write"]}}
    db = {"errorRate": 0.2, "operations": {"read": exponential(1), "write": exponential(8)}}
    found = simulated(graph("5m", web={"requests": 100, "replicas": 2, "operations": web}, db=db)).operations
    for row, peer in enumerate(simpy_mesh.two_operations(100, 300).values()):
        assert_latencies_agree(found["client_latency_mean_ms"][row], found["client_latency_p95_ms"][row], peer)
        failed_percent = 100 * peer.failed / (peer.failed + len(peer.latencies_s))
        assert found["client_failed_percent"][row] == pytest.approx(failed_percent, abs=1.5)


@pytest.mark.parametrize(("scope", "balancers"), [("shared", 1), ("caller", 20)])
def test_twenty_callers_equal_their_model_in_simpy(scope, balancers):
    db = {**exponential(50), "replicas": 10, "balance": {"use": "leastrequest", "scope": scope}}
    found = simulated(graph("5m", web={**FREE, "requests": 120, "replicas": 20, "calls": ["db"]}, db=db)).metrics
    peer = simpy_mesh.least_request(balancers, 120, 300)
    assert_latencies_agree(found["latency_mean_ms"], found["latency_p95_ms"], peer)


@pytest.mark.parametrize("ejects", [False, True])
def test_a_slow_pod_equals_its_model_in_simpy(ejects):
    ejection = {"use": "ejection", "args": {"failures": 3, "ejection_s": 2, "slow_s": 0.25}}
    db = {**exponential(10), "replicas": 5, "balance": ejection if ejects else "random"}
    experiment = graph("200s", web={**FREE, "requests": 150, "replicas": 4, "calls": ["db"]}, db=db)
    found = simulated(experiment, events=[{"at": "0s", "degrade": "db", "cpuFactor": 1.5, "wait": "300ms"}]).metrics
    peer = simpy_mesh.slow_pod(150, 200, ejects=ejects)
    assert_latencies_agree(found["latency_mean_ms"], found["latency_p95_ms"], peer)
