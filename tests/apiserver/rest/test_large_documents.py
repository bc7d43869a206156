"""Documents that are small in bytes, but deep or with very many items."""

import json

import orjson
import pytest

from kajitori.api import document_size
from kajitori.api.errors import RequestEntityTooLarge
from kajitori.api.schema import duplicate_fields
from kajitori.api.schema.structural_defaults import Defaults
from kajitori.apiserver.requests.negotiation import decode_body, indented_json

REVISIONS = "/apis/apps/v1/namespaces/default/controllerrevisions"
TABLE = {"Accept": "application/json;as=Table;g=meta.k8s.io;v=v1"}


def nested(depth, value=1, key="a"):
    for _ in range(depth):
        value = {key: value}
    return value


async def test_the_deepest_object_that_can_be_stored_can_be_listed_and_shown_in_a_table(plane):
    for depth in range(256, 240, -1):
        body = json.dumps({"metadata": {"name": "r"}, "revision": 1, "data": nested(depth)}).encode()
        if (await plane.client.raw("POST", REVISIONS, body, {}))[0] == 201:
            break
    for path in (REVISIONS, f"{REVISIONS}/r"):
        status, _, table = await plane.client.raw("GET", f"{path}?includeObject=Object&pretty=true", b"", TABLE)
        assert status == 200
        assert orjson.loads(table)["rows"][0]["object"]["data"] == nested(depth)


def test_aliases_count_towards_the_objects_in_lists(monkeypatch):
    monkeypatch.setattr(document_size, "LIST_OBJECTS_MAX", 5)
    assert decode_body(b"a: &a [{}, null]\nb: [*a]", "application/yaml")
    with pytest.raises(RequestEntityTooLarge, match="more than 5 objects"):
        decode_body(b"a: &a [{}, null]\nb: [*a, *a]", "application/yaml")


def test_defaults_of_list_items_are_bounded():
    schema = {"items": {"properties": {"a": {"default": "x" * 98}}}}
    Defaults(schema).fill([{} for _ in range(10)], 1000)
    with pytest.raises(RequestEntityTooLarge, match="defaults add more than 1000 bytes"):
        Defaults(schema).fill([{} for _ in range(11)], 1000)


def test_a_long_key_is_not_repeated_in_the_path_of_every_field_below_it():
    fields = ",".join(f'"{number}":1,"{number}":1' for number in range(2000))
    paths = duplicate_fields(f'{{"{"k" * 100_000}":{{{fields}}}}}'.encode())
    assert paths[0].endswith("k.0")
    assert sum(map(len, paths)) < 2 << 20


def test_a_deep_and_wide_document_is_not_indented():
    assert indented_json(nested(200, [1] * 10)) is not None
    assert indented_json(nested(200, [1] * 100_000)) is None
