"""Which CAs this server's etcd member trusts.

A member reads them only when it starts. A new CA needs no restart, because the previous one cross-signs it; a member
restarts when a CA was removed, which it would otherwise still trust.
"""

import re

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd.cluster import cluster_at
from kajitori.cluster.etcd.member import known_members
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.storage.etcd_cluster import Member

CHECK_INTERVAL_S = 3.0
OWN_LIMIT_S, RESPONSE_LOOK_S = 90.0, 0.5
_CERTIFICATE = re.compile(rb"-----BEGIN .*?-----END [^\n]*", re.DOTALL)


def note_trusted(layout: Layout) -> None:
    """Called before each start of the member."""
    replace_file(layout.etcd.trusted, (layout.pki / "etcd" / "ca.crt").read_bytes())


def _trusts_removed_ca(layout: Layout) -> bool:
    """Whether the member trusts a CA that was removed."""
    files = layout.etcd.trusted, layout.pki / "etcd" / "ca.crt"
    trusted, present = (set(_CERTIFICATE.findall(path.read_bytes())) for path in files)
    return not trusted <= present


async def wait_for_removed_ca(layout: Layout, clock: Clock) -> None:
    while not _trusts_removed_ca(layout):
        await clock.sleep(CHECK_INTERVAL_S)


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
