"""Chooses the cgroup driver: `cgroupfs` or `systemd`.

Where systemd runs the machine, it also owns the tree of cgroups. Upstream's agent asks the runtime for its choice. Here
each node writes the configuration of its containerd, so the host's own containerd is asked.
"""

import logging
from dataclasses import replace
from pathlib import Path

from kajitori.kit.process_identity import read_running
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig, runs_with_systemd_cgroups
from kajitori.kubelet.runtime.host_containerd import uses_systemd_cgroups

logger = logging.getLogger(__name__)

CGROUPFS, SYSTEMD = "cgroupfs", "systemd"
BOOTED = Path("/run/systemd/system")
"""Exists where systemd is process 1 (sd_booted(3))."""


def with_cgroup_driver(config: ContainerdConfig, said: str, booted: Path = BOOTED) -> ContainerdConfig:
    """`said` is the administrator's choice, or "". A containerd that runs keeps its driver, as its pods do."""
    if read_running(config.pid_file) is not None:
        return replace(config, systemd_cgroups=runs_with_systemd_cgroups(config))
    if not booted.is_dir():
        if said == SYSTEMD:
            logger.warning("cgroupDriver: systemd has no effect, because systemd is not PID 1 on this machine")
        return replace(config, systemd_cgroups=False)
    return replace(config, systemd_cgroups=(said == SYSTEMD) if said else uses_systemd_cgroups(config.host_config))
