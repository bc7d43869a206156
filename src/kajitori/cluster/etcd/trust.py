"""Which CAs this server's etcd member trusts.

A member reads them only when it starts. A new CA needs no restart, because the previous one cross-signs it; a member
restarts when a CA was removed, which it would otherwise still trust.
"""

import re

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.cluster import cluster_at
from kajitori.cluster.etcd.member import known_members, member_name
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.storage.etcd_cluster import Member

CHECK_INTERVAL_S = 3.0
OTHERS_LIMIT_S, OWN_LIMIT_S, RESPONSE_LOOK_S = 30.0, 90.0, 0.5
_CERTIFICATE = re.compile(rb"-----BEGIN .*?-----END [^\n]*", re.DOTALL)


def note_trusted(layout: Layout) -> None:
    """Called before each start of the member."""
    replace_file(layout.etcd.trusted, (layout.pki / "etcd" / "ca.crt").read_bytes())


def _trusts_removed_ca(layout: Layout) -> bool:
    """Whether the member trusts a CA that was removed."""
    files = layout.etcd.trusted, layout.pki / "etcd" / "ca.crt"
    trusted, present = (set(_CERTIFICATE.findall(path.read_bytes())) for path in files)
    return not trusted <= present


async def turn_to_restart(layout: Layout, record: ClusterRecord, clock: Clock) -> None:
    """Return when the member has to start again for its CAs, and the others continue without it. One that is down
    for long does not hold it up."""
    while not _trusts_removed_ca(layout):
        await clock.sleep(CHECK_INTERVAL_S)
    until_s = clock.monotonic() + OTHERS_LIMIT_S
    while clock.monotonic() < until_s and not await _others_are_well(layout, record, clock):
        await clock.sleep(RESPONSE_LOOK_S)


async def _others_are_well(layout: Layout, record: ClusterRecord, clock: Clock) -> bool:
    try:
        async with cluster_at(layout, clock, known_members(layout)) as cluster:
            others = [member for member in await cluster.members() if member.name != member_name(record)]
            return not any(status.fault for status in await cluster.statuses(others))
    except CommandError:
        return False


async def until_trusted(layout: Layout, clock: Clock) -> None:
    """Return when the member trusts the present CAs alone, and serves. Raises CommandError."""
    own, until_s = known_members(layout)[0], clock.monotonic() + OWN_LIMIT_S
    while clock.monotonic() < until_s:
        if not _trusts_removed_ca(layout):
            async with cluster_at(layout, clock, [own]) as cluster:
                if not (await cluster.status(Member(0, own, (), (own,)))).fault:
                    return
        await clock.sleep(RESPONSE_LOOK_S)
    raise CommandError(f"etcd has not restarted with the new CAs: see {layout.log('etcd')}")
