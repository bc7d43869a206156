"""Filters by free resources, and scores by a strategy and by how evenly resources are used."""

from collections.abc import Sequence
from functools import lru_cache

import numpy as np

from kajitori.scheduler.devices.inventory import DeviceInventory
from kajitori.scheduler.feasibility.resource_fit import Amounts, ResourceFilter
from kajitori.scheduler.framework import SCORE_MAX, Cluster, Score, Scores
from kajitori.scheduler.model.node_table import BASIC_RESOURCES, Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.row_cache import ALL, Rows
from kajitori.scheduler.plugins.strategies import (
    ARRAYS,
    CPU_AND_MEMORY,
    NUMBERS,
    Arithmetic,
    Number,
    Resources,
    Strategy,
)

_NODE_STATES_MAX = 1024
"""Cached scores of single nodes. Equal nodes that fill with equal pods pass through the same states."""


class ResourcesFit(ResourceFilter, Score):
    """Every requested resource must be free; the strategy gives the score.

    `ignored` are extended resources, or their domains, that others manage.
    """

    name = "NodeResourcesFit"

    def __init__(self, strategy: Strategy | None = None, ignored: frozenset[str] = frozenset()) -> None:
        self._strategy = strategy or Strategy()
        self._ignored = ignored

    def asked(self, pod: PodView) -> Amounts:
        if not self._ignored:
            return pod.requests_key
        return tuple((resource, amount) for resource, amount in pod.requests_key if not self._ignores(resource))

    def _ignores(self, resource: str) -> bool:
        return "/" in resource and not self._ignored.isdisjoint((resource, resource.partition("/")[0]))

    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        nodes, strategy = cluster.nodes, self._strategy
        asked = tuple([pod.scored_ask.get(resource, 0) for resource, _ in strategy.resources])

        there = [nodes.scored.get(resource, nodes.requested_of(resource)) for resource, _ in strategy.resources]
        room = [_counting(nodes, resource, more) for (resource, _), more in zip(strategy.resources, asked, strict=True)]

        def compute(rows: Rows) -> Scores:
            used = [column[rows] + more for column, more in zip(there, asked, strict=True)]
            scores: Scores = strategy.score(used, [column[rows] for column in room]).astype(float)
            return scores

        def at(row: int) -> float:
            return _fit_of_node(strategy, asked, *[column.item(row) for column in (*there, *room)])

        if nodes.delegated and _count_devices(
            cluster, feasible, [r for r, _ in strategy.resources], there, room, asked
        ):
            return compute(ALL)
        return nodes.remember((self.name, "score", strategy, asked), compute, at)


@lru_cache(maxsize=_NODE_STATES_MAX)
def _fit_of_node(strategy: Strategy, asked: tuple[int, ...], *amounts: int) -> float:
    """`amounts` are the node's used resources, then its allocatable ones."""
    used = [there + more for there, more in zip(amounts, asked, strict=False)]
    return float(strategy.score(used, amounts[len(asked) :], NUMBERS))


def _counting(nodes: NodeTable, resource: str, asked: int) -> Column:
    """The resource on each node; zeros for an extended resource that the pod does not request: it does not count."""
    return nodes.allocatable_of(resource) if asked or resource in BASIC_RESOURCES else nodes.column()


def _count_devices(
    cluster: Cluster,
    feasible: Mask,
    resources: Sequence[str],
    used: list[Column],
    room: list[Column],
    asked: Sequence[int],
) -> bool:
    """Replace the columns of requested resources that a DeviceClass backs, for nodes without a device plugin for them.
    Returns whether there is such a resource. Scores then also depend on claims, and cannot be cached by node."""
    backed = [index for index, name in enumerate(resources) if asked[index] and name in cluster.nodes.delegated]
    for index in backed:
        inventory = cluster.tracker(DeviceInventory)
        used[index], room[index] = used[index].copy(), room[index].copy()
        for row in np.flatnonzero(feasible & (room[index] == 0)).tolist():
            used[index][row], room[index][row] = inventory.tally(resources[index], row)
    return bool(backed)


class BalancedAllocation(Score):
    """Prefers nodes where the pod makes the used shares of the resources more equal."""

    name = "NodeResourcesBalancedAllocation"

    def __init__(self, resources: Resources = CPU_AND_MEMORY) -> None:
        self._resources = tuple(resource for resource, _ in resources)

    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        nodes = cluster.nodes
        asked = tuple([pod.requests.get(resource, 0) for resource in self._resources])
        if not any(asked):
            return None

        there = [nodes.requested_of(resource) for resource in self._resources]
        room = [_counting(nodes, resource, more) for resource, more in zip(self._resources, asked, strict=True)]

        def compute(rows: Rows) -> Scores:
            used = [column[rows] + _WITH * more for column, more in zip(there, asked, strict=True)]
            before, after = _evenness(used, [column[rows] for column in room], ARRAYS)
            scores: Scores = _improvement(before, after)
            return scores

        def at(row: int) -> float:
            return _balance_of_node(asked, *[column.item(row) for column in (*there, *room)])

        if nodes.delegated and _count_devices(cluster, feasible, self._resources, there, room, asked):
            return compute(ALL)
        return nodes.remember((self.name, self._resources, asked), compute, at if len(asked) == 2 else None)


_WITH = np.array([[0], [1]])
"""Factors for the pod's requests: the node without the pod, and with it."""


@lru_cache(maxsize=_NODE_STATES_MAX)
def _balance_of_node(asked: tuple[int, ...], *amounts: int) -> float:
    """`amounts` are the node's used resources, then its allocatable ones."""
    used, room = amounts[: len(asked)], amounts[len(asked) :]
    then = [now + more for now, more in zip(used, asked, strict=True)]
    return float(_improvement(_evenness(used, room, NUMBERS), _evenness(then, room, NUMBERS)))


def _improvement(before: Number, after: Number) -> Number:
    half = SCORE_MAX // 2
    return half + (half + after - before) // 2


def _evenness(used: Sequence[Number], room: Sequence[Number], by: Arithmetic) -> Number:
    """From half the maximum to the maximum, by the standard deviation of the used shares."""
    shares = [by.least(there / by.most(all_, 1), 1) for there, all_ in zip(used, room, strict=True)]
    if len(shares) == 2:
        deviation = abs(shares[0] - shares[1]) / 2 * ((room[0] > 0) & (room[1] > 0))
    else:
        deviation = _deviation(np.array(shares), np.array(room)[:, np.newaxis] > 0)
    return by.floor((1 - deviation) * SCORE_MAX)


def _deviation(shares: Scores, counted: Mask) -> Scores:
    """The standard deviation of each node's shares; only those marked in `counted` are included."""
    number = counted.sum(axis=0)
    mean = (shares * counted).sum(axis=0) / np.maximum(number, 1)
    squares = (((shares - mean) ** 2) * counted).sum(axis=0) / np.maximum(number, 1)
    # For two shares upstream has a shorter formula, which rounds differently.
    gap = np.where(counted, shares, 0).max(axis=0) - np.where(counted, shares, 1).min(axis=0)
    result: Scores = np.where(number == 2, gap / 2, np.sqrt(squares))
    return result
