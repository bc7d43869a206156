"""Strategies that score a node by its used resources: spread out, packed, or along a user's shape."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

import numpy as np

from kajitori.scheduler.framework import SCORE_MAX

Number = Any
"""A number, or an array with one number for each node."""


@dataclass(frozen=True, slots=True)
class Arithmetic:
    """Functions that differ between arrays and plain numbers."""

    least: Callable[[Number, Number], Number]
    most: Callable[[Number, Number], Number]
    floor: Callable[[Number], Number]


ARRAYS = Arithmetic(np.minimum, np.maximum, np.floor)
NUMBERS = Arithmetic(min, max, math.floor)

Resources = tuple[tuple[str, int], ...]
"""Names and weights of resources."""
CPU_AND_MEMORY: Resources = (("cpu", 1), ("memory", 1))
StrategyType = Literal["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"]
Shape = tuple[tuple[int, int], ...]
"""Pairs of percentage in use and score; the score is linear between the points."""


@dataclass(frozen=True, slots=True)
class Strategy:
    """`shape` is used by RequestedToCapacityRatio only."""

    type: StrategyType = "LeastAllocated"
    resources: Resources = CPU_AND_MEMORY
    shape: Shape = ()

    def score(self, used: Sequence[Number], room: Sequence[Number], by: Arithmetic = ARRAYS) -> Number:
        """The weighted mean over the resources that a node has, for all nodes, or for one node in plain numbers."""
        ratio = self.type == "RequestedToCapacityRatio"
        total: Number = 0
        weights: Number = 0
        for (_, weight), there, capacity in zip(self.resources, used, room, strict=True):
            scores, counts = self._of_one(there, capacity, by), capacity > 0
            if ratio:
                counts = counts & (scores > 0)
                scores = scores * counts
            total = total + scores * weight
            weights = weights + counts * weight
        least_one = by.most(weights, 1)
        return by.floor(total / least_one + 0.5) if ratio else total // least_one

    def _of_one(self, used: Number, room: Number, by: Arithmetic) -> Number:
        """The score for one resource: 0 where the node has none of it, except for a shape that begins above 0."""
        capacity, within = by.most(room, 1), by.least(used, room)
        if self.type == "LeastAllocated":
            return (room - within) * SCORE_MAX // capacity
        share = within * SCORE_MAX // capacity
        return share if self.type == "MostAllocated" else self._along_shape(share)

    def _along_shape(self, share: Number) -> Number:
        percent = np.asarray(share)
        result = np.full_like(percent, self.shape[-1][1])
        for (x0, y0), (x1, y1) in reversed(list(zip(self.shape, self.shape[1:], strict=False))):
            # Rounded towards zero, as integer division does in Go.
            between = y0 + np.trunc((y1 - y0) * (percent - x0) / (x1 - x0)).astype(np.int64)
            result = np.where(percent <= x1, between, result)
        return np.where(percent <= self.shape[0][0], self.shape[0][1], result)
