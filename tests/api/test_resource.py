"""Declarations of kinds that say little: the rules that they get."""

import pytest

from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource, Subresource
from kajitori.api.subresource import custom_status, status
from kajitori.api.write_rules import Deletes, Writes

PLAIN = Subresource(name="status", verbs=("get", "patch", "update"))


@pytest.mark.parametrize(("schema", "endpoint"), [(None, status()), ({"type": "object"}, custom_status())])
def test_status_subresource_declared_by_name_gets_the_default_rules(schema, endpoint):
    kind = Resource(group="e.x", version="v1", kind="Site", plural="sites", schema=schema, subresources=(PLAIN,))
    assert kind.subresource("status") == endpoint
    assert kind.has_subresource("status") and not kind.has_subresource("scale")


def test_kinds_with_a_schema_of_their_own_are_written_as_custom_resources():
    custom = Resource(group="e.x", version="v1", kind="Service", plural="services", schema={"type": "object"})
    assert custom.writes == Writes(any_finalizer=True, unconditional_update=False, upstream_key="e.x/services")
    own = Writes(create_on_update=True)
    assert Resource(group="e.x", version="v1", kind="A", plural="as", schema={}, writes=own).writes is own
    plain = Resource(group="e.x", version="v1", kind="A", plural="as")
    assert (plain.writes, plain.deletes) == (Writes(), Deletes())


def test_an_endpoint_resets_no_field_that_it_writes():
    for kind in BUILTIN:
        for part in kind.subresources:
            assert part.name not in part.resets, f"{kind.qualified_name}/{part.name}"
