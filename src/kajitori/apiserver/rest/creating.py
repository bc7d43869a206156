"""Create: decode, default, admit, fill in, validate, store."""

from collections.abc import Awaitable, Callable

import orjson

from kajitori.api.errors import AlreadyExists, StatusError
from kajitori.api.meta import Object
from kajitori.api.patch import managed_fields
from kajitori.api.patch.configuration import untyped
from kajitori.api.resource import Resource
from kajitori.api.schema.gated_fields import drop_gated_fields, reject_unsupported_fields
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.apiserver.requests.origin import Origin
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest import conversion
from kajitori.apiserver.rest import metadata as object_meta
from kajitori.apiserver.rest.admitting import admit_mutating, admit_validating
from kajitori.apiserver.rest.audit_body import record_audit_body
from kajitori.apiserver.rest.backend import Backend, put, shown_bytes, stored_bytes
from kajitori.apiserver.rest.copies import Original
from kajitori.apiserver.rest.create_authorization import authorize_create
from kajitori.apiserver.rest.decoding import decode_object
from kajitori.apiserver.rest.identity import check_namespace
from kajitori.apiserver.rest.options import WriteOptions, write_options
from kajitori.apiserver.rest.ownership import manager_of
from kajitori.apiserver.rest.update_errors import invalid_object
from kajitori.apiserver.store.documents import key_in_store
from kajitori.kit.numbers import unsigned
from kajitori.kit.randomness import new_uid
from kajitori.storage.interface import ABSENT, Conflict, Record

NAME_ATTEMPTS = 8
"""How often a generated name that is taken is replaced by another."""


async def create(backend: Backend, context: RequestContext) -> bytes:
    """The response's bytes (201)."""
    assert context.resource is not None
    resource = context.resource
    if (original := backend.copies.original(context)) is not None:
        return await _create_copy(backend, resource, context, original)
    since = backend.cache.revision
    options = write_options(context.query)
    decode = backend.offloader.run(len(context.body), decode_object, resource, context, options.field_validation)
    obj = await decode
    record_audit_body(resource, context, obj, resource.default)
    request, generated = await _admitted(backend, resource, obj, context, options, manager_of(context, options.manager))
    if generated and not backend.hooks_of(resource):
        backend.copies.learn(context, request, backend.admission, backend.cache, since)
    return await _store_admitted(backend, resource, request, context, generated=generated)


async def _create_copy(backend: Backend, resource: Resource, context: RequestContext, original: Original) -> bytes:
    """Only what `Original` leaves open is done again. Its kind has no hooks."""
    uid, now = new_uid(backend.rng), timestamp(backend.clock.now())
    namespace = context.namespace if resource.namespaced else ""
    base = original.object["metadata"]["generateName"]
    name = object_meta.generated_name(base, backend.rng)
    copy = original.copy(name, uid, now)
    request = AdmissionRequest(
        context.user, Operation.CREATE, resource, namespace, name, copy, warnings=context.warnings
    )
    for plugin in original.plugins:
        await plugin.repeat(request)

    async def stored(name: str) -> bytes:
        copy["metadata"]["name"] = name
        value = original.value(name, uid, now)
        revision = await _commit(backend, resource, namespace, name, value, context.origin())
        return shown_bytes(resource, value, revision, copy)

    return await _under_free_name(backend, resource, base, name, stored)


async def create_object(
    backend: Backend,
    resource: Resource,
    obj: Object,
    context: RequestContext,
    options: WriteOptions,
    manager: str | None,
) -> bytes:
    """`manager` owns the fields of the object; None where it brings its managedFields. A request that came as an update
    or a patch needs the right to create as well. Raises Forbidden."""
    request, generated = await _admitted(backend, resource, obj, context, options, manager)
    return await _store_admitted(backend, resource, request, context, generated=generated)


async def _admitted(
    backend: Backend,
    resource: Resource,
    obj: Object,
    context: RequestContext,
    options: WriteOptions,
    manager: str | None,
) -> tuple[AdmissionRequest, bool]:
    """The request with the object as it will be stored, and whether its name was generated."""
    namespace = context.namespace if resource.namespaced else ""
    check_namespace(resource, obj["metadata"], namespace)
    if namespace:  # admission sees the namespace even when the client left it out
        obj["metadata"]["namespace"] = namespace
    size, offloader = len(context.body) + resource.weight_bytes, backend.offloader
    if resource.default is not None:
        await offloader.run(size, resource.default, obj)
    for hook in backend.hooks_of(resource):
        hook.default(obj)
    if manager is not None:
        await offloader.run(size, _track, backend, resource, obj, manager)
    request = AdmissionRequest(
        user=context.user,
        operation=Operation.CREATE,
        resource=resource,
        namespace=namespace,
        name=obj["metadata"].get("name") or "",
        object=obj,
        dry_run=options.dry_run,
        options=options.document("CreateOptions"),
        warnings=context.warnings,
        annotations=context.annotations,
        timeout=context.query.get("timeout"),
        peer=context.peer,
    )
    await admit_mutating(backend, request)
    assert request.object is not None
    obj = request.object
    check_namespace(resource, obj["metadata"], namespace)  # admission may have changed the namespace
    revision = obj["metadata"].pop("resourceVersion", None) or "0"
    owned = obj["metadata"].get("managedFields")
    prepare(backend, resource, obj, namespace)
    if owned:
        obj["metadata"]["managedFields"] = owned
    generated = generate_name(backend, obj["metadata"])
    await offloader.attempt(size, check, resource, obj, context)
    if resource.warnings is not None:
        context.warnings += resource.warnings(obj, None)
    request.object, request.name = obj, request.name or obj["metadata"]["name"]
    await authorize_create(backend, context)
    await admit_validating(backend, request)
    if unsigned(revision):  # upstream's store rejects it, after all other checks
        raise StatusError("resourceVersion should not be set on objects to be created")
    return request, generated


async def _store_admitted(
    backend: Backend, resource: Resource, request: AdmissionRequest, context: RequestContext, *, generated: bool
) -> bytes:
    obj = request.object
    assert obj is not None, "a create has an object"
    origin = context.origin(request.rounds)
    write = WriteContext(context.user, request.dry_run, name=context.name, peer=context.peer, origin=origin)
    return await (store_generated if generated else store)(backend, resource, obj, write)


def _track(backend: Backend, resource: Resource, obj: Object, manager: str) -> None:
    """The client owns the fields that it sent and their defaults. Fields that admission and the server add have no
    owner."""
    obj["metadata"].pop("managedFields", None)
    if not backend.tracks_fields or (resource.schema is not None and untyped(resource, obj)):
        return
    managed_fields.update(resource, obj, None, manager, timestamp(backend.clock.now()))


def prepare(backend: Backend, resource: Resource, obj: Object, namespace: str) -> None:
    """Fill in what only the server knows of a new object."""
    obj["metadata"] = object_meta.fill_in(
        obj["metadata"], namespace, new_uid(backend.rng), timestamp(backend.clock.now())
    )
    metadata = obj["metadata"]
    if resource.writes.named_by_server and not (metadata["name"] or metadata.get("generateName")):
        metadata["name"] = new_uid(backend.rng)
    if resource.has_subresource("status") and not resource.writes.status_at_creation:
        obj.pop("status", None)
    drop_gated_fields(resource, obj)
    reject_unsupported_fields(resource, obj)
    if resource.prepare_create is not None:
        resource.prepare_create(obj)
    for hook in backend.hooks_of(resource):
        hook.prepare(obj, None)
    if resource.counts_generation:
        obj["metadata"]["generation"] = 1


def generate_name(backend: Backend, metadata: Object) -> bool:
    """Make up a name where the client left that to the server. Whether it did."""
    if metadata["name"] or not metadata.get("generateName"):
        return False
    metadata["name"] = object_meta.generated_name(metadata["generateName"], backend.rng)
    return True


def check(resource: Resource, obj: Object, context: RequestContext | None = None) -> None:
    """`context` is of the request that brought the object. Raises Invalid."""
    errors = object_meta.validate(resource, obj["metadata"])
    if resource.validate is not None:
        errors += resource.validate(obj)
    if errors:
        raise invalid_object(resource, obj["metadata"].get("name", ""), errors, context)


def _taken(resource: Resource, name: str, record: Record | None) -> AlreadyExists:
    """The rejection of a name that belongs to `record` already."""
    rejection = AlreadyExists.of(resource.group, resource.plural, name)
    if record is not None and orjson.loads(record.value)["metadata"].get("deletionTimestamp"):
        return AlreadyExists(f"object is being deleted: {rejection.message}", rejection.details)
    return rejection


async def store_generated(backend: Backend, resource: Resource, obj: Object, write: WriteContext) -> bytes:
    """Store an object whose name was generated. A name that is taken is replaced by another. Raises AlreadyExists."""
    metadata = obj["metadata"]

    async def stored(name: str) -> bytes:
        metadata["name"] = name
        return await store(backend, resource, obj, write)

    return await _under_free_name(backend, resource, metadata["generateName"], metadata["name"], stored)


async def _under_free_name(
    backend: Backend, resource: Resource, base: str, name: str, stored: Callable[[str], Awaitable[bytes]]
) -> bytes:
    """What `stored` returns for the first generated name that is free, beginning with `name`. Raises AlreadyExists."""
    for attempt in range(NAME_ATTEMPTS):
        if attempt:
            name = object_meta.generated_name(base, backend.rng)
        try:
            return await stored(name)
        except AlreadyExists:
            continue
    raise AlreadyExists(
        f'{resource.qualified_name} "{name}" already exists, the server was not able to generate a unique name for the '
        "object",
    )


async def _commit(
    backend: Backend,
    resource: Resource,
    namespace: str,
    name: str,
    value: bytes,
    origin: Origin | None,
    replaces: int = ABSENT,
) -> int:
    """The revision of the new record. Raises AlreadyExists."""
    try:
        return await put(backend, key_in_store(resource, namespace, name), value, replaces, origin)
    except Conflict as conflict:
        raise _taken(resource, name, conflict.current) from None


async def store(backend: Backend, resource: Resource, obj: Object, write: WriteContext) -> bytes:
    """Run the hooks and commit. Raises AlreadyExists."""
    metadata = obj["metadata"]
    hooks = backend.hooks_of(resource)
    ready = 0
    committed = False
    try:
        for hook in hooks:
            ready += 1
            await hook.before_create(obj, write)
        converts = resource.conversion is not None
        value = await conversion.value_to_store(resource, obj) if converts else stored_bytes(resource, obj)
        namespace = metadata.get("namespace", "")
        if write.dry_run:
            record = await backend.storage.read(key_in_store(resource, namespace, metadata["name"]))
            if record is not None and record.modified != write.replaces:
                raise _taken(resource, metadata["name"], record)
            shown = (
                await conversion.shown_value(resource, value, 0) if converts else shown_bytes(resource, value, 0, obj)
            )
            return shown.replace(b'"resourceVersion":"0",', b"", 1)
        revision = await _commit(backend, resource, namespace, metadata["name"], value, write.origin, write.replaces)
        committed = True
    finally:
        if not committed:
            for hook in hooks[:ready]:
                hook.rollback(obj)
    for hook in hooks:
        hook.after_create(obj)
    if converts:
        return await conversion.shown_value(resource, value, revision)
    return shown_bytes(resource, value, revision, obj)
