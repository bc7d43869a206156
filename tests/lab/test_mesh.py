"""Load balancers for each caller, which learn from the results of their calls."""

import re
from collections import Counter
from random import Random

import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from kajitori.lab.output.report import report_html
from tests.support.lab import graph, simulated

PODS = [lab.Endpoint(name, "node", "") for name in "abcd"]


def mesh(balance, duration="10s", call=None, callers=2, **db):
    web = {"requests": 60, "replicas": callers, "cpuPerRequest": "1us", "calls": [{"service": "db", **(call or {})}]}
    return graph(duration, web=web, db={"cpuPerRequest": "1ms", "replicas": 4, "balance": balance, **db})


def degraded(**effect):
    return [{"at": "0s", "degrade": "db", **effect}]


@pytest.mark.parametrize(("scope", "instances"), [("shared", 1), ("caller", 3)])
@pytest.mark.parametrize("is_instance", [False, True])
def test_an_instance_knows_exactly_the_requests_of_its_callers(scope, instances, is_instance):
    class Counting(lab.RandomChoice):
        def __init__(self):
            self.open, self.callers = Counter(), set()

        def choose(self, pods, caller):
            assert [pod.active for pod in pods] == [self.open[pod] for pod in pods[:]]
            used.add(self)
            self.callers.add(caller.name)
            self.open[pod := super().choose(pods, caller)] += 1
            return pod

        def on_result(self, result):
            assert result.latency_s == pytest.approx(self.now_s - result.sent_s) and result.latency_s > 0.1
            assert result.pod.latency_s == pytest.approx(result.latency_s)
            self.open[result.pod] -= 1

    used = set()
    simulated(mesh({"use": Counting() if is_instance else Counting, "scope": scope}, "2s", callers=3, wait="100ms"))
    assert [len(each.callers) for each in used] == [3 // instances] * instances


def test_each_attempt_is_reported_once_also_after_its_timeout():
    class Listening(lab.RandomChoice):
        default_scope = "caller"

        def on_result(self, result):
            results[result.operation, result.is_served, result.is_timeout] += 1

    results = Counter()
    operations = {"good": {}, "bad": {"errorRate": 1}, "slow": {"wait": "200ms"}}
    experiment = mesh(Listening, "3s", {"timeout": "100ms", "retries": 1}, operations=operations)
    experiment["workload"][0]["requests"] = {"steps": {"0s": 30, "2s": 0}}
    good, bad, slow = simulated(experiment).operations["requests"]
    assert results == {("good", True, False): good, ("bad", False, False): bad, ("slow", False, True): slow}


def test_a_class_can_forbid_retries():
    class Once(lab.Balancer):
        def admit_attempt(self, attempt):
            return attempt < 2

    run = simulated(mesh([Once, "random"], "1s", {"retries": 5}, errorRate=1))
    assert run.calls["retries"][1] == pytest.approx(run.calls["calls"][1], abs=1) and run.calls["rejected"][1] == 0


def test_callers_do_not_all_begin_with_the_same_pod():
    web = {"users": 100, "thinkTime": "10s", "replicas": 4, "balance": {"use": "roundrobin", "scope": "caller"}}
    assert simulated(graph("10s", web=web)).services["busiest_pod_percent"] < 40


def test_ewma_avoids_a_slow_pod_that_least_request_does_not_notice():
    ewma, least = (
        simulated(mesh({"use": rule, "scope": "caller"}, callers=4), events=degraded(wait="50ms")).metrics
        for rule in ("ewma", "leastrequest")
    )
    assert ewma["latency_mean_ms"] < 4 < 8 < least["latency_mean_ms"]


def test_each_caller_ejects_a_failing_pod_by_itself():
    run = simulated(mesh(["ejection", "roundrobin"]), events=degraded(errorRate=1))
    assert run.metrics["failed_percent"] / 100 * run.metrics["requests"] == pytest.approx(2 * 5, abs=0.1)


@pytest.mark.parametrize("per", ["request", "connection"])
def test_an_open_breaker_spares_the_service_and_closes_when_it_has_recovered(per):
    events = degraded(errorRate=1, pods=4, **{"for": "22s"})
    run = simulated(mesh({"use": "circuitbreaker", "per": per}, "45s"), events=events)
    assert run.requests["client_failed_percent"][[0, -2]].tolist() == [100, 0]
    assert run.requests["requests_per_second"][1] * 15 == 2 * (20 + 2)
    assert run.calls["rejected"][1] == run.calls["calls"][1] - run.services["requests"][1]


def tell(balancer, now_s, pod=PODS[0], latency_s=0.0, *, is_served):
    balancer.now_s = now_s
    balancer.on_result(lab.CallResult(pod, "", now_s - latency_s, latency_s, is_served, False))


def admits(balancer, now_s):
    balancer.now_s = now_s
    return balancer.admit_attempt(0)


def test_only_a_trial_closes_a_breaker():
    breaker = lab.CircuitBreaker(window=4, open_s=5)
    for is_served in (True, False, True):
        tell(breaker, 1, is_served=is_served)
    assert admits(breaker, 1)
    tell(breaker, 2, is_served=False)
    tell(breaker, 3, latency_s=2, is_served=True)
    assert [admits(breaker, now_s) for now_s in (3, 7, 8, 12)] == [False, True, False, True]
    tell(breaker, 12.1, is_served=True)
    assert admits(breaker, 12.2) and admits(breaker, 12.2)


@pytest.mark.parametrize(("max_share", "left"), [(0.2, "abcd"), (0.5, "cd"), (1, "d")])
def test_ejection_is_bounded_in_number_and_time(max_share, left):
    ejection = lab.OutlierEjection(failures=2, max_share=max_share)
    for pod in PODS * 2:
        tell(ejection, 1, pod, is_served=False)
    assert "".join(pod.name for pod in ejection.admit_pods(PODS)) == left
    ejection.now_s = 31
    assert ejection.admit_pods(PODS) == PODS


def test_a_success_ends_a_row_of_failures():
    ejection = lab.OutlierEjection(failures=2)
    for is_served in (False, True, False):
        tell(ejection, 1, is_served=is_served)
    assert ejection.admit_pods(PODS) == PODS


def test_ewma_tries_a_slow_pod_again():
    ewma, (slow, fast) = lab.Ewma(decay_s=1), PODS[:2]
    ewma.random = Random(1)
    tell(ewma, 0, slow, 1.0, is_served=True)
    chosen = []
    for now_s in (0, 4, 5):
        tell(ewma, now_s, fast, 0.01, is_served=True)
        chosen.append(ewma.choose([slow, fast], None))
    assert chosen == [fast, fast, slow]


def test_the_report_names_the_scope():
    policies = ["fixed", {"name": "mesh", "balance": ["ejection", "leastrequest"]}]
    report = report_html(lab.load(mesh("leastrequest"), policies=policies), [], [], [])
    assert "leastrequest, shared by all callers (db); random, shared by all callers (web)" in report
    assert "<dt>Balancing with mesh</dt><dd>ejection + leastrequest, one for each caller</dd>" in report


@pytest.mark.parametrize(
    ("method", "function", "message"),
    [
        ("admit_attempt", lambda self, attempt: None, "return True or False"),
        ("admit_pods", lambda self, pods: [], "at least one of `pods`"),
        ("admit_pods", lambda self, pods: PODS, "at least one of `pods`"),
        ("choose", lambda self, pods, caller: caller, "return one of `pods`"),
        ("on_result", lambda self, result: 1 / 0, "ZeroDivisionError"),
    ],
)
def test_a_mistake_in_a_class_fails_the_run(method, function, message):
    wrong = type("Wrong", (lab.RandomChoice,), {method: function, "default_scope": "caller"})
    with pytest.raises(RunFailed, match=f'balancer "Wrong".*{message}'):
        simulated(mesh(wrong, "1s"))


@pytest.mark.parametrize(
    ("balance", "message"),
    [
        ({"scope": "pod"}, "one of shared, caller"),
        ([], "from 1 to 10 rules"),
        (["ewma", "ejection"], "use[0].use: only the last rule chooses"),
        (["random", "ejection"], "only the last rule chooses"),
        ({"use": ["ejection", "ewma"], "args": {"failures": 1}}, "each rule has its own"),
        ({"use": "ewma", "args": {"decay_s": "10s"}}, "without a unit"),
        ([{"use": "circuitbreaker", "args": {"failure_share": 50}}], "at most 1"),
        ({"use": "ejection", "args": {"failures": 0}}, "a whole number"),
    ],
)
def test_a_mistake_is_rejected_before_the_run(balance, message):
    with pytest.raises(lab.BadConfiguration, match=re.escape(message)):
        lab.load(mesh(balance))


def test_a_circuit_breaker_that_rejects_calls_is_reported():
    [warning] = simulated(mesh("circuitbreaker"), events=degraded(errorRate=1, pods=4)).warnings
    assert "calls to db without trying a pod" in warning and "`ejection`" in warning
    assert not simulated(mesh("circuitbreaker")).warnings


def test_the_table_by_service_shows_the_bottleneck_and_failed_optional_calls():
    calls = ["db", {"service": "ads", "optional": True, "timeout": "10ms", "retries": 1}]
    web = {"requests": 20, "cpuLimit": "none", "calls": calls}
    db = {"cpu": "100m", "cpuLimit": "250m", "replicas": 2, "cpuPerRequest": "20ms"}
    results = lab.run(graph("1m", web=web, db=db, ads={"wait": "1s"}) | {"policies": ["fixed"]}, progress=False)
    web, db, ads = (line.split()[2:] for line in repr(results).splitlines()[-3:])
    assert (web[1], web[3], db[3], ads[3]) == ("-", "0.00", "0.00", "100.00")
    assert float(db[1]) == pytest.approx(100 * int(db[0]) * 0.02 / (60 * 0.5), rel=0.02)
    assert float(db[2]) > 10 * float(ads[2])
    assert int(ads[0]) == pytest.approx(2 * int(web[0]), rel=0.02)
    assert "CPU (% of limit)" in results._repr_html_()


def test_the_graphs_of_all_policies_share_a_scale():
    policies = ["fixed", {"name": "twice", "services": {"web": {"calls": ["db", "db"]}}}]
    results = lab.run(mesh("random", wait="100ms") | {"policies": policies}, progress=False)
    once, twice = (
        max(shape.points[1, 0] - shape.points[0, 0] for shape in figure.drawing.shapes if shape.fill == "#cccccc")
        for figure in results.figures()
        if figure.name.startswith("graph")
    )
    assert twice == pytest.approx(2 * once, rel=0.01)
