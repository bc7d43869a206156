"""`kajitori join` makes this machine a node of a cluster that runs elsewhere, or starts it again.

Nothing is written before the cluster has signed the node's certificates, so a refused join leaves no trace. Each step
is a function of its own, because a machine that joins as a server takes the same ones.
"""

import asyncio
import re
import socket
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeVar

import click

from kajitori.api.core import NODE
from kajitori.api.errors import NotFound, StatusError
from kajitori.api.machines import OF_FIRST_MACHINE
from kajitori.api.meta import condition_is
from kajitori.apiserver.authn.pki import Pair
from kajitori.apiserver.authn.pki_files import read_pair
from kajitori.app.certificates.machine_identity import Identity, write_identity
from kajitori.app.certificates.node_certificates import CLIENT, SERVING, NodeIsAlive, Purpose, signed_pair
from kajitori.app.commands.joining.cluster_contact import (
    ClusterFacts,
    bootstrap_client,
    key_hashes,
    read_facts,
    trusted_authority,
)
from kajitori.app.commands.up import refuse_what_cannot_work, start
from kajitori.app.settings.secure_defaults import confined
from kajitori.app.state import data_dir
from kajitori.app.state.addresses import own_address, second_address
from kajitori.app.state.cluster_network import cluster_network
from kajitori.app.state.failure import about_file
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ClusterRecord, read_record, write_record
from kajitori.app.wiring.version_skew import refuse_older_server
from kajitori.cli.interface import CommandError, JoinOptions, UpOptions
from kajitori.client.http import HttpClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.clock import Clock, SystemClock

T = TypeVar("T")
DEATH_LIMIT_S, DEATH_LOOK_S = 90.0, 5.0
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


def join(options: JoinOptions) -> None:
    layout = Layout(options.data_dir)
    before = read_record(layout)
    if not options.server:
        _start_again(layout, before, options)
        return
    _refuse_other_cluster(layout, before, options)
    if options.control_plane:
        from kajitori.app.commands.joining.server_join import join_as_server

        join_as_server(layout, before, options)
        return
    clock = SystemClock()

    async def ask_identity(client: HttpClient, authority: bytes, record: ClusterRecord) -> Identity:
        earlier = read_pair(layout.pki / "identities" / record.joined_as)
        return await node_identity(client, options.server, authority, record, clock, earlier)

    record, identity = asyncio.run(introduce(layout, before, options, clock, ask_identity))
    data_dir.make(layout, with_runtime=True)
    try:
        write_record(layout, record)
        record = confined(layout, record)
        write_identity(layout, record, identity)
        write_record(layout, record)
        layout.logs.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandError(about_file(error, layout.root)) from error
    start(layout, record, detach=options.detach, wait=options.wait)


def _start_again(layout: Layout, before: ClusterRecord | None, options: JoinOptions) -> None:
    if before is None or not before.joined_as:
        raise CommandError(
            "join which cluster? Run `kajitori token` on one of its servers, and here the line that it prints"
        )
    from kajitori.app.commands.up import up

    up(
        UpOptions(
            data_dir=layout.root,
            detach=options.detach,
            wait=options.wait,
            http_port=options.http_port,
            https_port=options.https_port,
            kubelet_config=options.kubelet_config,
            disable=options.disable,
        )
    )


def _refuse_other_cluster(layout: Layout, before: ClusterRecord | None, options: JoinOptions) -> None:
    if before is None:
        data_dir.refuse_foreign(layout)
        return
    remove = f"`kajitori down --purge --keep-volumes --data-dir {layout.root}` removes it, except for its volumes"
    authority = layout.pki / "ca.crt"
    is_known = authority.exists() and options.ca in key_hashes(authority.read_bytes())
    if not before.joined_as:
        if is_known:
            raise CommandError(
                "this machine began the cluster of this line: run the line on the machine that is to join"
            )
        raise CommandError(f"{layout.root} has a cluster of its own: {remove}")
    if before.control_plane and not options.control_plane:
        raise CommandError(f"this machine is a server of its cluster: start it with `kajitori up`; {remove}")
    if authority.exists() and not is_known:
        raise CommandError(f"this machine is the node {before.joined_as} of another cluster: {remove}")


async def introduce(
    layout: Layout,
    before: ClusterRecord | None,
    options: JoinOptions,
    clock: Clock,
    ask: Callable[[HttpClient, bytes, ClusterRecord], Awaitable[T]],
) -> tuple[ClusterRecord, T]:
    """The record of a machine that fits the cluster, and the answer of `ask`, which is called with a client that has a
    token, the cluster's authority, and this record. Raises CommandError."""
    name = node_name(options.name or (before.joined_as if before else ""))
    authority = await trusted_authority(options.server, options.ca, clock)
    client = bootstrap_client(options.server, authority, options.token, clock)
    try:
        facts = await read_facts(client, options.server)
        await refuse_older_server(client, options.server)
        address = own_address(options.server, facts.family)
        record = joined_record(before or ClusterRecord(), facts, name, address, options)
        record = replace(record, second_machine_ip=second_address(record))
        await asyncio.to_thread(refuse_what_cannot_work, layout, record)
        await refuse_clashing_networks(record)
        await refuse_taken_name(client, name)
        return record, await ask(client, authority, record)
    except (StatusError, Disconnected) as error:
        raise CommandError(
            f"{options.server} did not let this machine join ({error}): run the line again, or look there with "
            "`kajitori status`"
        ) from error
    finally:
        await client.close()


def node_name(wanted: str) -> str:
    """The given name, or this machine's host name in the form that a Node needs. Raises CommandError."""
    name = wanted or re.sub(r"[^a-z0-9-]+", "-", socket.gethostname().partition(".")[0].lower()).strip("-")[:63]
    if not _NAME.fullmatch(name):
        raise CommandError(f"--name {name}: must consist of at most 63 lower-case letters, digits and `-` between them")
    if OF_FIRST_MACHINE.fullmatch(name):
        raise CommandError(
            f"{name} is a name that the first machine gives to nodes of its own: choose another with --name"
        )
    if name == "localhost":
        raise CommandError("this machine's name is localhost, like every other's: choose one with --name")
    return name


def joined_record(
    before: ClusterRecord, facts: ClusterFacts, name: str, address: str, options: JoinOptions
) -> ClusterRecord:
    """The record of a joined machine: its own settings, and the cluster's ranges."""
    given = {
        field: value
        for field in ("http_port", "https_port", "tunnel", "kubelet_config")
        if (value := getattr(options, field)) is not None
    }
    if options.disable is not None:
        given["disable"] = tuple(sorted(options.disable))
    return replace(
        before,
        joined_as=name,
        machine_ip=address,
        control_plane=False,
        nodes=1,
        port=facts.port,
        node_network=facts.node_network,
        controllers=(f"--cluster-cidr={facts.pod_cidr}",),
        apiserver=(f"--service-cluster-ip-range={facts.service_cidr}",),
        **given,
    )


async def refuse_clashing_networks(record: ClusterRecord) -> None:
    """Raises CommandError when this machine has a network of its own with addresses of the cluster."""
    from kajitori.network.podnet.host import find_clash, find_hidden, read_links

    links, network = await read_links(), cluster_network(record)
    if clash := find_clash(links, network) or find_hidden(links, network):
        raise CommandError(clash)


@dataclass(frozen=True, slots=True)
class Machine:
    """The ids of a machine. Its clones have the same installation's id, but another boot."""

    machine_id: str
    boot_id: str


def this_machine() -> Machine:
    from kajitori.kubelet.node.machine import read_machine

    found = read_machine(Path("/"))
    return Machine(found.machine_id, found.boot_id)


async def refuse_taken_name(client: Client, name: str) -> None:
    """Raises CommandError when another machine that is alive has this name."""
    try:
        node = await client.get(NODE, name)
    except NotFound:
        return
    info = (node.get("status") or {}).get("nodeInfo") or {}
    there = Machine(info.get("machineID", ""), info.get("bootID", ""))
    if condition_is(node, "Ready") and there != this_machine():
        raise CommandError(
            f"another machine is the node {name} and is alive: choose another name with --name; if it is this machine "
            f"before a restart, remove it first with `kajitori node remove {name}` on a server"
        )


async def node_identity(
    client: Client, server: str, authority: bytes, record: ClusterRecord, clock: Clock, earlier: Pair | None = None
) -> Identity:
    """Both certificates of the node. `client` may ask for a node's first certificate. A machine that joins again proves
    with its `earlier` certificate that it is this node, which may still count as alive."""
    name, pair = record.joined_as, None

    async def signed_as(identity: Pair, purpose: Purpose, names: Sequence[str] = ()) -> Pair:
        access = ClusterAccess(
            server=f"https://{server}",
            certificate_authority=authority,
            client_certificate=identity.certificate,
            client_key=identity.key,
        )
        itself = HttpClient(access, clock)
        try:
            return await signed_pair(itself, name, purpose, clock, names)
        finally:
            await itself.close()

    if earlier is not None:
        with suppress(StatusError, Disconnected, OSError, ValueError):  # It has expired, is damaged or of a former CA.
            pair = await signed_as(earlier, CLIENT)
    pair = pair or await first_certificate(client, name, clock)
    return Identity(authority, pair, await signed_as(pair, SERVING, (name, *record.node_addresses(name))), (server,))


async def first_certificate(client: Client, name: str, clock: Clock) -> Pair:
    """A node that has just stopped counts as alive for about a minute, which this waits for. Raises CommandError."""
    for attempt in range(round(DEATH_LIMIT_S / DEATH_LOOK_S)):
        with suppress(NodeIsAlive):
            return await signed_pair(client, name, CLIENT, clock)
        if not attempt:
            click.echo(f"waiting up to {DEATH_LIMIT_S:.0f} s until the cluster sees that {name} has stopped", err=True)
        await clock.sleep(DEATH_LOOK_S)
    return await signed_pair(client, name, CLIENT, clock)
