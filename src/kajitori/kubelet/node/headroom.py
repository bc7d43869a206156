"""Measures how much memory and disk, and how many processes, the machine has left."""

import os
from collections.abc import Iterable
from pathlib import Path

from kajitori.kubelet.cgroups.usage import Memory
from kajitori.kubelet.node.eviction import Availability, Headroom, Signal
from kajitori.kubelet.node.machine import memory_bytes


def read_headroom(pods: Path, images: Path, cgroups: Iterable[Memory] = ()) -> Headroom:
    """The free amount of each resource. `pods` and `images` are directories on the file systems of the pods' files
    and the images. Memory also runs out at the limit of each of `cgroups`, where the kernel would kill any process."""
    meminfo = Path("/proc/meminfo").read_text()
    machine = Availability(memory_bytes(meminfo, "MemAvailable"), memory_bytes(meminfo, "MemTotal"))
    limited = [each for each in cgroups if 0 < each.limit_bytes < machine.capacity]
    rooms = [Availability(each.limit_bytes - each.working_set_bytes, each.limit_bytes) for each in limited]
    found = {Signal.MEMORY: min((machine, *rooms), key=lambda room: room.available)}
    for directory, bytes_left, inodes_left in (
        (pods, Signal.DISK, Signal.INODES),
        (images, Signal.IMAGE_DISK, Signal.IMAGE_INODES),
    ):
        disk = os.statvfs(directory)
        found[bytes_left] = Availability(disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize)
        if disk.f_files:
            # Some file systems have no fixed number of inodes.
            found[inodes_left] = Availability(disk.f_ffree, disk.f_files)
    processes = int(Path("/proc/loadavg").read_text().split()[3].partition("/")[2])
    most = min(_number("/proc/sys/kernel/pid_max"), _number("/proc/sys/kernel/threads-max"))
    found[Signal.PROCESSES] = Availability(most - processes, most)
    return found


def _number(path: str) -> int:
    return int(Path(path).read_text())
