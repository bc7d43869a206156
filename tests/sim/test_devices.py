"""Simulated nodes with DRA devices."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM
from kajitori.configuration.section import BadConfiguration
from kajitori.sim.groups import shapes_of
from kajitori.testing.simulated import simulated_cluster
from tests.support.devices import DRIVER, attribute, request, resource_claim, uses


async def test_pods_run_on_shared_devices_until_the_capacity_is_used():
    devices = [{"driver": DRIVER, "count": 2, "shared": True, "capacity": {"memory": "80Gi"}}]
    half = request(
        selector=f"{attribute('index')} == 1", deviceClassName=DRIVER, capacity={"requests": {"memory": "40Gi"}}
    )

    async with simulated_cluster(nodes=[{"name": "gpu", "devices": devices}]) as cluster:
        for name in "abc":
            await cluster.client.create(RESOURCE_CLAIM, resource_claim(name, half))
            spec = {"containers": [{"name": "main", "image": "i"}], **uses(name)}
            await cluster.client.create(POD, {"metadata": {"name": name}, "spec": spec}, "default")
            await cluster.clock.advance(2)

        async def phases():
            return [pod["status"]["phase"] for pod in (await cluster.client.list(POD, "default")).items]

        assert await phases() == ["Running", "Running", "Pending"]
        await cluster.client.delete(POD, "a", "default")
        await cluster.clock.advance(15)
        assert await phases() == ["Running", "Running"]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"count": 129}, r"devices\[0\].count: 129: must be from 1 to 128"),
        ({"driver": "no name"}, r"devices\[0\].driver"),
        ({"attributes": {"speed": 1.5}}, "attributes.speed: 1.5: must be a string"),
        ({"attributes": {"a-b": 1}}, r"devices\[0\].attributes"),
        ({"capacity": {"memory": "much"}}, "capacity.memory: 'much': must be a quantity"),
    ],
)
def test_a_faulty_declaration_names_its_field(entry, message):
    with pytest.raises(BadConfiguration, match=message):
        shapes_of([{"devices": [{"driver": DRIVER} | entry]}])
