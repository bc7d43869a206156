"""Delete an object: at once, after a grace period (pods), or when its last finalizer has gone."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace

import orjson

from kajitori.api.errors import Conflict, Forbidden, NotFound, StatusError
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest import conversion
from kajitori.apiserver.rest.admitting import admit_validating
from kajitori.apiserver.rest.backend import (
    Backend,
    Current,
    cached,
    confirm,
    newest,
    not_found,
    put,
    remove,
    shown_bytes,
    stored_bytes,
)
from kajitori.apiserver.rest.deletion_options import DeleteOptions
from kajitori.apiserver.rest.graceful_deletion import mark
from kajitori.apiserver.rest.identity import precondition_failed
from kajitori.apiserver.store.documents import in_version, key_in_store, stored_resource, with_revision
from kajitori.storage import interface as stores

PARALLEL_DELETES = 16


Admit = Callable[[Object], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class Deleted:
    """The result of a deletion.

    `body` is the last state when the object is `gone`, otherwise the state that is stored now.
    """

    body: bytes
    gone: bool


@dataclass(frozen=True, slots=True)
class Deletion:
    """A request to delete one object. `admit(old)` runs admission; it is None when the server itself deletes."""

    resource: Resource
    namespace: str
    name: str
    options: DeleteOptions
    write: WriteContext
    admit: Admit | None = None


async def delete(backend: Backend, context: RequestContext, options: DeleteOptions) -> Deleted:
    """Delete with admission. Raises NotFound, and Conflict for a precondition that does not hold."""
    resource = context.resource
    assert resource is not None
    namespace = context.namespace if resource.namespaced else ""
    is_single = context.attributes.verb == "delete"  # and not part of a deletecollection
    if is_single and (why := resource.deletes.permanent.get(context.name)):
        details = {"name": context.name, "group": resource.group, "kind": resource.plural}
        raise Forbidden(f'{resource.qualified_name} "{context.name}" is forbidden: {why}', details)
    if is_single:
        _warn_of_orphans(resource, context, options)

    async def admit(old: Object) -> None:
        options_document = options.document()
        # For some kinds, upstream makes the stored uid a precondition, which admission then sees in the options.
        if resource.deletes.pins_uid:
            options_document["preconditions"] = {
                "uid": old["metadata"]["uid"],
                **options_document.get("preconditions", {}),
            }
        request = AdmissionRequest(
            user=context.user,
            operation=Operation.DELETE,
            resource=resource,
            namespace=namespace,
            name=context.name if is_single else "",  # deleting a collection names no object
            object=None,
            old=old,
            dry_run=options.dry_run,
            options=options_document,
            warnings=context.warnings,
            annotations=context.annotations,
            timeout=context.query.get("timeout"),
        )
        for plugin in backend.admission:
            await plugin.mutate(request)
        await admit_validating(backend, request)

    write = WriteContext(context.user, options.dry_run, origin=context.origin())
    return await delete_object(backend, Deletion(resource, namespace, context.name, options, write, admit))


def _warn_of_orphans(resource: Resource, context: RequestContext, options: DeleteOptions) -> None:
    """Add the kind's warning about orphaned dependents, if the request names no propagation policy."""
    if not options.policy and resource.deletes.orphan_warning:
        context.warnings.append(resource.deletes.orphan_warning)


async def delete_object(backend: Backend, deletion: Deletion) -> Deleted:
    """Delete one object, with or without admission.

    The first attempt uses the cached state; if that is stale, the store's compare-and-swap fails and it starts again. A
    rejection that may rest on a stale state, and an outcome that writes nothing, are checked against the store.
    """
    resource, namespace, name = deletion.resource, deletion.namespace, deletion.name
    is_up_to_date = backend.cache.is_caught_up
    current = cached(backend, resource, namespace, name)
    while True:
        if current is None and not is_up_to_date:
            current, is_up_to_date = await newest(backend, resource, namespace, name), True
        if current is None:
            raise not_found(resource, name)
        try:
            return await _attempt(backend, deletion, current)
        except stores.Conflict as conflict:
            # The conflict carries the newest record, which saves a read.
            record = conflict.current
            current = Current(with_revision(record.value, record.modified), record.modified) if record else None
            is_up_to_date = True
        except StatusError:
            if is_up_to_date:
                raise
            stored = await newest(backend, resource, namespace, name)
            if stored is not None and stored.revision == current.revision:
                raise
            current, is_up_to_date = stored, True


async def _attempt(backend: Backend, deletion: Deletion, current: Current) -> Deleted:
    """Delete the object in the state `current`. Raises storage's Conflict when that is not the newest."""
    resource, options, write = deletion.resource, deletion.options, deletion.write
    converts = resource.conversion is not None
    if converts:
        current = await conversion.current_in_version(resource, current)
    old = current.decode(resource)
    check_preconditions(resource, old["metadata"], options)
    if deletion.admit is not None:
        await deletion.admit(old)
    # `marked` has the deletion's metadata. It `stays` in the store while a grace period or finalizer is pending.
    marked, stays = mark(resource, old, options, backend.clock.now())
    hooks = backend.hooks_of(resource)
    for hook in hooks:
        await hook.before_delete(old, write)
    key = key_in_store(resource, deletion.namespace, deletion.name)
    if not stays:
        if write.dry_run:
            await confirm(backend, resource, deletion.namespace, deletion.name, current.revision)
            return Deleted(orjson.dumps(marked), gone=True)
        return await _remove(backend, deletion, old, marked, current.revision)
    if converts:
        marked["metadata"] = {**marked["metadata"]}
        value = await conversion.value_to_store(resource, marked)
    else:
        value = await stored_bytes(backend, resource, marked, stored=current.body)

    async def shown(revision: int) -> Deleted:
        if converts:
            return Deleted(await conversion.shown_value(resource, value, revision), gone=False)
        return Deleted(shown_bytes(resource, value, revision, marked), gone=False)

    # A repeated deletion that changes nothing is not written, and neither is a dry run.
    if with_revision(value, current.revision) == current.body or write.dry_run:
        await confirm(backend, resource, deletion.namespace, deletion.name, current.revision)
        return await shown(current.revision)
    revision = await put(backend, key, value, current.revision, write.origin)
    for hook in hooks:
        hook.after_update(marked, old)
    return await shown(revision)


async def _remove(backend: Backend, deletion: Deletion, old: Object, marked: Object, revision: int) -> Deleted:
    """Remove the object from the store, if it is still at `revision`.

    `marked` is `old` with the deletion's changes to its metadata. If they add a `deletionTimestamp`, as for a pod,
    `marked` is stored first, so that watchers see the timestamp even without a grace period.
    """
    resource, origin = deletion.resource, deletion.write.origin
    key = key_in_store(resource, deletion.namespace, deletion.name)
    hooks = backend.hooks_of(resource)
    was_deleting = old["metadata"].get("deletionTimestamp")
    sets_deletion_timestamp = marked["metadata"].get("deletionTimestamp") and not was_deleting
    if sets_deletion_timestamp:
        revision = await put(backend, key, await stored_bytes(backend, resource, marked), revision, origin)
        for hook in hooks:
            hook.after_update(marked, old)
    try:
        revision = await remove(backend, key, revision, origin)
    except stores.Conflict as conflict:
        if not sets_deletion_timestamp:
            raise
        # A watcher may have finished this deletion first, and a new pod may have the name by now.
        record = conflict.current
        still_exists = record and orjson.loads(record.value)["metadata"]["uid"] == old["metadata"]["uid"]
        if still_exists:
            raise
    else:
        for hook in hooks:
            hook.after_delete(old)
    marked["metadata"]["resourceVersion"] = str(revision)
    return Deleted(orjson.dumps(marked), gone=True)


def check_preconditions(resource: Resource, metadata: Object, options: DeleteOptions) -> None:
    """Raise Conflict if the object has another uid or resourceVersion than the options require."""
    for field, wanted, actual, likely_cause in (
        ("UID", options.uid, metadata["uid"], "deleted and then recreated"),
        ("ResourceVersion", options.resource_version, metadata["resourceVersion"], "modified"),
    ):
        if wanted is None or wanted == actual:
            continue
        if resource.deletes.pins_uid:
            raise precondition_failed(resource, metadata["name"], field, wanted, actual)
        why = f"the {field} in the precondition ({wanted}) does not match the {field} in record ({actual})."
        raise Conflict.of(
            stored_resource(resource).group,
            resource.kind,
            metadata["name"],
            f"{why} The object might have been {likely_cause}",
        )


def deletion_status(resource: Resource, body: bytes) -> Object:
    """Return the Status that responds to a deletion, for kinds that do not return the deleted object."""
    metadata = orjson.loads(body)["metadata"]
    details = {"name": metadata["name"], "group": resource.group, "kind": resource.plural, "uid": metadata["uid"]}
    return {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Success",
        "details": {key: value for key, value in details.items() if value},
    }


def shows_object(resource: Resource, deleted: Deleted) -> bool:
    """Whether the response to a deletion is the object, and not a Status."""
    return not deleted.gone or resource.deletes.shows_object


async def delete_collection(
    backend: Backend, context: RequestContext, bodies: list[bytes], options: DeleteOptions
) -> None:
    """Delete each object in `bodies` as if it had its own DELETE request.

    Objects that are already gone are skipped. After any other error, no further deletion starts, and the error is
    raised.
    """
    resource = context.resource
    assert resource is not None
    slots = asyncio.Semaphore(PARALLEL_DELETES)
    _warn_of_orphans(resource, context, options)
    rejected = False

    async def delete_one(body: bytes) -> None:
        nonlocal rejected
        metadata = in_version(resource, orjson.loads(body))["metadata"]
        object_context = _renamed(context, metadata["name"], metadata.get("namespace", ""))
        async with slots:
            if rejected:
                return
            try:
                await delete(backend, object_context, options)
            except NotFound:
                pass
            except BaseException:
                rejected = True
                raise

    # Wait for all deletions before raising an error, so that none is still running after the response.
    for outcome in await asyncio.gather(*(delete_one(body) for body in bodies), return_exceptions=True):
        if isinstance(outcome, BaseException):
            raise outcome


def _renamed(context: RequestContext, name: str, namespace: str) -> RequestContext:
    """The context of a request for one object of the collection."""
    attributes = replace(context.attributes, name=name, namespace=namespace)
    return RequestContext(context.request, context.user, attributes, context.resource, context.warnings)
