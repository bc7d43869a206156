"""A cluster for one measurement, controlled by the commands that users have, and the costs of its processes."""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tools.harness.connection import Target

TICKS_PER_S = os.sysconf("SC_CLK_TCK")
_KAJITORI = sys.executable, "-m", "kajitori"


@dataclass(frozen=True, slots=True)
class Measurement:
    """A row of the table: the measured thing, its value and unit, and the highest value that is acceptable."""

    name: str
    value: float
    unit: str
    goal: float

    def row(self) -> str:
        verdict = "met" if self.value <= self.goal else "missed"
        return f"{self.name:52} {self.value:10.2f} {self.unit:5} goal {self.goal:7.2f}  {verdict}"


def administrator_token(kubectl: Callable[..., str]) -> str:
    kubectl("create", "namespace", "bench-access")
    kubectl("create", "serviceaccount", "bench", "--namespace=bench-access")
    binding = ("create", "clusterrolebinding", "bench", "--clusterrole=cluster-admin")
    kubectl(*binding, "--serviceaccount=bench-access:bench")
    return kubectl("create", "token", "bench", "--namespace=bench-access", "--duration=2h").strip()


class Cluster:
    """A data directory, controlled by the commands. `source` is the `src` folder of another checkout to run."""

    def __init__(self, data_dir: Path, source: Path | None = None) -> None:
        self.data_dir = data_dir
        binaries = Path(sys.executable).parent
        self._environment = os.environ | {
            "KAJITORI_DATA_DIR": str(data_dir),
            "PATH": f"{binaries}:{os.environ['PATH']}",
            **({"PYTHONPATH": str(source)} if source else {}),
        }

    def run(self, *command: str, stdin: str | None = None, check: bool = True) -> str:
        result = subprocess.run(
            command, env=self._environment, capture_output=True, text=True, input=stdin, check=False
        )
        if result.returncode and (check or not result.stdout):
            sys.exit(f"bench: {' '.join(command)} failed: {result.stderr.strip()}")
        return result.stdout + result.stderr

    def kajitori(self, *arguments: str, stdin: str | None = None, check: bool = True) -> str:
        return self.run(*_KAJITORI, *arguments, stdin=stdin, check=check)

    def up(self, options: tuple[str, ...]) -> dict[str, float]:
        """The times that `up` prints itself leave out its checks and the certificates, so its lines are timed here."""
        command, began_s = (*_KAJITORI, "up", "--detach", "--wait", *options), time.perf_counter()
        with subprocess.Popen(
            command, env=self._environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process:
            lines = [(line, time.perf_counter() - began_s) for line in process.stdout or ()]
        if process.returncode:
            sys.exit(f"bench: {' '.join(command)} failed: {''.join(line for line, _ in lines).strip()}")
        return {line.partition(" ")[0]: seconds for line, seconds in lines if " ready after " in line}

    def kubectl(self, *arguments: str, stdin: str | None = None) -> str:
        return self.kajitori("kubectl", *arguments, stdin=stdin)

    def wait_for_replicas(self, count: int, limit_s: float) -> None:
        """Wait until the Deployments of all namespaces have this many ready pods."""
        ready = ("get", "deployments", "-A", "-o", "jsonpath={.items[*].status.readyReplicas}")
        until_s = time.monotonic() + limit_s
        while (found := sum(map(int, self.kubectl(*ready).split()))) < count:
            if time.monotonic() > until_s:
                sys.exit(f"bench: only {found:,} of {count:,} pods are ready after {limit_s} s")
            time.sleep(2)

    def target(self) -> Target:
        """The API server's address with an administrator's token."""
        server = self.kubectl("config", "view", "-o", "jsonpath={.clusters[0].cluster.server}")
        return Target(server, administrator_token(self.kubectl))

    def pid_of(self, part: str) -> int:
        """Also while some nodes are not ready, when `status` fails."""
        parts = json.loads(self.kajitori("status", "-o", "json", check=False))["parts"]
        return next(int(found["pid"]) for found in parts if found["name"] == part)

    def pids(self) -> list[int]:
        """The pids of all Python processes of the cluster, including the supervisor."""
        parts = json.loads(self.kajitori("status", "-o", "json"))["parts"]
        return [int((self.data_dir / "supervisor.pid").read_text()), *(part["pid"] for part in parts)]


@contextmanager
def running(options: tuple[str, ...], source: Path | None = None) -> Iterator[tuple[Cluster, dict[str, float]]]:
    """A new cluster, and for each component the seconds from the start of the command `up` until it was ready."""
    with tempfile.TemporaryDirectory(prefix="kajitori-bench-") as folder:
        cluster = Cluster(Path(folder) / "data", source)
        ready = cluster.up(options)
        try:
            yield cluster, ready
        finally:
            cluster.kajitori("down", "--purge")


def cpu_s(pid: int) -> float:
    """Raises OSError if the process has ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS_PER_S


def spent_s(pid: int) -> float:
    """The CPU time of a process, finer than `cpu_s`, and of the children that it has waited for, such as `nft`."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    process_clock = ~pid << 3 | 2  # what Linux's clock_getcpuclockid(3) returns, which Python lacks
    return time.clock_gettime(process_clock) + (int(fields[13]) + int(fields[14])) / TICKS_PER_S


def resident_mb(pid: int) -> float:
    """The resident set size in MB. Pages that processes share count for each of them."""
    for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines():
        if line.startswith("Rss:"):
            return int(line.split()[1]) / 1024
    return 0.0


def peak_mb(pid: int) -> float:
    """The largest resident set size since the process started, in MB."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


def proportional_mb(pid: int) -> float:
    """The proportional set size (PSS) in MB, including swap. A page that n processes share counts 1/n for each."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(("Pss:", "SwapPss:"))) / 1024
