"""A change that a request makes to an object, as PUT, PATCH and `scale` hand it to the compare-and-swap loop."""

from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.apiserver.rest.options import WriteOptions


@dataclass(frozen=True, slots=True)
class Facade:
    """Lets admission see a Scale in place of the object, for a write to the `scale` subresource."""

    kind: Resource
    show: Callable[[Object], Object]
    """Returns the Scale of an object."""
    take: Callable[[Object, Object], None]
    """Copies the replicas from a Scale (the first argument) into an object (the second)."""
    sent: Callable[[], Object]
    """Returns the Scale that the client asks for, with its managedFields."""
    before: Callable[[Object], Object]
    """Returns the Scale of the stored object, with its managedFields."""

    def show_sent(self, request: AdmissionRequest, old: Object) -> None:
        """Let mutating admission see the Scale that the client sent, and the stored object's Scale as the old one."""
        request.document, request.object, request.old = self.kind, self.sent(), self.before(old)

    def show_result(self, request: AdmissionRequest, new: Object, old: Object) -> None:
        """Let validating admission see the Scales of the updated object and of the stored one."""
        request.object, request.old = self.show(new), self.show(old)


@dataclass(slots=True)
class Change:
    """The change that an update or a patch makes to an object.

    `edit` turns the current object into the wanted one, or raises StatusError. It must be pure, because large objects
    are edited in another thread. `manager` is the field manager to record for the changed fields. It is None if `edit`
    updates the managedFields itself, as server-side apply does.
    """

    edit: Callable[[Object], Object]
    options: WriteOptions
    manager: str | None
    subresource: str = ""
    facade: Facade | None = None
    copies: bool = False
    """Whether `edit` builds a new object and leaves its argument unchanged. If not, it is given a private copy."""
