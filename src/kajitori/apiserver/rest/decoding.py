"""Decode a request's body to an object of the right kind: form, kind and version, unknown and duplicate fields,
types."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from kajitori.api.errors import BadRequest, Invalid, StatusError
from kajitori.api.field_errors import FieldError, as_sent, invalid
from kajitori.api.meta import Object
from kajitori.api.patch.rejections import not_registered
from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource
from kajitori.api.schema import conform, duplicate_fields, strict_error, strict_messages
from kajitori.apiserver.requests.negotiation import PROTOBUF, Malformed, decode_body
from kajitori.apiserver.requests.response import JSON
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.options import IGNORE, STRICT, WARN
from kajitori.kit.syntax_errors import literal, not_an_object


def decode_object(resource: Resource, context: RequestContext, validation: str, stored: Object | None = None) -> Object:
    """The object of a create, or of an update of `stored`. Raises BadRequest, UnsupportedMediaType."""
    content_type = context.headers.get("content-type", "")
    if not context.body.strip():
        raise unrecognized(resource, "couldn't get version/kind; json parse error: unexpected end of JSON input", b"")
    try:
        document = decode_body(context.body, content_type)
    except Malformed as error:
        raise unrecognized(resource, str(error), context.body) from None
    # Decoding hides keys that occur twice, so the body is searched: `duplicates` for JSON, `repeated` for YAML.
    duplicates: list[str] = []
    repeated: list[str] = []
    if content_type in ("", JSON) or content_type.startswith(JSON):
        duplicates = duplicate_fields(context.body, document) if validation != IGNORE else []
    elif content_type.startswith(YAML):
        from kajitori.api.yaml_documents import repeated_keys  # few clients send YAML

        repeated = repeated_keys(context.body) if validation != IGNORE else []
        document = in_key_order(document)
    if resource.schema is not None and context.attributes.subresource == "status" and _has_kind(document):
        document["kind"] = resource.kind  # the endpoint takes the status alone, whatever the kind
    obj = check_kind(resource, document, context.body)
    if content_type == PROTOBUF and resource.schema is None:
        return obj  # a decoded message conforms already
    conform_object(resource, obj, validation, context.warnings, Repeated(duplicates, repeated, context.body), stored)
    return obj


def _has_kind(document: Any) -> bool:
    return isinstance(document, dict) and isinstance(document.get("kind"), str) and document["kind"] != ""


def in_key_order(document: Any) -> Any:
    """The document with its keys sorted, so that errors come in upstream's order: it turns YAML into JSON."""
    if isinstance(document, dict):
        return {key: in_key_order(document[key]) for key in sorted(document)}
    return [in_key_order(item) for item in document] if isinstance(document, list) else document


def shown_as_sent(errors: list[FieldError], context: RequestContext) -> list[FieldError]:
    """The errors with empty lists and maps shown as the client sent them. Decoding has dropped those."""
    media = context.headers.get("content-type", "").partition(";")[0].strip().lower()
    # A patch is decoded as plain JSON or YAML: `application/merge-patch+json` becomes `application/json`.
    if media.startswith("application/") and media.endswith(("-patch+json", "-patch+yaml")):
        media = "application/" + media.rpartition("+")[2]
    try:
        document = decode_body(context.body, media)
    except Malformed, StatusError:
        return errors
    return as_sent(errors, document)


_STILL_READ = {("Eviction", "policy/v1beta1"): "policy/v1"}
"""Versions that are no longer served, which upstream still accepts where the kind is posted."""


def check_kind(resource: Resource, document: Any, body: bytes = b"") -> Object:
    """Fill in kind, apiVersion and metadata where they are missing. Raises BadRequest or Invalid for another kind.

    `body` is the source of the document; a rejection shows its beginning.
    """
    if document is None:
        document = {}
    if not isinstance(document, dict):
        raise unrecognized(resource, f"couldn't get version/kind; json parse error: {not_an_object(document)}", body)
    for field in ("apiVersion", "kind"):
        value = document.get(field)
        if value is not None and not isinstance(value, str):
            why = f"json: cannot unmarshal {literal(value)} into Go struct field .{field} of type string"
            raise unrecognized(resource, f"couldn't get version/kind; json parse error: {why}", body)
    kind, api_version = document.get("kind") or "", document.get("apiVersion") or ""
    # Unlike a built-in object, a custom object in a request's body must name its kind and apiVersion.
    if body and resource.schema is not None and not kind:
        raise unrecognized(resource, f"Object 'Kind' is missing in '{body.decode(errors='replace')}'", body)
    if body and resource.schema is not None and not api_version:
        raise _another_kind(resource, document, kind, "")
    kind = kind or resource.kind
    api_version = api_version.removeprefix("/") or resource.api_version  # "/v1" is "v1" with an empty group
    if (kind, api_version) in _STILL_READ:
        api_version = _STILL_READ[kind, api_version]
    if (kind, api_version) != (resource.kind, resource.api_version):
        raise _another_kind(resource, document, kind, api_version)
    document["kind"], document["apiVersion"] = kind, api_version
    if document.get("metadata") is None:
        document["metadata"] = {}
    return document


YAML = "application/yaml"
_SUMMARY_BYTES_MAX = 30


def unrecognized(resource: Resource, why: str, body: bytes) -> BadRequest:
    """Return the error for a request body that cannot be decoded as an object.

    Like upstream's, it quotes the start of the body: as text if it begins with `{`, and otherwise in hexadecimal.
    """
    start = body[:_SUMMARY_BYTES_MAX]
    shown = start.decode(errors="replace") if body[:1] == b"{" else start.hex()
    if len(body) > _SUMMARY_BYTES_MAX:
        shown += " ..."
    elif not body:
        shown = "<empty>"
    return BadRequest(f"the object provided is unrecognized (must be of type {resource.kind}): {why} ({shown})")


def _another_kind(resource: Resource, document: Object, kind: str, api_version: str) -> StatusError:
    """Return upstream's error for a document whose `kind` or `api_version` is not that of the endpoint's `resource`."""
    is_custom = resource.schema is not None
    if not is_custom:
        return _another_builtin_kind(resource, kind, api_version)
    if api_version != resource.api_version:
        return _another_version(resource, api_version)
    # Only the kind is wrong. For a custom resource, upstream reports that as an invalid field.
    metadata = document.get("metadata")
    name = metadata.get("name") if isinstance(metadata, dict) else ""
    return Invalid.of(resource.group, kind, name or "", [invalid("kind", kind, f"must be {resource.kind}")])


def _another_builtin_kind(resource: Resource, kind: str, api_version: str) -> BadRequest:
    """Return upstream's error for a wrong `kind` or `api_version` at the endpoint of a built-in `resource`.

    The message depends on what was sent: an unknown kind, another built-in kind, or the right kind in another version.
    """
    version = api_version.rpartition("/")[2]
    prefix = f'{kind} in version "{version}" cannot be handled as a {resource.kind}: '
    item_kind = kind.removesuffix("List")  # the list of a built-in kind, such as PodList, is a known kind too
    sent = next((r for r in BUILTIN if r.kind in (kind, item_kind) and r.api_version == api_version), None)
    if sent is None:
        return BadRequest(prefix + not_registered(kind, api_version))
    if kind == resource.kind and sent.group == resource.group:
        return _another_version(resource, api_version)
    go_package = resource.group.partition(".")[0] or "core"
    conversion = f"converting ({sent.version}.{kind}) to ({go_package}.{resource.kind})"
    return BadRequest(f"{prefix}{conversion}: unknown conversion")


def _another_version(resource: Resource, api_version: str) -> BadRequest:
    return BadRequest(
        f"the API version in the data ({api_version}) does not match the expected API version ({resource.api_version})"
    )


class Repeated(NamedTuple):
    """The duplicate keys in a request body, which field validation reports."""

    paths: Sequence[str] = ()
    """The field paths of the duplicate keys in a JSON body."""
    lines: Sequence[str] = ()
    """The parser's messages about the duplicate keys in a YAML body."""
    body: bytes = b""
    of_patch: Sequence[str] = ()
    """The messages about duplicate or unknown keys in a patch document."""


_NOTHING_REPEATED = Repeated()


def conform_object(
    resource: Resource,
    obj: Object,
    validation: str,
    warnings: list[str],
    repeated: Repeated = _NOTHING_REPEATED,
    stored: Object | None = None,
) -> None:
    """Check an object against its schema, and remove the unknown fields (KEP-2885).

    `validation` is the request's `fieldValidation`: unknown and duplicate fields are ignored, added to `warnings`, or
    rejected. For an update, `stored` is the object that `obj` replaces.
    """
    metadata = obj["metadata"]
    clears_managed_fields = (
        resource.schema is None and isinstance(metadata, dict) and metadata.get("managedFields") == []
    )
    unknown = conform(resource, obj, stored=stored)
    if clears_managed_fields:  # an empty list clears the managers, an absent one does not
        metadata["managedFields"] = []
    has_findings = unknown or repeated.paths or repeated.lines or repeated.of_patch
    if not has_findings or validation == IGNORE:
        return
    messages = strict_messages(unknown, repeated.paths, repeated.body if resource.schema is None else b"")
    messages = [*repeated.of_patch, *messages]
    if validation == STRICT:
        # An error lists all duplicate YAML keys in one message, whereas each gets a warning of its own.
        yaml_errors = ["\n  ".join(("yaml: unmarshal errors:", *repeated.lines))] if repeated.lines else []
        raise strict_error(resource, yaml_errors + messages)
    if validation == WARN:
        warnings.extend([*repeated.lines, *messages])
