"""What the test of one run has written so far, and which of its objects is the parent of the operator's work."""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, is_deleting
from kajitori.api.resource import Resource
from kajitori.apiserver.server import ApiServer
from kajitori.explore.verdict.checkpoints import Step
from kajitori.explore.verdict.keys import Key, key_of
from kajitori.explore.verdict.points import Write

_NEVER_PARENTS = ("Namespace", "CustomResourceDefinition")
"""Deleting one of these also deletes the objects in which a leak would show."""


@dataclass(frozen=True, slots=True)
class Parent:
    """An object that the test has created."""

    resource: Resource
    key: Key
    objects_before: Sequence[Object] = ()
    """Those before its creation. Only a run with OUTAGE records them."""

    @property
    def deletion(self) -> Step:
        return Step(Write("delete", self.resource.plural, self.key.name), self.key.namespace)


class StepHistory:
    def __init__(self) -> None:
        self.steps: list[Step] = []
        """The writes that changed something, and those that are being served."""
        self.phase = 0
        """See `WriteContext`."""
        self._created: dict[Key, Parent] = {}
        """The object that the test wrote last is at the end."""

    def add_object(self, parent: Parent) -> None:
        if parent.key.kind not in _NEVER_PARENTS:
            self._created.pop(parent.key, None)
            self._created[parent.key] = parent

    def note_update(self, key: Key) -> None:
        if key in self._created:
            self.add_object(self._created[key])

    def choose_parent(self, server: ApiServer, read_resources: Collection[str], namespace: str) -> Parent | None:
        """The likely reason for a write of the operator in the namespace: the test's latest object that the operator
        reads. Custom resources come first, and of those the ones in that namespace."""

        def rank(parent: Parent) -> tuple[bool, bool]:
            return parent.resource.schema is None, parent.key.namespace != namespace

        read = (each for each in reversed(self._created.values()) if each.resource.plural in read_resources)
        return next(_select_existing(server, sorted(read, key=rank)), None)

    def find_parent(self, server: ApiServer, is_wanted: Callable[[Step], bool]) -> Parent | None:
        """The latest object whose deletion is the wanted step."""
        wanted = [each for each in reversed(self._created.values()) if is_wanted(each.deletion)]
        return next(_select_existing(server, wanted), None)


def _select_existing(server: ApiServer, parents: Sequence[Parent]) -> Iterator[Parent]:
    for parent in parents:
        objects = server.objects.cached_list(parent.resource.stored_as or parent.resource, parent.key.namespace)
        if any(key_of(obj) == parent.key and not is_deleting(obj) for obj in objects):
            yield parent
