"""Computes the metrics of a run from the records of its pods, jobs and nodes. Pure."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from kajitori.api.objects.gpus import WHOLE
from kajitori.lab.demand import Mix
from kajitori.lab.engine.ledger import DROPPED, EVICTED, PREEMPTED, SUCCEEDED, Ledger, Record
from kajitori.lab.output import job_results
from kajitori.lab.output.node_results import NodeUse, cost_metrics, node_columns
from kajitori.lab.output.occupancy import RESOURCES, Occupancy, Pods
from kajitori.lab.output.run_result import Columns, Floats, RunResult
from kajitori.scheduler.model.node_table import Mask

SAMPLES = 201
_SIZES = {"cpu": "CPU", "gpu": "GPU"}


def measure(
    policy: str,
    seed: int,
    ledger: Ledger,
    mix: Mix,
    last_arrival_s: float,
    end_s: float,
    window_s: tuple[float, float],
    use: NodeUse,
) -> RunResult:
    """Averages over time are those within the window; the other metrics are of the jobs that arrived within it.

    A run in which everything happens at time 0 is measured over its first second.
    """
    records, nodes, span_s = ledger.records, list(ledger.nodes.values()), end_s or 1.0
    pods = Pods(records, nodes)
    occupancy = Occupancy(pods, records, nodes, mix)
    times_s = np.linspace(0, span_s, SAMPLES)
    states = [occupancy.at(time_s) for time_s in times_s.tolist()]
    columns, jobs = _columns(records, pods), job_results.job_columns(ledger.jobs, pods, end_s, window_s)
    within = jobs["measured"][pods.job] > 0
    placing = within & np.array([not each.is_placed for each in records], bool)
    waits_s = np.sort((pods.began_s - pods.submitted_s)[placing])
    scheduled = waits_s[np.isfinite(waits_s)]
    service = _service(columns["tenant"], pods, pods.held_s(span_s), placing)
    outcomes, loaded = Counter(columns["outcome"][within].tolist()), occupancy.at(last_arrival_s)
    percentiles = np.percentile(scheduled, [50, 95, 99, 100]) if len(scheduled) else [math.nan] * 4
    from_s, until_s = window_s[0], window_s[1] if 0 < window_s[1] < math.inf else span_s
    totals, measured = occupancy.integrals(from_s, until_s), job_results.measured(jobs)
    by_node = node_columns(nodes, pods, use, (from_s, max(from_s, until_s)))
    metrics = {
        "pods": len(waits_s),
        "scheduled": len(scheduled),
        "unscheduled": len(waits_s) - len(scheduled),
        "dropped": outcomes[DROPPED],
        "succeeded": outcomes[SUCCEEDED],
        "preemptions": outcomes[PREEMPTED],
        "evictions": outcomes[EVICTED],
        "wait_mean_s": scheduled.mean() if len(scheduled) else math.nan,
        **{f"wait_{name}_s": each for name, each in zip(("p50", "p95", "p99", "max"), percentiles, strict=True)},
        "duration_s": end_s,
        **{f"{name}_utilization_percent": _percent(totals, name, name) for name in RESOURCES},
        **{f"{name}_allocated_percent": _percent(loaded, name, name) for name in RESOURCES},
        "fragmentation_percent": _percent(totals, "stranded", pods.resource),
        "nodes_used": totals["nodes_used"] / (until_s - from_s) if until_s > from_s else math.nan,
        "fairness": job_results.jain(np.array(list(service.values()))),
        **job_results.job_metrics(measured),
        "node_hours": totals["nodes"] / job_results.HOUR_S,
        **cost_metrics(by_node, use.costs),
    }
    capacity = np.array([state[f"{pods.resource}_capacity"] for state in states])
    return RunResult(
        policy=policy,
        seed=seed,
        metrics={name: each if isinstance(each, int) else float(each) for name, each in metrics.items()},
        pods=columns,
        jobs=jobs,
        nodes=by_node,
        tenants=job_results.tenant_columns(measured),
        timeline=_timeline(times_s, states, pods),
        shares=job_results.tenant_shares(jobs, pods, times_s, capacity),
        waits_s=waits_s,
        service=service,
        resource=pods.resource,
    )


def _percent(sums: Mapping[str, float], name: str, resource: str) -> float:
    total = sums[f"{resource}_capacity"]
    return 100 * sums[name] / total if total else math.nan


def _timeline(times_s: Floats, states: Sequence[Mapping[str, float]], pods: Pods) -> dict[str, Floats]:
    def passed(when_s: Floats) -> Floats:
        return np.searchsorted(np.sort(when_s), times_s, "right").astype(float)

    return {
        "time_s": times_s,
        **{f"{name}_percent": np.array([_percent(state, name, name) for state in states]) for name in RESOURCES},
        "fragmentation_percent": np.array([_percent(state, "stranded", pods.resource) for state in states]),
        "nodes_used": np.array([state["nodes_used"] for state in states]),
        "pending": passed(pods.submitted_s) - passed(np.minimum(pods.began_s, pods.ended_s)),
        "nodes": np.array([state["nodes"] for state in states]),
    }


def _service(tenants: NDArray[Any], pods: Pods, ran_s: Floats, placing: Mask) -> dict[str, float]:
    """Pod sizes are powers of two, so that all seeds have the same groups."""
    waited_s = pods.began_s - pods.submitted_s
    shares = np.divide(ran_s, ran_s + waited_s, out=np.ones(len(ran_s)), where=waited_s > 0)[placing]
    if len(labels := sorted(set(names := tenants[placing].tolist()))) > 1:
        numbers = {name: number for number, name in enumerate(labels)}
        groups = np.array([numbers[name] for name in names])
    else:
        asked = pods.asked[pods.resource][placing] / WHOLE
        sizes = np.where(asked > 0, 2 ** np.ceil(np.log2(asked.clip(0.25))), 0)
        limits, groups = np.unique(sizes, return_inverse=True)
        labels = [f"{'≤ ' if limit else ''}{limit:g} {_SIZES[pods.resource]}" for limit in limits]
    return dict(zip(labels, (np.bincount(groups, shares) / np.bincount(groups)).tolist(), strict=True))


def _columns(records: Sequence[Record], pods: Pods) -> Columns:
    def column(name: str, kind: type = object) -> NDArray[Any]:
        return np.array([getattr(each, name) for each in records], kind)

    times_s = {name: column(name, float) for name in ("submitted_s", "scheduled_s", "ended_s")}
    return {
        **{name: column(name) for name in ("namespace", "name", "tenant")},
        "priority": column("priority", np.int64),
        "cpu": pods.asked["cpu"] / 1000,
        "memory_bytes": pods.asked["memory"].astype(np.int64),
        "gpus": pods.asked["gpu"] / WHOLE,
        **times_s,
        "wait_s": times_s["scheduled_s"] - pods.submitted_s,
        "node": column("node"),
        "gpu_devices": np.array([" ".join(map(str, each.devices)) for each in records], object),
        "outcome": column("outcome"),
        "trace_name": column("trace_name"),
        "job": np.array([each.owner.job.name for each in records], object),
        "last_rejection": column("last_rejection"),
    }
