"""Indexes the available volumes, so that finding one for a claim needs no search through all."""

from bisect import bisect_left, insort
from collections.abc import Iterator

from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, name_of, status_of
from kajitori.api.values import quantity
from kajitori.client.interface import WatchEventType
from kajitori.controllers.volumes.matching import capacity, class_of, modes_of, requested, serves, suits

_Place = tuple[int, str]
"""Capacity and name: volumes are tried in this order."""


class FreeVolumes:
    """Updated by informer events. Free volumes are indexed by class, access modes and size, reserved ones by claim."""

    def __init__(self) -> None:
        self._free: dict[str, dict[frozenset[str], list[_Place]]] = {}
        self._reserved: dict[ObjectKey, dict[str, Object]] = {}
        self._volumes: dict[str, Object] = {}

    def observe(self, kind: WatchEventType, volume: Object, _old: Object | None = None) -> None:
        known = self._volumes.pop(name_of(volume), None)
        if known is not None:
            self._remove(known)
        if kind is not WatchEventType.DELETED and not is_deleting(volume):
            self._add(volume)

    def find(self, claim: Object, *, reserved_only: bool = False) -> Object | None:
        """The volume reserved for the claim, or else a suitable one: that with the fewest access modes, so that volumes
        with rarer modes stay available to claims that need them, and among these the smallest.
        """
        for volume in self._reserved.get(key_of(claim), {}).values():
            if serves(volume, claim):
                return volume
        if reserved_only:
            return None
        return next((volume for volume in self._large_enough(claim) if suits(volume, claim)), None)

    def _large_enough(self, claim: Object) -> Iterator[Object]:
        """The available volumes with the claim's class, access modes and size, in the order of preference."""
        wanted, shelves = modes_of(claim), self._free.get(class_of(claim), {})
        for modes in sorted(filter(wanted.issubset, shelves), key=lambda modes: (len(modes), sorted(modes))):
            places = shelves[modes]
            for index in range(bisect_left(places, (quantity.parse(requested(claim)).nanos, "")), len(places)):
                yield self._volumes[places[index][1]]

    def _add(self, volume: Object) -> None:
        """Index a volume, if it is reserved or available."""
        ref = volume["spec"].get("claimRef")
        if ref:
            self._reserved.setdefault(_claim_of(ref), {})[name_of(volume)] = volume
        elif status_of(volume).get("phase") == "Available":
            shelves = self._free.setdefault(class_of(volume), {})
            insort(shelves.setdefault(modes_of(volume), []), _place(volume))
        else:
            return
        self._volumes[name_of(volume)] = volume

    def _remove(self, volume: Object) -> None:
        if ref := volume["spec"].get("claimRef"):
            reserved = self._reserved[_claim_of(ref)]
            del reserved[name_of(volume)]
            if not reserved:
                del self._reserved[_claim_of(ref)]
        else:
            shelves = self._free[class_of(volume)]
            places = shelves[modes_of(volume)]
            del places[bisect_left(places, _place(volume))]
            if not places:
                del shelves[modes_of(volume)]
            if not shelves:
                del self._free[class_of(volume)]


def _claim_of(ref: Object) -> ObjectKey:
    return ObjectKey(ref.get("namespace", ""), ref.get("name", ""))


def _place(volume: Object) -> _Place:
    return quantity.parse(capacity(volume)).nanos, name_of(volume)
