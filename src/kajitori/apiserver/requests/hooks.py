"""Hooks around the writes of one resource."""

from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.apiserver.requests.interfaces import User
from kajitori.apiserver.requests.origin import Origin


@dataclass(slots=True)
class WriteContext:
    """The facts about a write that a hook gets. With `dry_run` a hook must leave no trace outside the object."""

    user: User
    dry_run: bool = False
    subresource: str = ""
    name: str = ""
    """The name in the request's path; a create has none there."""
    verb: str = "update"
    """Or `patch`."""
    peer: str = ""
    """The address from which the client of a create is connected; "" within this process."""
    origin: Origin | None = None
    """The request that the journal names for this write; None for the server's own writes."""
    sent: bytes = b""
    """The request's body, if that is the whole object."""
    replaces: int = 0
    """`before_create` may set this to the revision of a built-in object that gives way to the new one."""


class RestHooks:
    """Steps around the writes of one resource. Override those that are needed.

    `default` sets defaults that need the time. As those of the kind, they count as written by the client.
    `prepare` runs before validation, on a new or changed object, for rules that depend on the cluster. It may change
    the object and raise a StatusError.
    `before_*` run after admission and before the store, may change the (new) object, and may raise a StatusError.
    When the store then rejects the write, `rollback` gets the object so that reservations can be returned.
    `after_*` run once the write is durable, on this server only: what all servers must see uses `Objects.subscribe`.
    """

    def default(self, obj: Object) -> None: ...

    def prepare(self, obj: Object, old: Object | None) -> None:
        """`old` is None for a new object."""

    async def authorize_update(self, new: Object, old: Object, context: WriteContext) -> None:
        """Checks permissions for single fields, before validation. Not called for the server's own writes."""

    async def before_create(self, obj: Object, context: WriteContext) -> None:
        """`obj` has its final name, uid and defaults."""

    async def before_update(self, new: Object, old: Object, context: WriteContext) -> None:
        """Called again with a fresh `old` after each conflict in a retried patch."""

    async def before_delete(self, obj: Object, context: WriteContext) -> None: ...

    def rollback(self, obj: Object) -> None: ...

    def after_create(self, obj: Object) -> None: ...

    def after_update(self, new: Object, old: Object) -> None: ...

    def after_delete(self, obj: Object) -> None: ...
