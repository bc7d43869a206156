"""DeleteOptions: a body of any group's version, or query parameters."""

from dataclasses import dataclass
from typing import Any

from kajitori.api.errors import BadRequest, Invalid
from kajitori.api.field_errors import FieldError, invalid
from kajitori.api.meta import Object
from kajitori.api.patch.rejections import not_registered
from kajitori.api.schema import Undecodable, conform_definition
from kajitori.apiserver.requests.negotiation import decode_body
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.rest.options import dry_run_errors, integer_of
from kajitori.kit.syntax_errors import literal, not_an_object
from kajitori.upstream.features import enabled

_KIND, _API_VERSION, _INTERNAL = "DeleteOptions", "meta.k8s.io/v1", "meta.k8s.io/__internal"
_DEFINITION = "io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"
_SCHEME = "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme/register.go:27"
_ONLY_UNREADABLE = "ignoreStoreReadErrorWithClusterBreakingPotential"
_POLICIES = ("Foreground", "Background", "Orphan")
_OF_ANY_VERSION = frozenset(
    (
        *("APIGroup", "APIGroupList", "APIResourceList", "APIVersions", "Status"),
        *("CreateOptions", "PatchOptions", "UpdateOptions"),
    )
)
_OF_THIS_VERSION = frozenset(
    ("GetOptions", "ListOptions", "PartialObjectMetadata", "PartialObjectMetadataList", "Table", "WatchEvent")
)
"""Other kinds that upstream knows in the version of DeleteOptions."""


@dataclass(frozen=True, slots=True)
class DeleteOptions:
    """The options of a deletion. `policy` "" leaves the choice to the kind."""

    grace_period_s: int | None = None
    policy: str = ""
    uid: str | None = None
    resource_version: str | None = None
    dry_run: bool = False
    orphan_asked: bool | None = None
    """The deprecated `orphanDependents` option; None if the client did not send it."""
    sent: Object | None = None
    """The decoded body, which upstream's audit log shows."""

    def document(self) -> Object:
        """The options as a document, for admission webhooks."""
        options: Object = {"kind": _KIND, "apiVersion": _API_VERSION}
        if self.grace_period_s is not None:
            options["gracePeriodSeconds"] = self.grace_period_s
        if self.orphan_asked is not None:
            options["orphanDependents"] = self.orphan_asked
        elif self.policy:
            options["propagationPolicy"] = self.policy
        preconditions = {"uid": self.uid, "resourceVersion": self.resource_version}
        if given := {key: value for key, value in preconditions.items() if value is not None}:
            options["preconditions"] = given
        if self.dry_run:
            options["dryRun"] = ["All"]
        return options


def delete_options(query: Query, body: bytes, content_type: str) -> DeleteOptions:
    """Read the options. The body wins over the query, as it does upstream, but a dry run counts in either."""
    document: Object = {}
    if body:
        document = _decoded(body, content_type)
    elif query.text:
        document = _from_query(query)
    policy = document.get("propagationPolicy")
    orphan = document.get("orphanDependents")
    dry_run = document.get("dryRun") or query.all("dryRun")
    errors: list[FieldError] = []
    if policy is not None and orphan is not None:
        errors.append(
            invalid("propagationPolicy", policy, "orphanDependents and deletionPropagation cannot be both set")
        )
    if policy is not None and policy not in _POLICIES:
        listed = ", ".join(f'"{name}"' for name in (*_POLICIES, "nil"))
        errors.append(FieldError("FieldValueNotSupported", "propagationPolicy", policy, f"supported values: {listed}"))
    errors += dry_run_errors(dry_run)
    if document.get(_ONLY_UNREADABLE) and enabled("AllowUnsafeMalformedObjectDeletion"):
        why = "deleting unreadable objects is not supported by Kajitori: delete a readable object without this option"
        errors.append(invalid(_ONLY_UNREADABLE, True, why))
    if errors:
        raise Invalid.of("meta.k8s.io", _KIND, "", errors)
    # The deprecated `orphanDependents` is another way to choose a policy.
    if orphan is not None:
        policy = "Orphan" if orphan else "Background"
    preconditions = document.get("preconditions") or {}
    return DeleteOptions(
        grace_period_s=document.get("gracePeriodSeconds"),
        policy=policy or "",
        uid=preconditions.get("uid"),
        resource_version=preconditions.get("resourceVersion"),
        dry_run=bool(dry_run),
        orphan_asked=orphan,
        sent={**document, "kind": _KIND, "apiVersion": _INTERNAL} if body else None,
    )


def _decoded(body: bytes, content_type: str) -> Object:
    """Decode the options in a body. Raises BadRequest with upstream's messages, and UnsupportedMediaType."""
    read = decode_body(body, content_type)
    if read is None:
        return {}
    document = _of_this_kind(read, body)
    policy, preconditions = document.get("propagationPolicy"), document.get("preconditions")
    # Checking against the schema drops empty strings, so remember those that matter and restore them afterwards.
    empty_preconditions = {}
    if isinstance(preconditions, dict):
        empty_preconditions = {key: "" for key in ("uid", "resourceVersion") if preconditions.get(key) == ""}
    try:
        conform_definition(_DEFINITION, document)
    except Undecodable as error:
        raise BadRequest(error.why) from None
    if policy == "":  # an empty policy is an unknown one, not an absent one
        document["propagationPolicy"] = ""
    if empty_preconditions:  # an empty precondition matches no object
        document["preconditions"] = {**(document.get("preconditions") or {}), **empty_preconditions}
    return document


def _of_this_kind(document: Any, body: bytes) -> Object:
    """Return the document if it is a DeleteOptions or names no kind. Raises BadRequest."""
    if not isinstance(document, dict):
        raise BadRequest(f"couldn't get version/kind; json parse error: {not_an_object(document)}")
    for field in ("apiVersion", "kind"):
        value = document.get(field)
        if value is not None and not isinstance(value, str):
            why = f"json: cannot unmarshal {literal(value)} into Go struct field .{field} of type string"
            raise BadRequest(f"couldn't get version/kind; json parse error: {why}")
    kind, api_version = document.get("kind") or _KIND, document.get("apiVersion") or _API_VERSION
    if api_version.count("/") > 1:
        raise BadRequest(f"unexpected GroupVersion string: {api_version}")
    if api_version.endswith("/"):
        raise BadRequest(f"Object 'apiVersion' is missing in '{body.decode(errors='replace')}'")
    # Upstream has one message for other kinds that its decoder knows, and another for unknown ones.
    if kind in _OF_ANY_VERSION or (kind in _OF_THIS_VERSION and api_version == _API_VERSION):
        raise BadRequest(f"converting (v1.{kind}) to (v1.{_KIND}): unknown conversion")
    if kind != _KIND:
        raise BadRequest(not_registered(kind, api_version.removeprefix("/"), _SCHEME))
    return document


def _from_query(query: Query) -> Object:
    """Build a DeleteOptions document from the query parameters that are present."""
    document: Object = {}
    given = query.values
    if "gracePeriodSeconds" in given:
        document["gracePeriodSeconds"] = integer_of(query, "gracePeriodSeconds")
    if "propagationPolicy" in given:
        document["propagationPolicy"] = query.get("propagationPolicy")
    document |= {name: query.flag(name) for name in ("orphanDependents", _ONLY_UNREADABLE) if name in given}
    preconditions = {name: query.get(name) for name in ("uid", "resourceVersion") if name in given}
    if preconditions:
        document["preconditions"] = preconditions
    return document
