"""Passes queries of the journal to the first worker, which records it, in a server with several processes."""

from collections.abc import Mapping
from dataclasses import fields
from typing import Any

from kajitori.api.errors import ServiceUnavailable, StatusError
from kajitori.api.kinds.journal import CHANGE, ERASURE, GROUP, SNAPSHOT
from kajitori.apiserver.requests.interfaces import Attributes, User
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import status_response
from kajitori.apiserver.requests.types import Handler, HandlerKey, Request, RequestContext
from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.storage.interface import Unavailable

_Row = tuple[Any, ...]
_ATTRIBUTES = tuple(each.name for each in fields(Attributes) if each.name != "user")


def forwarded(handlers: Mapping[HandlerKey, Handler], worker_group: WorkerGroup) -> Mapping[HandlerKey, Handler]:
    """The handlers for this worker. `handlers` are those of its own journal, which only the first worker has."""

    async def respond(query: str, headers: dict[str, str], user: _Row, sender: _Row | None, asked: _Row) -> _Row:
        attributes = Attributes(User(*user), *asked)
        request = Request("GET", attributes.path, Query(query), headers, impersonator=User(*sender) if sender else None)
        try:
            response = await handlers[GROUP, attributes.resource, ""](
                RequestContext(request, attributes.user, attributes)
            )
        except StatusError as error:
            response = status_response(error, headers.get("accept", ""))
        except Unavailable as error:
            response = status_response(ServiceUnavailable(str(error), {"retryAfterSeconds": 1}))
        return response.status, response.body, response.content_type, response.headers

    ask = worker_group.in_first("journal", respond)

    async def forward(context: RequestContext) -> Response:
        sender, asked = context.request.impersonator, tuple(getattr(context.attributes, name) for name in _ATTRIBUTES)
        users = _row(context.user), _row(sender) if sender else None
        return Response(*await ask(context.query.text, dict(context.headers), *users, asked))

    if worker_group.is_first:
        return handlers
    return {(GROUP, each.plural, ""): forward for each in (CHANGE, SNAPSHOT, ERASURE)}


def _row(user: User) -> _Row:
    return user.name, user.groups, user.uid, dict(user.extra)
