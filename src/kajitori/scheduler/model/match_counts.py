"""How many pods on each node match a term, kept current instead of counted again for every pod.

A term is counted when it is first asked for, and adjusted from then on as pods come and go. The affinity terms of pods
on the nodes (their anti-affinity keeps other pods away) are counted in the same way.
"""

from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass

import numpy as np

from kajitori.scheduler.model.label_sets import LabelSets
from kajitori.scheduler.model.node_table import ABSENT, Column, NodeTable, resized
from kajitori.scheduler.model.pod_view import AffinityTerm, PodView
from kajitori.scheduler.model.terms import Term, TermIndex, selects_namespaces

TERMS_MAX = 2048
"""Terms counted; beyond this number the one asked for longest ago is dropped, and counted again if asked for again."""


def per_domain(counts: Column, domains: Column) -> Column:
    """For each node the sum over its domain (an id, see `label_column`); 0 for a node without a domain."""
    # ABSENT is -1: ids are shifted by one, so that its sum is entry 0, which is then cleared.
    bins = domains - ABSENT
    sums = np.bincount(bins, weights=counts, minlength=1)
    sums[0] = 0
    result: Column = sums.astype(np.int64)[bins]  # each node looks up the sum of its bin
    return result


@dataclass(frozen=True, slots=True)
class _Domains:
    sums: Column
    revision: int
    """The revision of the nodes whose labels defined the domains."""


class _Columns[K: Hashable]:
    """Columns of counts by key, with the term of each."""

    def __init__(self, nodes: NodeTable, namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self._nodes = nodes
        self._namespaces = namespaces
        self._index: TermIndex[K] = TermIndex()
        self._by_domain: dict[K, dict[str, _Domains]] = {}
        self.of: dict[K, Column] = {}

    def put(self, key: K, term: Term, column: Column) -> None:
        self.of[key] = column
        self._index.add(key, term)

    def discard(self, key: K) -> None:
        del self.of[key]
        self._by_domain.pop(key, None)
        self._index.discard(key)

    def selecting(self, pod: PodView) -> list[K]:
        return list(self._index.selecting(pod, self._namespaces)) if self.of else []

    def get(self, key: K) -> Column:
        """The column, with the table's present length. A row is dropped only after its pods have left it."""
        column = self.of[key]
        if len(column) != self._nodes.rows:
            column = self.of[key] = resized(column, self._nodes.rows)
        return column

    def in_domain(self, key: K, topology_key: str) -> Column:
        """For each node the sum over its domain."""
        known = self._by_domain.setdefault(key, {})
        domains = known.get(topology_key)
        if domains is None or domains.revision != self._nodes.nodes_revision:
            sums = per_domain(self.get(key), self._nodes.label_column(topology_key))
            domains = known[topology_key] = _Domains(sums, self._nodes.nodes_revision)
        return domains.sums

    def bump(self, key: K, row: int, by: int) -> None:
        """Add to a row's count, and to the cached sums of all nodes that share a domain with it."""
        self.get(key)[row] += by
        for topology_key, domains in self._by_domain.get(key, {}).items():
            if domains.revision != self._nodes.nodes_revision:
                continue  # outdated, so `in_domain` computes them again
            domain_ids = self._nodes.label_column(topology_key)
            if domain_ids[row] != ABSENT:
                in_same_domain = domain_ids == domain_ids[row]
                np.add(domains.sums, in_same_domain * by, out=domains.sums)  # a masked += is slower

    def carry(self, key: K, term: Term, row: int, sign: int) -> None:
        """Count a pod with the term that came to a row or left it; a term that no pod carries any more is dropped."""
        if key not in self.of:
            self.put(key, term, self._nodes.column())
        self.bump(key, row, sign)
        if sign < 0 and not self.of[key].any():
            self.discard(key)


class MatchCounts:
    """Columns of counts by term. A column handed out changes with the pods: use it at once, never change it."""

    def __init__(self, nodes: NodeTable, namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self._nodes = nodes
        self._namespaces = namespaces
        self._matching: _Columns[Term] = _Columns(nodes, namespaces)
        self._anti: _Columns[AffinityTerm] = _Columns(nodes, namespaces)
        self._preferred: _Columns[tuple[int, AffinityTerm]] = _Columns(nodes, namespaces)
        self._required: _Columns[AffinityTerm] = _Columns(nodes, namespaces)
        self._label_sets = LabelSets()
        nodes.on_pod(self._on_pod)

    @property
    def has_terms(self) -> bool:
        """Whether a pod on any node has an affinity or anti-affinity term."""
        return bool(self._anti.of or self._preferred.of or self._required.of)

    def matching(self, term: Term) -> Column:
        """For each node the number of pods there that the term selects."""
        known = self._matching.of
        if term in known:
            known[term] = known.pop(term)  # move it to the end: the dict is in the order of use
        else:
            self._matching.put(term, term, self._count_matching(term))
            if len(known) > TERMS_MAX:
                least_recent = next(iter(known))
                self._matching.discard(least_recent)
        return self._matching.get(term)

    def in_domain(self, term: Term, topology_key: str) -> Column:
        """For each node the number of pods in its domain that the term selects; 0 for a node without the label."""
        self.matching(term)  # starts counting the term, or marks it as used
        return self._matching.in_domain(term, topology_key)

    def keeping_away(self, pod: PodView) -> Iterator[Column]:
        """For required anti-affinity terms on the nodes that select this pod: the pods with each term, by domain."""
        for term in self._anti.selecting(pod):
            yield self._anti.in_domain(term, term.topology_key)

    def preferring(self, pod: PodView) -> Iterator[tuple[int, Column]]:
        """For preferred terms on the nodes that select this pod: weight, and the pods with each term, by domain."""
        for weight, term in self._preferred.selecting(pod):
            yield weight, self._preferred.in_domain((weight, term), term.topology_key)

    def requiring(self, pod: PodView) -> Iterator[Column]:
        """For required affinity terms on the nodes that select this pod: the pods with each term, by domain."""
        for term in self._required.selecting(pod):
            yield self._required.in_domain(term, term.topology_key)

    def forget_namespaces(self) -> None:
        """Drop the counts of terms that select by the labels of namespaces: such a label changed."""
        for term in [t for t in self._matching.of if selects_namespaces(t)]:
            self._matching.discard(term)

    def _count_matching(self, term: Term) -> Column:
        """A new column with the number of pods on each node that the term selects."""
        column = self._nodes.column()
        for count_by_row in self._label_sets.selected(term, self._namespaces):
            rows = list(count_by_row)
            column[rows] += list(count_by_row.values())
        return column

    def _on_pod(self, row: int, pod: PodView, sign: int) -> None:
        """Count a pod that came (+1) or left (-1): for the terms that select it, and for those that it has."""
        self._label_sets.count(row, pod, sign)
        for selecting in self._matching.selecting(pod):
            self._matching.bump(selecting, row, sign)
        for term in pod.required_anti_affinity:
            self._anti.carry(term, term, row, sign)
        for term in pod.required_affinity:
            self._required.carry(term, term, row, sign)
        for weight, term in pod.preferred_affinity:
            self._preferred.carry((weight, term), term, row, sign)
