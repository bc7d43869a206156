"""Decides when this server's etcd member must start again: for a removed CA, or for an upgrade of etcd."""

import asyncio
import logging

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.cluster import cluster_at
from kajitori.cluster.etcd.member import known_members, member_name
from kajitori.cluster.etcd.trust import RESPONSE_LOOK_S, wait_for_removed_ca
from kajitori.cluster.etcd.versions import can_follow, installed_version
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.upgrades import wait_for_upgrade

logger = logging.getLogger("kajitori.etcd")

OTHERS_LIMIT_S = 30.0


async def turn_to_restart(layout: Layout, record: ClusterRecord, clock: Clock) -> str:
    """Return the reason when the member has to start again, and the others continue without it. One that is down for
    long does not hold it up."""
    removal = asyncio.ensure_future(wait_for_removed_ca(layout, clock))
    upgrade = asyncio.ensure_future(_wait_for_usable_upgrade(clock))
    try:
        done, _ = await asyncio.wait({removal, upgrade}, return_when=asyncio.FIRST_COMPLETED)
    finally:
        removal.cancel()
        upgrade.cancel()

    until_s = clock.monotonic() + OTHERS_LIMIT_S
    while clock.monotonic() < until_s and not await _others_are_well(layout, record, clock):
        await clock.sleep(RESPONSE_LOOK_S)
    return "a CA that it trusted was removed" if removal in done else "another version was installed"


async def _wait_for_usable_upgrade(clock: Clock) -> None:
    running = await asyncio.to_thread(installed_version)
    while True:
        await wait_for_upgrade("etcd", clock)
        installed = await asyncio.to_thread(installed_version)
        if can_follow(installed, running):
            return
        logger.warning(
            "the running etcd (%s) is kept, because the installed one (%s) cannot take over its data: before the next "
            "restart, install the same minor version or the next one",
            running,
            installed or "of unknown version",
        )


async def _others_are_well(layout: Layout, record: ClusterRecord, clock: Clock) -> bool:
    try:
        async with cluster_at(layout, clock, known_members(layout)) as cluster:
            others = [member for member in await cluster.members() if member.name != member_name(record)]
            return not any(status.fault for status in await cluster.statuses(others))
    except CommandError:
        return False
