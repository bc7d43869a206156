"""Objects by key and by any number of indexes, filled by an informer and read by reconcilers."""

from collections.abc import Callable, Iterable, Iterator

from kajitori.api.meta import Object, ObjectKey

IndexFunction = Callable[[Object], Iterable[str]]
Condition = Callable[[Object], bool]
Objects = list[Object]
_ByKey = dict[ObjectKey, Object]


class ObjectStore:
    """Objects by key, by namespace and by indexes.

    They are shared with every reader and must never be changed: old index entries are found from the old object.
    """

    def __init__(self) -> None:
        self._objects: _ByKey = {}
        self._by_namespace: dict[str, _ByKey] = {}
        self._functions: dict[str, IndexFunction] = {}
        self._indexes: dict[str, dict[str, _ByKey]] = {}
        self._by_condition: dict[Condition | None, list[tuple[IndexFunction, dict[str, _ByKey]]]] = {}

    def __len__(self) -> int:
        return len(self._objects)

    def __iter__(self) -> Iterator[ObjectKey]:
        return iter(self._objects)

    def get(self, key: ObjectKey) -> Object | None:
        return self._objects.get(key)

    def list(self, namespace: str | None = None) -> Objects:
        objects = self._objects if namespace is None else self._by_namespace.get(namespace, {})
        return list(objects.values())

    def has_namespace_of(self, obj: Object) -> bool:
        """Whether the store has any object in the same namespace as `obj`, which may be of another kind."""
        return obj["metadata"].get("namespace", "") in self._by_namespace

    def count(self, namespace: str) -> int:
        return len(self._by_namespace.get(namespace, ()))

    def add_index(self, name: str, function: IndexFunction, only: Condition | None = None) -> None:
        """Add an index, and fill it. `function` returns the values under which `by_index` finds an object.

        `only` is a cheap test that saves work: `put` calls it once for all indexes that share it, and skips them if it
        is false. It must not change the result, so `function` must return nothing for an object that fails it.

        Adding the same index again does nothing; another function under the same name is a ValueError.
        """
        existing = self._functions.get(name)
        if existing is not None:
            if existing != function:
                raise ValueError(f"index {name!r} exists with another function: choose another name")
            return
        self._functions[name] = function
        index = self._indexes[name] = {}
        self._by_condition.setdefault(only, []).append((function, index))
        for key, obj in self._objects.items():
            _enter(index, function(obj), key, obj)

    def by_index(self, name: str, value: str) -> Objects:
        return list(self._indexes[name].get(value, {}).values())

    def count_by_index(self, name: str, value: str) -> int:
        return len(self._indexes[name].get(value, ()))

    def index_values(self, name: str) -> tuple[str, ...]:
        return tuple(self._indexes[name])

    def put(self, key: ObjectKey, obj: Object) -> Object | None:
        """Store and index an object, and return the one that it replaces."""
        old = self._objects.get(key)
        if old is not None:
            self._unindex(key, old)
        self._objects[key] = obj
        _enter(self._by_namespace, (key.namespace,), key, obj)
        # Indexes are grouped by a quick test (`only`), so that one call can skip all those that ignore this object.
        for only, indexes in self._by_condition.items():
            if only is None or only(obj):
                for function, index in indexes:
                    if values := function(obj):
                        _enter(index, values, key, obj)
        return old

    def remove(self, key: ObjectKey) -> Object | None:
        """Remove an object, and return it; None if there was none."""
        old = self._objects.pop(key, None)
        if old is not None:
            _leave(self._by_namespace, (key.namespace,), key)
            self._unindex(key, old)
        return old

    def _unindex(self, key: ObjectKey, old: Object) -> None:
        for indexes in self._by_condition.values():
            for function, index in indexes:
                if index:  # most indexes of pods are empty
                    _leave(index, function(old), key)


def _enter(index: dict[str, _ByKey], values: Iterable[str], key: ObjectKey, obj: Object) -> None:
    """Add an object to an index, under each of these values."""
    for value in values:
        index.setdefault(value, {})[key] = obj


def _leave(index: dict[str, _ByKey], values: Iterable[str], key: ObjectKey) -> None:
    """Remove an object from an index, under each of these values. A value without objects is dropped."""
    for value in values:
        entries = index.get(value)
        if entries is not None:
            entries.pop(key, None)
            if not entries:
                del index[value]
