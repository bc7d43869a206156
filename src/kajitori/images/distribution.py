"""Copies images that were loaded from archives to nodes that are added later, because no registry has these images.

The first node has all of them, and cannot be removed. Images pulled from a registry are not copied, as the new node can
pull them too.
"""

import asyncio
import contextlib
import fcntl
import logging
import os
from collections.abc import Sequence
from pathlib import Path

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kit.durability import open_directory, sync_file_system
from kajitori.kubelet.images.loaded import CtrFailed, ctr, loaded
from kajitori.kubelet.runtime.ctr import ctr_command, own_platform

logger = logging.getLogger(__name__)

RESPONSE_LIMIT_S = 30.0
"""The time limit for a response; both nodes may just be starting."""
RETRY = Backoff(initial_s=0.1, max_s=1.0)
PIPE_BYTES = 1 << 20
"""The size of one piece that `ctr` sends to containerd. On a busy machine each wait for the other side takes long."""


async def take_over_images(source: Path, target: Path, directory: Path, clock: Clock) -> None:
    """Copy images loaded into the containerd at `source` that the one at `target` lacks, and flush its `directory`.
    Failures are logged."""
    try:
        wanted = loaded(*await within(clock, RESPONSE_LIMIT_S, _listed(source, clock)))
        present = set((await ctr(target, "images", "ls", "-q")).split())
        if missing := [name for name in wanted if name not in present]:
            with open_directory(directory) as disk:
                await _copy_each(source, target, missing)
                await asyncio.to_thread(sync_file_system, disk)
    except (CtrFailed, TimeoutError, OSError) as error:
        logger.warning("images that were loaded into the other nodes are missing here: %s; load them again", error)


async def _listed(socket: Path, clock: Clock) -> tuple[str, str]:
    failures = 0
    while True:
        try:
            return await ctr(socket, "images", "ls"), await ctr(socket, "content", "ls")
        except CtrFailed:
            failures += 1
            await clock.sleep(RETRY.delay_s(failures))


async def _copy_each(source: Path, target: Path, names: Sequence[str]) -> None:
    """One archive has shared layers only once. If it fails, an image that cannot be copied must not stop the others."""
    try:
        await _copy(source, target, names)
        logger.info("copied from the first node: %s", ", ".join(names))
    except CtrFailed as error:
        if len(names) == 1:
            logger.warning("%s could not be copied from the first node: %s; load it again", names[0], error)
            return
        await _copy_each(source, target, names[: len(names) // 2])
        await _copy_each(source, target, names[len(names) // 2 :])


async def _copy(source: Path, target: Path, names: Sequence[str]) -> None:
    reader, writer = os.pipe()
    with contextlib.suppress(OSError):
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    try:
        giving = await asyncio.create_subprocess_exec(
            *ctr_command(source, ("images", "export", "-", *names)), stdout=writer, stderr=asyncio.subprocess.PIPE
        )
        taking = await asyncio.create_subprocess_exec(
            *ctr_command(target, ("images", "import", own_platform(), "-")),
            stdin=reader,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
        )
    finally:
        os.close(reader)
        os.close(writer)
    said = await asyncio.gather(giving.communicate(), taking.communicate())
    if giving.returncode or taking.returncode:
        raise CtrFailed("; ".join(errors.decode(errors="replace").strip() for _, errors in said if errors))
