"""Gives etcd a part of the datastore's reserve before it starts. It exits when it finds the disk full."""

import asyncio
import logging
import shutil
from contextlib import suppress

from kajitori.cluster.datadir.data_dir import DISK_FREE_MIN
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.clock import Clock, within
from kajitori.kit.disk_reserve import PIECE_BYTES, DiskReserve

logger = logging.getLogger("kajitori.etcd")

SEGMENT_BYTES = 64_000_000
"""etcd allocates the next segment of its write-ahead log in advance, at each start."""
GROWTH_BYTES = 8 << 20
"""What etcd's database may grow by until it exits again."""
PROBE_S, PAUSE_S = 2.0, 13.0


async def make_room(layout: Layout, reserve: DiskReserve, clock: Clock, stopping: asyncio.Event) -> None:
    """On a full disk, release what etcd needs to start and to write. Raises OSError.

    A pod that still writes would take it all before etcd has started. So single pieces are released until one stays
    free, which happens when the kubelet has evicted that pod, or until no piece can be spared.
    """
    while shutil.disk_usage(layout.root).free < DISK_FREE_MIN and reserve.held_bytes() and not stopping.is_set():
        needed_bytes = _count_needed_bytes(layout)
        if reserve.held_bytes() <= needed_bytes or await _piece_stays_free(layout, reserve, clock):
            logger.warning("the disk is full; starting on reserved space: delete the pod and the claim that filled it")
            reserve.release(needed_bytes)
            return
        logger.warning("the disk is full, and a process still writes to it; waiting for its eviction")
        with suppress(TimeoutError):
            await within(clock, PAUSE_S, stopping.wait())


def _count_needed_bytes(layout: Layout) -> int:
    # etcd reuses this file of a run that has failed.
    segment = layout.etcd.data / "member" / "wal" / "0.tmp"
    allocated_bytes = segment.stat().st_size if segment.exists() else 0
    return GROWTH_BYTES + max(SEGMENT_BYTES - allocated_bytes, 0)


async def _piece_stays_free(layout: Layout, reserve: DiskReserve, clock: Clock) -> bool:
    # Unlike the free space, the used space also counts the blocks that a file system keeps for root.
    used_bytes = shutil.disk_usage(layout.root).used
    reserve.release()
    await clock.sleep(PROBE_S)
    return shutil.disk_usage(layout.root).used <= used_bytes - PIECE_BYTES // 2
