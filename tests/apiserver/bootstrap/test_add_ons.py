"""The built-in Ingress class and load balancer give way to installed ones."""

from kajitori.api import SERVICE, Resource
from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.api.services import load_balancer_addresses
from kajitori.api.shapes import definition, version
from kajitori.api.well_known import ANNOTATION_DEFAULT_INGRESS_CLASS
from kajitori.testing import simulated_cluster


def manifest(resource, name, **spec):
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": name}, "spec": spec}


async def test_the_built_in_class_is_the_default_only_without_another_controller():
    async with simulated_cluster(1) as cluster:

        async def default_class():
            web = manifest(INGRESS, "web", defaultBackend={"service": {"name": "web", "port": {"number": 80}}})
            made = await cluster.client.create(INGRESS, web, "default")
            await cluster.client.delete(INGRESS, "web", "default")
            return made["spec"].get("ingressClassName")

        await cluster.apply(manifest(INGRESS_CLASS, "alias", controller="kajitori.io/ingress"))
        assert await default_class() == "kajitori"
        await cluster.apply([manifest(INGRESS_CLASS, name, controller="example.com/other") for name in "ab"])
        for name in "ab":
            assert await default_class() is None
            await cluster.client.delete(INGRESS_CLASS, name)
        assert await default_class() == "kajitori"

        await cluster.apply(manifest(INGRESS_CLASS, "a", controller="example.com/other"))
        marked = {"metadata": {"annotations": {ANNOTATION_DEFAULT_INGRESS_CLASS: "true"}}}
        await cluster.client.patch(INGRESS_CLASS, "kajitori", marked)
        await cluster.apply(manifest(INGRESS_CLASS, "b", controller="example.com/other"))
        assert await default_class() == "kajitori"


async def add_service(cluster, name, port):
    await cluster.apply(manifest(SERVICE, name, type="LoadBalancer", ports=[{"port": port}]))
    await cluster.advance(1)


async def served(cluster):
    await cluster.advance(61)
    return [
        each["metadata"]["name"] for each in (await cluster.client.list(SERVICE)).items if load_balancer_addresses(each)
    ]


async def test_a_controller_that_keeps_removing_the_addresses_gets_the_service():
    async with simulated_cluster(1) as cluster:
        await add_service(cluster, "bystander", 8080)
        await add_service(cluster, "web", 8081)
        for expected in (["bystander", "web"], ["bystander"]):
            await cluster.client.patch(
                SERVICE, "web", {"status": {"loadBalancer": None}}, "default", subresource="status"
            )
            assert await served(cluster) == expected


async def test_new_services_are_left_to_a_load_balancer_with_an_address_pool():
    pool = Resource(group="metallb.io", version="v1beta1", kind="IPAddressPool", plural="ipaddresspools")
    async with simulated_cluster(1) as cluster:
        shape = {"type": "object", "properties": {"spec": {"type": "object"}}}
        await cluster.apply(definition(pool, [version(pool, pool.version, shape, [])], {}))
        await add_service(cluster, "earlier", 8080)
        await cluster.apply(manifest(pool, "pool"))
        await cluster.advance(5)
        await add_service(cluster, "later", 8081)
        assert await served(cluster) == ["earlier"]
        await cluster.client.delete(pool, "pool", "default")
        assert await served(cluster) == ["earlier", "later"]
