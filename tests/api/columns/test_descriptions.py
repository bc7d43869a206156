from kajitori.api.columns import descriptions
from kajitori.api.columns.descriptions import description_of
from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Column, Resource


def test_every_built_in_column_has_a_description() -> None:
    silent = {(kind.plural, c.name) for kind in BUILTIN for c in kind.columns if not description_of(kind, c)}
    assert silent == {("runtimeclasses", "Handler")}  # as in upstream


def test_no_description_exists_for_an_unknown_column() -> None:
    names = {c.name for kind in BUILTIN for c in kind.columns}
    assert set(descriptions._OF_ANY_KIND) <= names
    assert set(descriptions._OF_KINDS) <= {(kind.plural, c.name) for kind in BUILTIN for c in kind.columns}


def test_custom_columns_use_their_own_description() -> None:
    kind = Resource(group="example.com", version="v1", kind="Widget", plural="widgets", schema={"type": "object"})
    assert description_of(kind, Column(name="Status", cell=lambda obj, _: "")) == ""
    assert description_of(kind, Column(name="Status", cell=lambda obj, _: "", description="d")) == "d"
