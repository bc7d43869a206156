"""The names under which a node may serve without a person's approval."""

from ipaddress import ip_address
from typing import Any

import pytest
from cryptography import x509

from kajitori.api.objects.machines import MACHINE_IP
from kajitori.apiserver.authn import pki
from kajitori.apiserver.certificates.serving_names import are_own_names

CA = pki.create_ca("kubernetes", 1_800_000_000.0)
SERVER = pki.issue_serving(CA, "server", ("kubernetes", "10.96.0.1"), 1_800_000_000.0).certificate


def node(name: str, address: str, machine: str = "") -> dict[str, Any]:
    metadata = {"name": name, "annotations": {MACHINE_IP: machine} if machine else {}}
    return {"metadata": metadata, "status": {"addresses": [{"type": "InternalIP", "address": address}]}}


NODES = [node("worker", "192.0.2.7"), node("other", "192.0.2.8"), node("node-1", "10.89.0.1", "192.0.2.1")]


@pytest.mark.parametrize(
    ("names", "is_own"),
    [
        (["worker", "192.0.2.7"], True),
        (["worker", "192.0.2.9"], True),  # its new address, which its Node does not show yet
        (["other"], False),
        (["worker", "192.0.2.8"], False),  # another node's
        (["192.0.2.1"], False),  # the first machine's, by which others reach its API server
        (["10.96.0.1"], False),  # the API server's Service
        (["::ffff:10.96.0.1"], False),  # the same to programs in Go
        (["kubernetes"], False),
    ],
)
def test_serving_certificate_names_must_belong_to_no_other_node(names: list[str], is_own: bool) -> None:
    found = [x509.IPAddress(ip_address(n)) if n[0] in ":12" else x509.DNSName(n) for n in names]
    assert are_own_names(found, "worker", NODES, SERVER) == is_own


def test_a_node_with_the_name_of_the_api_server_gets_no_certificate_for_it() -> None:
    assert not are_own_names([x509.DNSName("kubernetes")], "kubernetes", NODES, SERVER)


def test_no_node_gets_the_address_of_another_api_server() -> None:
    """A bootstrap token may ask for the identity of any node, as with kubeadm, so also for that of a server."""
    second = node("second", "192.0.2.9")
    names = [x509.DNSName("second"), x509.IPAddress(ip_address("192.0.2.9"))]
    lease = {"metadata": {"name": "apiserver-x", "annotations": {"kajitori.io/server": "192.0.2.9:6443"}}}
    assert are_own_names(names, "second", [second], SERVER)
    assert not are_own_names(names, "second", [second], SERVER, [lease])
    second["metadata"]["labels"] = {"node-role.kubernetes.io/control-plane": ""}
    assert not are_own_names(names, "second", [second], SERVER)
    assert not are_own_names(names[:1], "second", [second], SERVER)


def test_a_node_named_like_an_address_gets_no_certificate_for_it() -> None:
    assert not are_own_names([x509.DNSName("10.96.0.1")], "10.96.0.1", NODES, SERVER)


def test_node_cannot_block_another_nodes_source_address_by_claiming_it() -> None:
    names = [x509.DNSName("worker"), x509.IPAddress(ip_address("192.0.2.7"))]
    greedy = node("greedy", "192.0.2.7")
    assert not are_own_names(names, "worker", [*NODES, greedy], SERVER, seen="192.0.2.9")
    assert are_own_names(names, "worker", [*NODES, greedy], SERVER, seen="::ffff:192.0.2.7")
    there = node("worker", "", "192.0.2.7")
    assert not are_own_names(names[1:], "greedy", [*NODES, greedy, there], SERVER, seen="192.0.2.7")
    server = [x509.IPAddress(ip_address("10.96.0.1"))]
    assert not are_own_names(server, "worker", NODES, SERVER, seen="10.96.0.1")


@pytest.mark.parametrize(
    ("name", "allowed"), [("worker", True), ("first-host", False), ("Kubernetes", False), ("*.default.svc", False)]
)
def test_node_name_cannot_impersonate_a_server(name: str, allowed: bool) -> None:
    labels = {"kubernetes.io/hostname": "First-Host"}
    described = {"annotations": {"kajitori.io/server": "192.0.2.1:6443"}, "labels": labels}
    assert are_own_names([x509.DNSName(name)], name, [], b"", [{"metadata": described}]) is allowed
