"""Follows which Ingresses belong to the built-in controller."""

from collections.abc import Callable

from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.api.meta import Object, ObjectKey, annotations_of, key_of
from kajitori.api.objects.ingresses import class_names
from kajitori.client.cache import Cache
from kajitori.network.envoy.resources.table import Table
from kajitori.network.ingress.ingress_rules import is_ours


class OwnIngresses:
    """Only a change of our classes costs work on all Ingresses."""

    def __init__(self, cache: Cache) -> None:
        self.ingresses = cache.informer(INGRESS)
        self.classes = cache.informer(INGRESS_CLASS)
        self.ours = Table[ObjectKey, Object]()
        self.others: dict[ObjectKey, Object] = {}
        self._names: frozenset[str] = frozenset()

    async def follow(self, changed: Callable[[ObjectKey], None], *, with_status: bool) -> Callable[[], None]:
        """Call `changed` with the key of each Ingress and class, now and after each change, until the returned function
        is called. Without `with_status`, only a change of the spec or the annotations counts."""
        await self.ingresses.synced()
        await self.classes.synced()

        def take(key: ObjectKey) -> None:
            self.ours.pop(key, None)
            self.others.pop(key, None)
            if ingress := self.ingresses.get(key):
                (self.ours if is_ours(ingress, self._names) else self.others)[key] = ingress
            changed(key)

        def take_class(kind: str, found: Object, old: Object | None) -> None:
            before, self._names = self._names, class_names(self.classes.list())
            for key in [*self.ours, *self.others] if before != self._names else ():
                take(key)
            changed(key_of(found))

        def take_ingress(kind: str, found: Object, old: Object | None) -> None:
            if with_status or kind != "MODIFIED" or old is None or _inputs_of(old) != _inputs_of(found):
                take(key_of(found))

        endings = [self.classes.subscribe(take_class), self.ingresses.subscribe(take_ingress)]

        def end() -> None:
            for ending in endings:
                ending()

        return end


def _inputs_of(ingress: Object) -> tuple[object, object]:
    return ingress.get("spec"), annotations_of(ingress)
