"""Finds the CRDs or APIServices of one API group, without reading those of all others."""

from kajitori.api.meta import Object, name_of
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.interfaces import Objects


class GroupIndex:
    """Follows a kind whose `spec.group` cannot change, until `stop`."""

    def __init__(self, objects: Objects, resource: Resource) -> None:
        self._objects, self._resource = objects, resource
        self._names: dict[str, set[str]] = {}
        self.stop = objects.subscribe(resource, self._follow)

    def groups(self) -> set[str]:
        return set(self._names)

    def of(self, group: str) -> list[Object]:
        """The shared objects, ordered by name."""
        found = (self._objects.cached(self._resource, name) for name in sorted(self._names.get(group, ())))
        return [each for each in found if each is not None]

    def _follow(self, change: str, obj: Object) -> None:
        group = obj["spec"].get("group", "")
        names = self._names.setdefault(group, set())
        if change != "DELETED":
            names.add(name_of(obj))
            return
        names.discard(name_of(obj))
        if not names:
            del self._names[group]
