"""The usage of those of Kajitori's components that have processes of their own, as that of their mirror pods."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from kajitori.api.meta import uid_of
from kajitori.kit.system.processes import cpu_time_s
from kajitori.kubelet.pods.component_pods import ComponentPods
from kajitori.kubelet.runtime.interface import ContainerUsage
from kajitori.kubelet.server.stats import NANOSECONDS, PodContainers


def measure_components(components: ComponentPods, now_s: float) -> Iterator[tuple[PodContainers, ContainerUsage]]:
    """Yield each such pod with the usage of its one container. A share of a common process cannot be measured."""
    for pod, component in components.mirrored():
        run = component.observe()
        if run.is_running and run.pids:
            key = f"{uid_of(pod)}/{run.started_s}"
            resident = sum(map(_resident_bytes, run.pids))
            usage = ContainerUsage(
                container_id=key,
                timestamp_s=now_s,
                cpu_total_ns=int(sum(map(cpu_time_s, run.pids)) * NANOSECONDS),
                memory_working_set_bytes=resident,
                memory_usage_bytes=resident,
                memory_rss_bytes=resident,
            )
            yield PodContainers(pod, {key: (component.name, run.started_s)}, run.started_s), usage


def _resident_bytes(pid: int) -> int:
    with suppress(OSError):  # it has just ended
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    return 0
