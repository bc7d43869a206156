"""Built-in objects come back while the server runs."""

import orjson
import pytest

from kajitori.apiserver.bootstrap import restoring
from tests.support.apiserver.secured_server import secured_cluster

SERVICES, CLASSES = "/api/v1/namespaces/default/services", "/apis/storage.k8s.io/v1/storageclasses"
ENDPOINTS = "/api/v1/namespaces/default/endpoints/kubernetes"
DNS = "/api/v1/namespaces/kube-system/services/kube-dns"
PATHS = (
    f"{SERVICES}/kubernetes",
    ENDPOINTS,
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes",
    DNS,
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
    "/api/v1/namespaces/kube-system/configmaps/kube-apiserver-legacy-service-account-token-tracking",
    "/apis/networking.k8s.io/v1/servicecidrs/kubernetes",
    "/apis/networking.k8s.io/v1/ingressclasses/kajitori",
    "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/probes",
    "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations/workload-low",
    f"{CLASSES}/standard",
)


@pytest.fixture
async def cluster(tmp_path):
    async with secured_cluster(tmp_path) as made:
        await made.clock.advance(60)
        yield made


async def read(cluster, path):
    response = await cluster.ask("root", "GET", path)
    return orjson.loads(response.body) if response.status == 200 else None


async def test_each_deleted_object_returns_as_it_was(cluster):
    for path in PATHS:
        before = await read(cluster, path)
        await cluster.ask("root", "DELETE", path)
        assert await read(cluster, path) is None
        await cluster.clock.advance(20)
        after = await read(cluster, path)
        assert after | {"metadata": 0, "status": 0} == before | {"metadata": 0, "status": 0}


async def test_changed_endpoints_are_corrected(cluster):
    subsets = (await read(cluster, ENDPOINTS))["subsets"]
    assert (await cluster.ask("root", "PATCH", ENDPOINTS, {"subsets": None}, patch=True)).status == 200
    await cluster.clock.advance(20)
    assert (await read(cluster, ENDPOINTS))["subsets"] == subsets


async def test_an_object_whose_address_is_taken_stops_no_other_and_returns_when_it_is_free(cluster):
    for path in (f"{SERVICES}/kubernetes", DNS):
        await cluster.ask("root", "DELETE", path)
    await cluster.make(
        SERVICES, {"metadata": {"name": "mine"}, "spec": {"clusterIP": "10.96.0.1", "ports": [{"port": 1}]}}
    )
    await cluster.clock.advance(20)
    assert await read(cluster, DNS)
    assert not await read(cluster, f"{SERVICES}/kubernetes")
    await cluster.ask("root", "DELETE", f"{SERVICES}/mine")
    await cluster.clock.advance(120)
    assert await read(cluster, f"{SERVICES}/kubernetes")


async def test_the_users_default_class_and_revoked_permissions_stay(cluster):
    binding = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:discovery"
    for path in (binding, f"{CLASSES}/standard"):
        assert (await cluster.ask("root", "DELETE", path)).status == 200
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    await cluster.make(CLASSES, {"metadata": {"name": "mine", "annotations": default}, "provisioner": "p"})
    await cluster.clock.advance(20)
    assert "annotations" not in (await read(cluster, f"{CLASSES}/standard"))["metadata"]
    assert not await read(cluster, binding)


async def test_neither_time_nor_other_objects_wake_it(cluster, monkeypatch):
    calls = []
    monkeypatch.setattr(restoring, "_built_in_objects", lambda *_: calls.append(1) or ())
    await cluster.make("/api/v1/namespaces/kube-system/configmaps", {"metadata": {"name": "mine"}})
    await cluster.clock.advance(3600)
    assert not calls
