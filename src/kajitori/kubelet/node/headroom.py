"""Measures how much memory and disk, and how many processes, the machine has left."""

import os
from pathlib import Path

from kajitori.kubelet.node.eviction import Availability, Headroom, Signal
from kajitori.kubelet.node.machine import memory_bytes


def read_headroom(pods: Path, images: Path) -> Headroom:
    """`pods` and `images` are directories on the file systems that hold the pods' files and the images."""
    meminfo = Path("/proc/meminfo").read_text()
    memory = Availability(memory_bytes(meminfo, "MemAvailable"), memory_bytes(meminfo, "MemTotal"))
    found = {Signal.MEMORY: memory}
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
