"""The objects of a copy while it is built."""

from collections.abc import Iterator

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.registry import built_in
from kajitori.api.resource import Resource
from kajitori.api.schema.gated_fields import drop_gated_fields
from kajitori.api.times import timestamp
from kajitori.clone.report import Action
from kajitori.clone.source import Source
from kajitori.kit.randomness import BlockRandom, new_uid


class Inventory:
    """Objects by the version of their kind that is stored. The steps of a copy change them in place."""

    def __init__(self, source: Source, now_s: float) -> None:
        self.report = source.report
        self.served = {(each.api_version, each.kind) for each in built_in()}
        """The apiVersion and kind of everything that the copy serves."""
        self._source = source
        self._objects: dict[Resource, dict[ObjectKey, Object]] = {}
        self._now, self._rng = timestamp(now_s), BlockRandom()

    def __iter__(self) -> Iterator[tuple[Resource, Object]]:
        return ((resource, obj) for resource, found in self._objects.items() for obj in found.values())

    def of(self, resource: Resource) -> list[Object]:
        return list(self._objects.get(resource, {}).values())

    def get(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        return self._objects.get(resource, {}).get(ObjectKey(namespace if resource.namespaced else "", name))

    def was_read(self, resource: Resource, namespace: str = "") -> bool:
        return self._source.was_read((resource.group, resource.kind), namespace)

    def fill(self, resource: Resource, obj: Object) -> None:
        """Add what a server would have: an object may come from an older version, or from a manifest."""
        metadata = obj["metadata"]
        if resource.default is not None:
            resource.default(obj)
        drop_gated_fields(resource, obj)
        if "status" not in obj and resource.prepare_create is not None:
            resource.prepare_create(obj)
        metadata["uid"] = metadata.get("uid") or new_uid(self._rng)
        metadata["creationTimestamp"] = metadata.get("creationTimestamp") or self._now
        if resource.counts_generation:
            metadata.setdefault("generation", 1)

    def put(self, resource: Resource, obj: Object) -> None:
        self._objects.setdefault(resource, {})[key_of(obj)] = obj

    def add(self, resource: Resource, reason: str, body: Object) -> Object:
        """Add an object that the source lacks."""
        obj = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        if not resource.namespaced:
            obj["metadata"].pop("namespace", None)
        self.fill(resource, obj)
        self.put(resource, obj)
        self.report.add(Action.ADDED, reason, obj)
        return obj

    def leave_out(self, resource: Resource, obj: Object, reason: str) -> None:
        del self._objects[resource][key_of(obj)]
        self.report.add(Action.LEFT_OUT, reason, obj)

    def changed(self, obj: Object, reason: str, detail: str = "") -> None:
        self.report.add(Action.CHANGED, reason, obj, detail)
