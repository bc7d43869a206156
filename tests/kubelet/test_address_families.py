"""A node of a cluster with both address families, and what its pods report about it."""

from dataclasses import replace

from kajitori.api.kinds.core import NODE
from kajitori.kubelet.runtime.interface import RuntimeHealth
from tools.harness.fakes.node import fake_node, pod_object

IPS = ("192.0.2.1", "2001:db8::1")
VARIABLES = {"HOSTS": "status.hostIPs", "PODS": "status.podIPs", "FIRST": "status.hostIP"}


async def test_addresses_of_both_families_stay_through_changes_of_the_status() -> None:
    async with fake_node() as node:
        await node.stop()
        node.config = replace(node.config, node_ips=IPS)
        await node.start()
        for strict in (True, False):
            node.runtime.state_of_health = RuntimeHealth(strict_groups=strict)
            node.kubelet._registration.changed()
            await node.settle()
            status = (await node.client.get(NODE, "node-a"))["status"]
            assert [a["address"] for a in status["addresses"]] == [*IPS, "node-a"]


async def test_a_pod_on_the_nodes_network_has_its_addresses() -> None:
    async with fake_node() as node:
        await node.stop()
        node.config = replace(node.config, node_ips=IPS)
        await node.start()
        env = [{"name": n, "valueFrom": {"fieldRef": {"fieldPath": path}}} for n, path in VARIABLES.items()]
        container = {"name": "main", "image": "app:1", "env": env}
        await node.create(pod_object(containers=[container], hostNetwork=True))
        status = (await node.pod())["status"]
        assert status["hostIPs"] == status["podIPs"] == [{"ip": ip} for ip in IPS]
        (config,) = node.runtime.configs.values()
        assert {name: dict(config.env)[name] for name in VARIABLES} == {
            "HOSTS": ",".join(IPS),
            "PODS": ",".join(IPS),
            "FIRST": IPS[0],
        }
