"""Strategies that score a node by its used resources: spread out, packed, or along a user's shape."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import pairwise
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
        by_shape = self.type == "RequestedToCapacityRatio"
        total: Number = 0
        weights: Number = 0
        for (_, weight), amount, capacity in zip(self.resources, used, room, strict=True):
            scores = self._score_resource(amount, capacity, by)
            # Multiplying by a boolean takes the place of an `if`, for arrays and plain numbers alike.
            is_counted = capacity > 0
            if by_shape:  # upstream then leaves out scores of 0, and rounds the mean to the nearest integer
                is_counted = is_counted & (scores > 0)
                scores = scores * is_counted
            total = total + scores * weight
            weights = weights + is_counted * weight
        divisor = by.most(weights, 1)
        return by.floor(total / divisor + 0.5) if by_shape else total // divisor

    def _score_resource(self, used: Number, room: Number, by: Arithmetic) -> Number:
        """The score for one resource: 0 where the node has none of it, except for a shape that begins above 0."""
        capacity = by.most(room, 1)  # never divide by 0
        capped_use = by.least(used, room)
        if self.type == "LeastAllocated":
            return (room - capped_use) * SCORE_MAX // capacity
        share = capped_use * SCORE_MAX // capacity
        return share if self.type == "MostAllocated" else along_shape(self.shape, share)


def along_shape(shape: Shape, share: Number) -> Number:
    """The shape's score at a percentage: linear between its points, and constant beyond its ends."""
    percent = np.asarray(share)
    first_percent, first_score = shape[0]
    _, last_score = shape[-1]
    result = np.full_like(percent, last_score)
    # From right to left, so that the segment that contains a percentage is the last to overwrite its result.
    for (x0, y0), (x1, y1) in reversed(list(pairwise(shape))):
        # Rounded towards zero, as integer division does in Go.
        between = y0 + np.trunc((y1 - y0) * (percent - x0) / (x1 - x0)).astype(np.int64)
        result = np.where(percent <= x1, between, result)
    return np.where(percent <= first_percent, first_score, result)
