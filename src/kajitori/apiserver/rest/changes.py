"""A change that a request makes to an object, as PUT, PATCH and `scale` hand it to the compare-and-swap loop."""

from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.apiserver.rest.options import WriteOptions


@dataclass(frozen=True, slots=True)
class Facade:
    """The document that admission sees in place of the object: a Scale.

    - `show(obj)`: the document for an object.
    - `take(document, obj)`: write the document's values back into the object.
    - `sent()`: the document as the client wants it; `before(obj)`: as it was. Both have their managedFields.
    """

    kind: Resource
    show: Callable[[Object], Object]
    take: Callable[[Object, Object], None]
    sent: Callable[[], Object]
    before: Callable[[Object], Object]

    def show_sent(self, request: AdmissionRequest, old: Object) -> None:
        """Put the document that was sent into the request, for mutating admission."""
        request.document, request.object, request.old = self.kind, self.sent(), self.before(old)

    def show_result(self, request: AdmissionRequest, new: Object, old: Object) -> None:
        """Put the document for the resulting object into the request, for validating admission."""
        request.object, request.old = self.show(new), self.show(old)


@dataclass(slots=True)
class Change:
    """The change that an update or a patch makes to an object.

    `edit` turns the current object (a private copy, with its resourceVersion) into the wanted one. It is pure, because
    large objects are edited in another thread, and raises StatusError. `manager` owns the changed fields; None where
    `edit` records the owners itself.
    """

    edit: Callable[[Object], Object]
    options: WriteOptions
    manager: str | None
    subresource: str = ""
    facade: Facade | None = None
    copies: bool = False
    """Whether `edit` neither changes the current object nor shares a part with it, so that it needs no private copy."""
