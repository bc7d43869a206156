"""The machine's CPUs, and the choice of a compact set of them."""

import os
from collections.abc import Collection, Mapping
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

SYSFS = Path("/sys/devices/system/cpu")


class Position(NamedTuple):
    """The place of one logical CPU."""

    socket: int
    numa_node: int
    core: int


Topology = Mapping[int, Position]


def read_topology() -> Topology:
    """The CPUs that this process may use. Where sysfs gives no topology, each is a core of its own."""
    found = {}
    for cpu in sorted(os.sched_getaffinity(0)):
        directory = SYSFS / f"cpu{cpu}"
        numa_node = next((int(path.name[4:]) for path in directory.glob("node[0-9]*")), 0)
        try:
            socket = int((directory / "topology/physical_package_id").read_text())
            core = min(parse_cpus((directory / "topology/thread_siblings_list").read_text()))
        except OSError, ValueError:
            socket, core = 0, cpu
        found[cpu] = Position(socket, numa_node, core)
    return found


def parse_cpus(text: str) -> frozenset[int]:
    """Read a list such as `0-3,8`. Raises ValueError."""
    cpus: set[int] = set()
    for part in text.strip().split(","):
        first, dash, last = part.partition("-")
        if not 0 <= int(first) <= int(last if dash else first) < 2**16:
            raise ValueError(f"invalid range {part}")
        cpus.update(range(int(first), int(last or first) + 1))
    return frozenset(cpus)


def format_cpus(cpus: Collection[int]) -> str:
    runs = [[cpu for _, cpu in run] for _, run in groupby(enumerate(sorted(cpus)), lambda pair: pair[1] - pair[0])]
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)


def take_cpus(topology: Topology, available: Collection[int], count: int) -> set[int]:
    """Take whole sockets, then whole NUMA nodes, then whole cores, then single threads. Within each step the groups
    with the fewest free CPUs come first, so that large groups stay whole. `available` must have `count` CPUs."""
    free, taken = set(available), set[int]()

    def members(prefix: tuple[int, ...]) -> set[int]:
        return {cpu for cpu, position in topology.items() if position[: len(prefix)] == prefix}

    groups = {prefix: members(prefix) for prefix in {each[:depth] for each in topology.values() for depth in (1, 2, 3)}}

    def order(prefix: tuple[int, ...]) -> list[tuple[int, int]]:
        return [(len(groups[prefix[: depth + 1]] & free), number) for depth, number in enumerate(prefix)]

    for depth in (1, 2, 3):
        for prefix in sorted((each for each in groups if len(each) == depth), key=order):
            if groups[prefix] <= free and len(groups[prefix]) <= count - len(taken):
                taken |= groups[prefix]
                free -= groups[prefix]
    return taken.union(sorted(free, key=lambda cpu: (order(topology[cpu]), cpu))[: count - len(taken)])
