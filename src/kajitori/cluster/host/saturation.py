"""Detects an API server process that uses a whole core, which is all that one Python process can use."""

from collections.abc import Callable, Mapping

from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import Clock
from kajitori.kit.system.processes import cpu_time_s

_WINDOWS = ((0.1, 0.5), (1.0, 0.85))
"""Seconds, and the share of a core that a process must use in them. The first spares an idle cluster the second."""


async def find_saturated(
    pids: Mapping[str, int], clock: Clock, read_cpu_s: Callable[[int], float] = cpu_time_s
) -> list[str]:
    """The names of the saturated processes."""
    names = list(pids)
    for window_s, share in _WINDOWS:
        if not names:
            break
        began_s, before = clock.monotonic(), {name: read_cpu_s(pids[name]) for name in names}
        await clock.sleep(window_s)
        limit_s = share * (clock.monotonic() - began_s)
        names = [name for name in names if read_cpu_s(pids[name]) - before[name] >= limit_s]
    return names


def describe_saturation(names: list[str], record: ClusterRecord) -> str:
    """Empty without names."""
    if not names:
        return ""
    more = f"`kajitori restart --apiserver-processes {record.apiserver_processes + 1}`"
    remedy = "`--apiserver-processes` needs another `--store`" if record.store == "memory" else f"run {more}"
    return f"{', '.join(names)} saturated a core, which limits throughput; to use idle cores, {remedy}"
