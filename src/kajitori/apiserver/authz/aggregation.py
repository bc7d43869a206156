"""Aggregated ClusterRoles: `aggregationRule` selects other roles by label and takes over their rules."""

import asyncio
import logging

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds import rbac
from kajitori.api.meta import Object, labels_of, name_of
from kajitori.api.selectors import from_label_selector
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)
_RETRY_S = 1.0


def aggregate(role: Object, roles: list[Object]) -> list[Object]:
    """The rules of all other selected roles, in the order of the roles' names and without duplicates."""
    rules: list[Object] = []
    for selector_document in (role.get("aggregationRule") or {}).get("clusterRoleSelectors") or ():
        selector = from_label_selector(selector_document)
        for other in sorted(roles, key=name_of):
            if name_of(other) != name_of(role) and selector.matches(labels_of(other)):
                rules += [rule for rule in other.get("rules") or () if rule not in rules]
    return rules


class Aggregator:
    """Updates the rules of aggregated ClusterRoles whenever a ClusterRole changes.

    Upstream's controller for this writes the same rules, so both may run.
    """

    def __init__(self, objects: Objects, clock: Clock) -> None:
        self._objects = objects
        self._clock = clock
        self._changed = asyncio.Event()

    async def run(self) -> None:
        unsubscribe = self._objects.subscribe(rbac.CLUSTER_ROLE, lambda event, role: self._changed.set())
        try:
            while True:
                await self._changed.wait()
                self._changed.clear()
                try:
                    await self.settle()
                except StatusError as error:
                    log.warning("aggregating ClusterRoles: %s; retrying", error)
                    await self._clock.sleep(_RETRY_S)
                    self._changed.set()
        finally:
            unsubscribe()

    async def settle(self) -> None:
        """Writes until nothing changes, because a role may aggregate another aggregated role."""
        while await self._pass():
            pass

    async def _pass(self) -> bool:
        roles = list(self._objects.cached_list(rbac.CLUSTER_ROLE))
        changed = False
        for number, role in enumerate(roles):
            if role.get("aggregationRule"):
                rules = aggregate(role, roles)
                if rules != (role.get("rules") or []):
                    # Later roles must see the new rules: otherwise two roles that aggregate each other would swap their
                    # rules forever.
                    roles[number] = {**role, "rules": rules}
                    changed = await self._write(name_of(role), rules) or changed
        return changed

    async def _write(self, name: str, rules: list[Object]) -> bool:
        try:
            before = await self._objects.get(rbac.CLUSTER_ROLE, name)
            after = await self._objects.update(
                rbac.CLUSTER_ROLE, name, "", lambda role: {**role, "rules": rules or None}
            )
        except NotFound:
            return False
        return bool(before != after)
