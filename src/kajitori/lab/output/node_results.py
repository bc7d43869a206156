"""The time, cost and energy of each node. Pure."""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from kajitori.lab.engine.ledger import NodeRecord
from kajitori.lab.inputs.nodes import NodeCost
from kajitori.lab.output.job_results import HOUR_S
from kajitori.lab.output.occupancy import Pods
from kajitori.lab.output.run_result import Columns
from kajitori.sim.groups import GROUP


class NodeUse(NamedTuple):
    costs: Mapping[str, NodeCost]
    """The price and power of each node group."""
    cpu_s: Mapping[str, float] | None = None
    """The CPU seconds that each node has used; None if pods use what they request."""


def node_columns(nodes: Sequence[NodeRecord], pods: Pods, use: NodeUse, window_s: tuple[float, float]) -> Columns:
    """One row for each node, over the window."""
    costs, used_cpu_s = use
    added_s, removed_s = np.array([node.added_s for node in nodes]), np.array([node.removed_s for node in nodes])
    present_s = removed_s.clip(*window_s) - added_s.clip(*window_s)
    if used_cpu_s is None:
        held_s = (pods.ended_s.clip(*window_s) - pods.began_s.clip(*window_s)).clip(0)
        used_s = np.bincount(pods.row, held_s * pods.asked["cpu"] / 1000, len(nodes))
    else:
        used_s = np.array([used_cpu_s.get(node.shape.name, 0.0) for node in nodes])
    available_s = present_s * pods.capacity["cpu"] / 1000
    busy = np.divide(used_s, available_s, out=np.zeros(len(nodes)), where=available_s > 0).clip(0, 1)
    groups = [node.shape.labels.get(GROUP, "") for node in nodes]
    price, idle_watts, busy_watts = np.array([costs.get(group, NodeCost()) for group in groups]).T
    hours = present_s / HOUR_S
    return {
        "name": np.array([node.shape.name for node in nodes], object),
        "group": np.array(groups, object),
        "added_s": added_s,
        "removed_s": np.where(np.isinf(removed_s), math.nan, removed_s),
        "hours": hours,
        "cpu_used_percent": 100 * busy,
        "cost": price * hours,
        "energy_kwh": (idle_watts + (busy_watts - idle_watts) * busy) * hours / 1000,
    }


def cost_metrics(nodes: Columns, costs: Mapping[str, NodeCost]) -> dict[str, float]:
    """`cost` if any group has a price, and `energy_kwh` if any has watts."""
    is_given = {
        "cost": any(each.price for each in costs.values()),
        "energy_kwh": any(each.busy_watts for each in costs.values()),
    }
    return {name: float(nodes[name].sum()) for name in is_given if is_given[name]}
