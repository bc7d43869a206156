"""Job progress, periodic steps, and the results by job and tenant."""

import csv
import math
from pathlib import Path

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.engine.simulation import RunFailed
from kajitori.lab.output.tables import shown_metrics
from tests.support.lab import simulated

EXAMPLES = Path(__file__).parents[2] / "examples" / "lab"
INTERRUPTED = {
    "nodes": [{"cpu": 4}],
    "workload": [
        {"name": "long", "tenant": "a", "cpu": 2, "gang": 2, "duration": "1000s"},
        {"name": "urgent", "tenant": "b", "cpu": 2, "priority": 1, "start": "250s", "duration": "100s"},
    ],
}


def first_row(columns, *names):
    return [columns[name][0] for name in names]


@pytest.mark.parametrize(
    ("mode", "progress", "completion_s", "lost_s"),
    [
        ("fast", {}, 1350, 250),
        ("fast", {"resume": True}, 1100, 0),
        ("fast", {"checkpointEvery": "100s", "restartCost": "30s"}, 1180, 80),
        ("full", {"checkpointEvery": "100s", "restartCost": "30s"}, 1180, 80),
    ],
)
def test_a_gang_restarts_as_a_whole_from_its_saved_work(mode, progress, completion_s, lost_s):
    run = simulated(INTERRUPTED, mode=mode, jobProgress=progress)
    names = "name", "pods", "completion_s", "lost_s", "wait_s", "restarts", "slowdown"
    assert first_row(run.jobs, *names) == ["long.1", 2, completion_s, lost_s, 100, 1, completion_s / 1000]
    assert run.pods["scheduled_s"].tolist() == [0, 0, 250, 350, 350]
    assert run.metrics["lost_work_percent"] == pytest.approx(100 * 4 * lost_s / (4 * (1000 + lost_s) + 200))
    assert run.tenants["cpu_hours"] * 3600 == pytest.approx([4 * (1000 + lost_s), 200])
    assert run.tenants["node_hours"] * 3600 == pytest.approx([1000 + lost_s, 50])
    assert not run.warnings


def test_without_progress_one_member_restarts_alone_with_a_warning():
    run = simulated(INTERRUPTED)
    assert first_row(run.jobs, "completion_s", "lost_s", "restarts") == [1350, 125, 1]
    assert (run.metrics["jobs"], run.metrics["completion_mean_s"], run.metrics["makespan_s"]) == (2, 725, 1350)
    assert "long.1 restarted only some pods of a gang" in run.warnings[0]


@pytest.mark.parametrize("policy", ["default", "fifo"])
def test_speed_follows_the_slowest_model_and_the_placement(policy):
    nodes = [
        {"name": "new", "count": 2, "gpus": 2, "gpuModel": "V100", "zones": ["a"]},
        {"name": "old", "gpus": 2, "gpuModel": "T4", "zones": ["b"]},
    ]
    jobs = [{"gpus": 2, "gpuModel": "V100"}, {"gpus": 2, "gpuModel": "T4"}, {"gpus": 2, "gpuModel": "V100", "gang": 2}]
    jobs += [{"gpus": 2, "gang": 3}, {"spec": {"nodeSelector": {"kubernetes.io/hostname": "old-1"}}}]
    workload = [{"name": f"j{at}", "start": f"{at}h", "duration": "100s", **job} for at, job in enumerate(jobs)]
    speed = {"gpuModels": {"V100": 2, "T4": 0.5}, "acrossNodes": 0.8, "acrossZones": 0.25}
    run = simulated({"nodes": nodes, "workload": workload, "jobProgress": {"speed": speed}}, policies=[policy])
    assert run.jobs["completion_s"].tolist() == [50, 200, 62.5, 800, 100]


def test_a_speed_function_is_asked_at_each_start():
    def speed(job, nodes):
        assert [node["kubernetes.io/hostname"] for node in nodes] == ["node-1"] * job.pods
        return 0.5 if job.restarts else 2

    run = simulated(INTERRUPTED, jobProgress={"resume": True, "restartCost": "10s", "speed": speed})
    assert first_row(run.jobs, "completion_s", "lost_s") == [250 + 50 + 10 + 1000, 10]
    with pytest.raises(RunFailed, match=r"speed .*returned 0 for Job\(default/long.1\)"):
        simulated(INTERRUPTED, jobProgress={"speed": lambda *_: 0})


@pytest.mark.parametrize(("resource", "node", "pod"), [("cpu", 4, 3), ("gpus", 4, 3), ("gpus", 1, 0.75)])
def test_averages_are_exact_where_samples_would_always_see_the_pod(resource, node, pod):
    workload = [{"count": 200, "every": "1h", "duration": "5m", resource: pod}]
    metrics = simulated({"nodes": [{resource: node}], "workload": workload, "duration": "200h"}).metrics
    assert (metrics["nodes_used"], metrics["fragmentation_percent"]) == pytest.approx((1 / 12, 25 / 12))
    assert metrics["node_hours"] == 200


@pytest.mark.parametrize(
    ("window", "expected"),
    [
        ({}, (4, 4, 75, 50, 400)),
        ({"from": "25s", "until": "lastArrival"}, (3, 3, 100, 50, 125)),
        ({"from": "100s", "until": "800s"}, (2, 2, 125, 50 * 3 / 7, 700)),
    ],
)
def test_the_window_selects_the_time_and_the_jobs(window, expected):
    workload = [{"count": 4, "every": "50s", "duration": "100s", "cpu": 2, "memory": "20Gi"}]
    metrics = simulated({"nodes": [{"cpu": 4}], "workload": workload, "window": window}).metrics
    found = [metrics[name] for name in ("jobs", "pods", "wait_mean_s", "cpu_utilization_percent")]
    assert (*found, metrics["node_hours"] * 3600) == pytest.approx(expected)


def test_the_tables_and_own_metrics_are_written(tmp_path):
    def longest_s(run):
        return run.jobs["completion_s"].max()

    def by_policy(run):
        return {f"of_{run.policy}": 1}

    metrics = [longest_s, by_policy]
    results = lab.run(INTERRUPTED, policies=["default", "fifo"], metrics=metrics, out=tmp_path, progress=False)

    def read(name, *columns):
        return [[row[each] for each in columns] for row in csv.DictReader((tmp_path / name).read_text().splitlines())]

    assert read("summary.csv", "longest_s", "of_default", "of_fifo") == [["1350", "1", ""], ["1000", "", "1"]]
    assert read("jobs/fifo-1.csv", "name", "wait_s") == [["long.1", "0"], ["urgent.1", "750"]]
    assert read("tenants/fifo-1.csv", "tenant", "completion_mean_s") == [["a", "1000"], ["b", "850"]]
    shares = read("shares/fifo-1.csv", "tenant", "time_s", "share_percent")
    assert [shares[at] for at in (0, 199, 201, 400)] == [
        ["a", "0", "100"],
        ["a", "1094.5", "0"],
        ["b", "0", "0"],
        ["b", "1094.5", "50"],
    ]
    assert results.jobs("fifo", 1)["pods"].tolist() == [2, 1]
    assert [warning.partition(":")[0] for warning in results.warnings] == ["default", "fifo"]


@pytest.mark.parametrize(
    ("result", "reason"), [({"jobs": 1}, "has a column jobs"), ({"=1": 1}, "no name"), ({"a": "1"}, "return a number")]
)
def test_a_wrong_metric_fails_the_run(result, reason):
    with pytest.raises(RunFailed, match=f"metric .*{reason}"):
        simulated(INTERRUPTED, metrics=[lambda _: result])


@pytest.mark.parametrize("queue", [None, "fifo"])
def test_a_step_adds_and_removes_nodes_and_evicts(queue):
    seen = []

    class Counts(lab.Score):
        def score(self, pod, cluster, feasible):
            seen.append((cluster.nodes.allocatable_of("cpu") // 1000).tolist())

    class Script(lab.Step):
        def step(self, cluster):
            if cluster.now_s == 100:
                assert [job.name for job in cluster.waiting] == ["big.1"]
                cluster.add_node("large", 50)
                cluster.add_node("large", 50)
            elif cluster.now_s == 200:
                assert [(node.name, node.used.cpu_milli) for node in cluster.nodes][:2] == [
                    ("small-1", 1000),
                    ("large-1", 8000),
                ]
                cluster.remove_node("small-1")
            elif cluster.now_s == 300:
                cluster.evict(next(job for job in cluster.running if job.name == "big.1"))

    experiment = {
        "nodes": [{"name": "small", "cpu": 2}, {"name": "large", "count": 0, "cpu": 8}],
        "workload": [{"name": name, "cpu": cpu, "duration": "1000s"} for name, cpu in (("big", 8), ("tiny", 1))],
        "events": [{"at": "500s", "fail": "small-1", "for": "1m"}],
        "jobProgress": {"resume": True, "restartCost": "10s"},
        "policies": [{"name": "mine", "queue": queue, "score": Counts, "step": {"use": Script, "every": "100s"}}],
    }
    run = simulated(experiment, tieBreak="first")
    assert (run.jobs["ended_s"].tolist(), run.jobs["restarts"].tolist()) == ([1160, 1010], [1, 1])
    assert run.pods["node"].tolist() == ["large-1", "small-1", "large-2", "large-1"]
    assert run.metrics["node_hours"] * 3600 == pytest.approx(200 + 2 * 1010)
    assert run.metrics["cpu_utilization_percent"] == pytest.approx(100 * 9 * 1010 / (2 * 200 + 16 * 1010))
    assert [2, 8, 8] in seen and all(each in ([2], [2, 8, 8], [8, 8]) for each in seen)


def test_a_mistake_of_a_step_is_named():
    class Wrong(lab.Step):
        def step(self, cluster):
            cluster.add_node("absent")

    with pytest.raises(RunFailed, match=r'step "Wrong".*no node group is named .absent.*test_jobs.py'):
        simulated(INTERRUPTED, policies=[{"name": "a", "step": {"use": Wrong, "every": "1m"}}])


@pytest.mark.parametrize("mode", ["fast", "full"])
def test_a_pod_that_fits_no_empty_node_has_a_reason_and_a_warning(mode):
    workload = [{"count": 2, "cpu": 8}, {"name": "picky", "gpus": 1, "gpuModel": "H100"}, {"cpu": 3, "count": 3}]
    run = simulated({"nodes": [{"count": 2, "gpus": 8}], "workload": workload}, mode=mode)
    assert "2 Insufficient cpu" in run.pods["last_rejection"][0]
    assert [warning.split(": ")[:2] for warning in run.warnings] == [
        ["2 jobs, such as default/pod.1, can never run", "Insufficient cpu on every node, even when it is empty"],
        [
            "the job default/picky.1 can never run",
            "no node matches the pod's GPU model, node selector, affinity and tolerations",
        ],
    ]


@pytest.mark.parametrize(
    ("mode", "timer", "opens_s", "start_s"),
    [("fast", False, 7000, 7200), ("full", False, 60, 300), ("fast", True, 200_000, 200_000)],
)
def test_a_filter_that_depends_on_the_time_is_asked_again(mode, timer, opens_s, start_s):
    class NotBefore(lab.Filter):
        def filter(self, pod, cluster):
            left_s = 1_800_000_000 + opens_s - cluster.now()
            if timer and left_s > 0:
                cluster.retry_after(pod, left_s)
            return np.full(cluster.nodes.rows, left_s <= 0)

    run = simulated({"nodes": [{}], "workload": [{"duration": "1m"}]}, policies=[NotBefore], mode=mode)
    assert (run.pods["scheduled_s"].tolist(), run.warnings) == ([start_s], [])


@pytest.mark.parametrize(("backoff", "order"), [(True, [0, 100, 160]), (False, [0, 160, 100])])
def test_without_backoff_the_priority_decides(backoff, order):
    workload = [{"name": f"p{at}", "cpu": 4, "duration": "1m"} for at in range(3)]
    workload[0] |= {"duration": "100s", "priority": 1}
    workload[2] |= {"start": "99500ms", "priority": 1}
    policy = {"name": "default", "backoff": backoff, "plugins": {"postFilter": {"disabled": [{"name": "*"}]}}}
    assert simulated({"nodes": [{}], "workload": workload}, policies=[policy]).jobs["started_s"].tolist() == order


def test_an_error_ends_a_run_without_backoff():
    failing = type("Fails", (lab.Filter,), {"filter": lambda *_: 1 / 0})
    with pytest.raises(RunFailed, match=r"Fails.*ZeroDivisionError"):
        simulated(INTERRUPTED, policies=[{"name": "a", "use": failing, "backoff": False}])


@pytest.mark.parametrize(
    ("policy", "nodes", "warning"),
    [
        ({"name": "bestfit"}, 1, ""),
        ({"name": "BestFit", "backoff": False}, 1, ""),
        ({"name": "bestfitt"}, 4, "it is the default scheduler"),
        ({"name": "easy", "score": "bestfit"}, 1, "add `queue: easy`"),
    ],
)
def test_a_policy_is_what_its_name_says_or_warns(policy, nodes, warning):
    run = simulated({"nodes": [{"count": 4, "cpu": 16}], "workload": [{"count": 8, "cpu": 2}]}, policies=[policy])
    assert len(set(run.pods["node"])) == nodes
    assert [warning in each for each in run.warnings] == [True] * bool(warning)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"policies": [{"name": "fairshare", "args": {"weights": {"c": 2}}}]}, r"tenant 'c': .*'a', 'b'"),
        ({"policies": [{"name": "drf", "args": {"weights": {"a": 1, "c": 2}}}]}, r"policies\[0\].args: .*tenant 'c'"),
        ({"policies": [{"name": "las", "args": {"thresholds": [0]}}]}, r"cannot create las: .*above 0"),
        ({"policies": [{"name": "a", "queue": "fiffo"}]}, r"queue: 'fiffo': .*one of fifo"),
        ({"policies": [{"name": "a", "use": "fifo"}]}, r"write `queue: fifo`"),
        ({"policies": [{"name": "a", "queue": "fifo", "use": "fairshare"}]}, r"QueueSort plugin fairshare"),
        ({"policies": [{"name": "a", "step": {"use": lab.Step}}]}, r"step.every: required"),
        ({"policies": ["easy"], "mode": "full"}, r"easy works only in the fast mode, because"),
        ({"policies": [{"name": "a", "step": {"use": lab.Step, "every": "1m"}}], "mode": "full"}, r"step: works only"),
        (
            {"jobProgress": {"speed": {"acrossNodes": 0.5}}, "mode": "full"},
            r"jobProgress.speed: works only in the fast mode",
        ),
        ({"jobProgress": {"speed": {"gpuModels": {"T4": 2}}}}, r"gpuModels.T4: no node has this GPU model"),
        ({"jobProgress": {"speed": {"acrossNodes": 0}}}, r"acrossNodes: 0: must be a number"),
        ({"jobProgress": {"resume": False, "checkpointEvery": "1m"}}, r"checkpointEvery: has no effect"),
        ({"window": {"from": "2h", "until": "1h"}}, r"window.from: must be before"),
        ({"window": {"until": "2h"}, "duration": "1h"}, r"window.until: is after the end"),
        ({"metrics": ["mean"]}, r"metrics: 'mean' is not a function"),
    ],
)
def test_what_cannot_work_is_rejected(fields, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        lab.load(INTERRUPTED | fields)


@pytest.mark.unsampled
def test_the_examples_show_their_subjects():
    def means(name, metric, *policies, **more):
        return [simulated(EXAMPLES / name, policies=[each], **more).metrics[metric] for each in policies]

    fifo, *others = means("queue-policies.yaml", "job_wait_mean_s", "fifo", "las", "smallest-first", duration="36h")
    assert max(others) < fifo / 2 < math.inf
    fixed, autoscaled = means("autoscaling.yaml", "wait_mean_s", "fixed", "descheduled")
    assert autoscaled < fixed / 4


def test_the_table_shows_the_wait_of_jobs_if_they_have_several_pods():
    assert "job_wait_mean_s" in shown_metrics({"default": [simulated(INTERRUPTED, jobProgress={"resume": True})]}, ())
    single = simulated({"nodes": [{"cpu": 1}], "workload": [{"count": 2, "cpu": 1, "duration": "10s"}]})
    assert {"wait_mean_s", "job_wait_mean_s"}.intersection(shown_metrics({"default": [single]}, ())) == {"wait_mean_s"}
