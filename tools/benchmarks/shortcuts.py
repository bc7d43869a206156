"""Measures the gain of each shortcut: the cost without it, relative to the cost with it.

    ./run bench shortcuts [NAME ...] [--rounds N]

Both ways run at the same time on one core, so that other load on the machine slows them equally. Differences of up to
5% are noise.
"""

import argparse
import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from statistics import median

import orjson

from kajitori.kit import shortcuts
from tools.benchmarks.lib import shortcut_workloads

WORKLOADS = {
    "access-decisions": "requests",
    "batched-writes": "backlog",
    "compact-json": "label_lists",
    "compiled-schemas": "requests",
    "copied-creates": "creation",
    "credentials": "requests",
    "dns-responses": "queries",
    "forks": "start",
    "label-index": "label_lists",
    "node-states": "trace",
    "protobuf-messages": "protobuf_lists",
    "route-encoding": "routes",
    "row-cache": "backlog",
    "shared-parts": "rollout",
    "single-rows": "backlog",
    "spec-views": "backlog",
}
"""The function of `shortcut_workloads` that shows each shortcut's gain."""


def _side_by_side(workload: str, settings: Sequence[str]) -> list[shortcut_workloads.Costs]:
    command = (sys.executable, "-m", shortcut_workloads.__name__, workload)
    with ExitStack() as stack:
        processes = []
        for setting in settings:
            process = subprocess.Popen(command, env=os.environ | {shortcuts.VARIABLE: setting}, stdout=subprocess.PIPE)
            processes.append(stack.enter_context(process))
        printed = [process.communicate()[0] for process in processes]
    if any(process.returncode for process in processes):
        sys.exit(f"bench: the workload {workload} failed (its own message stands above)")
    return [orjson.loads(each) for each in printed]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench shortcuts", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(WORKLOADS)} (default: all)")
    parser.add_argument("--rounds", type=int, default=1, help="the median is shown (default 1)")
    arguments = parser.parse_args()
    names = arguments.names or list(WORKLOADS)
    if set(names) - WORKLOADS.keys() or arguments.rounds < 1:
        parser.error(f"give at least one round, and names out of {', '.join(WORKLOADS)}")
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    print("| shortcut | workload | cost | on | off | gain |\n|---|---|---|--:|--:|--:|", flush=True)
    for workload in dict.fromkeys(WORKLOADS[name] for name in names):
        group = [name for name in names if WORKLOADS[name] == workload]
        rounds = [_side_by_side(workload, ["on", *(f"-{name}" for name in group)]) for _ in range(arguments.rounds)]
        for side, name in enumerate(group, 1):
            for cost in rounds[0][0]:
                on, off = (median(each[index][cost] for each in rounds) for index in (0, side))
                print(f"| {name} | {workload} | {cost} | {on:,.0f} | {off:,.0f} | {off / on - 1:.0%} |", flush=True)


if __name__ == "__main__":
    main()
