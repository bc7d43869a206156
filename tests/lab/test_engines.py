"""The choice of the engine, and what both engines must get right."""

from functools import partial

import pytest

from kajitori import lab
from tests.support.lab import hpa, simulated, with_service

ENGINES = pytest.mark.parametrize("engine", ["formulas", "requests"])
BURST = {"requests": {"steps": {"0s": 200, "10s": 0}}, "cpu": 1, "cpuPerRequest": "10ms", "timeout": "1m"}
"""2,000 requests in 10 s, for pods that serve 100 per second."""


class Deciding(lab.Autoscaler):
    def __init__(self, decision=None):
        self.decision, self.seen = decision, []

    def decide(self, service):
        self.seen.append(service)
        return self.decision


by_default = partial(with_service, engine="auto")


@pytest.mark.parametrize("seeds", ["1", "1-23", "1-300"])
@pytest.mark.parametrize("service", [{"requests": 5}, {"requests": 150}, {"requests": 150, "timeout": "100ms"}])
def test_the_default_is_single_requests_whatever_the_number_of_seeds(service, seeds):
    assert lab.load(by_default(**service), seeds=seeds).engine == "requests"


def test_a_large_experiment_stops_until_the_user_chooses_an_engine():
    large = by_default(requests=500, duration="30d")
    with pytest.raises(
        lab.BadConfiguration, match=r"million single requests: set `engine: requests`.*`engine: formulas`"
    ):
        lab.load(large)
    assert [lab.load(large, engine=each).engine for each in ("requests", "formulas")] == ["requests", "formulas"]


@pytest.mark.parametrize(
    ("service", "engine"), [({"requests": 500, "queueLimit": 1}, "requests"), ({"cpuUsage": "100m"}, "formulas")]
)
def test_a_large_experiment_with_nothing_to_choose_runs(service, engine):
    assert lab.load(by_default(duration="30d", **service), seeds="1-100").engine == engine


@pytest.mark.parametrize(("service", "has_option"), [({}, True), ({"queueLimit": 1}, False)])
def test_too_high_a_rate_is_rejected_and_the_formulas_are_named_if_they_can_help(service, has_option):
    with pytest.raises(lab.BadConfiguration, match="the bound for single requests") as raised:
        lab.load(by_default(requests=300_000, duration="10s", **service))
    assert ("`engine: formulas`" in str(raised.value)) is has_option


def test_all_points_of_a_sweep_have_one_engine_and_count_together():
    points = lab.load(by_default(requests="$rate"), sweep={"rate": [0, 100_000]}).points
    assert [point.engine for point in points] == ["requests", "requests"]
    with pytest.raises(lab.BadConfiguration, match="all runs together"):
        lab.load(by_default(requests="$rate"), sweep={"rate": [90_000, 100_000]})


def test_the_formulas_warn_outside_their_range_and_reject_what_they_lack():
    [warning] = simulated(with_service(requests=5), engine="formulas").warnings
    assert "outside their tested range for web" in warning
    with pytest.raises(lab.BadConfiguration, match=r"cannot model workload\[0\].queueLimit"):
        lab.load(with_service(requests=5, queueLimit=1), engine="formulas")


@ENGINES
def test_requests_that_wait_on_a_lost_node_fail(engine):
    run = simulated(with_service(duration="135s", **BURST), engine=engine, events=[{"at": "11s", "fail": "w"}])
    assert run.metrics["requests"] * (1 - run.metrics["failed_percent"] / 100) == pytest.approx(1100, abs=5)


@pytest.mark.sweep
@ENGINES
@pytest.mark.parametrize("mode", ["fast", "full"])
@pytest.mark.parametrize(("cost", "pod_s", "failed"), [("10ms", 20, 0), ("45ms", 15 + 30, 50)])
def test_a_deleted_pod_works_and_costs_until_it_is_empty_or_its_grace_period_ends(engine, mode, cost, pod_s, failed):
    found = simulated(
        with_service(Deciding(0), "1m", **BURST | {"cpuPerRequest": cost}), engine=engine, mode=mode
    ).metrics
    assert [3600 * found["pod_hours"], 3600 * found["cpu_used_hours"]] == pytest.approx([pod_s, pod_s], abs=1.1)
    assert found["failed_percent"] == pytest.approx(failed, rel=0.05)


@ENGINES
def test_a_resize_speeds_up_the_requests_that_wait(engine):
    service = {"requests": {"steps": {"14s": 180, "15s": 0}}, "cpu": "100m", "cpuPerRequest": "5ms"}
    run = simulated(with_service(Deciding(lab.Scale(cpu_milli=1000)), "30s", **service), engine=engine)
    assert run.metrics["latency_p99_ms"] == pytest.approx(890, rel=0.15)


@ENGINES
def test_an_autoscaler_sees_only_the_requests_that_have_ended(engine):
    scaler = Deciding()
    simulated(with_service(scaler, "20s", requests={"steps": {"13s": 500}}), engine=engine)
    assert scaler.seen[0].percentile_s(95) == pytest.approx(0.95 * 1.6, rel=0.1) and not scaler.seen[0].failed


@pytest.mark.parametrize("mode", ["fast", "full"])
def test_simultaneous_resizes_do_not_overfill_a_node(mode):
    scaler = Deciding(lab.Scale(cpu_milli=2000))
    run = simulated(with_service(scaler, "45s", requests=2000, replicas=4), nodes=[{"cpu": 4}], mode=mode)
    assert run.requests["cpu_requested"].max() == 3.5 and scaler.seen[-1].utilization == pytest.approx(1)


@pytest.mark.sweep
@pytest.mark.parametrize(("engine", "mode"), [("formulas", "fast"), ("formulas", "full"), ("requests", "fast")])
@pytest.mark.parametrize(("interval", "scaled_s"), [("0s", 30), ("1m", 75)])
def test_autoscalers_see_a_load_only_after_a_scrape(engine, mode, interval, scaled_s):
    scaler = Deciding()
    experiment = with_service([hpa(), scaler], "90s", requests={"steps": {"15s": 90}})
    rows = simulated(experiment, engine=engine, mode=mode, scrapeInterval=interval).requests
    assert rows["time_s"][rows["pods"] > 1][0] == scaled_s == next(each.now_s for each in scaler.seen if each.rate)


@ENGINES
def test_a_class_starts_a_service_from_zero(engine):
    run = simulated(with_service(Deciding(1), "30s", requests=20, replicas=0), engine=engine)
    assert run.requests["failed_percent"].tolist() == [100, 0]
    with pytest.raises(lab.BadConfiguration, match="an HPA leaves web at 0 replicas"):
        lab.load(with_service(hpa(), requests=20, replicas=0))


def test_pods_without_limits_share_the_idle_cores_of_their_node():
    """Together they are one M/M/1 queue."""
    experiment = with_service(duration="2m", requests=100, cpu="100m", cpuLimit="none", replicas=8, engine="requests")
    assert simulated(experiment, nodes=[{"cpu": 1}]).metrics["latency_mean_ms"] == pytest.approx(10, rel=0.07)


@ENGINES
def test_requests_get_what_a_changing_usage_leaves_of_the_limit(engine):
    usage = {"sine": {"min": "100m", "max": "200m", "period": "1m"}}
    run = simulated(with_service(duration="30s", requests=200, cpuUsage=usage), engine=engine)
    assert run.requests["cpu_used"] == pytest.approx([0.5, 0.5], rel=0.01)
