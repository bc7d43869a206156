"""Both formats of discovery (KEP-3352) describe the same kinds."""

import json

import pytest

from kajitori.client.discovery import discover, discover_group, served_kinds
from kajitori.client.interface import Disconnected

NAMES = {"shortNames": ["wg"], "categories": ["all"], "verbs": ["get", "list"]}
VERSIONS = [{"groupVersion": "a.test/v1"}, {"groupVersion": "a.test/v2"}]
GROUP = {"versions": VERSIONS, "preferredVersion": VERSIONS[1]}
WIDGETS = [
    {"name": "widgets/status", "kind": "Widget"},
    {"name": "widgets", "kind": "Widget", "singularName": "widget", "namespaced": True, **NAMES},
]
LEGACY = {
    "/api": {},
    "/api/v1": {"resources": [{"name": "nodes", "kind": "Node"}]},
    "/apis": {"groups": [GROUP]},
    "/apis/a.test": GROUP,
    "/apis/a.test/v1": {"resources": WIDGETS},
    "/apis/a.test/v2": {"resources": WIDGETS},
}


def aggregated(freshness="Current"):
    widgets = {"resource": "widgets", "responseKind": {"kind": "Widget"}, "singularResource": "widget", **NAMES}
    widgets |= {"scope": "Namespaced", "subresources": [{"subresource": "status"}]}
    nodes = {"resource": "nodes", "responseKind": {"kind": "Node"}, "scope": "Cluster"}
    versions = [
        {"version": "v2", "resources": [widgets, {"resource": "kindless"}]},
        {"version": "v1", "resources": [widgets], "freshness": freshness},
    ]
    return {
        "/api": {"items": [{"versions": [{"version": "v1", "resources": [nodes]}]}]},
        "/apis": {"kind": "APIGroupDiscoveryList", "items": [{"metadata": {"name": "a.test"}, "versions": versions}]},
    }


class Documents(dict):
    async def raw(self, method, path, headers):
        assert method == "GET" and "as=APIGroupDiscoveryList," in headers["Accept"]
        if path not in self:
            return 404, {}, b'{"kind":"Status","code":404,"reason":"NotFound","message":"no such path"}'
        if isinstance(found := self[path], Exception):
            raise found
        return 200, {}, found if isinstance(found, bytes) else json.dumps(found).encode()


@pytest.mark.parametrize("documents", [LEGACY, aggregated()], ids=["legacy", "aggregated"])
async def test_kinds_are_listed_with_the_preferred_version_first(documents):
    found = await discover(Documents(documents))
    assert ([each.api_version for each in found.resources], found.failed) == (["v1", "a.test/v2", "a.test/v1"], {})
    node, widget = await served_kinds(Documents(documents))
    assert (node.group, node.kind, node.plural, node.namespaced, node.subresources) == ("", "Node", "nodes", False, ())
    assert (widget.version, widget.kind, widget.singular, widget.namespaced) == ("v2", "Widget", "widget", True)
    assert (widget.short_names, widget.categories, widget.verbs) == (("wg",), ("all",), ("get", "list"))
    assert [each.name for each in widget.subresources] == ["status"]


@pytest.mark.parametrize(
    ("documents", "reason"),
    [
        (aggregated("Stale"), "stale"),
        (LEGACY | {"/apis/a.test/v1": Disconnected("reset")}, "reset"),
        (LEGACY | {"/apis/a.test/v1": b"<html>"}, "not a discovery document"),
        (LEGACY | {"/apis/a.test/v1": []}, "not a discovery document"),
    ],
)
async def test_an_unavailable_version_is_reported_and_hides_no_other(documents, reason):
    found = await discover(Documents(documents))
    assert list(found.failed) == ["a.test/v1"] and reason in found.failed["a.test/v1"]
    assert [each.kind for each in found.preferred()] == ["Node", "Widget"]


async def test_one_group_is_discovered_alone_and_is_empty_if_not_served():
    assert [each.version for each in (await discover_group(Documents(LEGACY), "a.test")).resources] == ["v2", "v1"]
    assert (await discover_group(Documents(LEGACY), "b.test")).resources == []


async def test_a_programming_error_is_not_taken_for_an_unavailable_group():
    with pytest.raises(KeyError):
        await discover(Documents(LEGACY | {"/api/v1": KeyError()}))
