"""Measures the main workloads on this checkout and on another commit in turns, and prints each change with its spread.

    ./run bench against COMMIT [--rounds N] [--case NAME] [--apiserver-processes N]
    ./run bench against COMMIT --instructions

Both run with this checkout's dependencies and load generator. Every round gets new clusters, and the order alternates.
A change is the median of the rounds' ratios. The exit code is 1 if a workload was over a tenth slower in every round.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median

import uvloop

from kajitori.upstream.schema_files import DIRECTORY as SCHEMAS
from tools.benchmarks.apiserver.instructions import count_instructions
from tools.benchmarks.apiserver.load import Load
from tools.benchmarks.controlplane.scale_load import load_on, say
from tools.harness.cluster import ROOT
from tools.harness.connection import Target
from tools.harness.git import run_git
from tools.harness.measured_cluster import running
from tools.harness.ports import free_port

Rates = dict[str, float]
"""The rate of each workload; more is better."""
TOLERANCE = 0.9
PODS, NODES = 12_000, 500
_CONNECTIONS, _SECONDS = 32, 3.0


def measure_api(source: Path, options: tuple[str, ...]) -> Rates:
    async def measure(target: Target) -> Rates:
        load = Load(target, (), _CONNECTIONS, _SECONDS)
        await load.prepare()
        return {rate.name: rate.value async for rate in load.everyday()}

    with running((*options, "--disable=scheduler,controllers"), source) as (cluster, _):
        return uvloop.run(measure(cluster.target()))


def measure_rollout(source: Path, options: tuple[str, ...]) -> Rates:
    async def measure(target: Target) -> Rates:
        async with load_on(target) as load:
            await load.prepare(NODES)
            began_s = time.perf_counter()
            await load.roll_out(PODS)
            return {f"roll out {PODS:,} pods on {NODES} nodes": PODS / (time.perf_counter() - began_s)}

    with running((*options, f"--simulated-nodes={NODES}"), source) as (cluster, _):
        return uvloop.run(measure(cluster.target()))


def measure_start(source: Path, options: tuple[str, ...]) -> Rates:
    began_s = time.perf_counter()
    with running((*options, "--simulated-nodes=1"), source):
        return {"start a control plane": 1 / (time.perf_counter() - began_s)}


CASES: dict[str, Callable[[Path, tuple[str, ...]], Rates]] = {
    "api": measure_api,
    "rollout": measure_rollout,
    "start": measure_start,
}


@contextmanager
def export_source(commit: str) -> Iterator[Path]:
    """The `src` folder of a commit, with this checkout's copy of the API's schemas, which git does not have."""
    with tempfile.TemporaryDirectory(prefix="kajitori-against-") as folder:
        archive = run_git(ROOT, "archive", "--end-of-options", commit, "src")
        subprocess.run(("tar", "-x", "-C", folder), input=archive, check=True)
        source = Path(folder, "src")
        if SCHEMAS.is_dir() and (source / "kajitori/upstream").is_dir():
            shutil.copytree(SCHEMAS, source / "kajitori/upstream" / SCHEMAS.name)
        yield source


def compare(ours: list[Rates], theirs: list[Rates]) -> Iterator[tuple[str, bool]]:
    """The row of each workload, and whether it has become slower."""
    for name in ours[0]:
        ratios = sorted(new[name] / old[name] for new, old in zip(ours, theirs, strict=True))
        rates = " | ".join(f"{median(each[name] for each in side):,.1f}/s" for side in (theirs, ours))
        is_slower = ratios[-1] < TOLERANCE
        change = f"{median(ratios) - 1:+.0%}{' (slower)' if is_slower else ''}"
        yield f"| {name} | {rates} | {change} | {ratios[0] - 1:+.0%} to {ratios[-1] - 1:+.0%} |", is_slower


def print_instructions(commit: str, ours: Path, theirs: Path) -> None:
    new, old = count_instructions(ours), count_instructions(theirs)
    print(f"| instructions per request | {commit} | this checkout | change |\n|---|--:|--:|--:|")
    for name, count in new.items():
        print(f"| {name} | {old[name]:,.0f} | {count:,.0f} | {count / old[name] - 1:+.1%} |")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench against", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("commit", metavar="COMMIT")
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each side (default 3)")
    parser.add_argument("--case", choices=CASES, action="append", help="may be repeated (default: all)")
    parser.add_argument("--apiserver-processes", type=int, metavar="N", help="for both sides")
    parser.add_argument("--instructions", action="store_true", help="count the API server's instructions instead")
    arguments = parser.parse_args()
    if arguments.rounds < 2:
        parser.error("a spread needs at least two rounds")
    processes = [f"--apiserver-processes={arguments.apiserver_processes}"] if arguments.apiserver_processes else []
    has_slower = False
    with export_source(arguments.commit) as other:
        sources = [ROOT / "src", other]
        subprocess.run((sys.executable, "-m", "compileall", "-q", "-j0", *sources), check=True)
        if arguments.instructions:
            print_instructions(arguments.commit, *sources)
            return
        print(f"| workload | {arguments.commit} | this checkout | change | spread |\n|---|--:|--:|--:|--:|", flush=True)
        for case in arguments.case or CASES:
            rates: dict[Path, list[Rates]] = {source: [] for source in sources}
            for number in range(arguments.rounds):
                say(f"{case}: round {number + 1} of {arguments.rounds}")
                for source in sources[:: -1 if number % 2 else 1]:
                    rates[source].append(CASES[case](source, ("--nodes=0", f"--port={free_port()}", *processes)))
            for row, is_slower in compare(*rates.values()):
                print(row, flush=True)
                has_slower |= is_slower
    sys.exit(int(has_slower))


if __name__ == "__main__":
    main()
