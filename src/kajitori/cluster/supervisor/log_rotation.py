"""Rotates the files that receive the direct output of processes, such as containerd's. They cannot reopen them."""

import asyncio
import logging
from contextlib import suppress

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.log import rotate_in_place

logger = logging.getLogger(__name__)

CHECK_INTERVAL_S = 30.0


def rotate_outputs(layout: Layout) -> None:
    files = [*layout.logs.glob("*.err"), layout.sandbox.log]
    for directory in layout.root.glob("nodes/*/"):
        node = layout.node(directory.name)
        files += [node.containerd_log, node.envoy_log]
    for file in files:
        try:
            with suppress(FileNotFoundError, NotADirectoryError):
                rotate_in_place(file)
        except OSError as error:
            logger.warning("cannot rotate %s: %s", file, error)


async def keep_outputs_small(layout: Layout) -> None:
    """Runs until cancelled."""
    while True:
        rotate_outputs(layout)
        await asyncio.sleep(CHECK_INTERVAL_S)
