"""Decides which rules of a NetworkPolicy take effect, and reports the others as events.

A policy that cannot be read, or that the kernel rejects, allows nothing. It still isolates the pods that it selects,
and it changes nothing for others.
"""

import logging
from collections.abc import Callable, Collection, Mapping

from kajitori.api.meta import ObjectKey
from kajitori.client.events import WARNING, EventRecorder
from kajitori.client.informer import Informer
from kajitori.network.family import IPFamily
from kajitori.network.policy.documents import Policy, foreign_blocks, isolating, read_policy
from kajitori.network.policy.port_names import HasPort, PortNames
from kajitori.network.sync.rejections import FindRejected, Rejections

logger = logging.getLogger(__name__)

PolicyByFamily = Mapping[IPFamily, Policy]
"""A policy as each address family reads it."""

EVENTS_PER_BATCH = 500
"""The events that wait to be written at a time; more would push out the first ones."""


class Grants:
    def __init__(self, policies: Informer, events: EventRecorder, families: Collection[IPFamily]) -> None:
        self._families = families
        self._policies = policies
        self._events = events
        self.wishes: dict[ObjectKey, PolicyByFamily] = {}
        """The policies as their owners want them."""
        self._suspects: set[ObjectKey] = set()
        """Policies that the kernel has not taken yet as they are now."""
        self._rejections: Rejections[PolicyByFamily] = Rejections()
        self._untold: dict[ObjectKey, tuple[str, str]] = {}
        """Reasons and messages for the owners of policies."""
        self._port_names = PortNames()

    def read(self, key: ObjectKey) -> None:
        """Take up a policy that has changed."""
        self.wishes.pop(key, None)
        self._untold.pop(key, None)
        self._port_names.put(key, {})
        self._suspects.add(key)
        document = self._policies.get(key)
        if document is None:
            return
        try:
            self.wishes[key] = {family: read_policy(document, family) for family in self._families}
        except Exception as error:
            logger.exception("NetworkPolicy %s cannot be read", key)
            self._untold[key] = "PolicyRefused", f"it allows nothing, because it cannot be read: {error}"
            return
        self._port_names.put(key, self.wishes[key])
        if blocks := foreign_blocks(document, self._families):
            ranges, own = ", ".join(blocks), " and ".join(family.name for family in self._families)
            self._untold[key] = "RangeIgnored", f"the cluster has only {own} addresses, so {ranges} has no effect"

    def granted(self, key: ObjectKey) -> PolicyByFamily:
        """The policy as it is to be enforced; nothing when it is gone, or does not say which pods it selects."""
        document = self._policies.get(key)
        wish = self.wishes.get(key)
        is_rejected = self._rejections.holds(key, wish)
        if document is None or (wish is not None and not is_rejected):
            return wish or {}
        try:
            return dict.fromkeys(self._families, isolating(document))
        except Exception:
            return {}

    def settle(self) -> None:
        """Note that the kernel has taken what is granted."""
        self._suspects.clear()

    def suspect_all(self) -> None:
        """Note that the kernel may reject what it took before."""
        self._suspects.update(self.wishes)

    async def blame(self, find_rejected: FindRejected, now_s: float) -> Collection[ObjectKey]:
        """Find the policies that the kernel rejects."""
        suspects = sorted(key for key in self._suspects if not self._rejections.holds(key, self.wishes.get(key)))
        rejected = await find_rejected([key for key in suspects if key in self.wishes])
        for key, reason in rejected.items():
            logger.warning("NetworkPolicy %s allows nothing: the kernel rejects its rules: %s", key, reason)
            self._rejections.blame(key, self.wishes[key], reason, now_s)
            self._untold[key] = "PolicyRefused", f"it allows nothing, because the kernel rejects its rules: {reason}"
        return rejected.keys()

    async def reconsider(self, find_rejected: FindRejected, now_s: float) -> Collection[ObjectKey]:
        """Try rejected policies again after a while: kernels are updated too. Returns those that are accepted now."""
        accepted = await self._rejections.reconsider(find_rejected, now_s)
        self._suspects.update(accepted)
        return accepted

    def next_s(self) -> float | None:
        """When `reconsider` or `check_named_ports` has something to do."""
        times_s = self._rejections.next_s(), self._port_names.next_s()
        return min((time_s for time_s in times_s if time_s is not None), default=None)

    def await_ports(self, selects: Callable[[ObjectKey], bool], now_s: float) -> None:
        """After a change, look for the ports that policies name, but not at once."""
        self._port_names.wait(selects, now_s)

    def check_named_ports(self, has_port: HasPort, now_s: float) -> None:
        """Note policies that name ports which no pod has."""
        for key, message in self._port_names.unknown(has_port, now_s):
            self._untold.setdefault(key, ("PortUnknown", message))

    def write_events(self, selects: Callable[[ObjectKey], bool]) -> bool:
        """Write events of policies that select a pod of this node. Returns whether there are more."""
        waiting = [key for key in self._untold if selects(key)]
        for key in waiting[:EVENTS_PER_BATCH]:
            reason, message = self._untold.pop(key)
            if document := self._policies.get(key):
                about = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", **document}
                self._events.event(about, WARNING, reason, message)
        return len(waiting) > EVENTS_PER_BATCH
