"""A generated trace in the Standard Workload Format, and the experiment that replays one."""

from pathlib import Path

import numpy as np


def write_trace(path: Path, jobs: int, cpus: int, load: float) -> None:
    """A quarter of the jobs are serial, and most others take a power of two. Estimates are up to five times longer."""
    rng = np.random.default_rng(1)
    exponents = rng.triangular(1, 1, np.log2(cpus), jobs)
    sizes = np.where(rng.random(jobs) < 0.75, 2 ** np.rint(exponents), np.rint(2**exponents)).clip(1, cpus)
    sizes[rng.random(jobs) < 0.25] = 1
    runs_s = np.ceil(rng.lognormal(6.5, 2, jobs).clip(1, 18 * 3600))
    estimates_s = np.ceil(runs_s * rng.uniform(1, 5, jobs) / 300) * 300
    arrivals_s = np.rint(rng.exponential((sizes * runs_s).mean() / cpus / load, jobs).cumsum())
    rows = np.column_stack([arrivals_s, runs_s, sizes, estimates_s, rng.zipf(1.3, jobs) % 200 + 1]).astype(int).tolist()
    lines = (
        f"{number} {arrival} -1 {run} {size} -1 -1 {size} {estimate} -1 1 {user} 1 -1 1 -1 -1 -1\n"
        for number, (arrival, run, size, estimate, user) in enumerate(rows, 1)
    )
    path.write_text(f"; MaxProcs: {cpus}\n{''.join(lines)}")


def replay_of(trace: Path, jobs: int, nodes: int, cpus: int) -> dict[str, object]:
    return {
        "nodes": [{"count": nodes, "cpu": cpus, "pods": cpus, "memory": "1Pi"}],
        "workload": [{"trace": str(trace.resolve()), "format": "swf", "count": jobs}],
        "jobProgress": {"resume": True},
    }
