"""process_*: the resources that this process uses, read at each scrape. Only Linux counts the traffic."""

import asyncio
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from kajitori.kit.exposition import Family
from kajitori.kit.system import own_usage, resources


def families() -> Iterator[Family]:
    metrics: tuple[tuple[str, str, str, Callable[[], float]], ...] = (
        ("process_cpu_seconds_total", "counter", "Processor time, user and system.", time.process_time),
        ("process_resident_memory_bytes", "gauge", "Memory in use.", own_usage.resident_bytes),
        ("process_virtual_memory_bytes", "gauge", "Address space in use.", own_usage.virtual_bytes),
        (
            "process_start_time_seconds",
            "gauge",
            "Start time of the process, in seconds since the epoch.",
            own_usage.started_s,
        ),
        ("process_open_fds", "gauge", "Open file descriptors.", own_usage.open_files),
        ("process_virtual_memory_max_bytes", "gauge", "Maximum virtual memory size.", resources.address_space_limit),
        (
            "process_network_receive_bytes_total",
            "counter",
            "Bytes received in this network namespace.",
            lambda: _network(0),
        ),
        (
            "process_network_transmit_bytes_total",
            "counter",
            "Bytes sent in this network namespace.",
            lambda: _network(8),
        ),
        ("go_goroutines", "gauge", "Number of asyncio tasks, under the name that Go dashboards use.", _tasks),
        (
            "process_max_fds",
            "gauge",
            "Maximum number of open file descriptors.",
            resources.open_files_limit,
        ),
    )
    for name, kind, help, read in metrics:
        yield Family(name, "counter" if kind == "counter" else "gauge", help, lambda read=read: _one(read))  # type: ignore[misc]


def _one(read: Callable[[], float]) -> list[tuple[dict[str, str], float]]:
    try:
        return [({}, read())]
    except OSError, ValueError, IndexError, RuntimeError:
        return []


def _tasks() -> int:
    return len(asyncio.all_tasks())


def _network(field: int) -> int:
    """The sum over all interfaces in /proc/self/net/dev; `field` is counted after the interface's name."""
    lines = Path("/proc/self/net/dev").read_text().splitlines()[2:]
    return sum(int(line.partition(":")[2].split()[field]) for line in lines)
