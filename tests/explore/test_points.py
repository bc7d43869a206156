"""How fault points are identified, and which of them a budget takes."""

from collections import Counter

import pytest

from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.contents import describe_update
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import (
    FaultPoint,
    FaultType,
    Write,
    WriteContext,
    WriteLog,
    list_points,
    parse_point,
)
from kajitori.explore.verdict.sample import sample_points

UPDATE = Write("update", "databases/status", "db")


def describe(kind="Database", **sections):
    return describe_update(None, {"apiVersion": "v1", "kind": kind, "metadata": {"name": "db", "uid": ""}, **sections})


def report_phases(phases, salt):
    contents = (describe(status={"phase": each, "salt": salt, salt: "a random key"}) for each in phases.split())
    return [WriteContext(content) for content in contents]


def list_rejections(*runs):
    outcomes = [Outcome([Checkpoint(is_end=True)], [UPDATE] * len(run), contexts=run) for run in runs]
    baseline = Baseline(outcomes)
    return baseline, [point for point in baseline.list_points() if point.fault is FaultType.REJECT]


def find_injection(point, baseline, contexts):
    log = WriteLog(point, baseline.fingerprints)
    return [log.record(UPDATE, (), context) for context in contexts].index(FaultType.REJECT)


def test_point_is_the_same_write_whatever_comes_before_it():
    baseline, (_, ready) = list_rejections(report_phases("starting ready", "a"), report_phases("starting ready", "b"))
    assert parse_point(str(ready)) == ready
    assert find_injection(ready, baseline, report_phases("ready", "c")) == 0
    assert find_injection(ready, baseline, report_phases("starting waiting ready", "d")) == 2


def test_point_without_a_fingerprint_counts_all_writes_of_its_name():
    baseline, _ = list_rejections(report_phases("starting ready", "a"), report_phases("starting ready", "b"))
    point = parse_point("reject:update:databases/status:db:2")
    assert find_injection(point, baseline, report_phases("starting waiting ready", "c")) == 1


def test_only_write_of_its_name_needs_no_fingerprint():
    _, points = list_rejections(report_phases("ready", "a"), report_phases("ready", "b"))
    assert list(map(str, points)) == ["reject:update:databases/status:db:1"]


def test_content_does_not_depend_on_the_value_of_a_secret():
    assert describe("Secret", data={"password": "b25l"}) == describe("Secret", data={"password": "dHdv"})


def test_time_in_a_name_is_masked():
    def creations(minute):
        return [Write("create", "jobs", "first"), Write("create", "jobs", f"backup-{minute}")]

    _, point = list_points([creations(1798761600)] * 2, [FaultType.KILL])
    assert str(point) == "kill:create:jobs:backup-*:1"
    assert list(map(WriteLog(point).record, creations(1798761660))) == [None, FaultType.KILL]


def test_stale_caches_and_drift_come_before_the_clean_up():
    create, delete = (Step(Write(verb, "databases", "db"), "default") for verb in ("create", "delete"))
    before = Checkpoint(steps=(create,), namespace="default", children=[Step(Write("delete", "services", "db"))])
    end = Checkpoint(steps=(create, delete), is_end=True)
    contexts = [WriteContext(steps=1), WriteContext(steps=2)]
    run = Outcome([before, end], [UPDATE, UPDATE], [[FaultType.STALE]] * 2, contexts)
    baseline = Baseline([run, run])
    clean_up = baseline.positions.locate(before)
    stops = {str(point): baseline.list_stops(point) for point in baseline.list_points()}
    assert stops["drift:delete:services:db:1"] == (clean_up,)
    assert stops["stale:update:databases/status:db:1"] == (clean_up, None)
    assert baseline.list_stops(parse_point("stale:update:databases/status:*:1")) == (clean_up, None)
    assert stops["stale:update:databases/status:db:2"] == stops["kill:update:databases/status:db:1"] == (None,)


PHASES = {
    FaultPoint(fault, UPDATE, number): 0 if number <= 50 else number % 3 + 1
    for number in range(1, 61)
    for fault in (FaultType.KILL, FaultType.REJECT, FaultType.LAG)
} | {FaultPoint(FaultType.DRIFT, UPDATE, 1): 3}


@pytest.mark.parametrize("budget", [4, 13, 100, 180])
def test_budget_samples_every_fault_and_every_phase(budget):
    sample = sample_points(PHASES, budget)
    faults = Counter(point.fault for point in sample)
    assert len(set(sample)) == budget and set(sample) == set(sample_points(dict(reversed(PHASES.items())), budget))
    assert faults.pop(FaultType.DRIFT) == 1 and max(faults.values()) - min(faults.values()) <= 1
    assert {PHASES[point] for point in sample} == {0, 1, 2, 3}


def test_each_fault_of_a_sample_takes_another_write():
    points = {FaultPoint(fault, UPDATE, number): 0 for fault in FaultType for number in range(1, 10)}
    assert {point.number for point in sample_points(points, len(FaultType))} == set(range(1, 10))
