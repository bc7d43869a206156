"""The stored form of objects: JSON that begins with kind, apiVersion and metadata, without a resourceVersion.

The store gives a record its revision; the revision is put into the bytes once, when they are read from the store, so
that GET, LIST and watch send them without decoding.
"""

import re
from functools import lru_cache
from typing import Any

import orjson

from kajitori.api.errors import RequestEntityTooLarge
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.kit.kept_json import dumps_to_keep
from kajitori.storage.interface import Unavailable

ROOT = "/registry/"
STORED_BYTES_MAX = 1536 * 1024
"""The largest request that etcd accepts by default, and so the limit of every upstream cluster. Without a limit,
patches and field managers could enlarge an object for ever, and each write costs as much as the object is large."""
SEALED = b"k8s:enc:"
"""The first bytes of every encrypted value (upstream's format). No JSON document begins like this."""
_KINDS_MAX = 1024
"""Most kinds, including custom ones, for which derived values are cached."""
_METADATA = b'"metadata":{'


def stored_resource(resource: Resource) -> Resource:
    """The version of a kind in which its objects are stored."""
    return resource.stored_as or resource


def in_version(resource: Resource, stored: Object) -> Object:
    """Convert a decoded stored object to the API version of `resource`. This may modify `stored` in place."""
    if resource.from_stored is not None:
        stored = resource.from_stored(stored)
    stored["kind"], stored["apiVersion"] = resource.kind, resource.api_version
    return stored


@lru_cache(maxsize=_KINDS_MAX)
def prefix_of(resource: Resource) -> str:
    stored = resource.stored_as or resource
    return f"{ROOT}{stored.group or 'core'}/{stored.plural}/"


def key_in_store(resource: Resource, namespace: str, name: str) -> str:
    """`/registry/<group or core>/<plural>/<namespace>/<name>`; cluster-scoped objects have no namespace part."""
    prefix = prefix_of(resource)
    return f"{prefix}{namespace}/{name}" if resource.namespaced else prefix + name


@lru_cache(maxsize=_KINDS_MAX)
def head_of(resource: Resource) -> bytes:
    """The first bytes of every stored document of this kind."""
    return orjson.dumps({"kind": resource.kind, "apiVersion": resource.api_version})[:-1] + b","


def encode(resource: Resource, obj: Object) -> bytes:
    """The bytes to store; `resource` is the stored version. Removes the resourceVersion from `obj`, and also the
    managedFields if the object would be too large with them. Raises RequestEntityTooLarge."""
    metadata = obj["metadata"]
    metadata.pop("resourceVersion", None)
    document = {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": metadata, **obj}
    value = dumps_to_keep(document)
    if resource.schema is not None and _WHOLE.search(value):
        value = dumps_to_keep(_with_whole_numbers(document))
    if len(value) > STORED_BYTES_MAX:
        if metadata.pop("managedFields", None):
            return encode(resource, obj)
        raise _too_large(resource, obj, len(value))
    return value


def check_applied_size(resource: Resource, obj: Object, input_bytes: int) -> None:
    """An apply must not lose its managedFields in `encode`. `input_bytes` is the size of the request or of the stored
    object, whichever is larger. Raises RequestEntityTooLarge."""
    if input_bytes > STORED_BYTES_MAX // 16 and (size := len(orjson.dumps(obj))) > STORED_BYTES_MAX:
        raise _too_large(resource, obj, size)


def _too_large(resource: Resource, obj: Object, size: int) -> RequestEntityTooLarge:
    return RequestEntityTooLarge(
        f'{resource.plural} "{obj["metadata"].get("name", "")}" is too large to be stored: {size} bytes, but '
        f"the limit is {STORED_BYTES_MAX}; split it into several objects"
    )


_WHOLE = re.compile(rb"\.0[,}\]]")
_INT64_MAX = 2**63 - 1


def _with_whole_numbers(value: Any) -> Any:
    """Writes 1.0 as 1, as Go does: a client that reads an integer from a custom object may not accept a fraction."""
    if isinstance(value, dict):
        return {key: _with_whole_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_with_whole_numbers(item) for item in value]
    return int(value) if isinstance(value, float) and value.is_integer() and abs(value) <= _INT64_MAX else value


def with_revision(value: bytes, revision: int) -> bytes:
    """Stored bytes with their resourceVersion. Raises Unavailable if they are still encrypted."""
    body = value.replace(_METADATA, b'"metadata":{"resourceVersion":"%d",' % revision, 1)
    if len(body) > len(value):
        return body
    if value.startswith(SEALED):
        raise Unavailable(
            "the datastore contains encrypted objects that no configuration covers: specify "
            "--encryption-provider-config with their key and resources (with `identity: {}` first, objects "
            "are decrypted when they are rewritten)"
        )
    raise ValueError("a stored document has no metadata")


def revised(body: bytes, old: int, new: int) -> bytes:
    """The same document at another revision: a deletion event shows the last state at the revision of the deletion."""
    return body.replace(b'"resourceVersion":"%d"' % old, b'"resourceVersion":"%d"' % new, 1)


def forget_kinds() -> None:
    """Clears the caches, so that they do not keep kinds that are no longer served."""
    prefix_of.cache_clear()
    head_of.cache_clear()
