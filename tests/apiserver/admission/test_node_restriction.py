"""A node announces its DNS server and leaves the cluster, which upstream's nodes cannot."""

from pathlib import Path
from typing import Any

import pytest

from kajitori.apiserver.admission import machine_addresses
from tests.support.apiserver.secured_server import binding, secured_cluster

ADDRESS = "kajitori.io/machine-ip"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices"


def dns_slice(name: str, node: str, service: str = "kube-dns", hint: str = "") -> dict[str, Any]:
    end = {"addresses": ["192.0.2.7"], "nodeName": node, "hints": {"forNodes": [{"name": hint or node}]}}
    return {
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": service}},
        "addressType": "IPv4",
        "endpoints": [end],
    }


@pytest.mark.parametrize(
    ("document", "status"),
    [
        (dns_slice("kube-dns-node-1", "node-1"), 201),
        (dns_slice("kube-dns-node-2", "node-2"), 403),
        (dns_slice("kube-dns-node-1", "node-2"), 403),
        (dns_slice("kube-dns-node-1", "node-1", hint="node-2"), 403),
        (dns_slice("kube-dns-node-1", "node-1", service="metrics"), 403),
    ],
)
async def test_node_may_announce_only_its_own_dns_server(tmp_path: Path, document: dict[str, Any], status: int) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert (await cluster.ask("node-1", "POST", SLICES, document)).status == status


@pytest.mark.parametrize(
    ("change", "status"),
    [
        ({}, 200),
        ({"spec": {"taints": [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]}}, 200),
        ({"spec": {"taints": [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}]}}, 403),
        ({"spec": {"taints": [{"key": "quarantine", "effect": "NoSchedule"}]}}, 403),
        ({"metadata": {"labels": {"node-restriction.kubernetes.io/zone": "open"}}}, 403),
    ],
)
async def test_node_may_delete_itself_unless_it_would_lose_a_restriction(
    tmp_path: Path, change: dict[str, Any], status: int
) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert (await cluster.ask("root", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == 200
        assert (await cluster.ask("node-1", "DELETE", "/api/v1/nodes/node-2")).status == 403
        if status == 200:
            assert (await cluster.ask("node-1", "DELETE", "/api/v1/nodes/node-1")).status == 403
        await cluster.ask("node-1", "PATCH", "/api/v1/nodes/node-1", {"spec": {"unschedulable": True}}, patch=True)
        assert (await cluster.ask("node-1", "DELETE", "/api/v1/nodes/node-1")).status == status


@pytest.mark.parametrize(
    ("who", "address", "status"),
    [
        ("node-1", "192.0.2.7", 200),
        ("node-1", "203.0.113.9", 403),
        ("node-1", "192.0.2.7,203.0.113.9", 403),
        ("node-1", "192.0.2.7,2001:db8::9", 200),
        ("node-1", "192.0.2.7,2001:db8::9,2001:db8::a", 403),
        ("node-1", "192.0.2.7,::/0", 403),
        ("node-1", "192.0.2.7,::1", 403),
        ("node-1", "192.0.2.7,fe80::9", 403),
        ("node-1", "192.0.2.7,::ffff:203.0.113.9", 403),
        ("node-1", "2001:db8::9", 403),
        ("node-1", "127.0.0.1", 403),
        ("root", "203.0.113.9", 200),
    ],
)
async def test_node_may_claim_only_the_address_that_it_connects_from(
    tmp_path: Path, who: str, address: str, status: int
) -> None:
    async with secured_cluster(tmp_path) as cluster:
        change = {"metadata": {"annotations": {ADDRESS: address}}}
        assert (await cluster.ask(who, "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == status
        assert (await cluster.ask(who, "PATCH", "/api/v1/nodes/node-1/status", change, patch=True)).status == status


async def test_ipv4_mapped_source_address_grants_no_extra_permissions(tmp_path: Path) -> None:
    """A socket for both families shows a client of IPv4 as ::ffff:192.0.2.7."""
    async with secured_cluster(tmp_path) as cluster:
        cluster.peer = "::ffff:192.0.2.7"
        for address, status in (("192.0.2.7,203.0.113.9", 403), ("192.0.2.7,2001:db8::9", 200)):
            change = {"metadata": {"annotations": {ADDRESS: address}}}
            assert (await cluster.ask("node-1", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == status


async def test_address_set_by_an_administrator_is_kept(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        change = {"metadata": {"annotations": {ADDRESS: "203.0.113.9"}}}
        assert (await cluster.ask("root", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == 200
        change["metadata"]["annotations"]["other"] = "changed"
        assert (await cluster.ask("node-1", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == 200


@pytest.mark.parametrize(("who", "status"), [("node-1", 403), ("user", 403), ("root", 200)])
async def test_only_administrators_mark_a_node_for_removal(tmp_path: Path, who: str, status: int) -> None:
    async with secured_cluster(tmp_path) as cluster:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        rule = {"verbs": ["patch", "delete"], "apiGroups": [""], "resources": ["nodes", "nodes/status"]}
        await cluster.make(f"{rbac}/clusterroles", {"metadata": {"name": "agent"}, "rules": [rule]})
        await cluster.make(f"{rbac}/clusterrolebindings", binding("agent", "user", "agent"))
        await cluster.clock.settle()
        for path in ("/api/v1/nodes/node-1", "/api/v1/nodes/node-1/status"):
            for value, wanted in (("asked", status), ("agreed", 200)):
                change = {"metadata": {"annotations": {"kajitori.io/removed": value}}}
                assert (await cluster.ask(who, "PATCH", path, change, patch=True)).status == wanted


@pytest.mark.parametrize(("peer", "allowed"), [("192.0.2.7", False), ("127.0.0.1", True), ("10.89.0.2", True)])
def test_only_local_nodes_may_claim_the_servers_address(
    monkeypatch: pytest.MonkeyPatch, peer: str, allowed: bool
) -> None:
    own = ("192.0.2.1", "2001:db8::1")
    monkeypatch.setattr(machine_addresses, "is_here", own.__contains__)
    for named in (own[0], f"{peer},{own[1]}"):
        node = {"metadata": {"annotations": {ADDRESS: named}}}
        assert (machine_addresses.unseen_address(node, None, peer, ["10.89.0.0/24"]) == "") is allowed
