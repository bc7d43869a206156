"""Operations, optional calls, threads, degraded pods and the CPU usage of a start."""

import re
from pathlib import Path

import pytest

from kajitori import lab
from kajitori.lab.inputs.traffic import reached
from tests.support.lab import graph, hpa, simulated

ONE_USER = {"users": 1, "thinkTime": "100ms", "cpuPerRequest": "1ms"}
SHOP = {
    "web": {
        "requests": 50,
        "cpuPerRequest": "1us",
        "operations": {
            "browse": {"weight": 3, "wait": "5ms", "calls": ["db/read"]},
            "buy": {"cpuPerRequest": "20ms", "calls": [{"service": "db/write", "count": 2}]},
        },
    },
    "db": {"cpuPerRequest": "1ms", "wait": "2ms", "operations": {"read": {}, "write": {"wait": "10ms"}}},
}


def shop(duration="10s"):
    return graph(duration, **{name: fields | {"cpu": 8} for name, fields in SHOP.items()})


def test_each_operation_has_its_own_cost_calls_and_results():
    run = simulated(shop())
    found = run.operations
    assert found["operation"].tolist() == ["browse", "buy", "read", "write"]
    assert found["latency_mean_ms"] == pytest.approx([8, 42, 3, 11], abs=0.01)
    assert [found[part][1] for part in ("cpu_ms", "wait_ms", "calls_ms")] == pytest.approx([20, 0, 22], abs=0.01)
    browse, buy, read, write = found["requests"]
    assert browse / buy == pytest.approx(3, rel=0.25) and [read, write] == pytest.approx([browse, 2 * buy], abs=4)
    assert found["client_requests"].tolist() == [browse, buy, 0, 0] and run.metrics["requests"] == browse + buy


def test_all_policies_get_the_same_mix_and_may_change_the_calls_of_an_operation(tmp_path):
    policies = ["fixed", {"name": "cached", "services": {"web": {"operations": {"browse": {"calls": []}}}}}]
    results = lab.run(shop("3s"), policies=policies, report={"figures": ["graph"]}, out=tmp_path, progress=False)
    fixed, cached = (results.operations(name, 1) for name in ("fixed", "cached"))
    assert fixed["client_requests"].tolist() == cached["client_requests"].tolist()
    assert cached["latency_mean_ms"][:2] == pytest.approx([5, 42], abs=0.01)
    assert re.search(r"cached +web/browse +[\d.]+ +5\.0", repr(results)) and "db/read" not in repr(results)
    assert (tmp_path / "operations/cached-1.csv").read_text().startswith("service,operation,requests,")


def test_a_call_without_an_operation_gets_the_mix_and_a_retry_repeats_its_operation():
    db = {"operations": {"good": {}, "bad": {"errorRate": 1}, "rare": {"weight": 0}}}
    run = simulated(graph("10s", web={**ONE_USER, "calls": [{"service": "db", "retries": 2}]}, db=db))
    good, bad, rare = run.operations["requests"]
    assert good == pytest.approx(bad / 3, rel=0.4) and rare == 0
    assert run.metrics["failed_percent"] == pytest.approx(100 * bad / (3 * good + bad), abs=1)


def test_the_expected_load_follows_the_operations():
    experiment = lab.load(shop())
    assert reached(experiment.policies[0].traffic(experiment.services), {"web": 4}) == {"db": 3 + 2, "web": 4}


def test_the_capacity_follows_the_mix_that_a_service_gets():
    class Watching(lab.Autoscaler):
        def decide(self, service):
            capacities.append(service.capacity)

    capacities = []
    db = {"operations": {"read": {"cpuPerRequest": "2ms"}, "write": {"cpuPerRequest": "50ms"}}}
    simulated(graph("16s", web={**ONE_USER, "calls": ["db/read"]}, db=db), policies=[Watching])
    assert capacities == pytest.approx([1000, 500])


@pytest.mark.parametrize(("concurrency", "rate"), [(None, 100), (1, 10)])
def test_a_wait_needs_no_cpu_but_keeps_its_place_in_the_pod(concurrency, rate):
    web = {"users": 10, "thinkTime": "1ms", "cpuPerRequest": "1us", "wait": "100ms", "concurrency": concurrency}
    run = simulated(graph("3s", web=web))
    assert run.metrics["requests"] - 10 == pytest.approx(3 * rate, rel=0.1) and run.requests["cpu_used"] < 0.001


@pytest.mark.parametrize(("optional", "failed_percent"), [(False, 100), (True, 0)])
@pytest.mark.parametrize("ads", [{"errorRate": 1}, {"wait": "1s"}, {"replicas": 0}])
def test_a_request_goes_on_after_an_optional_call_has_failed(ads, optional, failed_percent):
    calls = [{"service": "ads", "timeout": "50ms", "optional": optional}, "db"]
    run = simulated(graph("1s", web={**ONE_USER, "calls": calls}, ads=ads, db={}))
    assert run.calls["failed_percent"][:2].tolist() == [failed_percent, 100]
    assert bool(run.services["requests"][2]) == optional


@pytest.mark.parametrize(("threads", "least_ms", "most_ms"), [(None, 159.9, 160.1), (8, 20, 120)])
def test_parallel_calls_finish_together_with_enough_threads(threads, least_ms, most_ms):
    """Eight threads use the quota of one core in 12.5 ms, and then stand still until the period ends."""
    web = {"users": 1, "thinkTime": "1013ms", "cpuPerRequest": "1us", "calls": [{"parallel": ["db"] * 8}]}
    run = simulated(graph("20s", web=web, db={"cpuPerRequest": "20ms", "threads": threads}))
    assert least_ms < run.metrics["latency_mean_ms"] < most_ms


def test_a_limit_of_whole_cores_throttles_a_pod_with_more_threads():
    def cpu_ms(**db):
        web = {"users": 1, "thinkTime": "1013ms", "cpuPerRequest": "1us", "calls": [{"parallel": ["db"] * 8}]}
        return simulated(graph("20s", web=web, db={"cpuPerRequest": "20ms", **db})).services["cpu_ms"][1]

    assert [cpu_ms(), cpu_ms(threads=8, cpuLimit="none")] == pytest.approx([20, 20]) and cpu_ms(threads=8) > 40


@pytest.mark.parametrize("mode", ["fast", "full"])
def test_a_degradation_affects_only_its_pods_and_its_time(mode):
    events = [
        {"at": "15s", "for": "15s", "degrade": "web", "cpuFactor": 11, "wait": "20ms"},
        {"at": "15s", "for": "30s", "degrade": "web", "errorRate": 1},
    ]
    web = {**ONE_USER, "replicas": 4, "balance": "roundrobin"}
    rows = simulated(graph("1m", web=web), events=events, mode=mode).requests
    assert rows["latency_mean_ms"] == pytest.approx([1, (31 + 1 + 1) / 3, 1, 1], abs=0.4)
    assert rows["failed_percent"] == pytest.approx([0, 25, 25, 0], abs=1)


def test_a_degradation_of_pods_that_do_not_exist_is_reported():
    run = simulated(graph("2s", web=ONE_USER), events=[{"at": "1s", "degrade": "web", "pods": 3, "errorRate": 1}])
    assert run.warnings[0].startswith("events[0]: web had 1 ready pods at 1 s")


class Three(lab.Autoscaler):
    def decide(self, service):
        return 3


@pytest.mark.parametrize(("engine", "mode"), [("requests", "fast"), ("formulas", "fast"), ("formulas", "full")])
def test_only_later_pods_use_cpu_to_start_and_no_more_than_their_limit(engine, mode):
    experiment = graph("1m", web={"requests": 0, "startup": {"cpu": 2, "for": "18s"}})
    run = simulated(experiment, policies=[Three], engine=engine, mode=mode)
    assert run.requests["cpu_used"] == pytest.approx([0, 2, 2 * 3 / 15, 0])


def test_an_hpa_overshoots_on_the_cpu_usage_of_a_start():
    def most_pods(startup):
        experiment = graph("3m", web={"requests": 140, "startup": startup})
        run = simulated(experiment, engine="formulas", policies=[{"name": "hpa", "autoscaler": hpa()}])
        return run.requests["pods"].max()

    assert most_pods(None) == 2 and most_pods({"cpu": "800m", "for": "1m"}) >= 5


@pytest.mark.parametrize(
    ("web", "more", "message"),
    [
        ({"operations": ["a"]}, {}, "must be a mapping with 1 to 100"),
        ({"operations": {"a/b": {}}}, {}, "a name is a text"),
        ({"operations": {"a": {"slo": "1s"}}}, {}, "operations.a.slo: unknown field"),
        ({"operations": {"a": {"weight": 0}}}, {}, "all have the `weight` 0"),
        ({"operations": {"a": {"weight": "9%"}}}, {}, "operations.a.weight"),
        ({"operations": {"a": {"cpuPerRequest": "0s"}}}, {}, "from 1us to 1h"),
        ({"operations": {"a": {}}, "calls": ["db"]}, {}, "each operation has its own"),
        ({"operations": {"a": {}, "b": {"calls": ["web/a"]}}}, {}, "operations.b.calls: web -> web is a cycle"),
        ({"operations": {"a": {"calls": [{"service": "db", "count": 1000}, "db"]}}}, {}, "1,001 calls"),
        ({"calls": ["db/raed"]}, {}, "db has no operation 'raed': it has read"),
        ({"calls": [{"service": "db", "optional": "yes"}]}, {}, "true or false"),
        ({"errorRate": 5}, {}, "from 0 to 1"),
        ({"wait": "soon"}, {}, "workload[0].wait"),
        ({"threads": 0}, {}, "from 1 to 1000"),
        ({"startup": {"cpu": 1}}, {}, "such as {cpu: 500m, for: 1m}"),
        ({}, {"events": [{"at": "1s", "degrade": "web"}]}, "has no effect"),
        ({}, {"events": [{"at": "1s", "degrade": "bd", "wait": "1s"}]}, "must be a service"),
        ({}, {"events": [{"at": "1h", "degrade": "db", "wait": "1s"}]}, "the end of the run"),
        ({}, {"events": [{"at": "1s", "degrade": "db", "cpuFactor": 0}]}, "from 1 to 1000"),
        ({}, {"policies": [{"name": "a", "services": {"web": {"operations": {"a": {}}}}}]}, "this service has none"),
        ({}, {"policies": [{"name": "a", "services": {"db": {"calls": []}}}]}, "each operation has its own"),
    ],
)
def test_a_mistake_is_rejected_before_the_run(web, more, message):
    experiment = graph("1m", web={"requests": 1} | web, db={"requests": 1, "operations": {"read": {}}})
    with pytest.raises(lab.BadConfiguration, match=re.escape(message)):
        lab.load(experiment | more)


@pytest.mark.parametrize(
    ("setting", "message"), [({"engine": "formulas"}, "the formulas cannot model"), ({"mode": "real"}, "real mode")]
)
@pytest.mark.parametrize(
    ("web", "events"),
    [
        ({"operations": {"a": {}}}, []),
        ({"wait": "1ms"}, []),
        ({"errorRate": 0.1}, []),
        ({"threads": 2}, []),
        ({"calls": [{"service": "db", "optional": True}]}, []),
        ({"balance": "circuitbreaker"}, []),
        ({}, [{"at": "1s", "degrade": "web", "wait": "1s"}]),
    ],
)
def test_what_only_simulated_requests_implement_is_rejected_elsewhere(web, events, setting, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        lab.load(graph("1m", web={"requests": 1} | web, db={"requests": 1}), events=events, **setting)


def test_the_real_mode_rejects_the_usage_of_a_start():
    with pytest.raises(lab.BadConfiguration, match="startup: is not possible in the real mode"):
        lab.load(graph("1m", web={"requests": 1, "startup": {"cpu": 1, "for": "1s"}}), mode="real")


def test_online_boutique_serves_its_pages_without_ads():
    path = Path(__file__).parents[2] / "examples/lab/online-boutique.yaml"
    run = simulated(path, duration="30s", events=[{"at": "0s", "degrade": "adservice", "errorRate": 1}])
    failed = dict(zip(run.services["service"], run.services["failed_percent"], strict=True))
    assert len(failed) == 11 and (failed["adservice"], failed["frontend"]) == (100, 0)
