"""Whole experiments through the Python API: their files, failing plugins, and interruptions."""

import csv
import os
import re
import signal
from xml.etree import ElementTree

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.engine.simulation import RunFailed
from kajitori.lab.plugins import Gpus
from tests.support.lab import simulated

pytestmark = pytest.mark.sweep

HOSTILE = "=<script>alert(1)</script>"
SMALL = {
    "name": HOSTILE,
    "nodes": [{"count": 3}],
    "workload": [
        {"count": 20, "every": "5s", "duration": "1m", "cpu": 2, "tenant": {"choice": ["plain", HOSTILE]}},
    ],
}


def read(path):
    return list(csv.DictReader(path.read_text().splitlines()))


class Fullest(lab.Score):
    def score(self, pod, cluster, feasible):
        return lab.scaled(cluster.nodes.requested_of("cpu"), feasible)


def test_an_experiment_writes_its_summary_pods_and_report(tmp_path):
    results = lab.run(SMALL, policies=["default", Fullest], seeds=[1, 2], out=tmp_path, progress=False)
    rows = read(tmp_path / "summary.csv")
    assert [(row["policy"], row["seed"]) for row in rows] == [(p, s) for p in ("default", "Fullest") for s in "12"]
    assert float(rows[3]["wait_mean_s"]) == pytest.approx(np.mean(results.pods("Fullest", 2)["wait_s"]))
    assert {row["tenant"] for row in read(tmp_path / "pods" / "Fullest-2.csv")} == {"plain", f"'{HOSTILE}"}
    report = (tmp_path / "report.html").read_text()
    assert "<script" not in report and not re.search(r"(src|href)=|url\(|\bnan\b", report)
    for name in ("waiting", "utilization-cpu", "fragmentation", "fairness", "preemptions"):
        figure = (tmp_path / "figures" / f"{name}.svg").read_text()
        assert figure in report and "Fullest" in "".join(ElementTree.fromstring(figure).itertext())
    assert re.search(r"Fullest +2 ", repr(results)) and "<svg" in results._repr_html_()


def test_a_new_run_replaces_the_old_results_and_nothing_else(tmp_path):
    lab.run(SMALL, seeds=[1], out=tmp_path, progress=False)
    (tmp_path / "pods" / "notes.csv").write_text("mine")
    lab.run(SMALL, seeds=[2], out=tmp_path, progress=False)
    assert sorted(path.name for path in (tmp_path / "pods").iterdir()) == ["default-2.csv", "notes.csv"]
    lab.run(SMALL, policies=[type("Empty", (lab.Score,), {})], out=tmp_path, progress=False)
    assert [read(tmp_path / name)[0]["policy"] for name in ("summary.csv", "failures.csv")] == ["default", "Empty"]


def test_a_failing_plugin_is_named_and_the_other_policies_finish(tmp_path):
    def plugin(name, base, **methods):
        return type(name, (base,), methods)

    failing = {
        plugin("Raises", lab.Score, score=lambda *_: 1 / 0): r"ZeroDivisionError.*test_runner.py:\d+",
        plugin("Short", lab.Score, score=lambda *_: np.zeros(2)): r"shape \(2,\)",
        plugin("Large", lab.Score, score=lambda _, pod, cluster, feasible: 101.0 * feasible): "101",
        plugin("NotAMask", lab.Filter, filter=lambda *_: [True]): "returned list",
        plugin("NoRank", lab.QueueSort, rank=lambda *_: {}["key"]): "KeyError",
        plugin("Dies", lab.Score, score=lambda *_: os._exit(3)): "exited with code 3",
    }
    results = lab.run(SMALL, policies=[*failing, "default"], out=tmp_path, progress=False)
    assert [row["policy"] for row in read(tmp_path / "summary.csv")] == ["default"]
    messages = {failure.policy: failure.message for failure in results.failures}
    for kind, reason in failing.items():
        assert kind.__name__ in messages[kind.__name__] and re.search(reason, messages[kind.__name__])
    assert "Only 1 of 7 runs finished" in (tmp_path / "report.html").read_text()
    assert len(read(tmp_path / "failures.csv")) == 6


def test_an_interrupted_experiment_keeps_its_finished_runs(tmp_path):
    class Interrupts(lab.Score):
        def score(self, pod, cluster, feasible):
            os.kill(os.getppid(), signal.SIGINT)
            signal.pause()

    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        results = lab.run(SMALL, policies=["default", Interrupts, "bestfit"], out=tmp_path, jobs=1, progress=False)
    finally:
        signal.signal(signal.SIGINT, handler)
    assert results.interrupted
    assert [row["policy"] for row in read(tmp_path / "summary.csv")] == ["default"]
    assert "Only 1 of 3 runs finished" in (tmp_path / "report.html").read_text()


@pytest.mark.parametrize(
    "array",
    [
        lambda cluster, feasible: feasible,
        lambda cluster, feasible: cluster.nodes.alive,
        lambda cluster, feasible: cluster.nodes.allocatable_of("cpu"),
        lambda cluster, feasible: cluster.nodes.requested_of("cpu"),
        lambda cluster, feasible: cluster.tracker(Gpus).free,
        lambda cluster, feasible: cluster.tracker(Gpus).total_free,
    ],
)
def test_a_plugin_cannot_change_the_cluster_by_accident(array):
    class InPlace(lab.Score):
        def score(self, pod, cluster, feasible):
            array(cluster, feasible)[:] = 1

    with pytest.raises(RunFailed, match=r"InPlace.*read-only.*test_runner.py:\d+"):
        simulated(SMALL, policies=[InPlace])


@pytest.mark.parametrize(
    ("base", "methods", "reason"),
    [
        (lab.QueueSort, {"rank": lambda *_: None}, r"rank\(\) returned None"),
        (lab.QueueSort, {"rank": lambda *_: np.nan}, r"rank\(\) returned nan"),
        (lab.Score, {"scores": lambda *_: None}, r"define the method score\("),
    ],
)
def test_a_missing_method_or_result_is_named(base, methods, reason):
    with pytest.raises(RunFailed, match=f"Mine.*{reason}"):
        simulated(SMALL, policies=[type("Mine", (base,), methods)])
