"""`kajitori join` makes this machine a node of a cluster that runs elsewhere, or starts it again.

Nothing is written before the cluster has signed the node's certificates, so a rejected join leaves no trace.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.errors import StatusError
from kajitori.apiserver.authn.pki import Pair
from kajitori.apiserver.authn.pki_files import read_pair
from kajitori.app.commands.joining.admission import introduce
from kajitori.app.commands.joining.cluster_contact import (
    key_hashes,
)
from kajitori.app.commands.options import JoinOptions, UpOptions
from kajitori.app.commands.start import start
from kajitori.app.commands.up import up
from kajitori.app.commands.volume_place import place_volumes
from kajitori.app.settings.secure_defaults import confined
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.cluster.certificates.machine_identity import Identity, write_identity
from kajitori.cluster.certificates.node_certificates import CLIENT, SERVING, Purpose, signed_pair
from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.backups import claim_new_directory
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.migration.files import migrate
from kajitori.cluster.datadir.record import ClusterRecord, read_record, write_record
from kajitori.cluster.datadir.volume_disk import with_linked_disk
from kajitori.cluster.sandbox.registry import is_named
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.errors import CommandError
from kajitori.kit.files import reset_umask
from kajitori.kit.system.users import is_root


def join(options: JoinOptions) -> None:
    layout = Layout(options.data_dir)
    if not is_root() or is_named(layout.root) or layout.sandbox.root.is_dir():
        raise CommandError(
            "a named or rootless cluster cannot join another, because other machines cannot reach its network: run "
            "this as root, without KAJITORI_NAME"
        )
    reset_umask()
    before = read_record(layout)
    if not options.server:
        _start_again(layout, before, options)
        return
    _reject_other_cluster(layout, before, options)
    if before is not None and not is_running(layout):
        migrate(layout, before)
    if options.control_plane:
        from kajitori.app.commands.joining.server_join import join_as_server

        join_as_server(layout, before, options)
        return
    clock = SystemClock()

    async def ask_identity(client: HttpClient, ca: bytes, record: ClusterRecord) -> Identity:
        earlier = read_pair(layout.pki / "identities" / record.joined_as)
        return await node_identity(client, options.server, ca, record, clock, earlier)

    record, servers, identity = asyncio.run(introduce(layout, before, options, clock, ask_identity))
    data_dir.make(layout, with_runtime=True)
    try:
        write_record(layout, with_linked_disk(layout, record))
        record = confined(layout, record)
        write_identity(layout, record, replace(identity, servers=servers))
        claim_new_directory(layout, before, record)
        record = place_volumes(layout, before, record)
        write_record(layout, record)
        layout.logs.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandError(about_file(error, layout.root)) from error
    start(layout, record, detach=options.detach, wait=options.wait)


def _start_again(layout: Layout, before: ClusterRecord | None, options: JoinOptions) -> None:
    if before is None or not before.role.has_joined:
        raise CommandError(
            "this machine has not joined a cluster: run the join command that `kajitori token create` prints on a "
            "server"
        )
    up(UpOptions(data_dir=layout.root, given=options.given, detach=options.detach, wait=options.wait))


def _reject_other_cluster(layout: Layout, before: ClusterRecord | None, options: JoinOptions) -> None:
    if before is None:
        data_dir.reject_foreign(layout)
        return
    remove = f"`kajitori down --purge --keep-volumes --data-dir {layout.root}` removes it, except for its volumes"
    ca = layout.pki / "ca.crt"
    is_known = ca.exists() and options.ca in key_hashes(ca.read_bytes())
    if not before.role.has_joined:
        if is_known:
            raise CommandError("this machine created that cluster: run the join command on the new machine")
        raise CommandError(f"{layout.root} already contains a cluster: {remove}")
    if before.role.is_server and not options.control_plane:
        raise CommandError(f"this machine is a server of its cluster: start it with `kajitori up`; {remove}")
    if ca.exists() and not is_known:
        raise CommandError(f"this machine is the node {before.joined_as} of another cluster: {remove}")


async def node_identity(
    client: Client, server: str, ca: bytes, record: ClusterRecord, clock: Clock, earlier: Pair | None = None
) -> Identity:
    """Both certificates of the node. `client` may ask for a node's first certificate. A machine that joins again proves
    with its `earlier` certificate that it is this node, whose name no token gets."""
    name, pair = record.joined_as, None

    async def signed_as(identity: Pair, purpose: Purpose, names: Sequence[str] = ()) -> Pair:
        access = ClusterAccess(
            server=f"https://{server}",
            certificate_authority=ca,
            client_certificate=identity.certificate,
            client_key=identity.key,
        )
        itself = DirectClient(access, clock)
        try:
            return await signed_pair(itself, name, purpose, clock, names)
        finally:
            await itself.close()

    if earlier is not None:
        with suppress(StatusError, Disconnected, OSError, ValueError):  # It has expired, is damaged or of a former CA.
            pair = await signed_as(earlier, CLIENT)
    pair = pair or await signed_pair(client, name, CLIENT, clock)
    return Identity(ca, pair, await signed_as(pair, SERVING, (name, *record.node_addresses(name))), (server,))
