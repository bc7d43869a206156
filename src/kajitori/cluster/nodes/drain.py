"""Drains a node with the bundled kubectl."""

import subprocess
import time
from contextlib import suppress

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_is
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import waiting_for

DRAIN_LIMIT_S, LOOK_S = 120, 2.0


def drain_node(layout: Layout, name: str) -> bool:
    """Evict the pods within budgets and grace periods; those of DaemonSets stay. Returns False if the node stops being
    Ready meanwhile, because its pods would never end. Raises CommandError."""
    progress(
        f"draining {name} (up to {DRAIN_LIMIT_S} s): evicted pods lose their emptyDir and ephemeral volumes; other "
        "PersistentVolumes stay on its machine"
    )
    options = ("--ignore-daemonsets", "--delete-emptydir-data", "--force", f"--timeout={DRAIN_LIMIT_S}s")
    command = [str(kubectl_path()), "--kubeconfig", str(layout.kubeconfig), "drain", name, *options]
    with (
        waiting_for(f"the pods of {name} to end", "see `kajitori status`"),
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as kubectl,
    ):
        try:
            deadline_s = time.monotonic() + 2 * DRAIN_LIMIT_S  # kubectl's own limit does not cover its first requests
            while (printed := _output(kubectl)) is None:
                if time.monotonic() > deadline_s:
                    raise TimeoutError
                if _has_died(layout, name):
                    progress(f"{name} is no longer Ready: removing it without waiting for its pods")
                    return False
        finally:
            kubectl.kill()
    if kubectl.returncode:
        why = (printed.strip().splitlines() or ["kubectl printed no error"])[-1]
        raise CommandError(
            f"{name} could not be drained and remains cordoned: {why}; try again, remove it with --force, or run "
            f"`kajitori kubectl uncordon {name}`"
        )
    return True


def _output(process: subprocess.Popen[str]) -> str | None:
    """None while the process still runs."""
    with suppress(subprocess.TimeoutExpired):
        return process.communicate(timeout=LOOK_S)[0]
    return None


def _has_died(layout: Layout, name: str) -> bool:
    with suppress(CommandError, NotFound):  # kubectl reports these itself
        return not condition_is(ask(layout, lambda client: client.get(NODE, name)), "Ready")
    return False
