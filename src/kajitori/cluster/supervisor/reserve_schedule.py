"""Keeps the datastore's reserve of disk space filled."""

import asyncio
import logging

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.store_reserve import fill_reserve, needs_reserve
from kajitori.kit.clock import Clock

logger = logging.getLogger(__name__)

CHECK_INTERVAL_S = 30.0


async def keep_reserve(layout: Layout, record: ClusterRecord, clock: Clock) -> None:
    """Runs until cancelled, if this machine needs a reserve."""
    if not needs_reserve(record):
        return
    while True:
        try:
            await asyncio.to_thread(fill_reserve, layout, record)
        except OSError as error:
            logger.warning("cannot reserve disk space for the datastore: %s", error)
        await clock.sleep(CHECK_INTERVAL_S)
