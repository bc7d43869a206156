"""Checks a body's name and preconditions against the request path and the stored object, with upstream's errors."""

from kajitori.api.errors import BadRequest, Conflict, Invalid, StatusError
from kajitori.api.field_errors import invalid
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.types import RequestContext
from kajitori.kit.numbers import parse_unsigned


def check_path(resource: Resource, metadata: Object, context: RequestContext) -> None:
    """Raises BadRequest for another namespace or name than the path's."""
    check_namespace(resource, metadata, context.namespace)
    check_name(metadata, context)


def check_namespace(resource: Resource, metadata: Object, namespace: str) -> None:
    """Raise BadRequest if the metadata names another namespace. It may name none."""
    given = metadata.get("namespace")
    if resource.namespaced and given and given != namespace:
        raise BadRequest("the namespace of the provided object does not match the namespace sent on the request")


def check_name(metadata: Object, context: RequestContext) -> None:
    """Raise BadRequest unless the metadata has the name in the request's path."""
    name = metadata.get("name") or ""
    if not name:
        raise BadRequest(
            f"the name of the object ({context.name} based on URL) was undeterminable: name must be provided"
        )
    if name != context.name:
        raise BadRequest(f"the name of the object ({name}) does not match the name on the URL ({context.name})")


def check_resource_version(resource: Resource, wanted: Object, old: Object) -> None:
    """Raise Conflict if an update names a resourceVersion other than the current one.

    "0" counts as none, as it does upstream. Raises Invalid if there is none and the kind requires one.
    """
    version = wanted.get("resourceVersion")
    if version == old["resourceVersion"]:
        return
    if version and _revision(version):
        raise Conflict.modified(resource.group, resource.plural, old["name"])
    if not resource.writes.unconditional_update:
        error = invalid("metadata.resourceVersion", 0, "must be specified for an update")
        raise Invalid.of(resource.group, resource.plural, old["name"], [error])


def _revision(version: str) -> int:
    try:
        return parse_unsigned(version)
    except ValueError as error:
        raise StatusError(str(error)) from None


def uid_differs(
    resource: Resource, namespace: str, name: str, wanted: str, actual: str, *, dry_run: bool = False
) -> Conflict:
    """Return the Conflict for a request that names the uid `wanted`, when the stored object has `actual`.

    Like upstream's message, it includes the object's etcd key, which in a dry run lacks the `/registry` prefix.
    """
    key_prefix = resource.writes.upstream_key or resource.plural
    root = "" if dry_run else "/registry"
    key = f"{root}/{key_prefix}/{namespace}/{name}" if resource.namespaced else f"{root}/{key_prefix}/{name}"
    why = (
        f"StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, AdditionalErrorMsg: "
        f"Precondition failed: UID in precondition: {wanted}, UID in object meta: {actual}"
    )
    return Conflict.of(resource.group, resource.plural, name, why)


def precondition_failed(resource: Resource, name: str, what: str, wanted: str, actual: str) -> Conflict:
    why = f"Precondition failed: {what} in precondition: {wanted}, {what} in object meta: {actual}"
    return Conflict.of(resource.group, resource.plural, name, why)
