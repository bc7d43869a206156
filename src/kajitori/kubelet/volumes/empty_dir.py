"""emptyDir: a directory on the node's disk, in memory, or of huge pages.

It is made once and belongs to the containers afterwards: their changes of modes and owners stay, however often the node
agent is restarted. So a directory appears under its name only when it is complete.
"""

from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.values.quantity import value
from kajitori.kit.mounts import is_mount, mount, mount_tmpfs
from kajitori.kubelet.cgroups.limits import huge_pages, pod_level_resources
from kajitori.kubelet.volumes.ownership import GROUP_DIRECTORY, own_by_group
from kajitori.kubelet.volumes.payload import MissingPart

MODE, STICKY = 0o777, 0o1000
HUGE_PAGES = "HugePages"


def make_empty_dir(path: Path, source: Object, pod: Object, group: int | None, node_memory_bytes: int) -> None:
    """`group` is the pod's fsGroup. Raises MissingPart or OSError."""
    medium = source.get("medium") or ""
    if not medium:
        make_directory(path, group)
    elif medium == "Memory":
        make_in_memory(path, memory_size(source, pod, node_memory_bytes), group)
    elif not is_mount(path):
        path.mkdir(parents=True, exist_ok=True)
        mount("nodev", path, "hugetlbfs", f"pagesize={_page_size(medium, pod)}")
        path.chmod(MODE)
        if group is not None:
            own_by_group(path, group)


def make_directory(path: Path, group: int | None) -> None:
    """Make a directory that everybody may write to; an existing one is left alone."""
    if path.exists():
        return
    draft = path.with_name(f".{path.name}")
    draft.mkdir(parents=True, exist_ok=True)
    draft.chmod(MODE)
    if group is not None:
        own_by_group(draft, group)
    draft.rename(path)


def make_in_memory(path: Path, size_bytes: int, group: int | None) -> None:
    if is_mount(path):
        return
    mode = MODE | STICKY | (0 if group is None else GROUP_DIRECTORY)
    mount_tmpfs(path, size_bytes, mode=mode, group=group or 0)


def memory_size(source: Object, pod: Object, node_memory_bytes: int) -> int:
    """The size of a volume in memory: the least of its own limit, the pod's, and the memory that the node gives to
    pods."""
    limits = (value(source.get("sizeLimit") or "0"), pod_level_resources(pod).memory_limit_bytes, node_memory_bytes)
    return min((limit for limit in limits if limit > 0), default=0)


def _page_size(medium: str, pod: Object) -> int:
    """The size that the medium names, or the only one that the pod requests."""
    sizes = set(huge_pages(pod))
    wanted = medium.removeprefix(HUGE_PAGES).removeprefix("-")
    if wanted:
        sizes &= {value(wanted)}
    if not sizes:
        raise MissingPart(
            f"medium {medium}: hugePages storage requested, but there is no resource request for huge pages"
        )
    if len(sizes) > 1:
        raise MissingPart(f"medium: {medium} can't be used if container requests multiple huge page sizes")
    return sizes.pop()
