"""Failure never looks like health: in the tables, in the metrics of an HPA, and for a user's autoscaler."""

import math
import random
import re

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.output.summaries import summary_text
from tests.support.lab import graph, hpa, simulated

TWO_NODES = [{"count": 2, "cpu": 1}]
WEB = {"replicas": 2, "requests": 10, "cpuPerRequest": "1ms", "balance": "roundrobin"}
LOST = {"at": "10s", "fail": "node-1"}


def printed(experiment, run):
    return summary_text([(lab.load(experiment), {run.policy: [run]})])


def test_requests_that_hang_are_violations_in_all_results():
    experiment = graph("30s", web=WEB) | {"nodes": TWO_NODES, "events": [LOST]}
    run = simulated(experiment)
    for table in (run.metrics, run.services, run.calls):
        assert table["unanswered_percent"] == table["violations_percent"] == pytest.approx(100 / 3, abs=3)
    assert run.requests["client_violations_percent"][-1] == pytest.approx(50, abs=2)
    assert "unanswered" in printed(experiment, run) and "had no response" in run.warnings[0]


def test_requests_in_flight_are_no_violations():
    run = simulated(graph("5s", web={"users": 3, "thinkTime": "1ms", "wait": "150ms", "cpuPerRequest": "1ms"}))
    assert run.metrics["unfinished_requests"] > 0 == run.metrics["violations_percent"] and not run.warnings


@pytest.mark.parametrize("limits", [{}, {"queueLimit": 0}, {"timeout": "10ms"}])
def test_a_lost_node_sends_no_error_so_callers_wait_for_their_timeout(limits):
    web = WEB | limits | {"wait": "1s", "client": {"timeout": "5s"}}
    run = simulated(graph("14s", web=web), nodes=TWO_NODES, events=[LOST], window={"from": "10s"})
    assert run.metrics["failed_percent"] == 0 and run.metrics["unanswered_percent"] > 40


@pytest.mark.parametrize(("duration", "unfinished"), [("129s", 1), ("132s", 0)])
def test_a_connection_to_a_lost_node_fails_after_two_minutes(duration, unfinished):
    run = simulated(graph(duration, web={"users": 1, "thinkTime": "1s"}), events=[{"at": "10s", "fail": "node"}])
    assert run.metrics["unfinished_requests"] == unfinished


def test_a_node_that_returns_serves_what_its_limits_allow():
    web = {"requests": {"steps": {"11s": 20, "13s": 0}}, "queueLimit": 5}
    found = simulated(graph("20s", web=web), events=[{"at": "10s", "fail": "node", "for": "5s"}]).metrics
    assert found["requests"] * found["late_percent"] / 100 == pytest.approx(1 + 5)
    assert found["violations_percent"] == 100 and found["unfinished_requests"] == 0


def latency_hpa(kind):
    source = {"metric": {"name": "latency_seconds"}, "target": {"type": "Value", "value": "100m"}}
    if kind == "Object":
        source["describedObject"] = {"apiVersion": "v1", "kind": "Service", "name": "web"}
    return hpa(
        metrics=[{"type": kind, kind.lower(): source}], behavior={"scaleDown": {"stabilizationWindowSeconds": 0}}
    )


@pytest.mark.parametrize(("kind", "mode"), [("Object", "fast"), ("External", "fast"), ("Object", "full")])
def test_an_hpa_on_latency_keeps_its_pods_in_an_outage(kind, mode):
    experiment = graph("45s", web={"requests": 5, "replicas": 3, "errorRate": 1})
    run = simulated(experiment, policies=[{"name": "hpa", "autoscaler": latency_hpa(kind)}], mode=mode)
    assert run.requests["pods"].tolist() == [3, 3, 3] and "metric latency_seconds" in run.warnings[0]


def test_an_hpa_on_latency_removes_idle_pods():
    experiment = graph("30s", web={"requests": 0, "replicas": 3})
    run = simulated(experiment, policies=[{"name": "hpa", "autoscaler": latency_hpa("Object")}])
    assert run.requests["pods"].tolist() == [3, 1]


class Watching(lab.Autoscaler):
    def __init__(self):
        self.seen = []

    def decide(self, service):
        self.seen.append(service.end_to_end)


def generated(rng):
    """A small experiment in which a few things go wrong. More would hide each other."""

    def rarely(unusual, usual):
        return unusual if rng.random() < 0.25 else usual

    web = {"requests": 10, "replicas": rarely(rng.randrange(2), 2), "slo": rarely("1h", "200ms")}
    web |= {"timeout": rarely("1s", "1h"), "cpuPerRequest": rarely("300ms", "5ms")}
    events = [{"at": f"{rng.randrange(25)}s", "fail": "node-1", "for": rarely("7s", "forever")}]
    common = {"nodes": [{"count": 2, "cpu": 2}], "events": rarely([], events)}
    if rarely(True, False):
        return graph("31s", web=web | {"cpuUsage": rng.choice([0, 1])}) | common | {"engine": "formulas"}
    call = {"service": "db", "timeout": rarely("50ms", None), "retries": rarely(2, 0), "optional": rarely(True, False)}
    web["operations"] = {"a": {"calls": [call]}, "b": {"wait": rarely("1m", "0s")}}
    web["client"] = {"timeout": rarely("2s", None), "retries": rarely(1, 0)}
    db = {"replicas": 2, "queueLimit": rarely(0, None), "errorRate": rarely(rng.choice([0.5, 1]), 0)}
    db["balance"] = {"use": rng.choice(["random", "ewma", "circuitbreaker", "ejection"])}
    db["balance"]["per"] = rarely("connection", "request")
    return graph("31s", web=web, db=db) | common


def printed_number(text, title):
    """The cell below a title of the first table, which is aligned to the right; 0 if the table omits the column."""
    titles, _, row = text.splitlines()[:3]
    found = re.search(rf"\b{title}\b", titles)
    return float(row[: found.end()].split()[-1]) if found else 0.0


@pytest.mark.parametrize("seed", range(30))
def test_every_request_is_in_the_output_and_no_metric_is_good_for_lack_of_data(seed):
    """The number of served requests comes from the autoscaler's view, not from the tables."""
    watching = Watching()
    policy = {"name": "watched", "autoscaler": {"use": watching, "services": ["web"], "every": "30s"}}
    experiment = generated(random.Random(seed)) | {"policies": [policy], "window": {"until": "30s"}}
    run = simulated(experiment)
    [state], text = watching.seen, printed(experiment, run)
    sent, served = state.rate * 30, state._totals.served
    in_time = served - float(state._totals.slower_than(np.array([state.slo_s]))[0])

    warned = [re.match(r"(\d+) of \d+ requests had no response", each) for each in run.warnings]
    unfinished = sum(int(each[1]) for each in warned if each)
    late, failed, unanswered = (printed_number(text, title) for title in ("late", "failed", "unanswered"))
    told_as_bad = (sent - unfinished) * (late + failed) / 100 + unfinished
    assert told_as_bad == pytest.approx(sent - in_time, abs=5)  # fewer unfinished requests get no warning
    if state.slo_s < 1:
        assert run.metrics["violations_percent"] == pytest.approx(100 * (1 - in_time / sent), abs=100 * 6 / sent)
        assert state.violations >= (1 - in_time / sent) / 2 - 0.05
        assert unanswered == pytest.approx(run.metrics["unanswered_percent"], abs=0.001)
    if not served:
        assert math.isnan(run.metrics["latency_p99_ms"]) and "latency" not in text
        assert min(state.latency_s, state.percentile_s(50)) > state.slo_s
        assert run.metrics["violations_percent"] != 0
