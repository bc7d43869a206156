"""Computes the metrics of a run from the records of its pods. Pure."""

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from kajitori.api.objects.gpus import GPU, GPU_MILLI, GPU_MODEL, WHOLE
from kajitori.api.objects.pods import amounts
from kajitori.lab.demand import Mix
from kajitori.lab.engine.ledger import DROPPED, EVICTED, PREEMPTED, SUCCEEDED, Record
from kajitori.lab.output.run_result import Floats, RunResult
from kajitori.lab.plugins.fragments import GpuFragments, typical
from kajitori.lab.plugins.gpu_share import device_capacities
from kajitori.scheduler.model.node_table import Mask
from kajitori.sim.groups import NodeShape

SAMPLES = 201
RESOURCES = ("cpu", "memory", "gpu")
_SIZES = {"cpu": "CPU", "gpu": "GPU"}


class _Run:
    """The records as arrays. A pod holds its resources from `began_s` until `ended_s`; both may be infinite."""

    def __init__(self, records: Sequence[Record], nodes: Sequence[NodeShape], mix: Mix) -> None:
        rows = {node.name: row for row, node in enumerate(nodes)}
        self.submitted_s = np.array([each.submitted_s for each in records])
        self.began_s = np.array([each.scheduled_s if each.node in rows else math.inf for each in records])
        self.ended_s = np.nan_to_num([each.ended_s for each in records], nan=math.inf)
        self.row = np.array([rows.get(each.node, 0) for each in records], np.int64)
        requests = np.array([each.request[:3] for each in records], float).reshape(-1, 3)
        self.asked = dict(zip(RESOURCES, requests.T, strict=True))
        sizes = [amounts(node.capacity) for node in nodes]
        self.capacity = {name: np.array([size.get(name, 0) for size in sizes], float) for name in RESOURCES[:2]}
        self.capacity["gpu"] = np.array([max(s.get(GPU_MILLI, 0), s.get(GPU, 0) * WHOLE) for s in sizes], float)
        self.resource = "gpu" if self.asked["gpu"].any() and self.capacity["gpu"].any() else "cpu"
        mix = mix or Counter(each.request for each in records)
        if self.resource == "gpu":
            self._fragments = GpuFragments(mix)
            self._allowed = self._fragments.allowed([node.labels.get(GPU_MODEL, "") for node in nodes])
            self._width = math.ceil(self.capacity["gpu"].max() / WHOLE)
            held = [(at, d) for at, each in enumerate(records) for d in each.devices if d < self._width]
            self._holder, self._device = np.array(held, np.int64).reshape(-1, 2).T
        else:
            shapes = typical(mix, 1.0)
            self._shapes = np.array([shape[:2] for shape in shapes], float).reshape(-1, 2)
            self._shares = np.array([count / shapes.total() for count in shapes.values()])

    def running_at(self, time_s: float) -> Mask:
        running: Mask = (self.began_s <= time_s) & (time_s < self.ended_s)
        return running

    def percent(self, name: str, amount: float) -> float:
        total = self.capacity[name].sum()
        return float(100 * amount / total) if total else math.nan

    def state_at(self, time_s: float) -> dict[str, float]:
        running = np.flatnonzero(self.running_at(time_s))
        rows, nodes = self.row[running], len(self.capacity["cpu"])
        used = {name: np.bincount(rows, self.asked[name][running], nodes) for name in RESOURCES}
        waiting = (self.submitted_s <= time_s) & (time_s < np.minimum(self.began_s, self.ended_s))
        stranded = self._stranded(time_s, {name: self.capacity[name] - used[name] for name in RESOURCES})
        return {
            **{f"{name}_percent": self.percent(name, used[name].sum()) for name in RESOURCES},
            "fragmentation_percent": self.percent(self.resource, stranded),
            "nodes_used": float(np.count_nonzero(np.bincount(rows))),
            "pending": float(np.count_nonzero(waiting)),
        }

    def _stranded(self, time_s: float, free: dict[str, Any]) -> float:
        """The free amount of the main resource that a typical pod cannot use."""
        if self.resource == "cpu":
            cpu, memory = (free[name].clip(0)[:, np.newaxis] for name in RESOURCES[:2])
            misfits = (cpu < self._shapes[:, 0]) | (memory < self._shapes[:, 1])
            return float((cpu * misfits).sum(axis=0) @ self._shares)
        # Without recorded devices all pods take whole GPUs, and it does not matter which.
        devices = device_capacities((self.capacity if len(self._holder) else free)["gpu"].astype(np.int64), self._width)
        holding = self.running_at(time_s)[self._holder]
        pods = self._holder[holding]
        taken = np.minimum(self.asked["gpu"][pods], WHOLE).astype(np.int64)
        np.subtract.at(devices, (self.row[pods], self._device[holding]), taken)
        return float(self._fragments.of(devices, free["cpu"], self._allowed).sum())


def measure(
    policy: str,
    seed: int,
    records: Sequence[Record],
    nodes: Sequence[NodeShape],
    mix: Mix,
    last_arrival_s: float,
    end_s: float,
) -> RunResult:
    """A run in which everything happens at time 0 is measured over its first second."""
    run, span_s = _Run(records, nodes, mix), end_s or 1.0
    times_s = np.linspace(0, span_s, SAMPLES)
    states = [run.state_at(time_s) for time_s in times_s.tolist()]
    timeline = {"time_s": times_s, **{name: np.array([state[name] for state in states]) for name in states[0]}}
    placing = np.array([not each.is_placed for each in records], bool)
    waits_s = np.sort((run.began_s - run.submitted_s)[placing])
    scheduled = waits_s[np.isfinite(waits_s)]
    ran_s = (np.minimum(run.ended_s, span_s) - np.minimum(run.began_s, span_s)).clip(0)
    service = _service(records, run, ran_s, placing)
    outcomes, loaded = Counter(each.outcome for each in records), run.state_at(last_arrival_s)
    percentiles = np.percentile(scheduled, [50, 95, 99, 100]) if len(scheduled) else [math.nan] * 4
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
        **{f"{name}_utilization_percent": run.percent(name, run.asked[name] @ ran_s / span_s) for name in RESOURCES},
        **{f"{name}_allocated_percent": loaded[f"{name}_percent"] for name in RESOURCES},
        "fragmentation_percent": timeline["fragmentation_percent"].mean(),
        "nodes_used": timeline["nodes_used"].mean(),
        "fairness": _jain(np.array(list(service.values()))),
    }
    return RunResult(
        policy=policy,
        seed=seed,
        metrics={name: each if isinstance(each, int) else float(each) for name, each in metrics.items()},
        pods=_columns(records, run),
        timeline=timeline,
        waits_s=waits_s,
        service=service,
        resource=run.resource,
    )


def _service(records: Sequence[Record], run: _Run, ran_s: Floats, placing: Mask) -> dict[str, float]:
    """Pod sizes are powers of two, so that all seeds have the same groups."""
    waited_s = run.began_s - run.submitted_s
    shares = np.divide(ran_s, ran_s + waited_s, out=np.ones(len(records)), where=waited_s > 0)[placing]
    tenants = np.array([each.tenant for each in records], object)[placing]
    if len(set(tenants)) > 1:
        names, groups = np.unique(tenants, return_inverse=True)
        labels = [str(name) for name in names]
    else:
        asked = run.asked[run.resource][placing] / WHOLE
        sizes = np.where(asked > 0, 2 ** np.ceil(np.log2(asked.clip(0.25))), 0)
        limits, groups = np.unique(sizes, return_inverse=True)
        labels = [f"{'≤ ' if limit else ''}{limit:g} {_SIZES[run.resource]}" for limit in limits]
    return dict(zip(labels, (np.bincount(groups, shares) / np.bincount(groups)).tolist(), strict=True))


def _jain(values: Floats) -> float:
    """Jain's fairness index: 1 if all values are equal, 1/n if one has everything."""
    return float(values.sum() ** 2 / (len(values) * (values**2).sum())) if values.any() else math.nan


def _columns(records: Sequence[Record], run: _Run) -> dict[str, NDArray[Any]]:
    def column(name: str, kind: type = object) -> NDArray[Any]:
        return np.array([getattr(each, name) for each in records], kind)

    return {
        **{name: column(name) for name in ("namespace", "name", "tenant")},
        "priority": column("priority", np.int64),
        "cpu": run.asked["cpu"] / 1000,
        "memory_bytes": run.asked["memory"].astype(np.int64),
        "gpus": run.asked["gpu"] / WHOLE,
        **{name: column(name, float) for name in ("submitted_s", "scheduled_s", "ended_s")},
        "wait_s": column("scheduled_s", float) - run.submitted_s,
        "node": column("node"),
        "gpu_devices": np.array([" ".join(map(str, each.devices)) for each in records], object),
        "outcome": column("outcome"),
        "trace_name": column("trace_name"),
    }
