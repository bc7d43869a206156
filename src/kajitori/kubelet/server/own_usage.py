"""The usage of a node that shares its machine: that of its pods and of its agent."""

import time
from dataclasses import replace
from pathlib import Path

from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.machine import memory_bytes
from kajitori.kubelet.server.stats import NANOSECONDS, NodeUsage


class OwnUsage:
    def __init__(self, config: KubeletConfig) -> None:
        self._config = config
        # The agent's CPU time begins at zero in each process. If the pods' did not, a restart would lower the counter
        # only a little, and Prometheus would count all the rest as new usage.
        self._earlier_cpu_s = self._of_pods().get("cpu_usage_seconds_total", 0)

    def within(self, machine: NodeUsage) -> NodeUsage:
        """The machine's usage, with the CPU time, memory and page faults of this node alone."""
        pods, agent = self._of_pods(), Path("/proc/self/status").read_text()
        cpu_s = max(pods.get("cpu_usage_seconds_total", 0) - self._earlier_cpu_s, 0) + time.process_time()
        working_set_bytes = int(pods.get("memory_working_set_bytes", 0)) + memory_bytes(agent, "VmRSS")
        return replace(
            machine,
            cpu_total_ns=int(cpu_s * NANOSECONDS),
            memory_working_set_bytes=working_set_bytes,
            memory_rss_bytes=int(pods.get("memory_rss", 0)) + memory_bytes(agent, "RssAnon"),
            memory_of_others_bytes=machine.memory_working_set_bytes - working_set_bytes,
            page_faults=int(pods.get("pgfault", 0)),
            major_page_faults=int(pods.get("pgmajfault", 0)),
        )

    def _of_pods(self) -> dict[str, float]:
        """The metrics of the cgroup with all pods, by name; page faults by their type."""
        from kajitori.kubelet.cgroups.usage import CgroupFiles

        metrics = CgroupFiles(self._config.cgroup_root).metrics(self._config.cgroup)
        return {labels.get("failure_type", name): value for name, labels, value in metrics}
