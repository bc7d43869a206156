"""Reports the local-path volumes that fill a disk under pressure. No eviction frees their space, and once their pods
are evicted, the node's statistics no longer show them."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from shutil import disk_usage

from kajitori.api.meta import Object
from kajitori.api.objects import local_path
from kajitori.client.events import EventRecorder
from kajitori.kit.clock import Clock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.directory_sizes import DirectorySizes

PERCENT_MIN = 10
WAIT_S = 300.0


async def report_large_volumes(
    disk_pressure: asyncio.Event,
    volumes: Callable[[], Iterable[Object]],
    sizes: DirectorySizes,
    config: KubeletConfig,
    events: EventRecorder,
    clock: Clock,
) -> None:
    """Runs until cancelled. Counting files can take minutes, so it is no part of the heartbeat."""
    while await disk_pressure.wait():
        own = [each for each in volumes() if local_path.node_of(each) == config.node_name]
        if own:
            for volume, message in await find_large(own, (config.root_dir, config.containerd.root), sizes):
                events.event(volume, "Warning", local_path.FILLS_DISK, message)
        await clock.sleep(local_path.FILLS_DISK_EVERY_S)


async def find_large(
    volumes: Sequence[Object], disks: Sequence[Path], sizes: DirectorySizes
) -> list[tuple[Object, str]]:
    """The volumes that take a large share of the file system of one of these paths, each with a description."""
    by_path = {Path(local_path.path_of(volume)): volume for volume in volumes}
    used_bytes = await asyncio.to_thread(_read_used_space, by_path, disks)
    found = []
    for path, size in (await sizes.measure(used_bytes, age_max_s=0.0, wait_s=WAIT_S)).items():
        if (percent := 100 * size.size_bytes // max(used_bytes[path], 1)) >= PERCENT_MIN:
            message = f"The volume takes {size.size_bytes >> 20}Mi, {percent}% of the used disk space"
            found.append((by_path[path], message))
    return found


def _read_used_space(paths: Iterable[Path], disks: Sequence[Path]) -> dict[Path, int]:
    """The used space of its file system, for each path that is on one of the disks."""
    found = {}
    for path in paths:
        with suppress(OSError):
            if any(each.exists() and each.stat().st_dev == path.stat().st_dev for each in disks):
                found[path] = disk_usage(path).used
    return found
