"""Capacity that storage drivers report for new volumes: CSIStorageCapacity (KEP-1472)."""

from collections import defaultdict

import numpy as np

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.selectors import IN, from_label_selector
from kajitori.api.values.quantity import value
from kajitori.scheduler.feasibility import claims
from kajitori.scheduler.framework import Cluster
from kajitori.scheduler.model.node_table import Mask
from kajitori.scheduler.plugins.node import rows_of_selector


def limit_of(capacity: Object) -> int | None:
    """The size of the largest volume that could be made; None when the driver does not know it."""
    limit = capacity.get("maximumVolumeSize")
    limit = capacity.get("capacity") if limit is None else limit
    return None if limit is None else value(limit)


def rows_with_space(claim: Object, cluster: Cluster) -> Mask | None:
    """The nodes that reach storage with capacity for the claim; None when its driver reports no capacity."""
    driver = cluster.csi_drivers.get(ObjectKey("", claims.provisioner_of(claim, cluster)))
    asked = claims.size_asked(claim)
    if not asked or driver is None or not driver["spec"].get("storageCapacity"):
        return None
    nodes, storage_class = cluster.nodes, claims.class_of(claim)
    mask: Mask = np.zeros(nodes.rows, bool)
    by_label: dict[str, list[str]] = defaultdict(list)
    for capacity in cluster.storage_capacities.values():
        limit = limit_of(capacity)
        if capacity["storageClassName"] != storage_class or limit is None or limit < asked:
            continue
        selector = from_label_selector(capacity.get("nodeTopology"))
        if len(selector.requirements) == 1 and selector.requirements[0].operator == IN:
            # Local storage has one object for each node: one pass over the column covers all of them.
            by_label[selector.requirements[0].key] += selector.requirements[0].values
        else:
            mask |= rows_of_selector(selector, nodes)
    for key, values in by_label.items():
        mask |= np.isin(nodes.label_column(key), [nodes.value_id(key, each) for each in values])
    return mask
