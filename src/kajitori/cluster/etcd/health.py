"""The state of every server's etcd member, for `kajitori status`."""

import asyncio

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd.cluster import cluster_at
from kajitori.cluster.etcd.member import known_members
from kajitori.kit.clock import SystemClock, within
from kajitori.kit.errors import CommandError

TIMEOUT_S = 5.0
OK = "ok"
_MOVED = "; if most servers have new addresses, see `kajitori store --help`"


def read_members(layout: Layout) -> dict[str, str]:
    """For each member "ok", or what is wrong with it."""
    try:
        return asyncio.run(within(SystemClock(), TIMEOUT_S, _states(layout)))
    except CommandError as error:
        return {"etcd": f"{error}{_MOVED}"}
    except TimeoutError:
        return {"etcd": f"no response within {TIMEOUT_S:.0f} s: etcd needs a quorum{_MOVED}"}


async def _states(layout: Layout) -> dict[str, str]:
    async with cluster_at(layout, SystemClock(), known_members(layout)) as cluster:
        members = await cluster.members()
        statuses = await cluster.statuses(members)
        return {
            member.name or member.peer_urls[0]: status.fault or ("learning" if member.is_learner else OK)
            for member, status in zip(members, statuses, strict=True)
        }
