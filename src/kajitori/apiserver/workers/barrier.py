"""Delays a request until this worker's cache has every change that a client may have learned from the server.

Authentication, authorization, routing and admission all read the cache. Without the barrier, a RoleBinding, a CRD or a
namespace that was created through one worker could be unknown to the worker that gets the client's next request.
"""

from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any, Protocol

from kajitori.api.errors import ServiceUnavailable, Timeout
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import status_response
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.siblings import Siblings
from kajitori.storage.interface import Change, Event, Key, Revision, Storage

_Application = Callable[[Request], Coroutine[Any, Any, Response]]
_DIAGNOSTICS = ("/healthz", "/livez", "/readyz", "/metrics")
"""These must also respond while the cache is behind."""


class _Cache(Protocol):
    revision: int

    async def reached(self, revision: int) -> None: ...


def behind_barrier(application: _Application, cache: _Cache, siblings: Siblings) -> _Application:
    revisions = siblings.revisions

    async def later(request: Request, revision: Revision) -> Response:
        try:
            await cache.reached(revision)
        except Timeout:
            behind = f"apiserver-{siblings.number} is at revision {cache.revision} of {revision}: try again"
            return status_response(ServiceUnavailable(behind, {"retryAfterSeconds": 1}))
        return await application(request)

    def respond(request: Request) -> Coroutine[Any, Any, Response]:
        revision = max(revisions)
        if cache.revision >= revision or request.path.startswith(_DIAGNOSTICS):
            return application(request)
        return later(request, revision)

    return respond


class AnnouncingStorage:
    """Passes every call on to etcd, and announces the revisions of writes and events to the other workers."""

    def __init__(self, storage: Storage, siblings: Siblings) -> None:
        self._storage = storage
        self._announce = siblings.announce

    def __getattr__(self, name: str) -> Any:
        return getattr(self._storage, name)

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        revision = await self._storage.commit(change, expect)
        self._announce(revision)
        return revision

    async def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        async for event in self._storage.watch(prefix, after):
            self._announce(event.revision)
            yield event
