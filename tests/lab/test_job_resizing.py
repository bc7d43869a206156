"""A queue policy that changes the number of a job's pods."""

import re

import pytest

from kajitori import lab
from kajitori.lab.errors import RunFailed
from tests.support.lab import simulated


class Planned(lab.Fifo):
    """Gives the first job the number of pods that the plan has for each time."""

    def __init__(self, plan):
        self.plan = dict(plan)

    def schedule(self, queue):
        if queue.now_s in self.plan:
            job = min(queue.running + queue.waiting, key=lambda job: job.number)
            if job.is_running:
                queue.preempt(job)
            queue.resize(job, self.plan.pop(queue.now_s))
            for time_s in self.plan:
                queue.wake_at(time_s)
        super().schedule(queue)


def planned(plan, *others, progress=None, **job):
    """The job needs 2 pods for 1,000 s."""
    workload = [{"name": "elastic", "cpu": 1, "gang": 2, "duration": "1000s"} | job, *others]
    experiment = {"nodes": [{"count": 2, "cpu": 4}], "workload": workload, "policies": [Planned(plan)]}
    return simulated(experiment, jobProgress={"resume": True} | (progress or {}))


@pytest.mark.parametrize(
    ("plan", "ended_s"),
    [({0: 2}, 1000), ({0: 8}, 250), ({0: 1}, 2000), ({0: 4, 100: 1, 500: 8}, 650), ({0: 1, 200: 3, 400: 2}, 1000)],
)
def test_the_work_stays_and_the_speed_follows_the_pods(plan, ended_s):
    run = planned(plan)
    assert (run.jobs["outcome"][0], run.jobs["ended_s"][0], run.jobs["lost_s"][0]) == ("succeeded", ended_s, 0)
    assert run.jobs["cpu_hours"][0] == pytest.approx(2000 / 3600)
    assert (run.jobs["restarts"][0], run.jobs["cpu"][0]) == (len(plan) - 1, plan[max(plan)])
    assert len(set(run.pods["name"])) == len(run.pods["name"]) and not run.warnings


def test_a_speed_function_and_the_restart_cost_apply_besides():
    progress = {"restartCost": "30s", "speed": lambda job, nodes: 0.5 if job.pods == 8 else 1}
    assert planned({0: 2, 200: 8}, progress=progress).jobs["ended_s"][0] == 200 + 30 + 400


def test_a_smaller_job_leaves_its_capacity_to_others():
    run = planned({0: 8, 100: 4}, {"name": "other", "cpu": 1, "gang": 4, "duration": "10s"})
    assert run.jobs["ended_s"].tolist() == [400, 110]


@pytest.mark.parametrize("pods", [0, 2.5, 10**6, float("nan")])
def test_a_wrong_number_fails_the_run(pods):
    with pytest.raises(RunFailed, match=re.escape("a whole number from 1 to 10,000")):
        planned({0: pods})


def test_unequal_pods_are_not_resized():
    with pytest.raises(RunFailed, match="differ in their requests"):
        planned({0: 3}, gang=1, cpu=3, cpusPerPod=2)
