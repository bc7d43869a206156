"""The CPU time of `kajitori lab run` for each queue policy, on a trace in the Standard Workload Format.

It includes reading the trace and writing all results. Without --trace, the jobs are drawn at random.
"""

import argparse
import csv
import json
import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.lab.queues.built_in import QUEUE_POLICIES
from tools.benchmarks.lib.swf_traces import replay_of, write_trace
from tools.harness.measured_cluster import Measurement

TARGET_S_PER_JOB = 60 / 100_000


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=100_000)
    parser.add_argument("--nodes", type=int, default=8)
    parser.add_argument("--cpus", type=int, default=16, help="of each node; a larger job is a gang")
    parser.add_argument("--load", type=float, default=0.8, help="the offered load of the generated trace")
    parser.add_argument("--trace", type=Path, help="an SWF file")
    parser.add_argument("--policy", action="append", choices=list(QUEUE_POLICIES), help="by default all")
    options = parser.parse_args()
    with TemporaryDirectory(prefix="kajitori-bench-") as name:
        folder = Path(name)
        if not options.trace:
            write_trace(folder / "jobs.swf", options.jobs, options.nodes * options.cpus, options.load)
        experiment = replay_of(options.trace or folder / "jobs.swf", options.jobs, options.nodes, options.cpus)
        (folder / "experiment.yaml").write_text(json.dumps(experiment))
        for policy in options.policy or QUEUE_POLICIES:
            before_s, command = _children_cpu_s(), (sys.executable, "-m", "kajitori", "lab", "run", "experiment.yaml")
            done = subprocess.run(
                (*command, "--policy", policy, "--out", "out"), cwd=folder, capture_output=True, text=True, check=False
            )
            if done.returncode:
                sys.exit(f"bench: the policy {policy} failed: {done.stderr}")
            (row,) = csv.DictReader((folder / "out" / "summary.csv").read_text().splitlines())
            what = f"{policy}: {int(row['jobs_completed']):,} jobs, {int(row['pods']):,} pods"
            target_s = TARGET_S_PER_JOB * int(row["jobs"])
            print(Measurement(what, _children_cpu_s() - before_s, "CPU s", target_s).row(), flush=True)
