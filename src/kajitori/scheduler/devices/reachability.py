"""An index from nodes to the devices that they can reach, with the search results that are still valid for them."""

from collections import defaultdict
from collections.abc import Hashable, Iterable
from weakref import WeakSet, WeakValueDictionary

from kajitori.api.meta import Object, name_of
from kajitori.api.objects.device_taints import selects_pool, with_rules
from kajitori.kit.cache import BoundedCache
from kajitori.scheduler.devices.allocator import Search, Solution
from kajitori.scheduler.devices.pools import Pool, PoolId, Reach, pool_of, reach_of
from kajitori.scheduler.model.node_table import NodeTable

RESULTS_MAX = 64
"""Per site; beyond that, all are dropped."""


class Site:
    """The nodes with one reach. Pods with equal claims reuse a result until a pool of the site changes."""

    def __init__(self, reach: Reach) -> None:
        self.reach = reach
        self.results: BoundedCache[Hashable, Solution | str] = BoundedCache(RESULTS_MAX)
        self.paused: BoundedCache[Hashable, Search] = BoundedCache(RESULTS_MAX)
        """The unfinished searches, by their attempt's budget and their claims."""
        self.tallies: dict[str, tuple[int, int]] = {}
        """Used and existing devices, by DeviceClass."""


class Reachability:
    """Changes only mark what is stale; pools and sites are rebuilt when a pod needs them."""

    def __init__(self, nodes: NodeTable) -> None:
        self._nodes = nodes
        self._slices: defaultdict[PoolId, dict[str, Object]] = defaultdict(dict)
        self._taint_rules: dict[str, Object] = {}
        self._stale: set[PoolId] = set()
        self._pools: dict[PoolId, Pool] = {}
        self._by_node: defaultdict[str | None, set[Pool]] = defaultdict(set)
        """Node-local pools by node name, and all others under None."""
        self._by_row: dict[int, Site] = {}
        self._sites: WeakValueDictionary[Reach, Site] = WeakValueDictionary()
        self._sites_of: defaultdict[PoolId, WeakSet[Site]] = defaultdict(WeakSet)

    def slice_changed(self, old: Object | None, new: Object | None) -> None:
        if old is not None:
            self._slices[pool_of(old)].pop(name_of(old), None)
            self._stale.add(pool_of(old))
        if new is not None:
            self._slices[pool_of(new)][name_of(new)] = new
            self._stale.add(pool_of(new))

    def taint_rule_changed(self, old: Object | None, new: Object | None) -> None:
        if old is not None:
            self._taint_rules.pop(name_of(old), None)
        if new is not None:
            self._taint_rules[name_of(new)] = new
        for rule in filter(None, (old, new)):
            self._stale.update(pool for pool in self._slices if selects_pool(rule, *pool))

    def node_changed(self, row: int) -> None:
        self._by_row.pop(row, None)

    def forget_results(self, pools: Iterable[PoolId] | None = None) -> None:
        """Drop the results that depend on these pools, or all results."""
        for pool in self._pools if pools is None else pools:
            for site in self._sites_of.get(pool, ()):
                site.results.clear()
                site.paused.clear()
                site.tallies.clear()

    def site(self, row: int) -> Site:
        while self._stale:
            self._rebuild(self._stale.pop())
        return self._by_row.get(row) or self._find_site(row)

    def _find_site(self, row: int) -> Site:
        pools = [*self._by_node.get(self._nodes.names[row], ()), *self._by_node.get(None, ())]
        reach = reach_of(node_in(self._nodes, row), pools)
        site = self._by_row[row] = self._sites.setdefault(reach, Site(reach))
        for pool in reach.pools:
            self._sites_of[pool.id].add(site)
        return site

    def _rebuild(self, pool_id: PoolId) -> None:
        self._sites_of.pop(pool_id, None)
        if old := self._pools.pop(pool_id, None):
            for name in self._invalidate(old):
                self._by_node[name].discard(old)
                if not self._by_node[name]:
                    del self._by_node[name]
        if slices := self._slices[pool_id]:
            new = self._pools[pool_id] = Pool(with_rules(each, self._taint_rules.values()) for each in slices.values())
            for name in self._invalidate(new):
                self._by_node[name].add(new)
        else:
            del self._slices[pool_id]

    def _invalidate(self, pool: Pool) -> Iterable[str | None]:
        """Drop the sites that the pool may belong to. Returns its keys in `_by_node`."""
        if pool.node_names is None:
            self._by_row.clear()
            return (None,)
        for name in pool.node_names:
            if (row := self._nodes.row(name)) is not None:
                self.node_changed(row)
        return pool.node_names


def node_in(nodes: NodeTable, row: int) -> Object:
    """The fields of a Node that a node selector reads."""
    return {"metadata": {"name": nodes.names[row], "labels": nodes.labels[row]}}
