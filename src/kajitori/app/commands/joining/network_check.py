"""Checks both directions between a joining machine and a server, before anything is written. Raises CommandError."""

import socket
from collections.abc import Collection
from contextlib import ExitStack, suppress

import orjson

from kajitori.api.meta import Object
from kajitori.api.objects.machines import JOIN_CHECK
from kajitori.app.commands.joining.cluster_contact import bootstrap_client
from kajitori.app.commands.options import JoinOptions
from kajitori.cluster.datadir.addresses import address_of, outside_addresses, source_towards
from kajitori.cluster.datadir.node_ip import primary_family
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import CLIENT_PORT, PEER_PORT
from kajitori.cluster.host.component_ports import KUBELET_PORT
from kajitori.cluster.host.port_probe import accepts, has_firewall
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import Clock
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.network.layout import VXLAN_PORT

_MOVE_SERVER = (
    "on the server, run `kajitori restart --node-ip INTERFACE` with the interface that the machines share, and create "
    "a new join command"
)


def reject_own_address(server: str) -> None:
    """All Vagrant machines have the same address on their first interface."""
    if (host := address_of(server)[0]) in outside_addresses():
        raise CommandError(f"duplicate address: this machine also has the server's address {host}: {_MOVE_SERVER}")


async def check_network(record: ClusterRecord, options: JoinOptions, ca: bytes, clock: Clock) -> str:
    """Returns the server's own HOST:PORT; that of the join command may be a virtual IP or a load balancer."""
    server, family = options.server, primary_family(record).socket
    ports = [KUBELET_PORT, CLIENT_PORT, PEER_PORT] if options.control_plane else [KUBELET_PORT]
    with ExitStack() as listeners:
        for port in ports:
            with suppress(OSError):  # whatever has the port accepts the connection instead
                listeners.enter_context(socket.create_server((record.address, port), family=family))
        tunnel = listeners.enter_context(socket.socket(family, socket.SOCK_DGRAM))
        with suppress(OSError):
            tunnel.bind((record.address, VXLAN_PORT))
        report = await _ask(server, options, ca, clock)
        if report["address"] and (options.control_plane or not report["follows"]):
            server = with_port(report["address"], record.port)
        await _check_route(record, server, clock)
        if server != options.server:
            report = await _ask(server, options, ca, clock)
        reject_wrong_address(record, report)
        if not (report["hasFirewall"] or await has_firewall("input")):
            reject_closed_ports(record, report, ports if report["runsEtcd"] else [KUBELET_PORT])
            _check_tunnel(record, tunnel)
    if options.control_plane and report["runsEtcd"] and not await accepts(report["address"], CLIENT_PORT, clock):
        raise CommandError(
            f"closed port: this machine cannot connect to etcd at {report['address']}: allow TCP {CLIENT_PORT} and "
            f"{PEER_PORT} between the servers"
        )
    return server


async def _ask(server: str, options: JoinOptions, ca: bytes, clock: Clock) -> Object:
    client = bootstrap_client(server, ca, options.token, clock)
    try:
        code, _, body = await client.raw("GET", JOIN_CHECK)
    finally:
        await client.close()
    if code != 200:
        raise CommandError(f"{server} failed to check the network (status {code}): retry, or see its logs")
    report: Object = orjson.loads(body)
    return report


async def _check_route(record: ClusterRecord, server: str, clock: Clock) -> None:
    reject_own_address(server)
    if (source := source_towards(server, primary_family(record))) not in (record.address, ""):
        raise CommandError(
            f"different networks: this machine's address is {record.address}, but it reaches the server's address "
            f"{server} from {source}: {_MOVE_SERVER}; or join with --node-ip {source}"
        )
    if not await accepts(*address_of(server), clock):
        raise CommandError(f"this machine cannot connect to the server's address {server}: open it, or {_MOVE_SERVER}")


def reject_wrong_address(record: ClusterRecord, report: Object) -> None:
    if report["seen"] != record.address:
        raise CommandError(
            f"this machine is behind NAT: its address is {record.address}, but the server sees {report['seen']}, and "
            "could reach neither its pods nor its kubelet: connect the machines with WireGuard or Tailscale, and give "
            "each that interface, as in `--node-ip wg0`"
        )
    if others := [name for name in report["nodes"] if name != record.joined_as]:
        raise CommandError(
            f"duplicate address: the node {others[0]} is Ready at {record.address}: give this machine another address; "
            f"if it was that node, run `kajitori node remove {others[0]}` on a server"
        )


def reject_closed_ports(record: ClusterRecord, report: Object, ports: Collection[int]) -> None:
    if closed := ", ".join(str(port) for port in ports if port not in report["open"]):
        raise CommandError(
            f"closed port: the server cannot connect to this machine at {record.address}: allow TCP {closed} in the "
            "firewall or security group between them"
        )


def _check_tunnel(record: ClusterRecord, tunnel: socket.socket) -> None:
    """Only a warning: a datagram can be lost, and machines on one link need no tunnel."""
    if record.tunnel == "never" or tunnel.getsockname()[1] != VXLAN_PORT:
        return
    tunnel.setblocking(False)
    try:
        tunnel.recv(1)
    except OSError:
        warn(f"closed port: allow UDP {VXLAN_PORT} to {record.address}, which pods need across a router or a VPN")
