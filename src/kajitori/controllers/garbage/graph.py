"""The graph of owners over all kinds, and the objects to check after a change. Pure; follows upstream's collector.

The graph contains what the watches have reported. An unknown owner may be absent or merely not seen yet: the collector
asks the server before it treats an owner as absent.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, uid_of
from kajitori.api.resource import Resource

Uid = str

FOREGROUND, ORPHAN = "foregroundDeletion", "orphan"


class OwnerRef(NamedTuple):
    uid: Uid
    api_version: str
    kind: str
    name: str
    blocks: bool


class Node(NamedTuple):
    resource: Resource
    key: ObjectKey
    uid: Uid
    owners: tuple[OwnerRef, ...]
    waits_for_dependents: bool
    """Whether a foreground deletion is in progress."""
    orphans_dependents: bool
    deleting: bool


def node_of(resource: Resource, obj: Object) -> Node:
    """An object's node in the graph."""
    meta = obj["metadata"]
    deleting = is_deleting(obj)
    finalizers = meta.get("finalizers") or ()
    return Node(
        resource,
        key_of(obj),
        uid_of(obj),
        owner_refs(obj),
        waits_for_dependents=deleting and FOREGROUND in finalizers,
        orphans_dependents=deleting and ORPHAN in finalizers,
        deleting=deleting,
    )


def is_same_node(new: Object, old: Object) -> bool:
    """Whether a change of an object leaves its node as it is, as almost all do."""
    now, before = new["metadata"], old["metadata"]
    return (
        now.get("ownerReferences") == before.get("ownerReferences")
        and now.get("deletionTimestamp") is None
        and before.get("deletionTimestamp") is None
    )


def owner_refs(obj: Object) -> tuple[OwnerRef, ...]:
    references = obj["metadata"].get("ownerReferences") or ()
    return _shared(
        tuple(
            [(r["uid"], r["apiVersion"], r["kind"], r["name"], bool(r.get("blockOwnerDeletion"))) for r in references]
        )
    )


@lru_cache(maxsize=256)
def _shared(owners: tuple[tuple[Uid, str, str, str, bool], ...]) -> tuple[OwnerRef, ...]:
    """The pods of one controller have equal owners."""
    return tuple(OwnerRef(*each) for each in owners)


class Graph:
    def __init__(self) -> None:
        self._nodes: dict[Uid, Node] = {}
        self._dependents: dict[Uid, set[Uid]] = {}

    def __iter__(self) -> Iterator[Uid]:
        return iter(tuple(self._nodes))

    def get(self, uid: Uid) -> Node | None:
        return self._nodes.get(uid)

    def dependents(self, uid: Uid) -> list[Node]:
        return [self._nodes[d] for d in sorted(self._dependents.get(uid, ())) if d in self._nodes]

    def is_blocked(self, uid: Uid) -> bool:
        """Whether an owner has a dependent that must be gone before its foreground deletion can finish."""
        dependents = filter(None, map(self._nodes.get, self._dependents.get(uid, ())))
        return any(owner.uid == uid and owner.blocks for each in dependents for owner in each.owners)

    def put(self, node: Node) -> set[Uid]:
        """Add or replace a node; returns the objects to check."""
        old = self._nodes.get(node.uid)
        self._nodes[node.uid] = node
        to_check: set[Uid] = set()
        if old is None or old.owners != node.owners:
            self._relink(node, old)
            if node.owners:
                to_check.add(node.uid)
            to_check |= self._waiting_owners([*node.owners, *(old.owners if old else ())])
        if node.waits_for_dependents or node.orphans_dependents:
            to_check.add(node.uid)
        if node.waits_for_dependents and not (old and old.waits_for_dependents):
            to_check |= self._dependents.get(node.uid, set())
        return to_check

    def remove(self, uid: Uid) -> set[Uid]:
        """Remove a node; returns the objects to check."""
        node = self._nodes.pop(uid, None)
        to_check = set(self._dependents.get(uid, ()))
        if node is not None:
            for owner in node.owners:
                self._unlink(owner.uid, uid)
            to_check |= self._waiting_owners(node.owners)
        return to_check

    def _relink(self, node: Node, old: Node | None) -> None:
        for owner in old.owners if old else ():
            self._unlink(owner.uid, node.uid)
        for owner in node.owners:
            self._dependents.setdefault(owner.uid, set()).add(node.uid)

    def _unlink(self, owner: Uid, dependent: Uid) -> None:
        dependents = self._dependents.get(owner)
        if dependents is not None:
            dependents.discard(dependent)
            if not dependents:
                del self._dependents[owner]

    def _waiting_owners(self, owners: Iterable[OwnerRef]) -> set[Uid]:
        return {o.uid for o in owners if o.uid in self._nodes and self._nodes[o.uid].waits_for_dependents}


@dataclass(frozen=True, slots=True)
class Keep:
    """Leave the object as it is."""


@dataclass(frozen=True, slots=True)
class DropOwners:
    """Other owners keep the object: remove the references to those that are gone."""

    uids: frozenset[Uid]


@dataclass(frozen=True, slots=True)
class Delete:
    """Delete the object. `unblock` breaks a cycle of objects that wait for each other."""

    propagation: str
    unblock: bool = False


Verdict = Keep | DropOwners | Delete


def decide(obj: Object, absent: frozenset[Uid], graph: Graph) -> Verdict:
    """Decide about an object with owners; those in `absent` no longer exist."""
    owners = owner_refs(obj)
    waiting = frozenset(
        o.uid
        for o in owners
        if o.blocks and o.uid not in absent and (node := graph.get(o.uid)) is not None and node.waits_for_dependents
    )
    going = absent | waiting
    if any(o.uid not in going for o in owners):
        return DropOwners(going) if going else Keep()
    if not owners:
        return Keep()
    dependents = graph.dependents(uid_of(obj))
    if waiting and dependents:
        return Delete("Foreground", unblock=any(d.waits_for_dependents for d in dependents))
    finalizers = obj["metadata"].get("finalizers") or ()
    if ORPHAN in finalizers:
        return Delete("Orphan")
    return Delete("Foreground" if FOREGROUND in finalizers else "Background")
