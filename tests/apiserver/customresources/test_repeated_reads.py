"""A custom object is converted once for a version, however many others are read in between."""

import copy

import orjson
import pytest

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION as CRD
from kajitori.api.schema import structural
from kajitori.apiserver.customresources import conversion_cache
from tests.apiserver.customresources.test_conversion import converting_server

NAMES = ("a", "b", "c")


async def set_default(server, value):
    definition = await server.client.get(CRD, "sites.example.com")
    for version in definition["spec"]["versions"]:
        schema = version["schema"]["openAPIV3Schema"] = copy.deepcopy(version["schema"]["openAPIV3Schema"])
        schema["properties"]["spec"]["properties"]["mode"] = {"type": "string", "default": value}
    await server.client.update(CRD, definition)


async def read_in_every_way(server, version):
    """The objects from a list, from gets and from the start of a watch, which must agree."""
    listed = await server.list(version)
    assert [await server.get(name, version) for name in NAMES] == listed
    events = server.client.watch(server.kind(version), "default", resource_version="")
    assert [(await anext(events)).object for _ in NAMES] == listed
    await events.aclose()
    return listed


@pytest.mark.parametrize("strategy", ["None", "Webhook"])
@pytest.mark.parametrize("version", ["v1", "v2"])
async def test_objects_are_converted_again_only_after_a_change(strategy, version, monkeypatch):
    monkeypatch.setattr(conversion_cache, "DOCUMENTS", 1)
    pruned, prune = [], structural.prune

    def note_and_prune(schema, obj, *more, **options):
        pruned.append(obj["metadata"]["name"])
        return prune(schema, obj, *more, **options)

    async with converting_server(strategy=strategy) as server:
        for name in NAMES:
            await server.create(name, hostPort="h:1")
        await set_default(server, "auto")
        monkeypatch.setattr(structural, "prune", note_and_prune)
        first = await read_in_every_way(server, version)
        assert await read_in_every_way(server, version) == first
        assert pruned == list(NAMES)

        await server.client.patch(server.kind("v1"), "b", {"metadata": {"labels": {"new": "yes"}}}, "default")
        assert (await read_in_every_way(server, version))[1]["metadata"]["labels"] == {"new": "yes"}

        # This webhook drops the field when it converts to v2. The patch has stored the earlier default in b.
        await set_default(server, "manual")
        modes = [obj["spec"].get("mode") for obj in await read_in_every_way(server, version)]
        assert modes == ([None] * 3 if (strategy, version) == ("Webhook", "v2") else ["manual", "auto", "manual"])


async def test_streamed_list_is_converted_too():
    async with converting_server(strategy="None") as server:
        for name in NAMES:
            await server.create(name, hostPort="h" * 200_000)
        await set_default(server, "auto")
        _, _, body = await server.client.raw("GET", "/apis/example.com/v1/sites")
        assert [obj["spec"]["mode"] for obj in orjson.loads(body)["items"]] == ["auto"] * 3
        assert [obj["spec"] for obj in await server.list("v2")] == [{"mode": "auto"}] * 3
