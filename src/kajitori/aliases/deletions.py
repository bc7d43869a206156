"""The old path of facts that each kind declares itself now (`Resource.deletes`), for programs that import it."""

from kajitori.api.registry import BUILTIN

SHOWS_DELETED = frozenset((kind.group, kind.plural) for kind in BUILTIN if kind.deletes.shows_object)
