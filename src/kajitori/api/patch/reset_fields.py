"""Fields that an endpoint does not write: no manager comes to own them there, or conflicts over them (KEP-555, reset
fields).

The server puts back what a client sends of them, so the writer of a status owns no part of the spec. The declaration of
a kind lists them: `Writes.resets` and `Subresource.resets`.
"""

from collections.abc import Set
from functools import lru_cache, reduce

from kajitori.api.meta import Object
from kajitori.api.patch.field_sets import FieldSet, Path, reaches, without_below, without_subtree
from kajitori.api.resource import Resource


def written_here(resource: Resource, subresource: str, paths: FieldSet | Set[Path]) -> FieldSet:
    """Those of the paths that this endpoint writes."""
    return without_below(frozenset(paths), _reset(resource, subresource))


def fields_written_here(resource: Resource, subresource: str, fields: Object) -> Object:
    """The same for a set in fieldsV1 form."""
    return reduce(without_subtree, _reset(resource, subresource), fields)


def writes_all(resource: Resource, subresource: str, fields: Object) -> bool:
    """Whether this endpoint writes all of a set in fieldsV1 form."""
    return not any(path[0] in fields and reaches(fields, path) for path in _reset(resource, subresource))


@lru_cache(maxsize=1024)
def nobodys_at_creation(resource: Resource) -> frozenset[str]:
    """The top-level fields that a create does not write, as FieldsV1 names them."""
    return frozenset(path[0] for path in _reset(resource, "") if len(path) == 1)


@lru_cache(maxsize=1024)
def _reset(resource: Resource, subresource: str) -> tuple[Path, ...]:
    if subresource:
        part = resource.subresource(subresource)
        fields = part.resets if part is not None else ()
    else:
        fields = (*resource.writes.resets, *(("status",) if resource.has_subresource("status") else ()))
    return tuple(tuple(f"f:{name}" for name in field.split(".")) for field in fields)


def forget_kinds() -> None:
    """Let go of kinds that are no longer served."""
    _reset.cache_clear()
    nobodys_at_creation.cache_clear()
