"""Asks the plugins what the queue needs to know: order, gates, and which events help a pod. Errors are logged."""

import logging
from collections.abc import Hashable, Mapping

from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import Filter, Nomination, PreEnqueue, QueueSort, errors_logged
from kajitori.scheduler.model.cluster import Change, Cluster, Event
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.sorting import PrioritySort

logger = logging.getLogger("kajitori.scheduler")


class QueueHints:
    """The callbacks through which the queue consults the plugins. `profiles` maps scheduler names to profiles."""

    def __init__(self, profiles: Mapping[str, Profile], cluster: Cluster) -> None:
        self._profiles = profiles
        self._cluster = cluster
        self._sort = next((plugin for profile in profiles.values() for plugin in profile.of(QueueSort)), None)
        self.has_own_order = self._sort is not None and type(self._sort) is not PrioritySort

    def rank(self, pod: PodView) -> float:
        """Return the pod's sort key in the queue, lowest first. If the QueueSort plugin fails, the priority decides."""
        for plugin in self._profiles[pod.scheduler].of(QueueSort):
            with errors_logged(plugin, pod):
                return _ordered(plugin.rank(pod))
        return -pod.priority

    def tenant(self, pod: PodView) -> Hashable:
        """Return the pod's tenant according to the QueueSort plugin; None if that has no tenants or fails."""
        if self._sort and type(self._sort).tenant is not QueueSort.tenant:
            with errors_logged(self._sort, pod):
                return _hashable(self._sort.tenant(pod))
        return None

    def share(self, tenant: Hashable) -> float:
        """Return the tenant's share according to the QueueSort plugin. The tenant with the smallest is served first."""
        if self._sort:
            try:
                return float(self._sort.share(tenant, self._cluster))
            except Exception:
                logger.exception("plugin %s failed for tenant %r", self._sort.name, tenant)
        return 0.0

    def gate(self, pod: PodView) -> Change | None:
        """Return None if the pod may be tried. If a PreEnqueue plugin holds it back, return the changes to wait for."""
        for plugin in self._profiles[pod.scheduler].of(PreEnqueue):
            with errors_logged(plugin, pod):
                if plugin.holds_back(pod, self._cluster):
                    return plugin.wakes_on
        return None

    def helps(self, pod: PodView, rejected_by: tuple[Filter, ...], event: Event) -> bool:
        """Whether the event may make a pod schedulable that the plugins in `rejected_by` have rejected."""
        nomination = self._cluster.nominated.of(pod.uid)
        if nomination and event.node == nomination.node:
            # Any change of the pod's nominated node is worth a retry: either the pod fits now, or its nomination must
            # stop keeping other pods away. The exception is a pod that leaves while victims are still to be deleted.
            is_too_early = event.change & Change.POD_LEFT and self._is_evicting(nomination)
            return not is_too_early
        concerned = [plugin for plugin in rejected_by if plugin.wakes_on & event.change]
        # If none of the rejecting plugins can judge the event, assume that it helps: a lost wakeup is worse.
        return not concerned or any(self._is_helped(pod, plugin, event) for plugin in concerned)

    def _is_evicting(self, nomination: Nomination) -> bool:
        """Whether a preemption is still under way: one of its victims is on the node and not yet being deleted.

        Until then the preempting pod is not retried, because it could choose further victims on another node.
        """
        nodes = self._cluster.nodes
        victims = (nodes.pod(uid) for uid in nomination.victims if nodes.node_of_pod(uid) == nomination.node)
        return any(victim and not victim.deleting for victim in victims)

    def _is_helped(self, pod: PodView, plugin: Filter, event: Event) -> bool:
        """Ask one plugin whether the event may help the pod. If the plugin raises, that is logged and counts as yes."""
        with errors_logged(plugin, pod):
            return plugin.helped_by(pod, event, self._cluster)
        return True

    def alike(self, pod: PodView, rejected_by: tuple[Filter, ...]) -> Hashable | None:
        """A key shared by pods that the same events help; None for a pod that must be checked by itself."""
        keys = [(id(plugin), self._likeness(pod, plugin)) for plugin in rejected_by]
        # A pod that no filter has rejected (but, say, a Reserve plugin), or that waits for its nominated node, is
        # helped by other events than its peers.
        if not rejected_by or pod.uid in self._cluster.nominated:
            return None
        if any(key is None for _, key in keys):
            return None
        return tuple(keys)

    def _likeness(self, pod: PodView, plugin: Filter) -> Hashable | None:
        """Ask one plugin for its key of pods that it treats alike; None if it has none for this pod, or raises."""
        with errors_logged(plugin, pod):
            return _hashable(plugin.alike(pod))
        return None


def _ordered(rank: float) -> float:
    """Return the rank unchanged. Raises TypeError if it cannot be sorted, as with None or NaN."""
    if rank is None or not rank <= rank:  # only NaN fails this comparison with itself
        raise TypeError(f"rank() returned {rank!r}: return a number")
    return rank


def _hashable(value: Hashable) -> Hashable:
    """Return a plugin's value unchanged. Raises TypeError if it is unhashable, so that it cannot break the queue."""
    hash(value)
    return value
