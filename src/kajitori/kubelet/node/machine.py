"""Reads the properties of this machine: processors, memory, disk, kernel, distribution."""

import os
import platform
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kubelet.runtime.pause_image import host_architecture

OOM_SCORE_ADJ = -999


@dataclass(frozen=True, slots=True)
class Machine:
    cpus: int
    memory_bytes: int
    disk_bytes: int
    architecture: str
    kernel: str
    os_image: str
    machine_id: str
    boot_id: str
    apparmor: bool = False
    huge_pages: Mapping[int, int] = field(default_factory=dict)
    """Reserved bytes, by the size of a page in bytes."""
    pids_max: int = 0
    system_uuid: str = ""
    """The id of the board or the virtual machine; `machine_id` is the installation's."""
    swap_bytes: int = 0


def _text(path: str) -> str:
    try:
        return Path(path).read_text().strip()
    except OSError:
        return ""


def _os_image() -> str:
    for line in _text("/etc/os-release").splitlines():
        if line.startswith("PRETTY_NAME="):
            return line.partition("=")[2].strip('"')
    return "Linux"


def machine_id() -> str:
    """The id of the installation; empty where it has none."""
    return _text("/etc/machine-id")


def memory_bytes(meminfo: str, field: str) -> int:
    for line in meminfo.splitlines():
        if line.startswith(field + ":"):
            return int(line.split()[1]) * 1024
    return 0


def read_huge_pages(directory: Path = Path("/sys/kernel/mm/hugepages")) -> dict[int, int]:
    sizes = {
        int(entry.name.removeprefix("hugepages-").removesuffix("kB")) * 1024: entry for entry in directory.glob("*")
    }
    return {size: size * int(_text(f"{entry}/nr_hugepages") or 0) for size, entry in sorted(sizes.items())}


def _pids_max() -> int:
    return min(int(_text(f"/proc/sys/kernel/{name}") or 2**22) for name in ("pid_max", "threads-max"))


def read_machine(disk: Path) -> Machine:
    """`disk` is a directory on the file system that holds pods and images."""
    usage = os.statvfs(disk)
    return Machine(
        cpus=len(os.sched_getaffinity(0)),
        memory_bytes=memory_bytes(_text("/proc/meminfo"), "MemTotal"),
        disk_bytes=usage.f_blocks * usage.f_frsize,
        architecture=host_architecture(),
        kernel=platform.release(),
        os_image=_os_image(),
        machine_id=machine_id(),
        boot_id=_text("/proc/sys/kernel/random/boot_id"),
        apparmor=_text("/sys/module/apparmor/parameters/enabled") == "Y" and not in_user_namespace(),
        huge_pages=read_huge_pages(),
        pids_max=_pids_max(),
        system_uuid=_text("/sys/class/dmi/id/product_uuid") or _text("/etc/machine-id"),
        swap_bytes=memory_bytes(_text("/proc/meminfo"), "SwapTotal"),
    )


def outlive_pods() -> None:
    """Make the kernel kill containers before this process and its children (containerd) when memory runs out."""
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text(str(OOM_SCORE_ADJ))
