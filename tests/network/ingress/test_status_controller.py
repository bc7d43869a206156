"""The addresses that an Ingress shows, in clusters with one address family and with both."""

import asyncio

import pytest

from kajitori.api.kinds.networking import INGRESS
from kajitori.api.objects.machines import MACHINE_IP
from kajitori.client.cache import Cache
from kajitori.network.ingress.status_controller import IngressStatusController
from tests.support.network.ingresses import ingress
from tools.harness.fakes.cluster import ControlPlane

OWN = ("10.89.0.1", "fd00:10:89::1")


@pytest.mark.parametrize(
    ("outside", "shown"),
    [
        ({4: "192.0.2.1", 6: "2001:db8::1"}, ["192.0.2.1", "2001:db8::1"]),
        ({4: "192.0.2.1", 6: ""}, ["192.0.2.1"]),
        ({4: "", 6: ""}, list(OWN)),
    ],
)
async def test_ingress_status_has_the_machines_external_address(outside: dict[int, str], shown: list[str]) -> None:
    async with ControlPlane() as plane:
        metadata = {"name": "node-1", "annotations": {MACHINE_IP: ",".join(outside.values())}}
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": metadata})
        head = {"apiVersion": "networking.k8s.io/v1"}
        of_ours = {"metadata": {"name": "kajitori"}, "spec": {"controller": "kajitori.io/ingress"}}
        await plane.add({**head, "kind": "IngressClass", **of_ours})
        document = ingress("web", "/", ingressClassName="kajitori")
        document["metadata"]["namespace"] = "default"
        await plane.add({**head, "kind": "Ingress", **document})
        cache = Cache(plane.client, plane.clock)
        keeper = IngressStatusController(plane.client, cache, plane.clock, "node-1", OWN, is_outside=True)
        tasks = [asyncio.ensure_future(part.run()) for part in (cache, keeper)]
        await plane.virtual.advance(1)
        found = await plane.client.get(INGRESS, "web", "default")
        assert [each["ip"] for each in found["status"]["loadBalancer"]["ingress"]] == shown
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
