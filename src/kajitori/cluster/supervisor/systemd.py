"""The supervisor's requests to systemd: a scope of its own, and the state of the machine."""

import logging
import os
import subprocess
import time
from pathlib import Path

from kajitori.cluster.host.processes import POD_STOP_LIMIT_S
from kajitori.cluster.host.service_unit import BOOTED
from kajitori.kit.system.signals import SIGWINCH
from kajitori.kit.system.users import is_root

logger = logging.getLogger("kajitori.supervisor")

STOP_SCOPE = SIGWINCH
"""The signal by which systemd stops the scope. It goes to every process, and only the supervisor reacts to this one.
SIGTERM would end the shims, and containerd kills the containers of a dead shim without a grace period."""
_MANAGER = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
_LIMIT_S = 30.0
_POLL_S = 0.01


def enter_own_scope(data_dir: Path) -> None:
    """Move this process into a scope of its own, before it starts any other.

    A new session does not leave the caller's cgroup: the cluster would be killed with the login, or with the unit that
    ran `up`. containerd and Envoy stay in the scope when a later supervisor adopts them.
    """
    if not is_root() or not BOOTED.is_dir():
        return
    unit = f"kajitori-{os.getpid()}.scope"
    properties = (
        ("PIDs", "au", "1", str(os.getpid())),
        ("Description", "s", f"Kajitori, the Kubernetes cluster in {data_dir}"),
        ("Delegate", "b", "true"),
        ("TasksMax", "t", str(2**64 - 1)),
        # A shutdown stops units in reverse order, so containers are stopped while disks and the network still work.
        ("After", "as", "3", "basic.target", "remote-fs.target", "network.target"),
        ("KillSignal", "i", str(int(STOP_SCOPE))),
        # The default of 90 s would cut the grace periods of pods short.
        ("TimeoutStopUSec", "t", str(POD_STOP_LIMIT_S * 1_000_000)),
        ("CollectMode", "s", "inactive-or-failed"),
    )
    words = (str(len(properties)), *(word for each in properties for word in each), "0")
    call = ("busctl", "call", *_MANAGER, "StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "fail", *words)
    done = _run(*call)
    deadline_s = time.monotonic() + _LIMIT_S
    while not done.returncode and time.monotonic() < deadline_s:
        if unit in Path("/proc/self/cgroup").read_text():
            return
        time.sleep(_POLL_S)
    why = done.stderr.strip() or "it timed out"
    logger.warning("systemd did not create %s (%s), so the cluster stops at logout: use --service", unit, why)


def machine_is_stopping() -> bool:
    return BOOTED.is_dir() and _run("systemctl", "is-system-running").stdout.strip() == "stopping"


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=_LIMIT_S)
    except (OSError, subprocess.SubprocessError) as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))
