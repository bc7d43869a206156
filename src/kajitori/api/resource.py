"""The declaration of a kind. Routing, discovery, OpenAPI, tables, RBAC, storage keys and write rules are all derived
from one `Resource`."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Protocol

from kajitori.api.field_errors import FieldError
from kajitori.api.meta import Object
from kajitori.api.subresource import Subresource as Subresource
from kajitori.api.subresource import ValidateUpdate, completed
from kajitori.api.write_rules import CUSTOM_WRITES, ORDINARY_DELETES, ORDINARY_WRITES, Deletes, Writes

ALL_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


@dataclass(frozen=True, slots=True, kw_only=True)
class Column:
    """A column of a server-side table. `cell(object, now_s)` gives a string, number or None; priority 1: only wide."""

    name: str
    cell: Callable[[Object, float], Any]
    type: str = "string"
    format: str = ""
    priority: int = 0
    description: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ScalePaths:
    """Where a kind keeps what `scale` shows. `selector` may be a metav1.LabelSelector, a map or a string."""

    spec_replicas: str = "spec.replicas"
    status_replicas: str = "status.replicas"
    selector: str = "spec.selector"


class Conversion(Protocol):
    """Converts between the versions of a kind through a webhook. Both methods raise StatusError."""

    async def shown(self, bodies: Sequence[bytes], api_version: str) -> list[bytes]:
        """Convert stored documents, each with its resourceVersion and in any version, to `api_version`."""

    async def stored(self, obj: Object) -> Object:
        """Convert an object to the storage version."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Resource:
    """A kind in one version. It is a key of dictionaries by identity. Hooks change the object they are given in place,
    and hold no state.

    - `default(obj)`: fill in what the user left out.
    - `validate(obj)`: every semantic error of a new object (the schema has been checked before).
    - `validate_update(new, old)`: errors of a change, immutability included; `validate` has been run on `new` before.
    - `revalidate(new, old)`: where given, it replaces `validate` on a change, to tolerate errors that `old` has too.
    - `selectable_fields`: what field selectors may name beside metadata.name and metadata.namespace.
    - `stored_field_names`: the selectable fields of a version that is stored as another, each with its name there. A
      custom resource always has them: its version declares some fields, while the index has those of all versions.
    - `selector_refusal`: the words for any other field, where a kind has its own; `{}` is the field.
    - `warnings(new, old)`: faults that are no errors; `old` is None for a new object.
    - `prepare_create(obj)`: reset what a client may not set (status).
    - `prepare_update(new, old)`: keep what the main endpoint may not change. Counting `generation` is generic (any
      change outside metadata and status counts).
    - `begin_deletion(obj, now)`: change an object that never goes at once when its deletion begins.
    - `writes`, `deletes`: how the generic verbs treat this kind; `subresources` say the same of each endpoint.
    """

    group: str
    """The API group; empty for the core group."""
    version: str
    """The version in the group, such as `v1`."""
    kind: str
    """The name in manifests, such as `Deployment`."""
    plural: str
    """The name in URLs, such as `deployments`."""
    singular: str = ""
    """The lowercase name of one object."""
    list_kind: str = ""
    """The kind of a list of these objects."""
    namespaced: bool = True
    """Whether the objects belong to namespaces."""
    short_names: tuple[str, ...] = ()
    """Abbreviations for kubectl, such as `deploy`."""
    categories: tuple[str, ...] = ()
    """The groups of kinds that it belongs to for kubectl, such as `all`."""
    verbs: tuple[str, ...] = ALL_VERBS
    """The supported verbs."""
    subresources: tuple[Subresource, ...] = ()
    columns: Sequence[Column] = ()
    """The columns of `kubectl get`."""
    row_order: Callable[[Object], Any] | None = None
    """The sort key of a table's rows. Without it they come as they are listed, by name."""
    row_conditions: Callable[[Object], list[Object]] | None = None
    """The conditions of a table's row: a pod that is over has one."""
    scale: ScalePaths | None = None
    """The fields behind the scale subresource, if there is one."""
    selectable_fields: Mapping[str, Callable[[Object], str]] = field(default_factory=dict)
    stored_field_names: Mapping[str, str] = field(default_factory=dict)
    selector_refusal: str = ""
    writes: Writes = ORDINARY_WRITES
    deletes: Deletes = ORDINARY_DELETES
    default: Callable[[Object], None] | None = None
    validate: Callable[[Object], list[FieldError]] | None = None
    validate_update: Callable[[Object, Object], list[FieldError]] | None = None
    revalidate: Callable[[Object, Object], list[FieldError]] | None = None
    warnings: Callable[[Object, Object | None], list[str]] | None = None
    warnings_before_prepare: Callable[[Object], list[str]] | None = None
    """Warnings about a new object whose reason `prepare_create` removes."""
    prepare_create: Callable[[Object], None] | None = None
    prepare_update: Callable[[Object, Object], None] | None = None
    begin_deletion: Callable[[Object, str], None] | None = None
    definition: str = ""
    """Name of the schema in the OpenAPI document, such as `io.k8s.api.apps.v1.Deployment`."""
    schema: Object | None = None
    """A custom resource's structural schema; None for a built-in kind, whose schema is found by `definition`."""
    stored_as: Resource | None = None
    """The version that is stored, when this one is converted from it (autoscaling/v1, events.k8s.io/v1)."""
    to_stored: Callable[[Object], Object] | None = None
    """Converts an object to the version `stored_as`."""
    from_stored: Callable[[Object], Object] | None = None
    """Converts an object from the version `stored_as`."""
    adapt_version: Callable[[Resource], Resource] | None = None
    """Adjusts a copy of this declaration for the API version of another release, where its fields differ."""
    shown: Callable[[bytes], bytes] | None = None
    """Turns a whole stored document into the served one: `from_stored` with a memory."""
    shown_after_write: Callable[[bytes], bytes] | None = None
    """The same with less work, for a document that was just written through this declaration."""
    has_raw_extensions: bool = False
    """Whether its schema has a field whose bytes are kept (`raw_extensions`)."""
    conversion: Conversion | None = None
    """Where given, it does what `from_stored` and `to_stored` would do: they cannot wait."""
    admits_empty: str = ""
    """An optional map in the spec that admission treats differently when it was given empty. Decoding keeps it then,
    while it drops all others, and the `prepare` hooks drop it."""
    deprecation: str = ""
    """The warning for users of this version."""
    counts_generation: bool = False
    """Whether metadata.generation is kept."""
    counts_labels: bool = False
    """Whether a change of the labels is a new generation."""
    counts_annotations: bool = False
    """Whether it counts changes of annotations too: a Deployment's are copied to its replica sets."""
    weight_bytes: int = 0
    """The cost of work on an object beside its own size, in bytes: a large schema is walked too."""

    def __post_init__(self) -> None:
        """Custom kinds share their rules, and so do status endpoints that were declared by name alone."""
        custom = self.schema is not None
        object.__setattr__(self, "subresources", tuple(completed(part, custom=custom) for part in self.subresources))
        if custom and self.writes is ORDINARY_WRITES:
            object.__setattr__(self, "writes", replace(CUSTOM_WRITES, upstream_key=f"{self.group}/{self.plural}"))

    @property
    def api_version(self) -> str:
        """The `apiVersion` of its objects, such as `apps/v1`."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def qualified_name(self) -> str:
        """The plural with the group. `deployments.apps`, `pods`: how messages and RBAC name it."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def shown_as_stored(self) -> bool:
        """Whether the stored document can be returned without conversion."""
        return (
            self.stored_as is None and self.from_stored is None and self.shown is None and not self.has_raw_extensions
        )

    def has_subresource(self, name: str) -> bool:
        """Whether the kind has this subresource."""
        return name in _subresources(self)

    def subresource(self, name: str) -> Subresource | None:
        """The declaration of a subresource, or None."""
        return _subresources(self).get(name)

    def validate_update_of(self, subresource: str) -> ValidateUpdate | None:
        """The check of a change through an endpoint; "" is the object's own."""
        part = self.subresource(subresource)
        return (part.validate_update if part is not None else None) or self.validate_update

    def path(self, namespace: str | None = None, name: str | None = None, subresource: str | None = None) -> str:
        """The URL path of the collection, an object or its subresource."""
        root = f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"
        path = (
            f"{root}/namespaces/{namespace}/{self.plural}" if self.namespaced and namespace else f"{root}/{self.plural}"
        )
        if name:
            path = f"{path}/{name}"
        return f"{path}/{subresource}" if subresource else path


@lru_cache(maxsize=1024)
def _subresources(resource: Resource) -> Mapping[str, Subresource]:
    """The endpoints by name. Every request looks here several times."""
    return {subresource.name: subresource for subresource in resource.subresources}


def forget_kinds() -> None:
    """Release kinds that are no longer served."""
    _subresources.cache_clear()
