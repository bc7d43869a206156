"""Ports in use by other programs are reported before anything starts."""

import socket
from collections.abc import Iterator

import pytest

from kajitori.app.wiring.ports import Claim, claims, reject_taken_ports
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError


@pytest.fixture(params=[socket.SOCK_STREAM, socket.SOCK_DGRAM])
def taken(request: pytest.FixtureRequest) -> Iterator[tuple[socket.SocketKind, int]]:
    with socket.socket(socket.AF_INET, request.param) as holder:
        holder.bind(("0.0.0.0", 0))
        if request.param == socket.SOCK_STREAM:
            holder.listen()
        yield request.param, holder.getsockname()[1]


def test_a_taken_port_names_its_use_and_the_remedy(taken: tuple[socket.SocketKind, int]) -> None:
    """This includes an address that the host gets later, such as the bridge's."""
    kind, port = taken
    claim = Claim("the DNS server", "10.89.0.1", port, kind=kind)
    with pytest.raises(CommandError, match=f"port {port} of the DNS server is in use.*ss -.*stop that process"):
        reject_taken_ports([claim])


def test_one_port_for_two_uses_is_rejected() -> None:
    with pytest.raises(CommandError, match=r"both the API server and the Ingress \(HTTP\).*--http-port"):
        reject_taken_ports([Claim("the API server", "127.0.0.1", 0), Claim("the Ingress (HTTP)", "", 0, "--http-port")])


def test_a_control_plane_alone_claims_its_own_port_on_loopback() -> None:
    assert [(claim.address, claim.port) for claim in claims(ClusterRecord(nodes=0, port=7443))] == [("127.0.0.1", 7443)]


def test_control_plane_without_nodes_listens_externally_if_it_has_a_name() -> None:
    (claim,) = claims(ClusterRecord(nodes=0, tls_san=("cluster.example.com",)))
    assert claim.address == "0.0.0.0"


def test_disabled_parts_claim_nothing() -> None:
    def ports(**values: object) -> set[int]:
        return {claim.port for claim in claims(ClusterRecord(**values))}  # type: ignore[arg-type]

    assert ports() == {6443, 10250, 80, 443}
    assert ports(disable=("ingress",)) == {6443, 10250}


def test_port_is_claimed_in_each_ip_family() -> None:
    flag = "--service-cluster-ip-range=10.96.0.0/16,fd00:96::/108"
    addresses = {(claim.port, claim.address) for claim in claims(ClusterRecord(apiserver=(flag,)))}
    assert {(port, address) for port in (80, 443, 6443) for address in ("0.0.0.0", "::")} <= addresses


def test_a_port_that_is_taken_in_one_family_is_rejected() -> None:
    with socket.socket(socket.AF_INET6) as holder:
        holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        holder.bind(("::1", 0))
        holder.listen()
        port = holder.getsockname()[1]
        wanted = [Claim("the Ingress (HTTP)", address, port, "--http-port") for address in ("127.0.0.1", "::")]
        reject_taken_ports(wanted[:1])
        with pytest.raises(CommandError, match=f"port {port} of the Ingress"):
            reject_taken_ports(wanted)
