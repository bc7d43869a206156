"""Queue policies: against plain references that count processors, and on nodes."""

import math
import random
from collections import Counter
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

from kajitori import lab
from kajitori.lab.engine.simulation import RunFailed, simulate
from kajitori.lab.queues.built_in import Fifo
from tests.support.lab import simulated

CPUS = 16
RESUME = {"resume": True}


class Batch(NamedTuple):
    number: int
    arrival_s: int
    cpus: int
    run_s: int
    estimate_s: int


class Estimates(NamedTuple):
    """A source that gives the arrivals before it their estimates."""

    jobs: list

    def add_to(self, workload, seed):
        pairs = zip(workload.arrivals, self.jobs, strict=True)
        workload.arrivals = [arrival._replace(columns={"estimate": job.estimate_s}) for arrival, job in pairs]


def batch_jobs(seed, count=120):
    """Some events share their time, and some jobs exceed their estimates."""
    rng, time_s, jobs = random.Random(seed), 0, []
    for number in range(count):
        time_s, run_s = time_s + rng.randrange(60), rng.randint(1, 200)
        cpus = rng.choice([1, 1, 2, 3, 4, 8, 11, CPUS])
        jobs.append(Batch(number, time_s, cpus, run_s, math.ceil(run_s * rng.uniform(0.8, 3))))
    return jobs


def replayed(jobs, policy, nodes):
    """On one node a job is a pod; on several, a gang with a pod for each CPU."""
    entries = [
        {"name": f"j{job.number}", "start": f"{job.arrival_s}s", "duration": f"{job.run_s}s"}
        | ({"cpu": job.cpus} if nodes == 1 else {"cpu": 1, "gang": job.cpus})
        for job in jobs
    ]
    experiment = lab.load(
        {"nodes": [{"count": nodes, "cpu": CPUS // nodes}], "workload": entries}, policies=[policy], jobProgress=RESUME
    )
    experiment = replace(experiment, sources=[*experiment.sources, Estimates(jobs)])
    return simulate(experiment, experiment.policies[0], 1, lambda _: None).jobs


def reference_starts(jobs, *, key=lambda job: job.number, backfills=False):
    starts, times_s = {}, {job.arrival_s for job in jobs}
    while times_s:
        times_s.remove(now_s := min(times_s))
        running = [job for job, start_s in starts.items() if start_s + job.run_s > now_s]
        shadow_s = spare = None
        for job in sorted((job for job in jobs if job.arrival_s <= now_s and job not in starts), key=key):
            fits = job.cpus <= CPUS - sum(each.cpus for each in running)
            if shadow_s is None and not fits:
                if not backfills:
                    break
                ends = {each: max(now_s, starts[each] + each.estimate_s) for each in running}
                free = {at: CPUS - sum(each.cpus for each in running if ends[each] > at) for at in ends.values()}
                shadow_s = min(at for at in free if free[at] >= job.cpus)
                spare = free[shadow_s] - job.cpus
            is_long = shadow_s is not None and now_s + job.estimate_s > shadow_s
            if fits and not (is_long and job.cpus > spare):
                spare = spare - job.cpus if is_long else spare
                starts[job] = now_s
                running.append(job)
                times_s.add(now_s + job.run_s)
    return [starts[job] for job in jobs]


def reference_shortest_remaining(jobs):
    """Second by second. Among equals a running job goes first, then the one that has waited longer."""
    left_s, ends, since_s, running, now_s = {job: job.run_s for job in jobs}, {}, {}, [], 0
    while left_s:
        present = [job for job in left_s if job.arrival_s <= now_s]
        present.sort(key=lambda job: (left_s[job], job not in running, since_s.get(job, job.arrival_s)))
        running, now_s = [], now_s + 1
        for job in present:
            if job.cpus + sum(each.cpus for each in running) <= CPUS:
                running.append(job)
                left_s[job], since_s[job] = left_s[job] - 1, now_s
                if not left_s[job]:
                    del left_s[job]
                    ends[job] = now_s
    return [ends[job] for job in jobs]


@pytest.mark.sweep
@pytest.mark.parametrize(("seed", "nodes"), [(1, 1), (2, 1), (3, 4)])
@pytest.mark.parametrize(
    ("policy", "rules"),
    [("fifo", {}), ("sjf", {"key": lambda job: job.estimate_s}), ("easy", {"backfills": True})],
)
def test_every_job_starts_when_the_reference_starts_it(policy, rules, seed, nodes):
    jobs = batch_jobs(seed)
    assert replayed(jobs, policy, nodes)["started_s"].tolist() == reference_starts(jobs, **rules)


@pytest.mark.parametrize("nodes", [1, 4])
def test_every_job_ends_as_with_shortest_remaining_time_by_the_second(nodes):
    jobs = batch_jobs(4, 60)
    found = replayed(jobs, "srtf", nodes)
    assert found["ended_s"].tolist() == reference_shortest_remaining(jobs)
    assert found["restarts"].sum() > 10 and not found["lost_s"].any()


def run_of(policy, nodes, *jobs, **more):
    workload = [{"name": f"j{number}", **job} for number, job in enumerate(jobs)]
    return simulated({"nodes": nodes, "workload": workload, "tieBreak": "first", **more}, policies=[policy])


def test_a_backfilled_job_keeps_off_the_node_that_is_reserved():
    run = run_of(
        "easy",
        [{"count": 2, "cpu": 4}],
        {"cpu": 1, "duration": "100s"},
        {"cpu": 3, "duration": "1h"},
        {"cpu": 4, "duration": "10s", "start": "1s"},
        {"cpu": 1, "duration": "1h", "start": "2s", "count": 2},
    )
    assert run.jobs["started_s"].tolist() == [0, 0, 100, 2, 110]
    assert run.pods["node"].tolist() == ["node-1", "node-2", "node-1", "node-2", "node-1"]


@pytest.mark.parametrize(("args", "tasks"), [({}, {"a": 3, "b": 2}), ({"weights": {"a": 4}}, {"a": 4, "b": 1})])
def test_drf_gives_the_allocation_of_its_paper(args, tasks):
    a, b = {"tenant": "a", "cpu": 1, "memory": "4Gi"}, {"tenant": "b", "cpu": 3, "memory": "1Gi"}
    jobs = run_of(
        {"name": "drf", "args": args}, [{"cpu": 9, "memory": "18Gi"}], a | {"count": 9}, b | {"count": 9}
    ).jobs
    assert Counter(jobs["tenant"][jobs["outcome"] == "running"]) == tasks


@pytest.mark.parametrize(("sized", "start_s"), [(True, 50), (False, 200)])
def test_las_preempts_a_job_when_it_passes_a_threshold(sized, start_s):
    policy = {"name": "las", "args": {"thresholds": [200], "sized": sized}}
    long, short = {"gpus": 4, "duration": "1000s"}, {"gpus": 1, "duration": "30s", "start": "10s"}
    jobs = run_of(policy, [{"gpus": 4}], long, short, jobProgress=RESUME).jobs
    assert (jobs["started_s"].tolist(), jobs["ended_s"].tolist()) == ([0, start_s], [1030, start_s + 30])


def test_las_preempts_no_job_within_a_level():
    jobs = replayed(batch_jobs(5, 60), {"name": "las", "args": {"thresholds": [10_000]}}, 1)
    assert not jobs["restarts"].any() and jobs["wait_s"].any()


def test_only_the_jobs_that_are_in_the_way_are_preempted():
    small = {"cpu": 2, "duration": "1h", "count": 4}
    run = run_of(
        "srtf", [{"count": 2, "cpu": 4}], small, {"cpu": 4, "duration": "1m", "start": "1m"}, jobProgress=RESUME
    )
    preempted = run.pods["node"][run.pods["outcome"] == "preempted"]
    assert len(preempted) == 2 and len(set(preempted)) == 1
    assert sorted(run.jobs["ended_s"]) == [120, 3600, 3600, 3660, 3660]


def test_preemption_frees_a_device_where_the_sum_of_gpus_would_suffice():
    halves = {"gpus": 0.6, "duration": "1h", "count": 2}
    run = run_of("srtf", [{"gpus": 2}], halves, {"gpus": 0.7, "duration": "1m", "start": "1m"})
    assert run.jobs["started_s"][-1] == 60 and run.jobs["restarts"].sum() == 1
    assert "lost their work" in run.warnings[0]


@pytest.mark.sweep
@pytest.mark.parametrize("policy", ["fifo", "sjf", "easy", "drf", "srtf", "las"])
def test_no_node_is_overfull_and_all_work_is_done_despite_failures(policy):
    entry = {
        "count": 60,
        "every": {"exponential": "2m"},
        "duration": {"exponential": "20m"},
        "cpu": {"choice": [1, 3]},
        "gpus": {"choice": [0, 0.3, 0.6, 1, 4]},
        "gang": {"choice": [1, 1, 2]},
        "tenant": {"choice": ["a", "b"]},
    }
    events = [{"at": "20m", "fail": "node-1", "for": "30m"}, {"at": "70m", "fail": "node-2", "for": "4m"}]
    progress = {"checkpointEvery": "1m", "restartCost": "5s"}
    run = run_of(policy, [{"count": 3, "cpu": 8, "gpus": 4}], entry, events=events, jobProgress=progress)
    pods, jobs = run.pods, run.jobs
    for time_s in set(pods["scheduled_s"].tolist()):
        used = Counter()
        for at in np.flatnonzero((pods["scheduled_s"] <= time_s) & (time_s < pods["ended_s"])):
            used[pods["node"][at]] += pods["cpu"][at] / 8
            used.update(
                {(pods["node"][at], each): min(1, pods["gpus"][at]) for each in pods["gpu_devices"][at].split()}
            )
        assert max(used.values(), default=0) < 1.0001
    assert set(jobs["outcome"]) == {"succeeded"} and run.metrics["evictions"]
    assert jobs["held_s"] - jobs["lost_s"] == pytest.approx(jobs["run_time_s"])


def test_the_scheduler_s_filters_and_scores_choose_the_nodes():
    class NotFirst(lab.Filter):
        refusal = "node(s) came first"

        def filter(self, pod, cluster):
            return np.arange(cluster.nodes.rows) > 0

    policy = {"name": "mine", "queue": "fifo", "score": "bestfit", "use": NotFirst}
    pods = run_of(policy, [{"count": 3, "cpu": 4}], {"cpu": 2, "count": 5}).pods
    assert pods["node"].tolist() == ["node-2", "node-2", "node-3", "node-3", ""]
    assert "1 node(s) came first, 2 Insufficient cpu" in pods["last_rejection"][-1]


def test_a_job_that_never_fits_or_gives_up_blocks_no_other():
    run = run_of(
        "fifo",
        [{"cpu": 4}],
        {"cpu": 2, "duration": "1h"},
        {"cpu": 3, "gang": 2},
        {"cpu": 2, "gang": 2, "patience": "1m"},
        {"cpu": 1, "duration": "1s"},
    )
    assert run.jobs["outcome"].tolist() == ["succeeded", "pending", "dropped", "succeeded"]
    assert run.jobs["started_s"][-1] == 60
    assert "do not fit together" in run.warnings[0] and "too little free" in run.pods["last_rejection"][3]


def test_a_policy_has_timers_and_may_preempt():
    class RoundRobin(Fifo):
        def rank(self, job):
            return job.last_ran_s

        def schedule(self, queue):
            for job in queue.running:
                if queue.waiting and queue.now_s >= job.started_s + 1000:
                    queue.preempt(job)
            if (job := queue.first) and queue.start(job):
                queue.wake_at(queue.now_s + 1000, while_running=job)

    run = run_of(RoundRobin, [{"cpu": 1}], {"cpu": 1, "duration": "120500s", "count": 2}, jobProgress=RESUME)
    assert (run.policy, run.warnings) == ("RoundRobin", [])
    assert (run.jobs["ended_s"].tolist(), run.jobs["restarts"].tolist()) == ([240500, 241000], [120, 120])


def test_a_timer_keeps_a_run_going_but_not_for_ever(monkeypatch):
    class Tomorrow(Fifo):
        def schedule(self, queue):
            queue.wake_at(queue.now_s + 86400)
            if queue.now_s == 86400:
                queue.start(queue.first)

    monkeypatch.setattr("kajitori.lab.engine.driver.IDLE_MAX", 50)
    run = run_of(Tomorrow, [{}], {"duration": "1m", "count": 2})
    assert (run.jobs["outcome"].tolist(), run.metrics["duration_s"]) == (["succeeded", "pending"], 86460)
    assert "set `duration`" in run.warnings[0]


@pytest.mark.parametrize(
    ("methods", "reason"),
    [
        ({"schedule": lambda *_: 1 / 0}, r"ZeroDivisionError.*test_queue_policies.py:\d+"),
        ({"rank": lambda *_: math.nan}, r"rank\(\) returned nan"),
        ({"schedule": lambda _, queue: queue.preempt(queue.first)}, r"Job\(default/j0.1\) is not running"),
        ({"schedule": lambda _, queue: queue.start(None)}, r"None, which is not waiting"),
        ({"schedule": lambda _, queue: queue.wake_at(math.nan)}, r"pass a time"),
    ],
)
def test_a_mistake_of_a_policy_is_named(methods, reason):
    with pytest.raises(RunFailed, match=f'queue policy "Mine".*{reason}'):
        run_of(type("Mine", (Fifo,), methods), [{}], {})
