"""Update and patch share one path: read, change, validate, compare and swap. After a conflict it begins again with the
newest state."""

from collections.abc import Awaitable, Callable
from copy import deepcopy

import orjson

from kajitori.api.errors import AlreadyExists, Conflict, StatusError
from kajitori.api.json_equality import identical
from kajitori.api.meta import Object
from kajitori.api.patch import managed_fields
from kajitori.api.patch.configuration import untyped
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest import conversion
from kajitori.apiserver.rest.admitting import admit_mutating, admit_validating
from kajitori.apiserver.rest.audit_body import record_audit_body
from kajitori.apiserver.rest.backend import (
    Backend,
    Current,
    Missing,
    cached,
    confirm,
    newest,
    not_found,
    put,
    remove,
    shown_bytes,
    stored_bytes,
)
from kajitori.apiserver.rest.changes import Change
from kajitori.apiserver.rest.creating import create_object
from kajitori.apiserver.rest.decoding import decode_object
from kajitori.apiserver.rest.generations import keep_times_if_unchanged
from kajitori.apiserver.rest.graceful_deletion import should_delete_during_update
from kajitori.apiserver.rest.identity import check_namespace, check_path, check_resource_version, uid_differs
from kajitori.apiserver.rest.metadata_repair import deduplicate_owners
from kajitori.apiserver.rest.options import write_options
from kajitori.apiserver.rest.ownership import manager_of
from kajitori.apiserver.rest.scopes import prepare_for_update, shares_spec
from kajitori.apiserver.rest.update_errors import check_update
from kajitori.apiserver.store.documents import check_applied_size, key_in_store, with_revision
from kajitori.storage import interface as stores

PATCH_ATTEMPTS = 100
"""How often a write without a resourceVersion is tried. Each conflict means that another write has succeeded."""

_CREATE_ATTEMPTS = 5
"""How often a request switches between updating and creating, while others create and delete the same object."""


async def update(backend: Backend, context: RequestContext) -> tuple[int, bytes]:
    """Handle a PUT of an object or of a subresource. Returns the status code and the response's body."""
    resource, subresource = context.resource, context.attributes.subresource
    assert resource is not None
    options = write_options(context.query, "UpdateOptions")
    current = cached(backend, resource, context.namespace, context.name)
    stored = None
    if current is not None and resource.schema is None:
        # Decoded once, for both the decoding of the request and the first attempt.
        stored = current.decoded = current.decode(resource)
    obj = await backend.offloader.run(
        len(context.body), decode_object, resource, context, options.field_validation, stored
    )
    record_audit_body(resource, context, obj, resource.default)
    check_path(resource, obj["metadata"], context)
    deduplicate_owners(obj, context.warnings, admitted=False)

    manager = manager_of(context, options.manager)
    creates = resource.writes.create_on_update and not subresource

    async def new() -> Object:
        if uid := obj["metadata"].get("uid"):
            raise uid_differs(resource, context.namespace, context.name, uid, "", dry_run=options.dry_run)
        made = deepcopy(obj)  # creation changes it, and may have to begin again
        made["metadata"].pop("resourceVersion", None)
        return made

    # A PUT replaces the object, so the edit ignores the current state.
    change = Change(lambda current: obj, options, manager, subresource, copies=True)
    return await change_or_create(backend, resource, context, change, new if creates else None, current)


async def change_or_create(
    backend: Backend,
    resource: Resource,
    context: RequestContext,
    change: Change,
    new: Callable[[], Awaitable[Object]] | None,
    current: Current | None = None,
) -> tuple[int, bytes]:
    """Change the object, or create it if it is missing. Returns the status code and the response's body.

    `new` makes the object to create; without it, a missing object is an error. `current` is the cached state, if the
    caller has it.
    """
    for _ in range(_CREATE_ATTEMPTS):
        try:
            return 200, await change_object(backend, resource, context, change, current)
        except Missing:
            current = None
            if new is None:
                raise
            new_object = await new()
        try:
            return 201, await create_object(backend, resource, new_object, context, change.options, change.manager)
        except AlreadyExists:
            continue  # another request has created it meanwhile: change that object
    raise Conflict.modified(resource.group, resource.plural, context.name)


async def change_object(
    backend: Backend, resource: Resource, context: RequestContext, change: Change, current: Current | None = None
) -> bytes:
    """Apply a change to the object and store it, and return the response's body.

    The first attempt uses the cached state. If that proves stale, the next one uses the store's.
    """
    namespace = context.namespace if resource.namespaced else ""
    current = current or cached(backend, resource, namespace, context.name)
    is_from_store = False
    for _ in range(PATCH_ATTEMPTS):
        if current is None:
            current, is_from_store = await newest(backend, resource, namespace, context.name), True
            if current is None:
                raise not_found(resource, context.name)
        if resource.conversion is not None:
            current = await conversion.current_in_version(resource, current)
        try:
            return await _attempt(backend, resource, context, current, change)
        except stores.Conflict as conflict:
            # The conflict carries the newest record, which saves a read.
            record = conflict.current
            current = Current(with_revision(record.value, record.modified), record.modified) if record else None
            is_from_store = True
            if record is None:
                raise not_found(resource, context.name) from None
        except StatusError:
            # The rejection may rest on a stale cached state. It stands only if the store has the same state.
            if is_from_store:
                raise
            stored = await newest(backend, resource, namespace, context.name)
            if stored is not None and stored.revision == current.revision:
                raise
            current, is_from_store = stored, True
            if stored is None:
                raise not_found(resource, context.name) from None
    raise Conflict.modified(resource.group, resource.plural, context.name)


async def _attempt(  # noqa: C901
    backend: Backend, resource: Resource, context: RequestContext, current: Current, change: Change
) -> bytes:
    """Make one attempt at an update: edit, default, admit, validate and store the object in the state `current`.

    Raises storage's Conflict if the stored object has changed since, so that the caller can try again.
    """
    options, subresource = change.options, change.subresource
    facade = change.facade  # set only for the `scale` subresource, where admission sees a Scale instead of the object
    offloader = backend.offloader  # runs a step in another thread if `size` is large
    size = max(len(context.body), len(current.body)) + resource.weight_bytes

    # Compute the object that the client wants.
    old = current.decoded or current.decode(resource)
    editable = old if change.copies else current.decode(resource)  # `old` must stay unchanged
    wanted = await offloader.run(size, change.edit, editable)
    wanted = {**wanted, "metadata": {**wanted["metadata"]}}  # a retry may get the same object from `edit`
    wanted_uid = wanted["metadata"].get("uid")
    if wanted_uid and wanted_uid != old["metadata"]["uid"]:
        stored_uid = old["metadata"]["uid"]
        raise uid_differs(resource, context.namespace, context.name, wanted_uid, stored_uid, dry_run=options.dry_run)
    if resource.namespaced and not wanted["metadata"].get("namespace"):
        wanted["metadata"]["namespace"] = context.namespace

    # Fill in the defaults.
    keeps_spec = shares_spec(resource, subresource) and "spec" in old and wanted.get("spec") == old["spec"]
    if keeps_spec:  # defaults change only the spec, so a write of the status alone skips them
        wanted["spec"] = old["spec"]
    elif resource.default is not None:
        await offloader.run(size, resource.default, wanted)
    for hook in backend.hooks_of(resource):
        hook.default(wanted)

    request = _admission_request(resource, context, change, wanted, old)
    now = timestamp(backend.clock.now())
    # Record the field manager now, so that it does not own what admission and the server change later.
    if change.manager is not None:
        await offloader.run(size, _record_manager, resource, wanted, old, change.manager, now, subresource)
    if facade is not None:
        facade.show_sent(request, old)
    await admit_mutating(backend, request)  # it sees the object as it was sent
    assert request.object is not None
    if facade is None:
        wanted = request.object
    else:
        facade.take(request.object, wanted)
    check_namespace(resource, wanted["metadata"], context.namespace)
    check_resource_version(resource, wanted["metadata"], old["metadata"])

    # Keep only the changes that this endpoint may make, and validate the result.
    new = prepare_for_update(resource, wanted, old, subresource, now)
    write = WriteContext(context.user, options.dry_run, subresource, context.name, context.attributes.verb)
    for hook in backend.hooks_of(resource):
        if not subresource:
            hook.prepare(new, old)
        await hook.authorize_update(new, old, write)
    await offloader.attempt(size, check_update, resource, new, old, subresource, context)
    if resource.warnings is not None and not subresource:
        context.warnings += resource.warnings(new, old)
    keep_times_if_unchanged(resource, new, old)
    if facade is None:
        request.object = new
    else:
        facade.show_result(request, new, old)
    await admit_validating(backend, request)
    is_apply = change.manager is None and facade is None  # only apply and `scale` record their managers themselves
    if is_apply:
        check_applied_size(resource, new, size)
    write.origin = context.origin(request.rounds)
    write.sent = context.body if context.method != "PATCH" else b""
    return await commit(backend, resource, new, old, current, write)


def _admission_request(
    resource: Resource, context: RequestContext, change: Change, wanted: Object, old: Object
) -> AdmissionRequest:
    return AdmissionRequest(
        user=context.user,
        operation=Operation.UPDATE,
        resource=resource,
        namespace=old["metadata"].get("namespace", ""),
        name=old["metadata"]["name"],
        object=wanted,
        old=old,
        subresource=change.subresource,
        dry_run=change.options.dry_run,
        options=change.options.document("UpdateOptions"),
        warnings=context.warnings,
        annotations=context.annotations,
        timeout=context.query.get("timeout"),
        peer=context.peer,
    )


def _record_manager(resource: Resource, wanted: Object, old: Object, manager: str, now: str, subresource: str) -> None:
    """Record `manager` as the owner of the changed fields. A custom object with wrong types gets no owners."""
    if resource.schema is not None and (untyped(resource, old) or untyped(resource, _changed(wanted, old))):
        wanted["metadata"].pop("managedFields", None)
    else:
        managed_fields.update(resource, wanted, old, manager, now, subresource)


def _changed(new: Object, old: Object) -> Object:
    """The top-level fields of `new` that differ from those of `old`."""
    return {name: value for name, value in new.items() if not identical(value, old.get(name))}


def _is_unchanged(value: bytes, new: Object, old: Object, current: Current) -> bool:
    """Whether `value` equals the stored document, apart from the order of keys, which Go clients change."""
    body = with_revision(value, current.revision)
    if body == current.body:
        return True
    # Reordering keys keeps the length. These two cheap checks find nearly every change without decoding.
    if len(body) != len(current.body) or any(new.get(name) != old.get(name) for name in ("status", "spec")):
        return False
    return _sort_keys(body) == _sort_keys(current.body)


def _sort_keys(body: bytes) -> bytes:
    return orjson.dumps(orjson.loads(body), option=orjson.OPT_SORT_KEYS)


async def commit(
    backend: Backend, resource: Resource, new: Object, old: Object, current: Current, write: WriteContext
) -> bytes:
    """Run the hooks, and replace the stored object by compare-and-swap.

    An object that stays the same is not written. Raises storage's Conflict.
    """
    hooks = backend.hooks_of(resource)
    metadata = new["metadata"]
    key = key_in_store(resource, metadata.get("namespace", ""), metadata["name"])
    hooks_begun = 0
    committed = False
    try:
        for hook in hooks:
            # Counted first, so that a hook that fails halfway is rolled back too.
            hooks_begun += 1
            await hook.before_update(new, old, write)
        if resource.conversion is not None:
            value = await conversion.value_to_store(resource, new)
            if conversion.same_document(value, current) or write.dry_run:
                await confirm(backend, resource, metadata.get("namespace", ""), metadata["name"], current.revision)
                return await conversion.shown_value(resource, value, current.revision)
        else:
            value = await stored_bytes(backend, resource, new, write.sent, current.body)
            # A key in `stale` is stored in an outdated form, and is rewritten even if the object is the same.
            is_unchanged = _is_unchanged(value, new, old, current) and key not in backend.stale
            if is_unchanged or write.dry_run:
                await confirm(backend, resource, metadata.get("namespace", ""), metadata["name"], current.revision)
                return shown_bytes(resource, value, current.revision, new)
        # Removing the last finalizer of an object that is being deleted completes its deletion.
        if should_delete_during_update(resource, new):
            revision = await remove(backend, key, current.revision, write.origin)
            is_deleted = True
        else:
            revision = await put(backend, key, value, current.revision, write.origin)
            is_deleted = False
        committed = True
    finally:
        if not committed:  # also if nothing was written: what a hook has reserved, such as a node port, would leak
            for hook in hooks[:hooks_begun]:
                hook.rollback(new)
    for hook in hooks:
        if is_deleted:
            hook.after_delete(new)
        else:
            hook.after_update(new, old)
    if resource.conversion is not None:
        return await conversion.shown_value(resource, value, revision)
    return shown_bytes(resource, value, revision, new)
