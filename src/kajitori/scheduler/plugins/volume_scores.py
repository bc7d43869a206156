"""Scores nodes by how much of their storage a pod's unbound claims would use (KEP-4049)."""

from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from kajitori.api.meta import Object
from kajitori.scheduler.feasibility import claims
from kajitori.scheduler.framework import Cluster, Scores
from kajitori.scheduler.plugins.capacity import free_bytes
from kajitori.scheduler.plugins.strategies import Shape, along_shape
from kajitori.scheduler.plugins.volume_plans import choices

MOST_FREE: Shape = ((0, 100), (100, 0))


def storage_scores(waiting: Sequence[Object], shape: Shape, cluster: Cluster) -> Scores:
    """The mean score of the storage classes. New volumes count only on nodes where no claim takes an existing one."""
    rows = cluster.nodes.rows
    requested: dict[str, Scores] = defaultdict(lambda: np.zeros(rows))
    capacity: dict[str, Scores] = defaultdict(lambda: np.zeros(rows))
    found, takes_existing = choices(waiting, cluster), np.zeros(rows, bool)
    sizes = np.array([claims.size_of(volume) for volume in found.volumes], float)
    for number, (claim, chosen) in enumerate(found.by_claim):
        name, matched = claims.class_of(claim), found.matched(number)
        requested[name][matched] += float(claims.size_asked(claim))
        capacity[name][matched] += sizes[chosen[matched]]
        takes_existing |= matched
    for claim in waiting:
        if (free := free_bytes(claim, cluster)) is not None:
            name, provisions = claims.class_of(claim), ~takes_existing & (free > 0)
            requested[name][provisions] += float(claims.size_asked(claim))
            capacity[name][provisions] = free[provisions]  # the claims of a class share it
    total, classes = np.zeros(rows), np.zeros(rows)
    for name, whole in capacity.items():
        percent = np.minimum(100 * requested[name] // np.maximum(whole, 1), 100).astype(np.int64)
        total += np.where(whole > 0, along_shape(shape, percent), 0)
        classes += whole > 0
    scores: Scores = np.floor(total / np.maximum(classes, 1) + 0.5)
    return scores
