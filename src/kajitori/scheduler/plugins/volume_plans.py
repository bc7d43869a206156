"""Plans how the claims that wait for a pod's node get their volumes there: an existing volume, or a new one."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from kajitori.api.meta import Object, ObjectKey, key_of, name_of
from kajitori.scheduler.feasibility import claims
from kajitori.scheduler.framework import Cluster
from kajitori.scheduler.model.node_table import Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.node import rows_of_terms

_NONE = -1


@dataclass(frozen=True, slots=True)
class VolumePlan:
    """Volumes for one pod on one node: `taken` maps claims to existing ones, `made` lists claims that get new ones."""

    taken: dict[ObjectKey, str]
    made: tuple[ObjectKey, ...]


@dataclass(frozen=True, slots=True)
class Choices:
    """For each claim, the volume that it would take on each node: an index into `volumes`, or `_NONE`."""

    volumes: list[Object]
    by_claim: list[tuple[Object, Column]]

    def matched(self, number: int) -> Mask:
        mask: Mask = self.by_claim[number][1] != _NONE
        return mask


def rows_of_volume(volume: Object, nodes: NodeTable) -> Mask | None:
    """The nodes that reach the volume; None when all do."""
    required = (volume["spec"].get("nodeAffinity") or {}).get("required")
    return None if required is None else rows_of_terms(required.get("nodeSelectorTerms") or [], nodes)


def choices(waiting: Sequence[Object], cluster: Cluster) -> Choices:
    """Assign the smallest volumes to the smallest claims first; no volume serves two claims of the pod on one node."""
    nodes, found = cluster.nodes, Choices([], [])
    used: dict[str, Mask] = {}
    for claim in sorted(waiting, key=claims.size_asked):
        column = np.full(nodes.rows, _NONE, np.int64)
        for volume in claims.candidate_volumes(claim, cluster):
            reached = rows_of_volume(volume, nodes)
            here = nodes.alive & (column == _NONE)
            if reached is not None:
                here &= reached
            if (before := used.get(name_of(volume))) is not None:
                here &= ~before
            column[here] = len(found.volumes)
            found.volumes.append(volume)
            used[name_of(volume)] = here if before is None else before | here
        found.by_claim.append((claim, column))
    return found


def plan(pod: PodView, node: str, cluster: Cluster) -> VolumePlan:
    """The volumes for the pod's claims on a node that the filter accepted."""
    row = cluster.nodes.row(node)
    waiting = claims.claims_to_place(pod, cluster)
    searching = [claim for claim in waiting if row is not None and claims.selected_node(claim, cluster) != node]
    found = choices(searching, cluster)
    taken = {key_of(claim): name_of(found.volumes[c[row]]) for claim, c in found.by_claim if c[row] != _NONE}
    return VolumePlan(taken, tuple(key for claim in waiting if (key := key_of(claim)) not in taken))


def hold(plan: VolumePlan, node: str, cluster: Cluster) -> None:
    cluster.reserved_volumes |= {volume: claim for claim, volume in plan.taken.items()}
    cluster.selected_nodes |= dict.fromkeys(plan.made, node)


def let_go(plan: VolumePlan, others: Sequence[VolumePlan], cluster: Cluster) -> None:
    """Release reservations that no other pod's plan needs: pods may share a claim."""
    held = {claim for other in others for claim in (*other.taken, *other.made)}
    for claim, volume in plan.taken.items():
        if claim not in held:
            cluster.reserved_volumes.pop(volume, None)
    for claim in plan.made:
        if claim not in held:
            cluster.selected_nodes.pop(claim, None)
