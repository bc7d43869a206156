"""Splits a binding batch into its requests. Each is authenticated, authorized, admitted and audited by itself."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from kajitori.api.binding_batches import BINDING_BYTES_MAX, BINDINGS_MAX, PATH, is_binding_path
from kajitori.api.errors import BadRequest
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import json_response, status_response
from kajitori.apiserver.requests.types import Request

_NO_QUERY = Query()


def with_binding_batches(application: Application) -> Application:
    async def split(batch: Request) -> Response:
        try:
            requests = _requests_in(batch)
        except BadRequest as error:
            return status_response(error)
        responses = await asyncio.gather(*map(application, requests))
        return json_response([(each.status, each.body.decode(errors="replace")) for each in responses])

    def respond(request: Request) -> Coroutine[Any, Any, Response]:
        return split(request) if request.path == PATH and request.method == "POST" else application(request)

    return respond


def _requests_in(batch: Request) -> list[Request]:
    """Raises BadRequest."""
    if batch.query.text:
        raise BadRequest("a binding batch takes no query parameters: send such bindings one by one")
    lines = batch.body.split(b"\n", BINDINGS_MAX)
    if len(lines) > BINDINGS_MAX:
        raise BadRequest(f"a binding batch has at most {BINDINGS_MAX} lines: split it")
    requests = []
    for number, line in enumerate(lines, 1):
        target, _, body = line.partition(b" ")
        if not is_binding_path(path := target.decode("latin-1")) or len(body) > BINDING_BYTES_MAX:
            raise BadRequest(
                f"line {number} of the binding batch: expected /api/v1/namespaces/NAMESPACE/pods/NAME/binding, "
                f"a space and a Binding of at most {BINDING_BYTES_MAX} bytes"
            )
        requests.append(
            Request("POST", path, _NO_QUERY, batch.headers, body, batch.certificate, path, batch.connection)
        )
    return requests
