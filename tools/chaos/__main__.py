"""Simulate some days and print the faults found. The exit code is 1 if there are any.

    ./run chaos [--part loops|node|csi|store|processes] [--seed N] [--days N] [--steps N] [--verbose]

`loops` tests the controllers with a simulated cluster; `node` tests the agent of one node with an unreliable runtime;
`csi` tests its volumes with a CSI driver that hangs, dies and loses responses.
The same seed gives the same day.

`store` is in real time and needs root: of three machines with a member of etcd each, one after the other is killed,
frozen, cut off or has a full disk while clients write; a deed takes some nine seconds.

`processes` is in real time too: an API server with three workers, on `--store sqlite` or `--store etcd`, loses a worker
or its main process in each step while clients read, write and watch.
"""

import argparse
import asyncio
import logging
import os
import sys
import time

from tools.chaos.controllers_run import live
from tools.chaos.csi_run import run_csi
from tools.chaos.node_run import live_on_node

PARTS = {"loops": live, "node": live_on_node, "csi": run_csi}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run chaos")
    parser.add_argument(
        "--part", choices=(*PARTS, "store", "processes"), default="loops", help="the part to test (default: loops)"
    )
    parser.add_argument("--seed", type=int, default=0, help="seed of the first day")
    parser.add_argument("--days", type=int, default=1)
    parser.add_argument("--steps", "--deeds", type=int, default=40, help="changes by users per day, or lost machines")
    parser.add_argument("--verbose", action="store_true", help="print the events and the loops' log")
    parser.add_argument("--store", default="sqlite", help="the datastore of the part `processes`, as for `up`")
    options = parser.parse_args()
    if options.part == "store":
        from tools.chaos.store import lose_machines

        return lose_machines(options.steps, options.seed)
    if options.part == "processes":
        from tools.chaos.processes import lose_processes

        return lose_processes(options.store, options.steps, options.seed)
    if os.environ.get("PYTHONHASHSEED") != "0":
        # The order of sets must be the same for the same seed.
        os.execve(
            sys.executable, [sys.executable, "-m", "tools.chaos", *sys.argv[1:]], {**os.environ, "PYTHONHASHSEED": "0"}
        )
    logging.basicConfig(level=logging.INFO if options.verbose else logging.CRITICAL, format="%(name)s %(message)s")
    bad = 0
    for seed in range(options.seed, options.seed + options.days):
        began_s = time.perf_counter()
        report = asyncio.run(PARTS[options.part](seed, options.steps))
        bad += bool(report.broken)
        print(f"seed {seed}: {'; '.join(report.broken) or 'fine'} ({time.perf_counter() - began_s:.1f} s)", flush=True)
        if options.verbose:
            print(*report.log, sep="\n")
    if bad:
        again = f"./run chaos --part {options.part} --verbose --seed N"
        print(f"{bad} of {options.days} days had faults; repeat one with: {again}")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
