"""The scale subresource: autoscaling/v1 Scale as a view of any kind that declares where its replicas are."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import orjson

from kajitori.api.columns import workloads
from kajitori.api.errors import BadRequest, Conflict, InternalError, Invalid, NotFound, StatusError
from kajitori.api.field_errors import invalid
from kajitori.api.meta import Object, spec_of, value_at
from kajitori.api.patch import apply, managed_fields, scale_fields
from kajitori.api.patch.configuration import check_configuration
from kajitori.api.resource import Resource, ScalePaths
from kajitori.api.selectors import from_label_selector, from_label_set
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.negotiation import accepted
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.audit_body import record_audit_body
from kajitori.apiserver.rest.backend import Backend
from kajitori.apiserver.rest.changes import Change, Facade
from kajitori.apiserver.rest.decoding import decode_object
from kajitori.apiserver.rest.identity import check_path
from kajitori.apiserver.rest.metadata import validate as validate_metadata
from kajitori.apiserver.rest.options import WriteOptions, patch_options, write_options
from kajitori.apiserver.rest.ownership import manager_of
from kajitori.apiserver.rest.patch_documents import APPLY_PATCH, decode_patch, media_of_patch
from kajitori.apiserver.rest.patching import result_of_patch
from kajitori.apiserver.rest.reading import read_object
from kajitori.apiserver.rest.rendering import object_response
from kajitori.apiserver.rest.table import AGE
from kajitori.apiserver.rest.updating import change_object

_DEFINITION = "io.k8s.api.autoscaling.v1.Scale"
_EMPTY = "cannot be empty"
_NOT_SET = -(2**31)
"""Stands for absent replicas while a patch is applied."""
_METADATA = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")

SCALE = Resource(
    group="autoscaling",
    version="v1",
    kind="Scale",
    plural="scales",
    definition=_DEFINITION,
    columns=workloads.SCALE,
)
"""The kind of the document at `scale` endpoints. No path serves it directly."""
_CUSTOM_SCALE = replace(SCALE, columns=(*SCALE.columns, AGE))
"""The Scale of a custom resource, whose table also has an Age column."""


def _value_at(obj: Any, path: str) -> Any:
    """The value at a path such as `.spec.replicas`; None if it is absent."""
    return value_at(obj, path.strip(".").split("."))


def _set_value_at(obj: Object, path: str, value: Any) -> None:
    *parents, last = path.strip(".").split(".")
    for part in parents:
        obj = obj.setdefault(part, {})
    obj[last] = value


def selector_text(selector: Any) -> str:
    """A label selector as one string. It may be a metav1.LabelSelector, a plain map, or a string already."""
    if not selector:
        return ""
    if isinstance(selector, str):
        return selector
    if "matchLabels" in selector or "matchExpressions" in selector:
        return str(from_label_selector(selector))
    return str(from_label_set(selector))


def scale_of(paths: ScalePaths, obj: Object) -> Object:
    """The Scale that shows an object's replicas and selector."""
    metadata = {field: obj["metadata"][field] for field in _METADATA if field in obj["metadata"]}
    status: Object = {"replicas": _value_at(obj, paths.status_replicas) or 0}
    if selector := selector_text(_value_at(obj, paths.selector)):
        status["selector"] = selector
    replicas = _value_at(obj, paths.spec_replicas)
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": metadata,
        "spec": {"replicas": replicas} if replicas else {},  # zero is left out
        "status": status,
    }


def _paths(resource: Resource) -> ScalePaths:
    if resource.scale is None:
        raise NotFound("the server could not find the requested resource")
    return resource.scale


async def get_scale(backend: Backend, context: RequestContext) -> Response:
    resource = context.resource
    assert resource is not None
    paths, obj = _paths(resource), await read_object(backend, context)
    if resource.schema is not None and _value_at(obj, paths.spec_replicas) is None:
        raise _no_replicas(paths, "does not exist")
    return _shown(backend, context, scale_of(paths, obj))


def _no_replicas(paths: ScalePaths, why: str) -> StatusError:
    """Return the error for a custom object without a replicas field: 400 for a write that sets none, 500 for a read."""
    message = f'the spec replicas field ".{paths.spec_replicas.strip(".")}" {why}'
    if why == _EMPTY:
        return BadRequest(message)
    return InternalError.of(message)


def _shown(backend: Backend, context: RequestContext, scale: Object) -> Response:
    """Return the response with a Scale, in the format that the Accept header asks for."""
    is_custom = context.resource is not None and context.resource.schema is not None
    kind = _CUSTOM_SCALE if is_custom else SCALE
    accept = accepted(context.headers.get("accept", ""))
    include = context.query.get("includeObject", "Metadata")
    return object_response(kind, orjson.dumps(scale), accept, backend.clock.now(), include=include)


def _decode_for_custom_object(kind: Resource, context: RequestContext, validation: str) -> Object:
    """Decode a Scale for a custom object. Upstream's rejection names no kind there."""
    try:
        return decode_object(kind, context, validation)
    except BadRequest:
        scheme = "k8s.io/apiextensions-apiserver/pkg/apiserver/customresource_handler.go:781"
        raise BadRequest(f'no kind is registered for the type v1.Scale in scheme "{scheme}"') from None


async def put_scale(backend: Backend, context: RequestContext) -> Response:
    """Handle a PUT of the `scale` subresource."""
    resource = context.resource
    assert resource is not None
    paths = _paths(resource)
    options = write_options(context.query, "UpdateOptions")
    decode = decode_object if resource.schema is None else _decode_for_custom_object
    document = await backend.offloader.run(len(context.body), decode, SCALE, context, options.field_validation)
    # Upstream's audit log shows a Scale with a status, even if the client sent none.
    record_audit_body(SCALE, context, {**document, "status": document.get("status") or {"replicas": 0}})
    check_path(SCALE, document["metadata"], context)
    manager = manager_of(context, options.manager)

    def put(scale: Object) -> Object:
        # A deep copy, because a conflict runs this function again with the same document.
        wanted: Object = orjson.loads(orjson.dumps(document))
        managed_fields.update(SCALE, wanted, scale, manager, timestamp(backend.clock.now()), "scale")
        return wanted

    return await _write(backend, context, resource, paths, put, options)


async def patch_scale(backend: Backend, context: RequestContext) -> Response:
    """Handle a PATCH of the `scale` subresource. The patch applies to the Scale, and not to the object."""
    resource = context.resource
    assert resource is not None
    paths = _paths(resource)
    media = media_of_patch(resource, context)
    options = patch_options(context.query, apply=media == APPLY_PATCH)
    document = await backend.offloader.run(len(context.body), decode_patch, media, context.body)
    manager = manager_of(context, options.manager)

    def patch(scale: Object) -> Object:
        now = timestamp(backend.clock.now())
        if media == APPLY_PATCH:
            config = check_configuration(SCALE, orjson.loads(orjson.dumps(document)))
            check_path(SCALE, {"name": context.name, **(config.get("metadata") or {})}, context)
            return apply.apply(SCALE, scale, config, options.manager, now, force=options.force, subresource="scale")
        wanted = result_of_patch(SCALE, media, scale, document, options, context)
        managed_fields.update(SCALE, wanted, scale, manager, now, "scale")
        return wanted

    return await _write(backend, context, resource, paths, patch, options)


def _check(resource: Resource, scale: Object, current: Object) -> None:
    """Validate a Scale that is to be written to the object `current`. Raises Invalid, Conflict."""
    metadata, before = scale["metadata"], current["metadata"]
    replicas = spec_of(scale).get("replicas") or 0
    if resource.schema is None:  # validation of a custom object covers its replicas
        errors = validate_metadata(SCALE, {**metadata, "namespace": before["namespace"]}, before)
        if replicas < 0:
            errors.append(invalid("spec.replicas", replicas, "must be greater than or equal to 0"))
        if errors:
            raise Invalid.of("autoscaling", "Scale", before["name"], errors)
    if (uid := metadata.get("uid")) and uid != before["uid"]:
        why = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {before['uid']}"
        raise Conflict.of(resource.group, f"{resource.plural}/scale", before["name"], why)


async def _write(
    backend: Backend,
    context: RequestContext,
    resource: Resource,
    paths: ScalePaths,
    wanted: Callable[[Object], Object],
    options: WriteOptions,
) -> Response:
    """Change an object's replicas through its Scale, and respond with the new Scale.

    `wanted` turns the present Scale, with its managedFields, into the new one.
    """
    accepted(context.headers.get("accept", ""))  # a 406 must come before the write
    sent: Object = {}  # the Scale of the latest attempt, for admission

    def before(current: Object) -> Object:
        scale = scale_of(paths, current)
        owners = current["metadata"].get("managedFields")
        if fields := scale_fields.to_scale(resource, paths.spec_replicas, owners):
            scale["metadata"]["managedFields"] = fields
        return scale

    def edit(current: Object) -> Object:
        nonlocal sent
        scale, metadata = before(current), current["metadata"]
        # A custom object may have no replicas field. A placeholder shows whether the request sets one.
        lacks_replicas = resource.schema is not None and _value_at(current, paths.spec_replicas) is None
        if lacks_replicas:
            scale["spec"]["replicas"] = _NOT_SET
        new = wanted(scale)
        if lacks_replicas and spec_of(new).get("replicas") == _NOT_SET:
            raise _no_replicas(paths, _EMPTY)
        _check(resource, new, current)
        sent = new
        # A resourceVersion in the Scale becomes the precondition for the object's update.
        metadata["resourceVersion"] = new["metadata"].get("resourceVersion") or metadata["resourceVersion"]
        _set_value_at(current, paths.spec_replicas, spec_of(new).get("replicas") or 0)
        # Upstream knows no type for a custom resource, so its replicas lose their owners and get no new one.
        owners = new["metadata"].get("managedFields") if resource.schema is None else None
        scale_fields.to_parent(resource, paths.spec_replicas, current, owners)
        return current

    facade = Facade(
        kind=SCALE,
        show=lambda obj: scale_of(paths, obj),
        take=lambda scale, obj: _set_value_at(obj, paths.spec_replicas, spec_of(scale).get("replicas", 0)),
        sent=lambda: sent,
        before=before,
    )
    body = await change_object(backend, resource, context, Change(edit, options, None, "scale", facade))
    return _shown(backend, context, scale_of(paths, orjson.loads(body)))
