"""The fragmentation measure of Weng et al. (USENIX ATC 2023): the free GPUs that a typical pod cannot use. Pure."""

from collections import Counter
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from kajitori.api.objects.gpus import WHOLE
from kajitori.lab.demand import Mix, Request
from kajitori.lab.plugins.gpu_share import split
from kajitori.scheduler.model.node_table import Column, Mask

Floats = NDArray[np.float64]
COVERED = 0.95
SHAPES_MAX = 128
"""A workload that needs more shapes to cover its pods is represented by an even sample of them."""
_DEVICE = 2**17
"""More than the thousandths of all GPUs of a node."""


def typical(mix: Mix, covered: float = COVERED) -> Mix:
    """The most common requests, until they cover that share of the pods."""
    found: Mix = Counter()
    missing = covered * mix.total()
    for request, count in sorted(mix.items(), key=lambda item: (-item[1], item[0])):
        if missing <= 0:
            break
        found[request], missing = count, missing - count
    if len(found) <= SHAPES_MAX:
        return found
    pods = sorted(mix.elements())
    return Counter(pods[(2 * number + 1) * len(pods) // (2 * SHAPES_MAX)] for number in range(SHAPES_MAX))


class GpuFragments:
    """For one shape, a node's fragment is all its free GPUs if the shape does not fit or requests none; otherwise the
    free amounts of the devices that are too full for it. The measure is the mean over the typical shapes."""

    def __init__(self, mix: Mix) -> None:
        without_memory: Mix = Counter()
        for request, count in mix.items():
            without_memory[request._replace(memory_bytes=0)] += count
        shapes = typical(without_memory)
        self._shapes: list[Request] = [shape for shape in shapes if shape.gpu_milli]
        self._shares = np.array([shapes[shape] / shapes.total() for shape in self._shapes])
        self._cpu = np.array([shape.cpu_milli for shape in self._shapes])
        amounts = np.arange(WHOLE + 1)[:, np.newaxis]
        fits = amounts >= np.array([split(shape.gpu_milli)[1] for shape in self._shapes])
        self._offers = (fits * (amounts + _DEVICE)).astype(np.int32)
        """The offer of a device, by its free amount and by shape. A sum holds the usable amount and, in multiples of
        _DEVICE, the number of usable devices."""
        self._needed = np.array([split(shape.gpu_milli)[0] * _DEVICE for shape in self._shapes])

    def allowed(self, models: Sequence[str]) -> Mask:
        """Whether each shape accepts each of these GPU models: one row per model."""
        rows = {model: [not s.models or model in s.models for s in self._shapes] for model in set(models)}
        return np.array([rows[model] for model in models], bool).reshape(len(models), len(self._shapes))

    def of(self, free: Column, cpu: Column, allowed: Mask) -> Floats:
        """The fragment of each node in thousandths of a GPU. `free` has one row per node and one column per device."""
        free = np.maximum(free, 0)
        return self._fragment(free.sum(axis=1), self._offers[free.T].sum(axis=0, dtype=np.int32), cpu, allowed)

    def by_device(self, free: Column, cpu: Column, allowed: Mask, taken: int) -> Floats:
        """The fragment of each node after each of its devices in turn has given `taken`; infinity where it cannot."""
        free = np.maximum(free, 0)
        node, device = np.nonzero(free >= taken)
        before, offers = free[node, device], self._offers[free.T].sum(axis=0, dtype=np.int32)
        offers = offers[node] - self._offers[before] + self._offers[before - taken]
        result = np.full(free.shape, np.inf)
        result[node, device] = self._fragment(free.sum(axis=1)[node] - taken, offers, cpu[node], allowed[node])
        return result

    def _fragment(self, total: Column, offers: NDArray[np.int32], cpu: Column, allowed: Mask) -> Floats:
        fits = allowed & (offers >= self._needed) & (cpu[:, np.newaxis] >= self._cpu)
        result: Floats = total - ((offers & (_DEVICE - 1)) * fits) @ self._shares
        return result
