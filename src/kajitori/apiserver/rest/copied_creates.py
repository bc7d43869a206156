"""The shortcut around `create`: a request that equals an earlier one gets a copy of its outcome (see `copies`)."""

from collections.abc import Awaitable
from functools import partial

from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest import metadata as object_meta
from kajitori.apiserver.rest.backend import Backend, shown_bytes
from kajitori.apiserver.rest.copies import Original
from kajitori.apiserver.rest.creating import commit, create, store_admitted, until_name_is_free
from kajitori.kit.randomness import new_uid


def create_or_copy(backend: Backend, context: RequestContext) -> Awaitable[bytes]:
    """Create the request's object, as a copy of an earlier create if possible. Returns the response's body."""
    resource = context.resource
    assert resource is not None
    if (original := backend.copies.original(context)) is not None:
        return _create_copy(backend, resource, context, original)
    return create(backend, resource, context, partial(_learn_and_store, backend.cache.revision))


def _learn_and_store(
    since: int, backend: Backend, request: AdmissionRequest, context: RequestContext
) -> Awaitable[bytes]:
    """Store an admitted object, and remember the result, so that later identical requests can copy it.

    `since` is the watch cache's revision from before admission ran.
    """
    # Only with a generated name can the same request succeed again. A copy would skip the kind's hooks.
    if request.has_generated_name and not backend.hooks_of(request.resource):
        backend.copies.learn(context, request, backend.admission, backend.cache, since)
    return store_admitted(backend, request, context)


async def _create_copy(backend: Backend, resource: Resource, context: RequestContext, original: Original) -> bytes:
    """Store a copy of an earlier create's result with a new name, uid and time, and return the response's body.

    The request is not decoded and validated again. Each admission plugin only repeats what it must do for every object.
    """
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

    async def store_copy(is_retry: bool) -> bytes:
        attempt_name = object_meta.generated_name(base, backend.rng) if is_retry else name
        copy["metadata"]["name"] = attempt_name
        value = original.value(attempt_name, uid, now)
        revision = await commit(backend, resource, namespace, attempt_name, value, context.origin())
        return shown_bytes(resource, value, revision, copy)

    return await until_name_is_free(resource, store_copy)
