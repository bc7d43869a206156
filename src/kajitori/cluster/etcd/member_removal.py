"""A server's etcd member leaves the cluster before its machine does, so that the others do not wait for it."""

import asyncio

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import known_members, member_address, member_name, peer_url
from kajitori.cluster.etcd.membership import MemberNameConflict, remove_member
from kajitori.kit.clock import SystemClock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError


def leave(layout: Layout, record: ClusterRecord, *, force: bool) -> None:
    """Remove this server's own member, unless it is the only one. Raises CommandError when the others would lose the
    quorum."""
    own_url = peer_url(member_address(record))
    if len(known_members(layout)) > 1 and forget(layout, record, member_name(record), own_url, force=force):
        for name in () if record.role.has_joined else record.node_names:
            progress(f"the node {name} remains in the cluster until you run `kajitori node remove {name}` on a server")


def forget(layout: Layout, record: ClusterRecord, name: str, own_url: str = "", *, force: bool) -> bool:
    """Remove the member of the server `name`; with `own_url` only if it is at that address. Returns whether there was
    one. Raises CommandError when the others could not continue."""
    if not record.runs_etcd:
        return False
    try:
        removed = asyncio.run(remove_member(layout, SystemClock(), name, own_url, force=force))
    except MemberNameConflict as error:
        progress(
            f"{error}, so it was not removed: if that server is lost, run `kajitori node remove {name}` on a server"
        )
        return False
    except CommandError as error:
        if not force:
            raise CommandError(f"cannot remove the server {name}: {error}; --force removes it anyway") from error
        progress(f"{name} is still an etcd member: {error}")
        return False
    if removed:
        progress(f"{name} is no longer a server")
    return removed
