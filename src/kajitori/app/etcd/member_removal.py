"""A server's etcd member leaves the cluster before its machine does, so that the others do not wait for it."""

import asyncio

import click

from kajitori.app.etcd.member import known_members, member_address, member_name, peer_url
from kajitori.app.etcd.membership import Namesake, remove_member
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ETCD, ClusterRecord
from kajitori.cli.interface import CommandError
from kajitori.kit.clock import SystemClock


def leave(layout: Layout, record: ClusterRecord, *, force: bool) -> None:
    """Remove this server's own member, unless it is the only one. Raises CommandError when the others could not go
    on."""
    own_url = peer_url(member_address(record))
    if len(known_members(layout)) > 1 and forget(layout, record, member_name(record), own_url, force=force):
        for name in () if record.joined_as else record.node_names:
            click.echo(f"the cluster keeps the node {name} until `kajitori node remove {name}` on a server", err=True)


def forget(layout: Layout, record: ClusterRecord, name: str, own_url: str = "", *, force: bool) -> bool:
    """Remove the member of the server `name`; with `own_url` only if it is at that address. Returns whether there was
    one. Raises CommandError when the others could not go on."""
    if record.store != ETCD or not record.control_plane:
        return False
    try:
        removed = asyncio.run(remove_member(layout, SystemClock(), name, own_url, force=force))
    except Namesake as error:
        click.echo(f"{error}, and stays: should it be lost, run `kajitori node remove {name}` on a server", err=True)
        return False
    except CommandError as error:
        if not force:
            raise CommandError(f"{name} cannot leave the servers: {error}; --force removes it all the same") from error
        click.echo(f"{name} stays among the members of etcd: {error}", err=True)
        return False
    if removed:
        click.echo(f"{name} is no server any more", err=True)
    return removed
