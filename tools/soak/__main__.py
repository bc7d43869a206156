"""Churn a cluster with a real node, and print the growth of memory, descriptors, metric series and disk use.

Each round creates a namespace, a CRD and workloads under a new name, interrupts streams, and deletes everything.
After a third of the time, the cluster's wall clock jumps by eight hours. The exit code is 1 if a step failed, a
component restarted or logged a traceback, or the cluster took over a minute to catch up with the clock.
"""

import argparse
import http.client
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tools.harness.named_cluster import NamedCluster, named_cluster
from tools.soak.churn import Churn
from tools.soak.samples import Sample, format_growth, take_sample

CATCH_UP_S = 60.0
SAMPLE_EVERY = 10
"""In rounds."""


class Soak:
    def __init__(self, cluster: NamedCluster, churn: Churn) -> None:
        self._cluster = cluster
        self._churn = churn
        self._began_s = time.monotonic()
        self._samples: dict[int, Sample] = {}
        self._rounds = self._slow_rounds = self.failures = 0

    def run(self, duration_s: float, period_s: float) -> None:
        self._run_rounds(duration_s / 3, period_s)
        with self._count_failure("the clock step"):
            took_s = self._churn.step_clock()
            self._print(f"caught up with the clock step in {took_s:.0f} s")
            assert took_s <= CATCH_UP_S, "too late"
        self._run_rounds(duration_s, period_s)
        with self._count_failure("the final check"):
            last = self._samples.get(self._rounds) or self._report()
            assert not last["count", "restarts"], "a component restarted"
            assert not last["count", "tracebacks"], self._find_tracebacks()
        self._print(f"{self._rounds} rounds, {self._slow_rounds} over {period_s:g} s; {self.failures} failures")

    def _run_rounds(self, until_s: float, period_s: float) -> None:
        while (began_s := time.monotonic()) < self._began_s + until_s:
            self._rounds += 1
            with self._count_failure(f"round {self._rounds}"):
                self._churn.run_round(f"round-{self._rounds}")
            took_s = time.monotonic() - began_s
            self._slow_rounds += took_s > period_s
            self._print(f"round {self._rounds} took {took_s:.0f} s")
            time.sleep(max(period_s - took_s, 5.0))
            if self._rounds == 1 or self._rounds % SAMPLE_EVERY == 0:
                with self._count_failure("a sample"):
                    self._report()

    def _report(self) -> Sample:
        sample = self._samples[self._rounds] = take_sample(self._cluster)
        print(format_growth(self._samples), flush=True)
        return sample

    def _find_tracebacks(self) -> str:
        logs = str(self._cluster.data_dir / "logs")
        return self._cluster.run("grep", "-rh", "-m3", "-B1", "-A40", "Traceback (", logs, check=False).stdout

    @contextmanager
    def _count_failure(self, step: str) -> Iterator[None]:
        try:
            yield
        except (
            AssertionError,
            OSError,
            LookupError,
            ValueError,
            subprocess.SubprocessError,
            http.client.HTTPException,
        ) as error:
            self.failures += 1
            self._print(f"FAILED: {step}: {error}")

    def _print(self, text: str) -> None:
        print(f"[{(time.monotonic() - self._began_s) / 60:5.1f} min] {text}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run soak", description=__doc__)
    parser.add_argument("--minutes", type=float, default=120, help="the length of the run (default: 120)")
    parser.add_argument("--period", type=float, default=60, help="seconds from one round to the next (default: 60)")
    options = parser.parse_args()
    if options.minutes <= 0 or options.period <= 0:
        parser.error("--minutes and --period must be positive")
    if (busybox := shutil.which("busybox")) is None:
        parser.error("the pods need a static busybox: apt-get install busybox-static")
    with (
        tempfile.TemporaryDirectory(prefix="soak-", dir="/var/tmp") as directory,  # /tmp may be in memory
        named_cluster(Path(directory, "clusters", "soak")) as cluster,
    ):
        print(f"starting a cluster in {cluster.data_dir}", flush=True)
        churn = Churn(cluster, Path(directory))
        churn.start_cluster(busybox)
        soak = Soak(cluster, churn)
        soak.run(options.minutes * 60, options.period)
    return int(soak.failures > 0)


if __name__ == "__main__":
    sys.exit(main())
