"""Decodes requests and encodes responses for handlers outside the generic path."""

from collections.abc import Callable, Sequence

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.patch import managed_fields
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.requests.negotiation import accepted_as_object, encode_document
from kajitori.apiserver.requests.rejections import method_not_allowed
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.audit_body import record_audit_body
from kajitori.apiserver.rest.decoding import decode_object
from kajitori.apiserver.rest.identity import check_namespace
from kajitori.apiserver.rest.metadata import SYSTEM_FIELDS
from kajitori.apiserver.rest.options import write_options
from kajitori.apiserver.rest.ownership import manager_of
from kajitori.kit.clock import Clock


async def read_part(context: RequestContext, resource: Resource, objects: Objects) -> Object:
    """Decode a document that is posted to a subresource, such as a Binding or an Eviction.

    Raises BadRequest, NotAcceptable, and NotFound if the request's namespace does not exist.
    """
    accepted_as_object(context.headers.get("accept", ""))  # a 406 must come before the write
    document = decode_object(resource, context, write_options(context.query).field_validation)
    check_namespace(resource, document["metadata"], context.namespace)
    if objects.cached(core.NAMESPACE, context.namespace) is None:  # the cache may not have a new namespace yet
        await objects.get(core.NAMESPACE, context.namespace)
    return document


def read_posted(
    context: RequestContext,
    resource: Resource,
    clock: Clock,
    keep: Sequence[str] = (),
    default: Callable[[Object], None] | None = None,
) -> Object:
    """The body of a create for a kind that is never stored.

    It is prepared as the generic path prepares it: with the request's namespace, defaults and managers, and without the
    fields that only the server sets, except those in `keep`.
    """
    document = decode_object(resource, context, write_options(context.query).field_validation)
    record_audit_body(resource, context, document, default)
    metadata = document["metadata"]
    if resource.namespaced:
        check_namespace(resource, metadata, context.namespace)
        metadata["namespace"] = context.namespace
    else:
        metadata.pop("namespace", None)
    for field in (*SYSTEM_FIELDS, "managedFields"):
        if field not in keep:
            metadata.pop(field, None)
    if default is not None:
        default(document)
    manager = manager_of(context, write_options(context.query).manager)
    managed_fields.update(resource, document, None, manager, timestamp(clock.now()), context.attributes.subresource)
    return document


def respond(context: RequestContext, document: Object, status: int = 200) -> Response:
    """The response in JSON or YAML, as the client wants it. Such kinds have no table. Raises NotAcceptable."""
    accept = accepted_as_object(context.headers.get("accept", ""))
    return Response(status=status, body=encode_document(document, accept), content_type=accept.content_type)


def success(context: RequestContext, status: int = 201) -> Response:
    document = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": status}
    return respond(context, document, status)


def only(context: RequestContext, *methods: str) -> None:
    """Raise MethodNotAllowed for any other method."""
    if context.method not in methods:
        raise method_not_allowed()


def is_dry_run(context: RequestContext) -> bool:
    return "All" in context.query.all("dryRun")
