"""The simulated load on a Service."""

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.kinds import core
from kajitori.sim.load import LOAD, cpu_under_load
from kajitori.testing.simulated import simulated_cluster

SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "default", "annotations": {LOAD: "100"}},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
}


def pod(uid, app="web", namespace="default", ready="True", **limits):
    return {
        "metadata": {"uid": uid, "namespace": namespace, "labels": {"app": app}},
        "spec": {"containers": [{"name": "a", "resources": {"limits": limits}}]},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    }


def test_the_ready_pods_of_the_service_share_the_load_up_to_their_limits():
    pods = [pod("a"), pod("b", cpu="100m"), pod("c", ready="False"), pod("d", app="db"), pod("e", namespace="other")]
    assert cpu_under_load([SERVICE], pods) == {"a": 250, "b": 100}
    assert cpu_under_load([SERVICE], pods[2:]) == {}


@pytest.mark.anyio
async def test_a_test_cluster_rejects_an_invalid_load():
    async with simulated_cluster(nodes=1) as cluster:
        await cluster.apply(SERVICE)
        for value in ("much", "-1", "1.5", "100001"):
            with pytest.raises(Invalid, match="requests per second"):
                await cluster.client.patch(core.SERVICE, "web", {"metadata": {"annotations": {LOAD: value}}}, "default")
