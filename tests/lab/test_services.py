"""Services and their autoscalers in an experiment."""

import json
import math
import re

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from kajitori.sim.demand.load import LOAD
from tests.support.lab import hpa, simulated, with_service

pytestmark = pytest.mark.sweep

WAVE = {"steps": {"0s": 60, "40s": 700, "100s": 1000, "3m": 150, "5m": 420}}
QUICK = {
    "scaleDown": {"stabilizationWindowSeconds": 30, "policies": [{"type": "Pods", "value": 3, "periodSeconds": 30}]}
}


def per_pod(kind, name="requests_per_second", **detail):
    target = {"type": "AverageValue", "averageValue": "60"}
    return [{"type": kind, kind.lower(): {"metric": {"name": name}, "target": target, **detail}}]


class Returning(lab.Autoscaler):
    def __init__(self, decision):
        self.decision = decision

    def decide(self, service):
        return self.decision


class Following(lab.Autoscaler):
    def decide(self, service):
        return math.ceil(service.rate / service.capacity / 0.7)


class Publishing(lab.Autoscaler):
    def decide(self, service):
        return lab.Scale(metrics={"forecast": 1.2 * max(service.rates[-3:])})


class Resizing(lab.Autoscaler):
    def decide(self, service):
        return lab.Scale(replicas=3 + (service.rate > 500), cpu_milli=max(100, 2 * service.rate))


SERVICE_OBJECT = {"describedObject": {"apiVersion": "v1", "kind": "Service", "name": "web"}}
MEMORY = {
    "type": "Resource",
    "resource": {"name": "memory", "target": {"type": "AverageValue", "averageValue": "90Mi"}},
}
SAME_IN_BOTH_MODES = {
    "cpu": with_service(hpa(), "9m", requests=WAVE, readyAfter="20s"),
    "behavior": with_service(hpa(70, behavior=QUICK, minReplicas=2), "6m", requests=WAVE, readyAfter="30s"),
    "pods": with_service(hpa(metrics=per_pod("Pods"), behavior=QUICK), "4m", requests=WAVE, readyAfter="20s"),
    "object": with_service(hpa(metrics=per_pod("Object", **SERVICE_OBJECT)), "2m", requests=WAVE),
    "memory": with_service(
        hpa(metrics=[MEMORY]), "1m", memory="1Gi", memoryUsage="150Mi", requests=50, engine="requests"
    ),
    "published": with_service([hpa(metrics=per_pod("External", "forecast")), Publishing], "2m", requests=WAVE),
    "class": with_service({"use": Following, "every": "20s"}, "6m", requests=WAVE, readyAfter="5s", start="7s"),
    "resize": with_service(Resizing, "4m", requests=WAVE),
    "failure": with_service(hpa(), "9m", requests=230, replicas=4, readyAfter="20s")
    | {"events": [{"at": "65s", "fail": "w-1", "for": "7m"}], "tieBreak": "first"},
}


@pytest.mark.sweep
@pytest.mark.parametrize("name", SAME_IN_BOTH_MODES)
def test_the_fast_mode_scales_as_the_real_controllers_do(name):
    fast, full = (simulated(SAME_IN_BOTH_MODES[name], mode=mode) for mode in ("fast", "full"))
    assert fast.metrics["scalings"] > 0 and fast.warnings == full.warnings
    assert all("had no response" in warning for warning in fast.warnings)
    for column in fast.requests.keys() - {"service"}:
        assert fast.requests[column] == pytest.approx(full.requests[column], rel=0.01, abs=1e-6, nan_ok=True), column
    assert fast.requests["pods"].tolist() == full.requests["pods"].tolist()


def test_an_hpa_settles_where_its_formula_says():
    run = simulated(with_service(hpa(), requests=400))
    assert run.requests["pods"][-1] == 8 and run.requests["cpu_used"][-1] == pytest.approx(2)


def test_an_hpa_of_autoscaling_v1_is_read_from_its_file(tmp_path):
    (tmp_path / "hpa.yaml").write_text(
        "{apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {maxReplicas: 20, "
        "targetCPUUtilizationPercentage: 40, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}"
    )
    assert simulated(with_service(str(tmp_path / "hpa.yaml"), requests=400)).requests["pods"][-1] == 10


def test_an_autoscaler_leaves_other_services_alone():
    experiment = with_service({"use": hpa(), "services": ["shop"]}, requests=400)
    experiment["workload"].append({"service": "shop", "cpu": "500m", "requests": 400})
    run = simulated(experiment)
    assert run.requests["pods"][-2:].tolist() == [1, 8]
    assert run.services["failed_percent"][0] > 70 > 10 > run.services["failed_percent"][1]


def test_a_pod_on_a_lost_node_fails_its_share_for_the_grace_period():
    run = simulated(
        with_service(requests=80, replicas=2) | {"events": [{"at": "1m", "fail": "w-1"}]}, engine="formulas"
    )
    assert run.metrics["failed_percent"] == pytest.approx(100 * 0.5 * 50 / 600)
    assert run.requests["ready"][[3, 10, -1]].tolist() == [2, 1, 2]


@pytest.mark.sweep
@pytest.mark.parametrize(("strategy", "ready"), [({"maxUnavailable": 0}, 4), ({"maxSurge": 0, "maxUnavailable": 2}, 2)])
def test_a_rollout_takes_away_the_capacity_that_its_strategy_allows(strategy, ready):
    experiment = with_service(duration="4m", requests=300, replicas=4, readyAfter="30s", **strategy)
    run = simulated(experiment, mode="full", events=[{"at": "1m", "rollout": "web"}])
    assert (run.requests["ready"].min(), run.metrics["pods"]) == (ready, 8)
    assert (run.metrics["failed_percent"] > 0) == (ready < 3)


def test_the_window_excludes_the_start():
    run = simulated(with_service(hpa(), requests=400), window={"from": "5m", "until": "8m"})
    found = [run.metrics[name] for name in ("requests", "pod_hours", "failed_percent")]
    assert found == pytest.approx([72_000, run.requests["pods"][20:32].sum() / 240, 0])
    assert not run.warnings


@pytest.mark.parametrize(
    ("engine", "error"), [("formulas", 0.01), pytest.param("requests", 0.1, marks=pytest.mark.slow)]
)
def test_a_busy_neighbor_slows_a_service_without_a_limit(engine, error):
    def latency_ms(utilization):
        experiment = with_service(requests=80, cpuLimit="none") | {"nodes": [{"cpu": 2}]}
        experiment["workload"].append({"name": "batch", "cpu": "1500m", "utilization": utilization})
        return simulated(experiment, engine=engine).metrics["latency_mean_ms"]

    assert latency_ms(0) < 6 and latency_ms(1) == pytest.approx(50, rel=error) == latency_ms(3)


class LeastUsed(lab.Score):
    trackers = (lab.Usage,)

    def score(self, pod, cluster, feasible):
        return lab.scaled(cluster.tracker(lab.Usage).cpu, feasible, reverse=True)


@pytest.mark.parametrize("mode", ["fast", "full"])
def test_a_plugin_reads_the_usage_of_nodes(mode):
    workload = [
        {"name": "hot", "cpu": 1, "utilization": 2},
        {"name": "idle", "cpu": 3, "utilization": 0.1, "start": "20s"},
        {"name": "new", "cpu": 1, "start": "40s"},
    ]
    experiment = {"nodes": [{"count": 2, "cpu": 8}], "workload": workload, "duration": "1m", "tieBreak": "first"}
    run = simulated(experiment, policies=[LeastUsed], mode=mode)
    assert run.pods["node"].tolist() == ["node-1", "node-2", "node-2"]
    assert run.nodes["cpu_used_percent"] == pytest.approx([25, 100 * (0.3 * 40 + 20) / 480])


class Watching(lab.Step):
    def __init__(self):
        self.seen = {}

    def step(self, cluster):
        self.seen[cluster.now_s] = [cluster.cpu_used_milli(each) for each in (*cluster.nodes, *cluster.running)]


@pytest.mark.parametrize(("utilization", "each"), [(None, 1000), (0.25, 250)])
def test_a_step_reads_the_usage_of_nodes_and_jobs(utilization, each):
    workload, step = [{"cpu": 1, "gang": 3, "utilization": utilization}], Watching()
    experiment = {"nodes": [{"cpu": 2}, {"name": "small", "cpu": 1}], "workload": workload, "duration": "1m"}
    simulated(experiment, policies=[{"name": "watch", "step": {"use": step, "every": "1m"}}])
    assert step.seen == {60: pytest.approx([2 * each, each, 3 * each])}


@pytest.mark.parametrize("mode", ["fast", "full"])
@pytest.mark.parametrize(("since", "used_s"), [("podStart", 2 * (20 * 0.2 + 40)), ("run", 20 * 0.2 + 100)])
def test_the_phases_of_a_pod_begin_when_it_starts(mode, since, used_s):
    utilization = {"steps": {"0s": 0.2, "20s": 1}, "since": since}
    workload = [{"count": 2, "cpu": 1, "duration": "1m", "utilization": utilization}]
    run = simulated({"nodes": [{"cpu": 1}], "workload": workload, "duration": "200s", "mode": mode})
    assert run.nodes["cpu_used_percent"] == pytest.approx([100 * used_s / 200])


def test_memory_above_the_limit_is_counted():
    found = simulated(with_service(memory="1Gi", memoryUsage={"steps": {"0s": "512Mi", "8m": "2Gi"}})).metrics
    assert found["memory_exceeded_percent"] == pytest.approx(20)


def test_a_seed_repeats_its_noise():
    experiment = with_service(requests={"constant": 50, "noise": 0.2}, duration="5h") | {"engine": "formulas"}
    first, again, other = (simulated(experiment, seeds=seed).requests["requests_per_second"] for seed in (1, 1, 2))
    assert first.tolist() == again.tolist() != other.tolist()
    assert np.mean(first) == pytest.approx(50, rel=0.05)


@pytest.mark.parametrize("mode", ["fast", "full"])
def test_an_hpa_that_never_gets_its_metric_gives_a_warning(mode):
    experiment = with_service([hpa(metrics=per_pod("External", "typo")), Publishing], "1m", requests=100)
    [warning] = simulated(experiment, mode=mode).warnings
    assert "HorizontalPodAutoscaler default/web" in warning and "typo" in warning


@pytest.mark.parametrize(
    ("autoscaler", "message"),
    [
        (Returning(2.5), "returned 2.5: return a whole number"),
        (Returning(-1), "returned -1"),
        (Returning(math.nan), "returned nan"),
        (Returning(True), "returned True"),
        (Returning(lab.Scale(cpu_milli=0)), "cpu_milli=0"),
        (Returning(lab.Scale(memory_bytes=1e9)), "no such request"),
        (Returning(lab.Scale(metrics={"a": math.inf})), "the metric 'a'"),
        ([hpa(), Returning(3)], "the HPA would undo"),
        (lab.Autoscaler, "define the method decide"),
    ],
)
def test_a_wrong_decision_fails_the_run(autoscaler, message):
    with pytest.raises(RunFailed, match=re.escape(message)):
        simulated(with_service(autoscaler, requests=10))


def test_the_metric_of_one_service_does_not_replace_that_of_another():
    experiment = with_service(Publishing, requests=10)
    experiment["workload"].append({"service": "shop", "cpu": "500m", "requests": 400})
    with pytest.raises(RunFailed, match="'forecast' for both"):
        simulated(experiment)


OTHER_TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "api"}
REAL = {"mode": "real"}


@pytest.mark.parametrize(
    ("experiment", "message"),
    [
        (with_service(), "requests: required"),
        (with_service(requests=-1), "requests per second"),
        (with_service(requests={}), "requests per second"),
        (with_service(requests={"sine": {"min": 1, "max": 2}}), "needs min, max and period"),
        (with_service(requests={"steps": {5: 1}}), "must be a duration with a unit"),
        (with_service(cpuUsage={"constant": 1, "since": "podStart"}), "only for the `utilization`"),
        (with_service(requests=1, cpu=None), "cpu: required"),
        (with_service(requests=1, cpuLimit="100m"), "must be at least `cpu`"),
        (with_service(requests=1, cpuPerRequest="0s"), "from 1us to 1h"),
        (with_service(requests=1, maxSurge=0, maxUnavailable=0), "maxUnavailable"),
        (with_service(requests=1, duration=None), "set the experiment's `duration`"),
        (with_service(hpa(scaleTargetRef=OTHER_TARGET), requests=1), "use one of web"),
        (with_service(hpa(maxReplica=3), requests=1), "unknown field"),
        (with_service(hpa(metrics=per_pod("Pods", "rps")), requests=1), "no Pods metric rps"),
        (with_service(hpa(metrics=[MEMORY]), requests=1), "no memory to measure"),
        (with_service([hpa(), hpa(80)], requests=1), "two HPAs"),
        (with_service("hpa", requests=1), "FILE.py:CLASS"),
        (with_service(hpa(), requests=1) | {"workload": [{"cpu": 1}]}, "no service to scale"),
        (with_service(requests=1) | {"events": [{"at": "1m", "rollout": "web"}]}, "set `mode: full`"),
        (with_service(requests=1) | {"policies": ["fifo"]}, "a queue policy is for jobs"),
        (with_service(requests=1) | {"nodes": [{"watts": {"idle": 5}}]}, "`idle` and a `busy`"),
        (with_service(requests=501, cpuPerRequest="1us") | REAL, "sends at most 500"),
        (with_service(requests=100, cpuPerRequest="1h") | REAL, "half of this machine's"),
        (with_service(requests=1, balance="roundrobin") | REAL, "a real Service chooses at random"),
        (with_service(users=1) | REAL, "users: is not possible in the real mode"),
        (with_service(requests=1, duration="3h") | REAL, "at most 2h"),
        (with_service(hpa(metrics=per_pod("Pods")), requests=1) | REAL, "not possible in the real mode"),
    ],
)
def test_a_mistake_is_rejected_before_the_run(experiment, message):
    with pytest.raises(lab.BadConfiguration, match=re.escape(message)):
        lab.load(experiment)


def test_the_report_has_the_tables_and_figures_of_services(tmp_path):
    policies = ["fixed", {"name": "hpa", "autoscaler": hpa()}]
    experiment = with_service(requests={**WAVE, "noise": 0.1}, replicas=12) | {"policies": policies, "seeds": "1-2"}
    results = lab.run(experiment, out=tmp_path, progress=False, nodes=[{"cpu": 32, "price": 1, "watts": 9}])
    assert not results.warnings and results.requests("hpa", 2)["pods"].max() > 12
    assert {"tradeoff", "load", "replicas", "latency"} <= {file.stem for file in (tmp_path / "figures").iterdir()}
    assert (tmp_path / "services/fixed-1.csv").read_text().splitlines()[1].startswith("web,")
    headers = re.findall(r"<thead>.*?</thead>", (tmp_path / "report.html").read_text())
    assert max(header.count("<th ") for header in headers) <= 10 and "scalings" in "".join(headers)
    assert re.search(r"pod hours +[-+]\d.*\[", repr(results))


def test_the_line_of_the_latency_has_a_gap_while_no_request_is_served(tmp_path):
    def lines(events):
        lab.run(with_service(requests=10), events=events, out=tmp_path, progress=False)
        return re.findall(r'<polyline [^>]*stroke="#0072b2"', (tmp_path / "figures/latency.svg").read_text())

    assert len(lines([{"at": "2m", "fail": "w", "for": "2m"}])) == len(lines([])) + 1


def with_manifests(tmp_path, *objects):
    (tmp_path / "app.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    common = {name: with_service()[name] for name in ("nodes", "policies")}
    return common | {"workload": [{"manifests": str(tmp_path / "app.json")}], "mode": "full", "duration": "2m"}


def test_an_hpa_in_manifests_follows_the_load_on_its_service(tmp_path):
    service = lab.load(with_service(requests=1, cpuLimit="none")).services[0].service
    loaded = service.service() | {"metadata": {"name": "web", "annotations": {LOAD: "400"}}}
    assert simulated(with_manifests(tmp_path, service.deployment(), loaded, hpa())).metrics["pods"] == 8
    [warning] = simulated(with_manifests(tmp_path, hpa())).warnings
    assert "unable to get the target's current scale" in warning


def test_invalid_rules_in_manifests_are_rejected(tmp_path):
    metadata = {"name": "simulated-pods", "namespace": "kube-system"}
    rules = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {"rules.yaml": "pods: [{runFor: 5m}]"},
    }
    with pytest.raises(lab.BadConfiguration, match="runFor: unknown field"):
        lab.load(with_manifests(tmp_path, rules))
