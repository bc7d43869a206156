"""A raw extension keeps its bytes in protobuf. In JSON, it is compacted and escaped as by Go."""

import orjson
import pytest

from kajitori.api.kinds.apps import CONTROLLER_REVISION
from kajitori.api.kinds.dynamic_resources import DEVICE_CLASS
from kajitori.api.protobuf.decoding import embedded_documents
from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.raw_extensions import FIELD_NAMES, as_served, has_originals, with_originals
from kajitori.api.schema.nodes import RAW_EXTENSION, node_of
from kajitori.apiserver.requests.negotiation import PROTOBUF
from kajitori.apiserver.requests.response import JSON

GO = f"{PROTOBUF},{JSON}"
REVISIONS = CONTROLLER_REVISION.path("default")
IN_JSON = {
    rb'{"a":"x \u0026\u0026 y"}': rb'{"a":"x \u0026\u0026 y"}',
    b'{"a":"x && y"}': rb'{"a":"x \u0026\u0026 y"}',
    b'{\n "z": [1.50, 1e+21],\n "data": "\\u00e9 \\""\n}': rb'{"z":[1.50,1e+21],"data":"\u00e9 \""}',
    b'{"a":123456789012345678901234567890}': b'{"a":123456789012345678901234567890}',
    b'{"data":"raw:e30=","data":{}}': b'{"data":{}}',
}


async def send(plane, method, path, obj=None, media=PROTOBUF, accept=GO):
    body = obj and (encode_protobuf(obj) if media == PROTOBUF else orjson.dumps(obj, default=orjson.Fragment))
    status, _, response = await plane.client.raw(method, path, body or b"", {"content-type": media, "accept": accept})
    assert status < 300, response
    return response


def revision(data, **metadata):
    return {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": metadata, "data": data, "revision": 1}


@pytest.mark.parametrize("media", [PROTOBUF, JSON])
@pytest.mark.parametrize("raw", IN_JSON)
async def test_every_verb_returns_the_bytes(plane, raw, media):
    path, obj = f"{REVISIONS}/a", revision(raw, name="a", finalizers=["example.org/a"])
    assert raw in await send(plane, "POST", REVISIONS, obj, media)
    stored = await plane.client.get(CONTROLLER_REVISION, "a", "default")
    assert await plane.client.update(CONTROLLER_REVISION, stored) == stored
    assert raw in await send(plane, "PATCH", path, {"revision": 2}, "application/merge-patch+json")
    assert raw in await send(plane, "DELETE", path)
    for each in (path, REVISIONS):
        assert raw in await send(plane, "GET", each)
        shown = await send(plane, "GET", each, accept=JSON)
        assert b'"data":' + IN_JSON[raw] in shown and b"raw:" not in shown


async def test_repeated_creates_keep_a_final_newline(plane):
    for _ in range(3):
        assert b"{}\n" in embedded_documents(await send(plane, "POST", REVISIONS, revision(b"{}\n", generateName="a")))


async def test_each_extension_has_its_own_bytes(plane):
    async def write(method, path, *spellings):
        config = [{"opaque": {"driver": "example.org", "parameters": each}} for each in spellings]
        obj = {"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass", "metadata": {"name": "a"}}
        response = await send(plane, method, DEVICE_CLASS.path(None) + path, {**obj, "spec": {"config": config}})
        assert tuple(embedded_documents(response)[-len(spellings) :]) == spellings

    await write("POST", "", b'{"a": 1}', b'{"a":1}', b'{ "a":1}')
    await write("PUT", "/a", b'{"a":  2}', b'{"a": 1}')


async def test_an_object_that_would_be_too_large_keeps_its_value(plane):
    raw = b'{"a": "%b"}' % (b"x" * 1_000_000)
    assert orjson.loads(await send(plane, "POST", REVISIONS, revision(raw, name="a")))["data"] == orjson.loads(raw)


def test_other_readers_of_the_store_see_only_the_value():
    plain = b'{"data":{"a":1}}'
    stored = with_originals(CONTROLLER_REVISION.definition, plain, [b'{"a": 2}', b'{"a":\n1}'])
    assert has_originals(stored) and b"\n" not in stored
    assert orjson.dumps(orjson.loads(stored)) == as_served(stored) == plain


def test_a_similar_key_is_left_alone():
    body = orjson.dumps({"data": {'x"data': "raw:e30=", "data": 1}})
    assert as_served(body) == body


async def test_every_kind_with_a_raw_extension_is_declared(plane):
    def names(node, seen):
        if node is not None and node not in seen:
            seen.add(node)
            yield from names(node.element, seen)
            for name, field in node.fields.items():
                yield from [name] if field.node.definition == RAW_EXTENSION else names(field.node, seen)

    for resource in filter(lambda each: each.definition, plane.server.registry):
        found = set(names(node_of(resource.definition), set()))
        assert found <= set(FIELD_NAMES) and bool(found) == resource.has_raw_extensions, resource.kind
