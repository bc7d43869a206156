"""Responses in protobuf have the same content as those in JSON."""

import asyncio
from string import ascii_lowercase
from unittest.mock import Mock

import orjson
import pytest

from kajitori.api.kinds.core import CONFIG_MAP, EVENT
from kajitori.api.protobuf.decoding import decode_protobuf
from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.apiserver.pipeline import in_protobuf
from kajitori.apiserver.requests.negotiation import PROTOBUF, ProtobufWish, protobuf_wish
from kajitori.apiserver.requests.response import JSON, Response
from kajitori.apiserver.rest import protobuf_messages
from kajitori.apiserver.rest.idle_encoder import IN_USE_S, PAUSE_S
from tests.support.caches import without_caches
from tools.harness.protobuf import decode_events
from tools.harness.typed_objects import without_nothing

GO = f"{PROTOBUF},{JSON}"
MAPS = "/api/v1/namespaces/default/configmaps"
WATCH = f"{MAPS}?watch=true&timeoutSeconds=5"


async def read(plane, path, accept):
    """The media type, and the document or the events."""
    reading = asyncio.ensure_future(plane.client.raw("GET", path, headers={"accept": accept}))
    if is_watch := "watch=" in path:
        await plane.clock.advance(10)
    _, headers, body = await reading
    media = headers["content-type"]
    if media == JSON:
        return media, without_nothing(list(map(orjson.loads, body.splitlines())) if is_watch else orjson.loads(body))
    return media, decode_events(body) if is_watch else decode_protobuf(body)


async def read_both(plane, path, accept=GO):
    _, expected = await read(plane, path, JSON)
    assert await read(plane, path, accept) == (PROTOBUF + ";stream=watch" * ("watch=" in path), expected)
    return expected


async def create(plane, names, text="v"):
    metadata = {"namespace": "default", "labels": {"app": "a"}}
    objects = ({"metadata": {"name": name, **metadata}, "data": {"k": text}} for name in names)
    return [await plane.client.create(CONFIG_MAP, obj) for obj in objects]


@pytest.fixture
def encode(monkeypatch):
    monkeypatch.setattr(protobuf_messages, "message_encoder", spy := Mock(wraps=protobuf_messages.message_encoder))
    return spy


@pytest.mark.parametrize(
    ("header", "wish"),
    [
        (GO, "preferred"),
        (f"{PROTOBUF}, */*", "preferred"),
        (f"{JSON};q=0.9,{PROTOBUF}", "preferred"),
        (f"{PROTOBUF};stream=watch,text/html", "only"),
        (f"{JSON},{PROTOBUF}", "none"),
        (f"{PROTOBUF};q=0", "none"),
        (f"{PROTOBUF};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,{GO}", "none"),
    ],
)
def test_the_best_alternative_decides(header, wish):
    assert protobuf_wish(header) is ProtobufWish(wish)


@pytest.mark.parametrize("size", [1, 200_000], ids=["small", "streamed"])
async def test_lists_and_their_pages(plane, size):
    await read_both(plane, MAPS)
    await create(plane, "abc", "v" * size)
    assert len((await read_both(plane, MAPS))["items"]) == 3
    token = (await read_both(plane, f"{MAPS}?limit=2"))["metadata"]["continue"]
    assert len((await read_both(plane, f"{MAPS}?limit=2&continue={token}"))["items"]) == 1


async def test_each_version_of_a_kind_has_its_own_message(plane):
    metadata = {"name": "e", "namespace": "default"}
    await plane.client.create(EVENT, {"metadata": metadata, "involvedObject": metadata, "message": "m"})
    assert (await read_both(plane, "/api/v1/events"))["items"][0]["message"] == "m"
    assert (await read_both(plane, "/apis/events.k8s.io/v1/events"))["items"][0]["note"] == "m"


@pytest.mark.parametrize(
    ("query", "types"),
    [
        ("sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan", {"ADDED", "BOOKMARK"}),
        ("resourceVersion=999999", {"ERROR"}),
    ],
)
async def test_bookmarks_and_errors(plane, query, types):
    await create(plane, "a")
    assert {event["type"] for event in await read_both(plane, f"{WATCH}&{query}")} == types


async def test_an_object_that_leaves_a_selection_keeps_its_old_state_there(plane):
    (obj,) = await create(plane, "a")
    watch = f"{WATCH}&resourceVersion={obj['metadata']['resourceVersion']}"
    obj["metadata"]["labels"]["app"] = "b"
    await plane.client.update(CONFIG_MAP, obj)
    events = await read_both(plane, watch) + await read_both(plane, f"{watch}&labelSelector=app=a")
    shown = [(each["type"], each["object"]["metadata"]["labels"]["app"]) for each in events]
    assert shown == [("MODIFIED", "b"), ("DELETED", "a")]


async def test_a_revision_is_encoded_once_and_only_for_a_reader(plane, encode):
    await create(plane, "a")
    await read(plane, MAPS, JSON)
    assert encode.call_count == 0
    paths = (WATCH, f"{WATCH}&labelSelector=app")
    watches = asyncio.gather(*(plane.client.raw("GET", path, headers={"accept": GO}) for path in paths))
    await plane.clock.advance(1)
    (created,) = await create(plane, "b")
    await plane.clock.advance(10)
    assert [decode_events(body)[-1]["object"] for _, _, body in await watches] == [created, created]
    await read_both(plane, MAPS)
    assert encode.call_count == 2


async def test_the_cache_can_be_turned_off(plane, encode):
    await create(plane, "a")
    with without_caches():
        assert await read_both(plane, MAPS) == await read_both(plane, MAPS)
    assert encode.call_count == 2


async def test_other_requests_run_while_a_list_is_encoded(plane, encode):
    await create(plane, "abcdef", "v" * 30_000)
    listing, progress = asyncio.ensure_future(read(plane, MAPS, GO)), set()
    while not listing.done():
        progress.add(encode.call_count)
        await asyncio.sleep(0)
    assert progress == set(range(7))


async def test_a_list_of_everything_stored_stays_encoded(plane, encode):
    await create(plane, ascii_lowercase, "v" * 1_000_000)
    assert [(await read(plane, MAPS, GO))[0] for _ in range(2)] == [PROTOBUF, PROTOBUF]
    assert encode.call_count == 26


async def test_a_deletion_is_encoded_once_for_all_watchers(plane, encode):
    await create(plane, "a")
    paths = (WATCH, f"{WATCH}&labelSelector=app")
    watches = asyncio.gather(*(plane.client.raw("GET", path, headers={"accept": GO}) for path in paths))
    await plane.clock.advance(1)
    await plane.client.delete(CONFIG_MAP, "a", "default")
    await plane.clock.advance(10)
    assert [decode_events(body)[-1]["type"] for _, _, body in await watches] == ["DELETED", "DELETED"]
    assert encode.call_count == 2


async def test_a_kind_in_use_is_encoded_ahead_until_nobody_reads_it(plane, encode):
    await create(plane, "a")
    await read(plane, f"{MAPS}?labelSelector=absent", GO)
    await plane.clock.advance(1)
    assert encode.call_count > 0
    encode.reset_mock()
    await create(plane, "bcd")
    await plane.client.delete(CONFIG_MAP, "d", "default")
    await plane.clock.advance(1)
    assert encode.call_count == 2
    await read_both(plane, MAPS)
    await plane.clock.advance(IN_USE_S + 1)
    await create(plane, "ef")
    await plane.clock.advance(1)
    assert encode.call_count == 2
    await read(plane, f"{MAPS}?limit=1", GO)
    await plane.clock.advance(1)
    assert encode.call_count == 4


async def test_a_new_read_resumes_the_encoding_that_had_expired_with_work_left(plane, encode):
    await read(plane, f"{MAPS}?labelSelector=absent", GO)
    await plane.clock.advance(IN_USE_S - PAUSE_S / 2)
    encode.reset_mock()
    await create(plane, "ab")
    await plane.clock.advance(1)
    assert encode.call_count == 0
    await read(plane, f"{MAPS}?labelSelector=absent", GO)
    await plane.clock.advance(1)
    assert encode.call_count == 2


@pytest.mark.parametrize(("path", "accept"), [(WATCH, JSON), (f"{WATCH}&fieldSelector=metadata.name=absent", GO)])
async def test_other_reads_cause_no_encoding(plane, encode, path, accept):
    await create(plane, "a")
    await read(plane, path, accept)
    assert encode.call_count == 0


async def test_a_busy_server_encodes_nothing_ahead(plane, encode):
    await create(plane, "a")
    await read(plane, f"{MAPS}?labelSelector=absent", GO)
    for _ in range(20):  # each turn of the event loop takes time
        plane.clock.jump_to(plane.clock.monotonic() + PAUSE_S)
        await asyncio.sleep(0)
    assert encode.call_count == 0
    await plane.clock.advance(1)
    assert encode.call_count > 0


@pytest.mark.parametrize("path", [f"{MAPS}/a", f"{MAPS}/missing", "/apis", "/apis/apps/v1"])
async def test_single_documents_are_protobuf_only_if_nothing_else_is_accepted(plane, path):
    await create(plane, "a")
    assert await read(plane, path, GO) == (JSON, await read_both(plane, path, PROTOBUF))


@pytest.mark.parametrize("body", [b"[]", b"{", b"{}", b'{"kind":"Widget"}', b'{"kind":"Status","details":1}'])
def test_foreign_documents_stay_json(body):
    assert in_protobuf(Response(200, body)) == Response(200, body)


async def test_a_write_in_protobuf(plane):
    sent = encode_protobuf({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "immutable": False})
    status, _, body = await plane.client.raw(
        "POST", MAPS, body=sent, headers={"content-type": PROTOBUF, "accept": PROTOBUF}
    )
    stored = await plane.client.get(CONFIG_MAP, "a", "default")
    assert (status, decode_protobuf(body), stored["immutable"]) == (201, stored, False)
