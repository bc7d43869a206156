"""Splits a batch into its writes. Each is authenticated, authorized, admitted and audited by itself."""

import asyncio
from collections.abc import Coroutine
from functools import lru_cache
from typing import Any

from kajitori.api.batches import METHODS, PATH, WRITE_BYTES_MAX, WRITES_MAX, joined, write_path
from kajitori.api.errors import BadRequest
from kajitori.api.kinds.journal import SIMULATOR
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import status_response
from kajitori.apiserver.requests.types import Request
from kajitori.client.server_certificates.certificate import parse_certificate

_NO_QUERY = Query()


def with_batches(application: Application) -> Application:
    async def split(batch: Request) -> Response:
        try:
            requests = _requests_in(batch)
        except BadRequest as error:
            return status_response(error)
        responses = await asyncio.gather(*map(application, requests))
        is_minimal = batch.headers.get("prefer") == "return=minimal"
        parts = [(each.status, b"" if is_minimal and each.status < 300 else each.body) for each in responses]
        return Response(200, joined(parts), "application/octet-stream")

    def respond(request: Request) -> Coroutine[Any, Any, Response]:
        return split(request) if request.path == PATH and request.method == "POST" else application(request)

    return respond


def _requests_in(batch: Request) -> list[Request]:
    """Raises BadRequest."""
    if batch.query.text:
        raise BadRequest("a batch takes no query parameters: send such writes one by one")
    lines = batch.body.split(b"\n", WRITES_MAX)
    if len(lines) > WRITES_MAX:
        raise BadRequest(f"a batch has at most {WRITES_MAX} lines: split it")
    requests, is_direct = [], _is_from_component(batch)
    for number, line in enumerate(lines, 1):
        verb, target, body, *_ = (*line.split(b" ", 2), b"", b"")
        method, path = verb.decode("latin-1"), target.decode("latin-1")
        found = write_path(path)
        if method not in METHODS or not found or len(body) > WRITE_BYTES_MAX:
            raise BadRequest(
                f"line {number} of the batch: expected POST, PUT or PATCH, the path of a built-in namespaced resource, "
                f"and a body of at most {WRITE_BYTES_MAX} bytes"
            )
        if not is_direct and not found["binding"]:
            raise BadRequest(f"line {number} of the batch is not a pod's binding: send other writes one by one")
        requests.append(
            Request(method, path, _NO_QUERY, batch.headers, body, batch.certificate, path, batch.connection)
        )
    return requests


def _is_from_component(batch: Request) -> bool:
    """Whether no proxy can be in between, whose filters by path a batch would pass. This grants no permission."""
    if batch.connection is not None and batch.connection.is_local:
        return True
    return batch.certificate is not None and _is_simulator(batch.certificate)


@lru_cache(maxsize=16)
def _is_simulator(certificate: bytes) -> bool:
    try:
        return parse_certificate(certificate).common_name == SIMULATOR
    except ValueError:
        return False
