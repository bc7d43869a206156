"""Selectors and preconditions reach the server: without them, a deletion would take more than it should."""

import json
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock
from urllib.parse import parse_qsl

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import NODE, POD
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import WireClient
from kajitori.client.wire import WireResponse

OPTIONS = {"kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": "Orphan"}
SELECTORS, QUERY = {"label_selector": "a", "field_selector": "b"}, "?labelSelector=a&fieldSelector=b"


@pytest.mark.parametrize(
    ("verb", "arguments", "method", "suffix", "body"),
    [
        ("delete_collection", SELECTORS | {"propagation": "Orphan"}, "DELETE", QUERY, OPTIONS),
        (
            "delete",
            {"name": "a b", "propagation": "Orphan", "grace_period_s": 0, "uid": "u", "resource_version": "7"},
            "DELETE",
            "/a%20b",
            OPTIONS | {"gracePeriodSeconds": 0, "preconditions": {"uid": "u", "resourceVersion": "7"}},
        ),
        (
            "list",
            SELECTORS | {"limit": 1, "continue_token": "c", "resource_version": "7"},
            "GET",
            f"{QUERY}&limit=1&continue=c&resourceVersion=7",
            None,
        ),
        ("get", {"name": "a", "subresource": "s"}, "GET", "/a/s", None),
        ("create", {"obj": {"a": 1}, "name": "a", "subresource": "s"}, "POST", "/a/s", {"a": 1}),
        (
            "patch",
            {"patch": b"[]", "name": "a", "subresource": "s", "field_manager": "m"},
            "PATCH",
            "/a/s?fieldManager=m",
            [],
        ),
    ],
)
async def test_every_argument_is_sent(verb, arguments, method, suffix, body):
    wire = Mock(request=AsyncMock(return_value=WireResponse(200, {}, b"{}")))
    await getattr(WireClient(wire), verb)(POD, namespace="shop", **arguments)
    headers = {} if body is None else {"Content-Type": ANY}
    if verb == "delete_collection":
        headers["Accept"] = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
    wire.request.assert_called_once_with(method, f"/api/v1/namespaces/shop/pods{suffix}", ANY, headers)
    assert json.loads(wire.request.call_args.args[2] or "null") == body


async def test_a_web_page_is_not_taken_for_an_object():
    with pytest.raises(Disconnected, match="host: the response is not JSON"):
        await WireClient(Mock(address="host", request=AsyncMock(return_value=WireResponse(200, {}, b"<")))).get(
            NODE, "a"
        )


async def test_a_watch_has_the_parameters_of_list_options_and_raises_the_servers_status():
    targets = []

    async def pieces():
        yield b'{"kind": "Status", "code": 403, '
        yield b'"reason": "Forbidden", "message": "not yours"}'

    @asynccontextmanager
    async def stream(target, accept):
        targets.append(target)
        yield 403, pieces()

    events = WireClient(SimpleNamespace(stream=stream)).watch(
        NODE, resource_version="7", label_selector="a", field_selector="b=c", timeout_s=9
    )
    with pytest.raises(Forbidden, match=r"^not yours$"):
        await anext(events)
    assert dict(parse_qsl(targets[0].partition("?")[2])) == {
        "watch": "true",
        "allowWatchBookmarks": "true",
        "resourceVersion": "7",
        "labelSelector": "a",
        "fieldSelector": "b=c",
        "timeoutSeconds": "9",
    }
