"""Which stopped component keeps a machine's API server from responding."""

import asyncio

from kajitori.cluster.datadir.etcd_members import other_members
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.stopped import Stoppable
from kajitori.kit.clock import Clock, SystemClock


async def find_stopped_api(layout: Layout, clock: Clock) -> str:
    """Return the first stopped component without which this machine's API server cannot respond; empty if none is.

    The API server does not need its own etcd member while those of the other servers have a quorum.
    """
    if Stoppable("etcd", "etcd").is_stopped(layout):
        from kajitori.cluster.etcd.cluster import has_quorum  # slow to import

        others = other_members(layout)
        if not others or not await has_quorum(layout, clock, others):
            return "etcd"
    return "apiserver" if Stoppable("apiserver", "apiserver").is_stopped(layout) else ""


def stopped_api(layout: Layout) -> str:
    """`find_stopped_api` for a command that has no event loop."""
    return asyncio.run(find_stopped_api(layout, SystemClock()))
