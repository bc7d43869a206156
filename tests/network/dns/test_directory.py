"""Reverse lookups find the objects that have an address."""

from kajitori.api.meta import name_of
from kajitori.client.cache import Cache
from kajitori.network.dns.directory import CacheDirectory
from tests.support.doubles import running
from tools.harness.fakes.cluster import ControlPlane


async def test_a_service_is_found_by_its_cluster_ip_only():
    async with ControlPlane() as plane:
        for name, ip in (("web", "10.96.0.7"), ("headless", "None")):
            spec = {"clusterIP": ip, "clusterIPs": [ip], "ports": [{"port": 80}]}
            await plane.add(
                {
                    "apiVersion": "v1",
                    "kind": "Service",
                    "metadata": {"name": name, "namespace": "default"},
                    "spec": spec,
                }
            )
        found = CacheDirectory(cache := Cache(plane.client, plane.clock))
        async with running(cache.run()):
            await plane.virtual.advance(1)
            assert [list(map(name_of, found.services_at(ip))) for ip in ("10.96.0.7", "10.96.0.8", "None")] == [
                ["web"],
                [],
                [],
            ]
            assert (found.has_namespace("default"), found.has_namespace("other")) == (True, False)


async def test_an_endpoint_is_found_only_in_the_slice_of_a_service():
    async with ControlPlane() as plane:
        for name, labels in (("web-1", {"kubernetes.io/service-name": "web"}), ("loose", {})):
            await plane.add(
                {
                    "apiVersion": "discovery.k8s.io/v1",
                    "kind": "EndpointSlice",
                    "metadata": {"name": name, "namespace": "default", "labels": labels},
                    "addressType": "IPv4",
                    "endpoints": [{"addresses": ["10.244.0.5"]}],
                }
            )
        found = CacheDirectory(cache := Cache(plane.client, plane.clock))
        async with running(cache.run()):
            await plane.virtual.advance(1)
            assert list(map(name_of, found.slices_with("10.244.0.5"))) == ["web-1"]
