"""The pages of a past revision are the same from the watch cache and from the datastore."""

from itertools import product
from unittest.mock import AsyncMock

import orjson

from kajitori.api.kinds.core import CONFIG_MAP, SECRET
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.rest import list_pages
from kajitori.apiserver.rest.continuation import Position, encode_token
from kajitori.apiserver.server import ApiServer
from tools.harness.fakes.cluster import ControlPlane

SELECTORS = ["", "labelSelector=odd=1", "fieldSelector=metadata.name!=a", "fieldSelector=metadata.namespace=team2"]


async def read_pages(client, revision, namespace, selector, limit):
    pages = []
    position = f"resourceVersion={revision}&resourceVersionMatch=Exact"
    while position:
        page = orjson.loads(
            (await client.raw("GET", f"{CONFIG_MAP.path(namespace)}?{selector}&limit={limit}&{position}"))[2]
        )
        position = (token := page["metadata"].pop("continue", "")) and f"continue={token}"
        pages += [page] if page["items"] else []
    return pages


async def test_server_without_the_history_serves_the_same_pages(monkeypatch):
    monkeypatch.setattr(list_pages, "_SCAN_PAGE", 2)
    monkeypatch.setattr(list_pages, "_from_store", from_store := AsyncMock(wraps=list_pages._from_store))
    async with ControlPlane() as plane:
        for namespace, length in product(("team", "team2"), range(1, 6)):
            metadata = {"name": "a" * length, "labels": {"odd": str(length % 2)}}
            await plane.client.create(CONFIG_MAP, {"metadata": metadata}, namespace)
        revision = await plane.storage.revision()
        queries = list(product([revision], ("team", None), SELECTORS, (0, 1, 2, 5)))
        expected = [await read_pages(plane.client, *query) for query in queries]
        await plane.client.delete(CONFIG_MAP, "aaa", "team")
        await plane.client.patch(CONFIG_MAP, "a", {"metadata": {"labels": None}}, "team")
        await plane.client.create(CONFIG_MAP, {"metadata": {"name": "b"}}, "team")
        later = ApiServer(plane.storage, plane.registry, plane.clock)
        await later.start()
        later.install(Extension())
        try:
            for client in (plane.client, LocalClient(later)):
                for query, pages in zip(queries, expected, strict=True):
                    assert await read_pages(client, *query) == pages, query
        finally:
            await later.stop()
    assert from_store.called and len(expected[0][0]["items"]) == 5


async def test_token_of_a_future_revision_is_a_timeout():
    async with ControlPlane() as plane:
        status, _, body = await plane.client.raw(
            "GET", f"{CONFIG_MAP.path()}?continue={encode_token(Position(999, 'a'))}"
        )
    assert status == 504 and b"Too large resource version" in body


async def test_past_list_from_the_datastore_selects_by_the_fields_of_its_kind():
    async with ControlPlane() as plane:
        for name in "ab":
            await plane.client.create(SECRET, {"metadata": {"name": name}, "type": name}, "default")
        revision = await plane.storage.revision()
        await plane.client.delete(SECRET, "b", "default")
        later = ApiServer(plane.storage, plane.registry, plane.clock)
        await later.start()
        later.install(Extension())
        try:
            query = f"fieldSelector=type=b&resourceVersion={revision}&resourceVersionMatch=Exact"
            page = orjson.loads((await LocalClient(later).raw("GET", f"{SECRET.path()}?{query}"))[2])
        finally:
            await later.stop()
    assert [each["type"] for each in page["items"]] == ["b"]
