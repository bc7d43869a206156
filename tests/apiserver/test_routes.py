"""Which paths exist and which methods they support; all other requests get a response in upstream's form."""

import orjson
import pytest

from kajitori.api.kinds.core import CONFIG_MAP

_MAP = {"metadata": {"name": "a", "namespace": "default"}}
_GONE = b"404 page not found\n"
DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


async def status_of(plane, method, path):
    status, _, _ = await plane.client.raw(method, path, b"{}" if method in ("POST", "PUT", "PATCH") else b"", {})
    return status


@pytest.mark.parametrize("method", ["DELETE", "POST", "PUT", "PATCH", "HEAD"])
@pytest.mark.parametrize("path", ["/api/v1/configmaps", "/apis/apps/v1/deployments"])
async def test_a_collection_over_all_namespaces_can_only_be_read(plane, method, path):
    await plane.client.create(CONFIG_MAP, _MAP)
    assert await status_of(plane, method, path) == 405
    assert await plane.client.get(CONFIG_MAP, "a", "default")


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("PUT", "/api/v1/namespaces/default/configmaps", 405),
        ("HEAD", "/api/v1/namespaces/default/configmaps", 405),
        ("OPTIONS", "/api/v1/namespaces/default/configmaps", 405),
        ("POST", "/api/v1", 405),
        ("HEAD", "/apis/apps/v1", 405),
        ("POST", "/apis/apps", 200),
        ("POST", "/apis", 200),
        ("POST", "/version", 405),
        ("GET", "/healthz/", 404),
        ("GET", "/apis//", 404),
        ("GET", "/apis//v1/configmaps", 404),
        ("GET", "//api", 404),
    ],
)
async def test_methods_of_paths(plane, method, path, status):
    assert await status_of(plane, method, path) == status


@pytest.mark.parametrize(
    "path",
    [
        "/api/v2",
        "/api/v1/nothings",
        "/api/v1/configmaps/a",
        "/api/v1//configmaps",
        "/api/v1/bindings",
        "/api/v1/namespaces/default/nodes",
        "/api/v1/namespaces/default//configmaps",
        "/api/v1/namespaces/default/status/more",
        "/api/v1/namespaces/default/pods/a/status/more",
        "/apis/apps/v9",
        "/apis/apps/v9/deployments",
    ],
)
async def test_unknown_resource_in_a_served_group_is_not_found(plane, path):
    status, headers, body = await plane.client.raw("GET", path)
    response = orjson.loads(body)
    assert (status, headers["content-type"], response["reason"]) == (404, "application/json", "NotFound")
    assert response["message"] == "the server could not find the requested resource"


@pytest.mark.parametrize("path", ["/nothing", "/apis/nothing.example", "/apis/nothing.example/v1/things"])
async def test_unknown_path_is_not_found(plane, path):
    status, headers, body = await plane.client.raw("GET", path)
    assert (status, headers["x-content-type-options"], body) == (404, "nosniff", _GONE)


async def test_empty_namespace_in_the_path_means_all_namespaces(plane):
    await plane.client.create(CONFIG_MAP, _MAP)
    _, _, body = await plane.client.raw("GET", "/api/v1/namespaces//configmaps")
    assert [item["metadata"]["name"] for item in orjson.loads(body)["items"]] == ["a"]


@pytest.mark.parametrize("path", ["/api/v1", "/apis/apps", "/apis/apps/v1"])
async def test_only_root_discovery_is_aggregated(plane, path):
    status, _, _ = await plane.client.raw("GET", path, b"", {"accept": DISCOVERY})
    assert status == 406
    status, _, _ = await plane.client.raw("GET", path, b"", {"accept": "application/*"})
    assert status == (200 if path == "/apis/apps" else 406)
    status, _, _ = await plane.client.raw("GET", path, b"", {"accept": f"{DISCOVERY},application/json"})
    assert status == 200


async def test_only_aggregated_discovery_is_marked_cacheable(plane):
    _, headers, _ = await plane.client.raw("GET", "/apis", b"", {"accept": DISCOVERY})
    assert headers["cache-control"] == "public"
