"""Changes to etcd's membership: a server's member joins as a learner, leaves, is replaced, or forces a new cluster."""

import asyncio
import shutil
from collections.abc import Sequence
from urllib.parse import urlsplit

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.lost_state import mark_revision
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.cluster import cluster_at, other_members
from kajitori.cluster.etcd.member import (
    known_members,
    member_address,
    member_name,
    peer_url,
    remember_members,
    write_initial_cluster,
)
from kajitori.cluster.etcd.temporary_member import brief_member
from kajitori.cluster.etcd.versions import installed_version, reject_incompatible
from kajitori.kit.clock import Clock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.storage.etcd_cluster import EtcdCluster, Member, MemberStatus
from kajitori.storage.interface import FIRST, OutcomeUnknown, StorageError

LEARNER_LIMIT_S, LOOK_S = 120.0, 0.5


async def take_part(layout: Layout, record: ClusterRecord, clock: Clock, others: Sequence[str]) -> None:
    """Enter this server's member, which has no data yet, into the cluster that has its others at these client
    addresses. Its etcd may then start. Raises CommandError."""
    name, own_url = member_name(record), peer_url(member_address(record))
    async with cluster_at(layout, clock, others) as cluster:
        present = await cluster.members()
        versions = [status.version for status in await cluster.statuses(present)]
        reject_incompatible(await asyncio.to_thread(installed_version), versions)
        for member in present:
            if member.name == name or own_url in member.peer_urls:
                await _remove_dead(cluster, member)
        added = await _add_learner(cluster, own_url, clock)
        members = {
            name if member.id == added.id else member.name or f"{member.id:x}": member.peer_urls[0]
            for member in await cluster.members()
        }
    shutil.rmtree(layout.etcd.data, ignore_errors=True)
    layout.etcd.restored.unlink(missing_ok=True)
    mark_revision(layout, FIRST)  # the others may have continued from an earlier revision
    write_initial_cluster(layout, members, joins=True)
    # A learner serves no requests yet, so this server begins with the others.
    remember_members(layout, others)


async def _remove_dead(cluster: EtcdCluster, member: Member) -> None:
    """The member of this server from before, of which only the entry is left."""
    if (await cluster.status(member)).responds:
        place = urlsplit(member.peer_urls[0]).hostname
        raise CommandError(
            f"the cluster already has a server {member.name}, which is running at {place}: choose another name with "
            f"--name, or remove that one with `kajitori node remove {member.name}`"
        )
    await cluster.remove(member)


async def _remove_unborn(cluster: EtcdCluster) -> bool:
    """Remove learners that never started, because their machines failed while they joined. Returns whether there were
    any."""
    unborn = [member for member in await cluster.members() if member.is_unborn]
    for member in unborn:
        await cluster.remove(member)
    return bool(unborn)


async def _add_learner(cluster: EtcdCluster, own_url: str, clock: Clock) -> Member:
    until_s, is_reported, timed_out = clock.monotonic() + LEARNER_LIMIT_S, False, False
    while True:
        try:
            # A request that timed out may have taken effect.
            known = await cluster.members() if timed_out else ()
            return next((one for one in known if own_url in one.peer_urls), None) or await cluster.add_learner(own_url)
        except StorageError as error:
            # One member learns at a time; and a member that was just added makes the others wait for it.
            timed_out |= isinstance(error, OutcomeUnknown)
            if not isinstance(error, OutcomeUnknown) and not any(
                word in str(error) for word in ("learner", "unhealthy")
            ):
                raise
            if not is_reported:
                progress("waiting until etcd accepts another member: all current members must be running")
                is_reported = True
            if clock.monotonic() > until_s:
                if not await _remove_unborn(cluster):
                    raise
                until_s = clock.monotonic() + LEARNER_LIMIT_S
        await clock.sleep(LOOK_S)


class MemberNameConflict(CommandError):
    """The cluster's member of this name is another machine's."""


def leaving_member(members: Sequence[Member], name: str, own_url: str) -> Member | None:
    """The member of the server `name`. With `own_url` it must be at that address, and may not have started yet. Raises
    MemberNameConflict."""
    found = next((member for member in members if member.name == name), None)
    if not own_url:
        return found
    own = next((member for member in members if member.name in (name, "") and own_url in member.peer_urls), None)
    if own is None and found is not None:
        raise MemberNameConflict(
            f"the etcd member {name} is at {urlsplit(found.peer_urls[0]).hostname}, not on this machine"
        )
    return own


async def remove_member(layout: Layout, clock: Clock, name: str, own_url: str = "", *, force: bool = False) -> bool:
    """Remove the member that `leaving_member` finds. Returns whether there was one. Raises CommandError when the others
    could not continue."""
    async with cluster_at(layout, clock, known_members(layout)) as cluster:
        members = await cluster.members()
        leaving = leaving_member(members, name, own_url)
        if leaving is None or len(members) == 1:
            return False
        voters = [member for member in members if member.id != leaving.id and not member.is_learner]
        statuses = await cluster.statuses(voters)
        alive = sum(not status.fault for status in statuses)
        if alive <= len(voters) // 2 and not force:
            silent = ", ".join(member.name for member, status in zip(voters, statuses, strict=True) if status.fault)
            raise CommandError(
                f"without {name} etcd would lose quorum, because {silent} {'do' if ',' in silent else 'does'} not "
                "respond: start those servers, or remove them first with `kajitori node remove`"
            )
        await cluster.remove(leaving)
        return True


async def replace_member(layout: Layout, record: ClusterRecord, clock: Clock, others: Sequence[str] = ()) -> None:
    """Replace this server's member, whose data is lost, old or damaged, by one that learns everything from the members
    at these client addresses, or from the known ones. The cluster must be stopped on this machine."""
    others = others or known_members(layout)[1:]
    if not others:
        raise CommandError(
            "this server knows no other etcd member: name one with `kajitori store rejoin ADDRESS`, or restore a "
            "backup with `kajitori restore`"
        )
    if not (serving := await _serving(layout, clock, others)):
        raise CommandError(
            f"no etcd with a quorum responds at {', '.join(others)}: start the servers that are down, or name a new "
            "address with `kajitori store rejoin ADDRESS`; if quorum is permanently lost, run `kajitori down`, "
            "`kajitori store force-new-cluster` and `kajitori up` on the one with the newest data, then retry"
        )
    await take_part(layout, record, clock, serving)


async def _statuses(layout: Layout, clock: Clock, others: Sequence[str]) -> dict[str, MemberStatus]:
    if not others:
        return {}
    async with cluster_at(layout, clock, others) as cluster:
        statuses = await cluster.statuses([Member(0, address, (), (address,)) for address in others])
    return dict(zip(others, statuses, strict=True))


async def _serving(layout: Layout, clock: Clock, others: Sequence[str]) -> list[str]:
    """The members at these client addresses that have a leader, and so take writes."""
    return [address for address, status in (await _statuses(layout, clock, others)).items() if not status.fault]


async def running_members(layout: Layout, clock: Clock) -> list[str]:
    """The client addresses of the other servers' members that run, with or without a quorum."""
    statuses = await _statuses(layout, clock, other_members(layout))
    return [address for address, status in statuses.items() if status.responds]


async def go_on_alone(layout: Layout, record: ClusterRecord, clock: Clock) -> int:
    """Make this server's member the only one, with the data that it has. Returns the store's revision."""
    if not layout.etcd.has_data:
        raise CommandError(f"{layout.etcd.data} has no data: restore a backup, or run this on another server")
    if serving := await _serving(layout, clock, known_members(layout)[1:]):
        raise CommandError(
            f"the cluster still has a quorum ({', '.join(serving)}), and this would create a second cluster: rejoin "
            "it with `kajitori store rejoin`"
        )
    async with brief_member(layout, record, clock, ("--force-new-cluster",)) as store:
        revision = await store.revision()
    mark_revision(layout, revision)
    layout.etcd.members.unlink(missing_ok=True)
    return revision
