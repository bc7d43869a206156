"""The result of one run."""

from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float64]


@dataclass(slots=True, kw_only=True)
class RunResult:
    policy: str
    seed: int
    metrics: dict[str, float]
    """The run's row of summary.csv. NaN where a metric does not apply."""
    pods: dict[str, NDArray[Any]]
    """The columns of its per-pod CSV file."""
    timeline: dict[str, Floats]
    """The state of the cluster at the evenly spaced times in `time_s`."""
    waits_s: Floats
    """The waiting times of the pods that the policy had to place, sorted; infinity for those that it never placed."""
    service: dict[str, float]
    """For each tenant, or each pod size if there is one tenant: the mean share of a pod's life that it ran."""
    resource: str
    """`gpu` if the workload requests GPUs, otherwise `cpu`: the subject of fragmentation and of pod sizes."""
    cpu_s: float = 0.0
    """The CPU time that the run took."""


class RunFailure(NamedTuple):
    policy: str
    seed: int
    message: str
