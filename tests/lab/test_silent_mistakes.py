"""Inputs that would have no effect, or another than the user expects, cause a warning or an error."""

import json
import math

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from tests.support.lab import simulated, with_service

BUSY = {"nodes": [{"name": "w", "cpu": 4}], "workload": [{"count": 6, "cpu": 3, "duration": "60s", "every": "5s"}]}


class Returning(lab.QueuePolicy):
    def schedule(self, queue):
        return queue.waiting


class Yielding(lab.QueuePolicy):
    def schedule(self, queue):
        yield from queue.waiting


class Awaiting(lab.Step):
    async def step(self, cluster):
        cluster.add_node("w")


class Unordered(Returning):
    def rank(self, job):
        return 0, math.nan


class Remembering(lab.QueuePolicy):
    reservation = None

    def schedule(self, queue):
        if queue.first and not queue.start(queue.first):
            self.reservation = self.reservation or queue.reserve(queue.first)
            queue.start(queue.waiting[-1], beside=self.reservation)


@pytest.mark.parametrize(
    ("policy", "message"),
    [
        ({"queue": Yielding}, r"schedule\(\) did not run"),
        ({"step": {"use": Awaiting, "every": "10s"}}, r"step\(\) did not run"),
        ({"queue": Unordered}, r"rank\(\) returned \(0, nan\)"),
        ({"queue": Remembering}, "reservation of an earlier instant"),
    ],
)
def test_a_policy_that_cannot_mean_what_it_does_fails(policy, message):
    with pytest.raises(RunFailed, match=message):
        simulated(BUSY, policies=[{"name": "mine", **policy}])


@pytest.mark.parametrize(
    ("fields", "warning"),
    [
        ({"policies": ["fifo"], "duration": "1m"}, None),
        ({"policies": [{"name": "mine", "queue": Returning}]}, "idle nodes with waiting jobs (6, first default/pod.1)"),
        ({"policies": [{"name": "mine", "queue": Returning}], "duration": "1m"}, "must call queue.start(job)"),
        ({"policies": [{"name": "a", "step": {"use": lab.Step, "every": "1h"}}], "duration": "1m"}, "the first step"),
        ({"events": [{"at": "1h", "fail": "w"}], "duration": "1m"}, "ended at 60 s, before events[0]"),
        ({"workload": [{"cpu": 1, "start": "1h"}], "duration": "1m"}, "before the first arrival"),
    ],
)
def test_a_run_warns_of_what_never_happened(fields, warning):
    assert [warning in each for each in simulated(BUSY | fields).warnings] == [True] * bool(warning)


@pytest.mark.parametrize(
    ("entry", "note"),
    [
        ({"columns": {"duration": "d", "cpu": "c"}, "count": 2}, None),
        ({"columns": {"duration": "d", "cpu": "c"}, "count": 50}, "count is 50, but only 2 rows"),
        ({"columns": {"cpu": "c"}}, "run forever"),
        ({"columns": {"cpu": "c"}, "duration": "forever"}, None),
        ({"columns": {"duration": "d"}}, "request nothing"),
    ],
)
def test_a_trace_notes_what_it_lacks(tmp_path, entry, note):
    (trace := tmp_path / "jobs.csv").write_text("d,c\n5,1\n5,1\n")
    notes = lab.load(BUSY | {"workload": [{"trace": str(trace), **entry}]}).notes
    assert [note in each for each in notes] == [True] * bool(note)


def test_a_percentage_as_a_speed_is_noted():
    (note,) = lab.load(BUSY | {"jobProgress": {"speed": {"acrossNodes": 90}}}).notes
    assert "write 0.9" in note


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"policies": [{"name": "las", "args": {"sized": "false"}}]}, "true or false"),
        ({"policies": [{"name": "las", "args": {"thresholds": "3600"}}]}, "a list of numbers"),
        ({"policies": [{"name": "drf", "args": {"weights": [1, 2]}}]}, "map tenants to numbers"),
        ({"sweep": {"x": [1]}, "workload": [{"cpu": "$x", "tenant": "$y"}]}, r"'\$y' would not be replaced"),
        ({"sweep": {"x": [1]}, "workload": [{"cpu": "$x", "tenant": "t-${x}"}]}, "as a whole value"),
    ],
)
def test_a_value_that_would_be_misread_is_rejected(fields, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        lab.load(BUSY | fields)


class Hesitant(lab.Step):
    def __init__(self, wait_s):
        self.wait_s = wait_s

    def step(self, cluster):
        if any(cluster.now_s - job.submitted_s >= self.wait_s for job in cluster.waiting):
            cluster.add_node("w")


def with_hesitant_step(wait_s):
    nodes, step = [{"name": "w", "count": 0, "cpu": 4}, {"cpu": 1}], {"use": Hesitant, "every": "10m"}
    policy = {"name": "late", "step": step | {"args": {"wait_s": wait_s}}}
    return simulated({"nodes": nodes, "workload": [{"cpu": 4, "duration": "1m"}], "policies": [policy]})


def test_a_step_has_a_day_to_help_waiting_jobs():
    run = with_hesitant_step(24 * 3600)
    assert (run.jobs["started_s"].tolist(), run.warnings) == ([24 * 3600], [])
    unfit, ended = with_hesitant_step(48 * 3600).warnings
    assert "the nodes that the step has provided" in unfit and "to wait longer, set `duration`" in ended


def test_a_run_cannot_begin_without_nodes():
    with pytest.raises(lab.BadConfiguration, match="at least one node: raise a `count`"):
        lab.load(BUSY | {"nodes": [{"count": 0}]})


def preempted_at_50m(victim, *others, **fields):
    urgent = {"name": "urgent", "tenant": "b", "cpu": 4, "duration": "1000s", "priority": 5, "start": "50m"}
    workload = [{"name": "victim", "tenant": "a", "cpu": 4, "duration": "1h", **victim}, urgent, *others]
    return simulated({"nodes": [{"cpu": 4, "gpus": 1}], "workload": workload, **fields})


def test_lost_work_without_gpus_is_reported_beside_gpu_jobs():
    run = preempted_at_50m({}, {"name": "gpu", "tenant": "c", "gpus": 1, "duration": "1s"})
    assert run.tenants["lost_work_percent"] == pytest.approx([100 * 3000 / 6600, 0, 0])
    (warning,) = run.warnings
    assert "omits the 3,000 s that jobs without GPUs have lost" in warning


@pytest.mark.parametrize("victim", [{"restart": False}, {"patience": "1m"}])
def test_saved_work_is_lost_if_the_job_never_returns(victim):
    run = preempted_at_50m(victim, jobProgress={"resume": True})
    assert (run.jobs["lost_s"].tolist(), run.metrics["lost_work_percent"]) == ([3000, 0], 75)


def test_a_metric_cannot_change_the_results():
    def shortest(run):
        run.jobs["completion_s"].sort()
        return run.jobs["completion_s"][0]

    workload = [{"name": "long", "duration": "1h"}, {"name": "short", "duration": "1m"}]
    run = simulated({"nodes": [{}], "workload": workload, "metrics": [shortest]})
    assert (run.jobs["completion_s"].tolist(), run.metrics["shortest"]) == ([3600, 60], 60)


def test_words_that_yaml_changes(tmp_path):
    def load(text):
        (tmp_path / "e.yaml").write_text(f"nodes: [{{}}]\n{text}")
        return lab.load(tmp_path / "e.yaml")

    (tmp_path / "t.csv").write_text("t,gpu\n0,Y\n1,N\n2,no\n3,none\n")
    selected = load("workload: [{trace: t.csv, columns: {arrival: t}, where: {gpu: {not: N}}}]")
    assert [arrival.time_s for arrival in selected.workload_of(1).arrivals] == [0, 3]
    (note,) = load("workload: [{count: 010, priority: 07, tenant: '010'}]").notes
    assert note.startswith("line 2: YAML reads 010 as the octal number for 8")
    with pytest.raises(lab.BadConfiguration, match="put the name in quotes"):
        load("workload: [{count: $n}]\nsweep: {n: [1, 2]}")


@pytest.mark.parametrize("raw", [[0, 2000, 252_000], [-3, -2, -1], [1 << 40, (1 << 40) + 1, 1 << 41]])
def test_scaled_keeps_different_numbers_apart(raw):
    scores = lab.scaled(np.array(raw), np.ones(3, bool), reverse=True)
    assert 100 >= scores[0] > scores[1] > scores[2] >= 0


@pytest.mark.parametrize("mode", ["fast", "full"])
@pytest.mark.parametrize("kind", ["Deployment", "Service"])
def test_a_service_is_not_declared_again_in_manifests(tmp_path, kind, mode):
    experiment = with_service(requests=1) | {"mode": mode}
    service = lab.load(experiment).services[0].service
    manifest = service.deployment() if kind == "Deployment" else service.service()
    experiment["workload"].append({"manifests": str(tmp_path / "app.json")})
    (tmp_path / "app.json").write_text(json.dumps(manifest))
    with pytest.raises(lab.BadConfiguration, match=f"'web': it creates its own {kind}"):
        lab.load(experiment)
    (tmp_path / "app.json").write_text(json.dumps(manifest | {"metadata": {"name": "web", "namespace": "other"}}))
    assert len(lab.load(experiment).sources) == 2
