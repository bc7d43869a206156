"""Measures rootless clusters: the start, a pod, the memory of all their processes, and several clusters at once.

Run by root, it measures as an ordinary user on an isolated machine, with a delegated cgroup.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tools.benchmarks.node.kind import measure_kind
from tools.benchmarks.node.latency import measure_pods, measure_start
from tools.harness.cluster import ROOT
from tools.harness.machines import laboratory
from tools.harness.measured_cluster import Cluster, Measurement, proportional_mb, running
from tools.harness.ordinary_user import OrdinaryUser

CLUSTERS = 8
_GOALS = {"up: node Ready (median)": 3.0, "pod created -> Running (p50)": 0.5}


def memory_by_program(cluster: Cluster) -> Counter[str]:
    """PSS in MB of every process that the cluster has started, from RootlessKit down."""
    listed = subprocess.check_output(("ps", "-ewwo", "pid=,ppid=,comm=,args="), text=True)
    rows = [line.split(None, 3) for line in listed.splitlines()]
    own = {pid for pid, _, _, command in rows if f"kajitori.cluster.sandbox {cluster.data_dir} " in command}
    while children := {pid for pid, parent, _, _ in rows if parent in own} - own:
        own |= children
    found = Counter[str]()
    for pid, _, name, command in rows:
        if pid in own:
            program = "rootlesskit" if "--propagation" in command else "sandbox" if ".sandbox " in command else name
            with suppress(FileNotFoundError, ProcessLookupError):  # a short-lived one, such as `nft`
                found[program] += round(proportional_mb(int(pid)))
    return found


def measure_rootless(arguments: argparse.Namespace) -> None:
    if os.geteuid() == 0:
        _as_ordinary_user(arguments)
        return
    measured = [*measure_start(arguments.rounds), measure_kind(arguments.rounds)]
    with running(()) as (cluster, _):
        time.sleep(arguments.idle)
        memory = memory_by_program(cluster)
        measured += measure_pods(cluster, arguments.pods)
    for each in measured:
        print(Measurement(each.name, each.value, each.unit, _GOALS.get(each.name, each.goal)).row())
    print(f"PSS after {arguments.idle:.0f} idle s: {memory.total()} MB, {dict(memory.most_common())}", flush=True)
    with ExitStack() as stack:
        began_s = time.perf_counter()
        with ThreadPoolExecutor(CLUSTERS) as pool:
            clusters = list(pool.map(lambda _: stack.enter_context(running(()))[0], range(CLUSTERS)))
        seconds = time.perf_counter() - began_s
        total = sum(memory_by_program(cluster).total() for cluster in clusters)
        slowest_s = max(measure_pods(cluster, 1)[0].value for cluster in clusters)
    print(f"{CLUSTERS} clusters at once: Ready after {seconds:.1f} s, PSS {total} MB, slowest pod {slowest_s:.2f} s")


def _as_ordinary_user(arguments: argparse.Namespace) -> None:
    options = [f"--{name}={getattr(arguments, name)}" for name in ("rounds", "pods", "idle")]
    with command_of_ordinary_user("tools.benchmarks", "node", "--rootless", *options) as command:
        sys.exit(subprocess.run(command).returncode)


@contextmanager
def command_of_ordinary_user(module: str, *arguments: str) -> Iterator[tuple[str, ...]]:
    """Starts an isolated machine, and yields the command that runs a module there with a delegated cgroup."""
    with tempfile.TemporaryDirectory() as folder, laboratory(Path(folder) / f"bench-{os.getpid()}", a=1) as machines:
        program = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-m", module, *arguments)
        yield OrdinaryUser(machines["a1"]).command(*program, delegated=True)
