"""Run some seeds and print the faults found. The exit code is 1 if there are any.

    ./run chaos [--part loops|node|csi|store|processes] [--seed N] [--seeds N] [--steps N] [--verbose]

`loops` tests the controllers with a simulated cluster; `node` tests the agent of one node with an unreliable runtime;
`csi` tests its volumes with a CSI driver that hangs, dies and loses responses.
The same seed gives the same run.

`store` is in real time and needs root: of three machines with a member of etcd each, one after the other is killed,
frozen, cut off or has a full disk while clients write; a step takes some nine seconds.

`processes` is in real time too: an API server with three workers, on `--store sqlite` or `--store etcd`, loses a worker
or its main process in each step while clients read, write and watch.
"""

import argparse
import asyncio
import logging
import os
import sys
import time
from pathlib import Path

from tools.chaos.controllers.planted_bugs import search_planted
from tools.chaos.controllers.search import replay, search
from tools.chaos.csi_run import run_csi
from tools.chaos.node_run import live_on_node

PARTS = {"node": live_on_node, "csi": run_csi}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run chaos")
    parser.add_argument(
        "--part",
        choices=("loops", *PARTS, "store", "processes"),
        default="loops",
        help="the part to test (default: loops)",
    )
    parser.add_argument("--seed", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", "--days", type=int, default=1, help="the number of seeds")
    parser.add_argument(
        "--steps", "--deeds", type=int, help="changes and faults per seed (default: 16 for loops, else 40)"
    )
    parser.add_argument("--reduce", type=Path, metavar="DIRECTORY", help="write a short scenario for each failing seed")
    parser.add_argument("--replay", type=Path, nargs="+", metavar="FILE", help="run these scenarios instead of seeds")
    parser.add_argument(
        "--planted", choices=("first", "second", "all"), help="search for this half of the planted bugs"
    )
    parser.add_argument("--verbose", action="store_true", help="print the steps, the writes and the log")
    parser.add_argument("--store", default="sqlite", help="the datastore of the part `processes`, as for `up`")
    options = parser.parse_args()
    if (options.reduce or options.replay or options.planted) and options.part != "loops":
        parser.error("--reduce, --replay and --planted need --part loops")
    steps = options.steps if options.steps is not None else 16 if options.part == "loops" else 40
    if options.part == "store":
        from tools.chaos.store import lose_machines

        return lose_machines(steps, options.seed)
    if options.part == "processes":
        from tools.chaos.processes import lose_processes

        return lose_processes(options.store, steps, options.seed)
    if os.environ.get("PYTHONHASHSEED") != "0":
        # The order of sets must be the same for the same seed.
        os.execve(
            sys.executable, [sys.executable, "-m", "tools.chaos", *sys.argv[1:]], {**os.environ, "PYTHONHASHSEED": "0"}
        )
    if options.verbose:
        logging.basicConfig(level=logging.INFO, format="%(name)s %(message)s", stream=sys.stdout)
    else:
        logging.basicConfig(level=logging.ERROR, handlers=[logging.NullHandler()])
    if options.replay:
        return 1 if replay(options.replay) else 0
    seeds = range(options.seed, options.seed + options.seeds)
    if options.planted:
        return 1 if search_planted(options.planted, seeds, steps) else 0
    if options.part in PARTS:
        failures = sum(_run_node(options.part, seed, steps, verbose=options.verbose) for seed in seeds)
    else:
        failures = search(seeds, steps, options.reduce)
    if failures:
        again = f"./run chaos --part {options.part} --steps {steps} --verbose --seed N"
        print(f"{failures} of {len(seeds)} seeds have failed; repeat one with: {again}")
    return 1 if failures else 0


def _run_node(part: str, seed: int, steps: int, *, verbose: bool) -> bool:
    """Run one seed on a node agent, and return whether it has failed."""
    began_s = time.perf_counter()
    report = asyncio.run(PARTS[part](seed, steps))
    print(f"seed {seed}: {'; '.join(report.broken) or 'fine'} ({time.perf_counter() - began_s:.1f} s)", flush=True)
    if verbose:
        print(*report.log, sep="\n")
    return bool(report.broken)


if __name__ == "__main__":
    sys.exit(main())
