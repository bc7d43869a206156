"""Objects that are watched by name, one by one, so that the node agent does not hold all others of their kind."""

from collections.abc import Callable, Iterable
from itertools import groupby

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache, Informer

OBJECTS_MAX = 256
"""Objects that are watched at once; further ones count as missing."""


class SingleObjects:
    def __init__(self, cache: Cache, resource: Resource, changed: Callable[..., None]) -> None:
        self._cache = cache
        self._resource = resource
        self._changed = changed
        self._informers: dict[ObjectKey, Informer] = {}
        self.left_out: frozenset[ObjectKey] = frozenset()
        """Wanted objects that are not watched, because there are too many."""

    def get(self, key: ObjectKey) -> Object | None:
        return self._informers[key].get(key) if key in self._informers else None

    def want(self, keys: Iterable[ObjectKey]) -> None:
        """Watch these objects, and stop watching all others."""
        wanted = frozenset(keys)
        kept = shared_out(wanted, OBJECTS_MAX)
        self.left_out = wanted - kept
        self._cache.drop([self._informers.pop(key) for key in self._informers.keys() - kept])
        for key in sorted(kept - self._informers.keys()):
            self._informers[key] = self._cache.informer(
                self._resource, namespace=key.namespace, field_selector=f"metadata.name={key.name}", owner=self
            )
            self._informers[key].subscribe(self._changed)

    async def synced(self) -> None:
        """Wait until it is known of each watched object whether it exists."""
        for informer in list(self._informers.values()):
            await informer.synced()


def shared_out(wanted: Iterable[ObjectKey], most: int) -> frozenset[ObjectKey]:
    """At most so many of these objects. A namespace with many gets fewer of its own, and takes none from others."""
    by_namespace = groupby(sorted(wanted), key=lambda key: key.namespace)
    ranked = sorted((rank, key) for _, keys in by_namespace for rank, key in enumerate(keys))
    return frozenset(key for _, key in ranked[:most])
