"""Keeps the list of served kinds current, which CustomResourceDefinitions and APIServices change."""

from collections.abc import Iterable

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import Object, ObjectKey, condition_is, is_deleting
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped
from kajitori.kit.backoff import Backoff

ALL = ObjectKey("", "kinds")
"""Every other key is ("group", NAME)."""
BY_GROUP = "group"
RETRY = Backoff(initial_s=1.0, max_s=60.0)


class DiscoveryController(Controller):
    name = "kind-discovery"
    workers = 1

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._definitions = context.informer(CUSTOM_RESOURCE_DEFINITION)
        self._definitions.add_index(BY_GROUP, lambda crd: [crd["spec"]["group"]])
        self._incomplete = 0
        """The number of times in a row that something was missing."""

    def sources(self) -> Iterable[Source]:
        return (
            mapped(CUSTOM_RESOURCE_DEFINITION, self._keys_of, changed=_matters),
            mapped(API_SERVICE, self._keys_of, changed=_matters),
        )

    def _keys_of(self, obj: Object) -> list[ObjectKey]:
        """Return the queue key for a changed CRD or APIService: that of its API group if possible, otherwise ALL.

        A group's key makes `reconcile` read only that group's discovery, which is cheaper than reading all groups.
        """
        group = obj["spec"].get("group")
        if not group:  # the APIService of the core group
            return [ALL]
        if obj["spec"].get("service"):
            # An aggregated API server serves this group. Only the discovery of all groups responds while it is down.
            return [ALL]
        if not self.context.kinds.is_ready:  # the first refresh of all groups has not finished
            return [ALL]
        return [ObjectKey(BY_GROUP, group)]

    async def run(self) -> None:
        self.queue.add(ALL)
        await super().run()

    async def reconcile(self, key: ObjectKey) -> float | None:
        # Refresh only the one group, and fall back to a full refresh if that is not enough.
        if key != ALL:
            known = self._definitions.by_index(BY_GROUP, key.name)
            if not await self.context.kinds.refresh_group(key.name) or self._is_any_missing(known):
                self.queue.add(ALL)
            return None
        await self.context.kinds.refresh()
        # An established CRD may appear in discovery a moment after its own status says so (or never, when an API
        # server behind ours serves its group). A server that did not respond delays the deletion of every namespace.
        missing = self._is_any_missing(self._definitions.list())
        self._incomplete = self._incomplete + 1 if missing or self.context.kinds.failed else 0
        return RETRY.delay_s(self._incomplete) if self._incomplete else None

    def _is_any_missing(self, definitions: Iterable[Object]) -> bool:
        """Whether one of these CRDs is established and not being deleted, but its kind is not in discovery."""
        established = (each for each in definitions if condition_is(each, "Established") and not is_deleting(each))
        return not all(map(self._is_served, established))

    def _is_served(self, definition: Object) -> bool:
        """Whether discovery lists the CRD's kind in all its served versions.

        The versions are read in separate requests, so a new CRD may have been missing from only the preferred one.
        """
        spec = definition["spec"]
        return all(
            self.context.kinds.by_kind(f"{spec['group']}/{version['name']}", spec["names"]["kind"]) is not None
            for version in spec["versions"]
            if version.get("served")
        )


def _matters(new: Object, old: Object) -> bool:
    return new.get("spec") != old.get("spec") or new.get("status") != old.get("status")
