"""Inputs that would have no effect, or another than the user expects, cause a warning or an error."""

import math

import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from tests.support.lab import simulated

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
