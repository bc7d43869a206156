"""Topology spread constraints: spreads matching pods evenly over the domains of a label (KEP-895)."""

from collections import Counter
from collections.abc import Sequence
from math import log

import numpy as np

from kajitori.api.meta import Object, labels_of
from kajitori.api.well_known import LABEL_HOSTNAME, LABEL_ZONE
from kajitori.scheduler.framework import SCORE_MAX, Change, Cluster, Event, Filter, Score, Scores, first_reasons
from kajitori.scheduler.model.match_counts import per_domain
from kajitori.scheduler.model.node_table import ABSENT, Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView, SpreadConstraint
from kajitori.scheduler.plugins.node import required_rows
from kajitori.scheduler.plugins.taints import TaintToleration

SYSTEM_DEFAULTS: list[Object] = [
    {"topologyKey": key, "maxSkew": skew, "whenUnsatisfiable": "ScheduleAnyway"}
    for key, skew in ((LABEL_HOSTNAME, 3), (LABEL_ZONE, 5))
]
"""The constraints by which upstream spreads the pods of a Service or a ReplicaSet that have none themselves."""


def _having(keys: tuple[str, ...], nodes: NodeTable) -> Mask:
    def compute() -> Mask:
        mask: Mask = nodes.alive.copy()
        for key in keys:
            mask &= nodes.label_column(key) != ABSENT
        return mask

    mask: Mask = nodes.while_nodes_stay(("having", keys), compute)
    return mask


def _nodes_having(key: str, nodes: NodeTable) -> int:
    count: int = nodes.while_nodes_stay(("number having", key), lambda: np.count_nonzero(_having((key,), nodes)))
    return count


def _counted(pod: PodView, constraint: SpreadConstraint, keys: tuple[str, ...], cluster: Cluster) -> Mask:
    """The nodes whose domains count: those with all the labels in `keys` that the constraint's policies accept."""

    def compute() -> Mask:
        mask = _having(keys, cluster.nodes).copy()
        if constraint.honours_affinity and (allowed := required_rows(pod, cluster.nodes)) is not None:
            mask &= allowed
        if constraint.honours_taints and (tolerated := TaintToleration().filter(pod, cluster)) is not None:
            mask &= tolerated
        return mask

    rules = pod.node_rules if constraint.honours_affinity else None
    tolerations = pod.tolerations_key if constraint.honours_taints else None
    mask: Mask = cluster.nodes.while_nodes_stay(("counted", keys, rules, tolerations), compute)
    return mask


def _number_of_domains(key: str, rows: Mask, nodes: NodeTable) -> int:
    return int(np.count_nonzero(np.bincount(nodes.label_column(key)[rows])))


def _per_domain(constraint: SpreadConstraint, counted: Mask, cluster: Cluster) -> Column:
    """For each node the number of matching pods in its domain; pods on nodes outside `counted` are left out."""
    key = constraint.term.topology_key
    if not np.count_nonzero(_having((key,), cluster.nodes) > counted):
        return cluster.counts.in_domain(constraint.term, key)
    return per_domain(cluster.counts.matching(constraint.term) * counted, cluster.nodes.label_column(key))


def _skew_allows(pod: PodView, constraint: SpreadConstraint, keys: tuple[str, ...], cluster: Cluster) -> Mask:
    """Whether each node's domain may take one more pod; a node without the label has no domain."""
    counted, key = _counted(pod, constraint, keys, cluster), constraint.term.topology_key
    in_domain = _per_domain(constraint, counted, cluster)
    least = int(in_domain[counted].min(initial=np.iinfo(np.int32).max))
    if constraint.min_domains > 1 and _number_of_domains(key, counted, cluster.nodes) < constraint.min_domains:
        least = 0
    itself = int(constraint.term.selector.matches(pod.labels))
    result: Mask = in_domain + (itself - least) <= constraint.max_skew
    return result


class PodTopologySpread(Filter, Score):
    """Filters by hard constraints and scores by soft ones; a node without the label cannot satisfy a hard one."""

    name = "PodTopologySpread"
    refusal = "node(s) didn't match pod topology spread constraints"
    no_label = f"{refusal} (missing required label)"
    weight = 2
    wakes_on = Change.NODE | Change.POD_LEFT | Change.POD_CAME

    def __init__(self, defaults: Sequence[Object] | None = None) -> None:
        """`defaults` are constraints without a selector for pods that have none themselves; None means upstream's."""
        given = SYSTEM_DEFAULTS if defaults is None else defaults
        self._defaults = {
            hard: [each for each in given if (each["whenUnsatisfiable"] == "DoNotSchedule") is hard]
            for hard in (False, True)
        }
        self._by_system = defaults is None

    def _constraints(self, pod: PodView, cluster: Cluster, *, hard: bool) -> list[SpreadConstraint]:
        if pod.spread:
            return [constraint for constraint in pod.spread if constraint.hard is hard]
        wanted = self._defaults[hard]
        selector = cluster.default_selector(pod) if wanted else None
        if selector is None:
            return []
        return [pod.spread_constraint(default, selector) for default in wanted]

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not pod.spread and not self._defaults[True]:
            return None
        mask: Mask | None = None
        for constraint, allowed in self._allowed(pod, cluster):
            has = _having((constraint.term.topology_key,), cluster.nodes)
            mask = has & allowed if mask is None else mask & has & allowed
        return mask

    def helped_by(self, pod: PodView, event: Event, cluster: Cluster) -> bool:
        """Only counted pods help, and nodes that have or had a domain: without it the other domains may be even."""
        hard = [constraint.term for constraint in self._constraints(pod, cluster, hard=True)]
        if event.pod is not None:
            there = event.pod
            return any(there.namespace == pod.namespace and term.selector.matches(there.labels) for term in hard)
        row = cluster.nodes.row(event.node)
        if row is None:
            return True
        then_and_now = (labels_of(event.before) if event.before else {}, cluster.nodes.labels[row])
        return any(all(term.topology_key in labels for term in hard) for labels in then_and_now)

    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        allowed: list[tuple[str, Mask]] = []
        for constraint, within_skew in self._allowed(pod, cluster):
            labelled = cluster.nodes.label_column(constraint.term.topology_key) != ABSENT
            allowed += [(self.no_label, labelled), (self.refusal, within_skew)]
        return first_reasons(refused, allowed, self.refusal)

    def helped_by_preemption(self, pod: PodView, refused: Mask, cluster: Cluster) -> Mask:
        """The nodes whose first failing constraint fails by its skew, not by a missing label."""
        helped, left = np.zeros_like(refused), refused
        for constraint, within_skew in self._allowed(pod, cluster):
            left = left & (cluster.nodes.label_column(constraint.term.topology_key) != ABSENT)
            helped |= left & ~within_skew
        return helped

    def _allowed(self, pod: PodView, cluster: Cluster) -> list[tuple[SpreadConstraint, Mask]]:
        hard = self._constraints(pod, cluster, hard=True)
        keys = tuple(constraint.term.topology_key for constraint in hard)
        return [(constraint, _skew_allows(pod, constraint, keys, cluster)) for constraint in hard]

    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        soft = self._constraints(pod, cluster, hard=False)
        if not soft:
            return None
        keys = tuple(constraint.term.topology_key for constraint in soft)
        if self._by_system and not pod.spread:
            # Upstream's default constraints do not require that a node have all the labels.
            keys = ()
        qualified = feasible & _having(keys, cluster.nodes)
        soft = [constraint for constraint in soft if _nodes_having(constraint.term.topology_key, cluster.nodes)]
        raw = np.zeros(cluster.nodes.rows)
        for constraint in soft:
            raw += _weighted_counts(pod, constraint, keys, qualified, cluster)
        return _fewest_best(np.rint(raw), qualified)


def _weighted_counts(
    pod: PodView, constraint: SpreadConstraint, keys: tuple[str, ...], qualified: Mask, cluster: Cluster
) -> Scores:
    """For each node the matching pods in its domain, weighted by the number of domains: a higher number is worse."""
    key, nodes = constraint.term.topology_key, cluster.nodes
    having = _having((key,), nodes)
    if key == LABEL_HOSTNAME:
        in_domain, domains = cluster.counts.matching(constraint.term), int(np.count_nonzero(qualified))
    else:
        in_domain = _per_domain(constraint, _counted(pod, constraint, keys, cluster), cluster)
        if np.count_nonzero(having > qualified):
            domains = _number_of_domains(key, qualified & having, nodes)
        else:
            domains = nodes.while_nodes_stay(("domains", key), lambda: _number_of_domains(key, having, nodes))
        # Nodes without the label, where they count at all, form one more domain.
        domains += bool(np.count_nonzero(qualified > having))
    crowd: Scores = np.multiply(in_domain, log(domains + 2), dtype=np.float64)
    crowd += constraint.max_skew - 1
    if _nodes_having(key, nodes) < len(nodes):
        crowd *= having
    return crowd


def _fewest_best(raw: Scores, qualified: Mask) -> Scores | None:
    among = raw[qualified]
    if not len(among):
        return None
    least, most = among.item(among.argmin()), among.item(among.argmax())
    scores = np.full(raw.shape, float(SCORE_MAX)) if most == 0 else np.floor(SCORE_MAX * (most + least - raw) / most)
    scores[~qualified] = 0
    return scores
