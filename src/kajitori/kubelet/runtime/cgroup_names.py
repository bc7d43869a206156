"""The paths of cgroups, whether this agent makes them itself (cgroupfs) or systemd does.

`/NODE/kubepods/burstable/podUID/ID` becomes
`/NODE.slice/NODE-kubepods.slice/NODE-kubepods-burstable.slice/NODE-kubepods-burstable-podUID.slice/cri-containerd-ID.scope`:
the name of a slice contains those above it, joined by `-` (systemd.slice(5)), so `_` stands for `-` within a name.
"""

SLICE = ".slice"
TOP_MAX = 100
"""Letters of the topmost name, which all others contain; the longest may have 255."""


def is_slice(cgroup: str) -> bool:
    return cgroup.endswith(SLICE)


def slice_of(cgroup: str) -> str:
    """The slice for a topmost cgroup; "" has none."""
    return cgroup and f"/{cgroup.strip('/')[:TOP_MAX].replace('-', '_')}{SLICE}"


def unit_of(cgroup: str) -> str:
    """systemd's name for the slice."""
    return cgroup.rpartition("/")[2]


def child(parent: str, name: str) -> str:
    if not is_slice(parent):
        return f"{parent}/{name}"
    return f"{parent}/{unit_of(parent).removesuffix(SLICE)}-{name.replace('-', '_')}{SLICE}"


def container_cgroup(pod_cgroup: str, container_id: str) -> str:
    """The cgroup that containerd makes for a container or a sandbox."""
    return (
        f"{pod_cgroup}/cri-containerd-{container_id}.scope" if is_slice(pod_cgroup) else f"{pod_cgroup}/{container_id}"
    )


def page_unit(size_bytes: int) -> str:
    """The size of a huge page as the kernel writes it in the names of hugetlb's files."""
    unit, shift = next(((u, s) for u, s in (("GB", 30), ("MB", 20)) if size_bytes >> s), ("KB", 10))
    return f"{size_bytes >> shift}{unit}"


def as_on_one_node(node_cgroup: str, cgroup: str) -> str:
    """The name that the cgroup would have if the machine were this node alone."""
    below = cgroup.removeprefix(node_cgroup)
    return below.replace(f"/{unit_of(node_cgroup).removesuffix(SLICE)}-", "/") if is_slice(node_cgroup) else below
