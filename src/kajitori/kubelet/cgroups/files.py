"""Writes the cgroups above those of containers: one for each pod, for each quality of service, and for all pods."""

import contextlib
import logging
import os
from collections.abc import Iterator
from pathlib import Path

from kajitori.kubelet.runtime.cgroup_names import page_unit
from kajitori.kubelet.runtime.interface import Resources

logger = logging.getLogger(__name__)

CGROUP_ROOT = Path("/sys/fs/cgroup")
CONTROLLERS = ("cpu", "memory", "pids", "cpuset", "io", "hugetlb")
INIT = "init"
"""The cgroup for the processes of a container in which the node runs. kind and Docker in Docker use the same name."""
MOVE_TRIES = 100


def cpu_weight(shares: int) -> int:
    """cgroup v2's weight (1 to 10000) for v1's shares (2 to 262144)."""
    return 1 + (max(shares, 2) - 2) * 9999 // 262142


def is_unified(root: Path) -> bool:
    """Whether `root` is a hierarchy of cgroup v2."""
    return (root / "cgroup.controllers").exists()


def limits_huge_pages(root: Path) -> bool:
    if is_unified(root):
        return "hugetlb" in (root / "cgroup.controllers").read_text().split()
    return (root / "hugetlb").is_dir()


def files_v1(resources: Resources) -> Iterator[tuple[str, str, str]]:
    """Yields controller, file and content."""
    if resources.cpu_shares:
        yield "cpu", "cpu.shares", str(resources.cpu_shares)
    yield "cpu", "cpu.cfs_quota_us", str(resources.cpu_quota or -1)
    yield "memory", "memory.limit_in_bytes", str(resources.memory_limit_bytes or -1)
    yield "pids", "pids.max", str(resources.pids_limit or "max")
    for name, content in _huge_page_files(resources, "limit_in_bytes"):
        yield "hugetlb", name, content


def files_v2(resources: Resources) -> Iterator[tuple[str, str]]:
    if resources.cpu_shares:
        yield "cpu.weight", str(cpu_weight(resources.cpu_shares))
    yield "cpu.max", f"{resources.cpu_quota or 'max'} {resources.cpu_period or 100_000}"
    yield "memory.max", str(resources.memory_limit_bytes or "max")
    yield "pids.max", str(resources.pids_limit or "max")
    yield from _huge_page_files(resources, "max")


def _huge_page_files(resources: Resources, suffix: str) -> Iterator[tuple[str, str]]:
    """Reservations are limited too, so that a program gets an error from `mmap`, and not SIGBUS at its first access."""
    for size_bytes, limit_bytes in resources.huge_pages.items():
        yield f"hugetlb.{page_unit(size_bytes)}.{suffix}", str(limit_bytes)
        yield f"hugetlb.{page_unit(size_bytes)}.rsvd.{suffix}", str(limit_bytes)


def make_cgroup(cgroup: str, resources: Resources, root: Path) -> None:
    """Make or change a cgroup. Settings that this host does not offer are left out: containers have limits of their own
    too."""
    relative = cgroup.strip("/")
    if is_unified(root):
        directory = root / relative
        directory.mkdir(parents=True, exist_ok=True)
        _enable_controllers(root, directory)
        for name, content in files_v2(resources):
            _write(directory / name, content)
        return
    for controller, name, content in files_v1(resources):
        if (root / controller).is_dir():
            directory = root / controller / relative
            directory.mkdir(parents=True, exist_ok=True)
            _write(directory / name, content)


def limits_swap(cgroup: str, root: Path) -> bool:
    """Whether groups can limit swap, which a kernel may be built or started without. The topmost group never has the
    file for it, so `cgroup` is made to look there."""
    if not is_unified(root):
        return False
    make_cgroup(cgroup, Resources(), root)
    return (root / cgroup.strip("/") / "memory.swap.max").exists()


def _enable_controllers(root: Path, directory: Path) -> None:
    """Every ancestor must pass the controllers on to its children."""
    _vacate(root)
    for ancestor in reversed(directory.parents):
        if ancestor.is_relative_to(root):
            for controller in CONTROLLERS:
                _write(ancestor / "cgroup.subtree_control", f"+{controller}")


def _vacate(root: Path) -> None:
    """Move the processes of the topmost cgroup into a child, if this is a container.

    Only the machine's real root cgroup, which has no `cgroup.type`, may have processes and also pass controllers on
    (cgroup-v2.rst, "No Internal Process Constraint"). Processes may fork meanwhile, so this is repeated.
    """
    if not (root / "cgroup.type").exists():
        return
    for _ in range(MOVE_TRIES):
        if not (pids := (root / "cgroup.procs").read_text().split()):
            return
        (root / INIT).mkdir(exist_ok=True)
        for pid in pids:
            _write(root / INIT / "cgroup.procs", pid)
    logger.warning("pods cannot start: the processes of %s cannot be moved into %s", root, root / INIT)


def _write(path: Path, content: str) -> None:
    with contextlib.suppress(OSError):
        path.write_text(content)


def cgroup_directories(cgroup: str, root: Path = CGROUP_ROOT) -> list[Path]:
    """The group's directory in every hierarchy (cgroup v1 has one for each controller), deepest first."""
    relative = cgroup.strip("/")
    if not relative:
        return []
    tops = [root / relative, *(root.glob(f"*/{relative}"))]
    # `os.walk` recognises folders without a system call for each of a group's hundred files.
    found = {Path(folder) for top in tops for folder, _, _ in os.walk(top)}
    return sorted(found, key=lambda path: len(path.parts), reverse=True)


def remove_cgroup(cgroup: str, root: Path = CGROUP_ROOT) -> bool:
    """Returns whether nothing is left of the cgroup."""
    for directory in cgroup_directories(cgroup, root):
        with contextlib.suppress(OSError):
            directory.rmdir()
    return not cgroup_directories(cgroup, root)
