"""How writes and deletions of one kind differ from those of most others. The generic verbs ask these values."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from kajitori.api.meta import Object


@dataclass(frozen=True, slots=True, kw_only=True)
class Writes:
    """Creates, updates and patches. The values are those of upstream's `strategy.go` for the kind."""

    name_errors: Callable[[str, bool], list[str]] | None = None
    """Errors of a name, or of a generateName where the second argument says so. None: a name is a DNS subdomain."""
    named_by_server: bool = False
    """The server makes up a name when the client gives neither a name nor a generateName."""
    any_finalizer: bool = False
    """A finalizer without a domain may be any word, not only one that the system knows."""
    status_at_creation: bool = False
    """A create keeps the status that was sent, although the kind has a status endpoint."""
    create_on_update: bool = False
    """A PUT creates the object when there is none."""
    unconditional_update: bool = True
    """A PUT may leave out the resourceVersion that it replaces."""
    ignores_status: bool = False
    """`default` changes only the spec, and `validate` does not read the status. A status update that leaves the spec,
    labels and annotations alone then needs neither."""
    resets: tuple[str, ...] = ()
    """Fields that an update puts back, in dots, so that no manager comes to own them; the status is always one."""
    changes_first: bool = False
    """A rejected update names forbidden changes before the errors of the object itself."""
    checks_as_change: int = 1
    checks_as_new: int = 0
    """How often the kind's own rules check an update's metadata, beside the rules that all kinds share: as a change,
    and as if the object were new. A rejection repeats its causes as often, as upstream's does."""
    upstream_key: str = ""
    """The part of upstream's storage key between root and namespace, which some rejections show. Empty: the plural."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Deletes:
    """Deletions. A kind that never goes at once has `Resource.begin_deletion` too."""

    shows_object: bool = False
    """The response is the object that was deleted; otherwise a Status."""
    documented_as_status: bool = False
    """The OpenAPI documents promise a Status all the same."""
    grace_period_s: Callable[[Object, int | None], int] | None = None
    """How long an object still runs once its deletion was requested; the second argument is what the request asks for.
    None: there is nothing to wait for."""
    spec_finalizers: bool = False
    """Finalizers in the spec hold the object too, and the first request never removes it."""
    has_dependents: bool = True
    """Other objects may name this one as their owner, so a propagation policy means something."""
    orphans_by_default: bool = False
    """Dependents stay when the request names no policy. These kinds are older than garbage collection."""
    orphan_warning: str = ""
    """The warning for a request that names no policy."""
    pins_uid: bool = False
    """Admission sees the object's uid as a precondition, and a failed precondition is worded as the store words it."""
    permanent: Mapping[str, str] = field(default_factory=dict)
    """Names of objects that nobody may delete, each with the reason that a rejection gives."""


ORDINARY_WRITES, ORDINARY_DELETES = Writes(), Deletes()
CUSTOM_WRITES = Writes(any_finalizer=True, unconditional_update=False)
"""Writes of every kind that a CustomResourceDefinition declares."""
