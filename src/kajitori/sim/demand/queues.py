"""How nodes share their CPUs, and how the queue of each container changes. Arrays have one entry per container."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from kajitori.sim.demand.series import Floats

Indexes = NDArray[np.intp]


def share_cpu(wanted: Floats, weight: Floats, node: Indexes, cores: Floats) -> tuple[Floats, Floats]:
    """The cores that each container gets, and the idle cores of each node.

    On a node that is full, the containers share by weight, and what one does not want goes to the others.
    """
    idle = cores - np.bincount(node, wanted, len(cores))
    if idle.min() >= 0:
        return wanted, idle
    is_limited = (idle < 0)[node]
    while True:
        left = cores - np.bincount(node, wanted * ~is_limited, len(cores))
        weights = np.bincount(node, weight * is_limited, len(cores))
        share = weight * np.divide(left, weights, out=np.zeros(len(cores)), where=weights > 0)[node]
        is_satisfied = is_limited & (wanted <= share)
        if not is_satisfied.any():
            return np.where(is_limited, share, wanted), np.maximum(idle, 0)
        is_limited &= ~is_satisfied


class QueueStep(NamedTuple):
    """Work is in CPU seconds."""

    unbounded_backlog: Floats
    """The backlog at the end, if it could fall below 0 and grow beyond the timeout."""
    backlog: Floats
    """The work that has piled up because requests came faster than the container can serve them."""
    work: Floats
    """The mean of all waiting work: the backlog, and what random arrivals add."""
    dropped: Floats
    busy_share: Floats
    """The probability that a request has to wait."""


def advance_queues(
    backlog: Floats,
    work: Floats,
    offered: Floats,
    capacity: Floats,
    residual_s: Floats,
    timeout_s: Floats,
    span_s: float,
) -> QueueStep:
    """The queues after `span_s`, during which work arrives at the rate `offered` and is served at `capacity` cores.

    A queue with the mean work W is busy for the share W / (W + R) of the time, where R is the residual CPU time of a
    request. That is the Pollaczek-Khinchine formula, solved for the load. One implicit Euler step of
    dW/dt = offered - capacity * W / (W + R) therefore settles at that formula below capacity, and grows linearly above.
    """
    utilization = np.minimum(offered / capacity, 1)
    # Sakasegawa's approximation: with several cores, a request waits less often. The factor is 1 for a single core.
    pooling = utilization ** (np.sqrt(2 * np.maximum(capacity, 1) + 2) - 2)
    residual_s = residual_s * pooling
    arriving, servable, most = offered * span_s, capacity * span_s, capacity * timeout_s
    unbounded = backlog + arriving - servable
    backlog = np.minimum(np.maximum(unbounded, 0), most)
    present = work + arriving
    half = (present - servable - residual_s) / 2
    work = np.minimum(np.maximum(half + np.sqrt(half * half + present * residual_s), backlog), most)
    return QueueStep(unbounded, backlog, work, np.maximum(unbounded - most, 0), utilization * pooling)
