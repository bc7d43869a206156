"""Finds out what a write request is for, and what it would change."""

from contextlib import suppress
from dataclasses import replace
from typing import Any
from urllib.parse import quote

import orjson

from kajitori.api.difference import difference
from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, is_deleting
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.info import RequestInfo, is_long_running
from kajitori.apiserver.requests.negotiation import decode_body
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import JSON
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.clusters import Cluster
from kajitori.explore.verdict.contents import Content, describe_creation, describe_update
from kajitori.explore.verdict.points import ANY_NAME, Write, is_write, write_of


def is_persistent_write(request: Request, info: RequestInfo) -> bool:
    return is_write(info) and not is_long_running(info) and not request.query.get("dryRun")


def read_metadata(request: Request, field: str) -> Any:
    """That field of the metadata in the body. None also for a malformed body, which the server reports."""
    with suppress(StatusError, LookupError, TypeError):
        return decode_body(request.body, request.headers.get("content-type", ""))["metadata"][field]
    return None


def identify(request: Request, info: RequestInfo) -> tuple[Write, str]:
    """The write, and the path of its object if it has a name."""
    if info.name:
        return write_of(info, ""), request.path
    name = str(read_metadata(request, "name") or "")
    write = write_of(info, name)
    return write, "" if write.name == ANY_NAME else f"{request.path.rstrip('/')}/{name}"


def read_body(request: Request) -> Any:
    """The object or the patch. Raises StatusError."""
    media = request.headers.get("content-type", "")
    if request.method == "PATCH":
        media = "application/yaml" if "yaml" in media else JSON
    return decode_body(request.body, media)


def has_resource_version(request: Request) -> bool:
    with suppress(StatusError, LookupError, TypeError):
        body = read_body(request)
        if isinstance(body, list):
            return any(operation["path"] == "/metadata/resourceVersion" for operation in body)
        return bool(body["metadata"]["resourceVersion"])
    return False


async def read_object(cluster: Cluster | None, path: str) -> Object | None:
    if not path or cluster is None:
        return None
    status, _, body = await cluster.client.raw("GET", quote(path))
    return orjson.loads(body) if status == 200 else None


def describe_content(request: Request, info: RequestInfo, before: Object | None, after: Object | None) -> Content:
    if info.verb == "create":
        return describe_creation(read_metadata(request, "labels"))
    return describe_update(before, after) if info.verb in ("update", "patch") else frozenset()


async def preview_content(
    application: Application, request: Request, info: RequestInfo, before: Object | None
) -> Content | None:
    """The content that the write would have. None if it would change nothing."""
    after = None
    if info.verb in ("create", "deletecollection"):
        would_change = before is None
    elif info.verb == "delete":
        would_change = before is not None and not is_deleting(before)
    else:
        headers = {**request.headers, "accept": JSON, "accept-encoding": ""}
        response = await application(replace(request, query=Query(f"dryRun=All&{request.query.text}"), headers=headers))
        after = orjson.loads(response.body or b"{}") if response.status < 300 else None
        would_change = after is not None and bool(difference(before or {}, after))
    return describe_content(request, info, before, after) if would_change else None
