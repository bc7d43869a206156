"""Gives the audit log a request's body as the server read it: with defaults and without unknown fields."""

from collections.abc import Callable

import orjson

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.types import RequestContext


def record_audit_body(
    resource: Resource, context: RequestContext, obj: Object, default: Callable[[Object], None] | None = None
) -> None:
    """Log the request's object, with its defaults, if the request is audited. `obj` does not change."""
    trail = context.request.trail
    if trail is None:
        return
    if default is not None and trail.shows_bodies:
        # `default` changes its argument, so it gets a deep copy.
        obj = orjson.loads(orjson.dumps(obj))
        default(obj)
    trail.log_request_object({"kind": resource.kind, "apiVersion": resource.api_version, **obj})
