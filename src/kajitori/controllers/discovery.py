"""Keeps the list of served kinds current, which CustomResourceDefinitions and APIServices change."""

from collections.abc import Iterable

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import Object, ObjectKey, condition_is
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped
from kajitori.kit.backoff import Backoff

ALL = ObjectKey("", "kinds")
RETRY = Backoff(initial_s=1.0, max_s=60.0)


class DiscoveryController(Controller):
    name = "kind-discovery"
    workers = 1

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._incomplete = 0
        """The number of times in a row that something was missing."""

    def sources(self) -> Iterable[Source]:
        return (
            mapped(CUSTOM_RESOURCE_DEFINITION, lambda _: (ALL,), changed=_matters),
            mapped(API_SERVICE, lambda _: (ALL,), changed=_matters),
        )

    async def run(self) -> None:
        self.queue.add(ALL)
        await super().run()

    async def reconcile(self, key: ObjectKey) -> float | None:
        await self.context.kinds.refresh()
        definitions = self.context.informer(CUSTOM_RESOURCE_DEFINITION).list()
        # An established CRD may appear in discovery a moment after its own status says so (or never, when an API
        # server behind ours serves its group). A server that did not respond delays the deletion of every namespace.
        missing = any(condition_is(d, "Established") and not self._is_served(d) for d in definitions)
        self._incomplete = self._incomplete + 1 if missing or self.context.kinds.failed else 0
        return RETRY.delay_s(self._incomplete) if self._incomplete else None

    def _is_served(self, definition: Object) -> bool:
        spec = definition["spec"]
        return any(
            self.context.kinds.by_kind(f"{spec['group']}/{version['name']}", spec["names"]["kind"]) is not None
            for version in spec["versions"]
            if version.get("served")
        )


def _matters(new: Object, old: Object) -> bool:
    return new.get("spec") != old.get("spec") or new.get("status") != old.get("status")
