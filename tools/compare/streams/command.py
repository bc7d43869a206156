"""Compares logs, exec, attach, port-forward and kubectl debug with upstream, on isolated machines. Needs root.

Prints the cases with an unexpected outcome, and exits with 1 if there are any.
"""

import argparse
import os
import re
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

from tools.compare.streams.recording import DIFFERENCES, RECORDED, expected_outcomes, read_outcomes, record
from tools.compare.streams.trial import CASES
from tools.harness.kubelets import run_on_machine

_REPEATED = ("exec", "attach", "forward")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="./run compare streams", description=__doc__)
    parser.add_argument("--programs", type=Path, help="first record the kubelet and kube-apiserver in this folder")
    parser.add_argument("--only", default="", metavar="REGEX", help="run only the cases whose names match")
    parser.add_argument("--repeat", type=int, default=10, help="runs of each exec, attach and forward (default: 10)")
    return parser


def _run(names: Sequence[str], programs: Path | None) -> dict[str, Counter[str]]:
    outcomes: dict[str, Counter[str]] = defaultdict(Counter)
    for done, (name, outcome) in enumerate(run_on_machine("tools.compare.streams.real_node", names, programs), 1):
        outcomes[name][outcome] += 1
        if done % 200 == 0:
            print(f"{'upstream' if programs else 'kajitori'}: {done} of {len(names)} runs", file=sys.stderr)
    return outcomes


def main(argv: list[str]) -> int:
    options = _parser().parse_args(argv)
    if os.geteuid():
        sys.exit("compare: real containers need root: sudo ./run compare streams")
    if not (names := [name for name in CASES if re.search(options.only, name)]):
        sys.exit(f"compare: no case matches {options.only!r}: {RECORDED} lists them")
    runs = names + [name for name in names if name.startswith(_REPEATED)] * (options.repeat - 1)
    if options.programs:
        programs = options.programs.resolve()
        version = subprocess.check_output((programs / "kubelet", "--version"), text=True).strip()
        kept = {name: outcomes for name, outcomes in read_outcomes(RECORDED).items() if name in CASES}
        record({**kept, **_run(runs, programs)}, version)
    expected, own = expected_outcomes(), _run(runs, None)
    failed = [name for name in sorted(own) if own[name].keys() - expected.get(name, ())]
    for name in failed:
        print(name, *(f"  expected: {outcome}" for outcome in expected.get(name, ["nothing"])), sep="\n")
        print(*(f"  {count:7}x: {outcome}" for outcome, count in own[name].items()), sep="\n")
    passed = set(names) - set(failed)
    known = len(passed & read_outcomes(DIFFERENCES).keys())
    agreeing = len(passed) - known
    print(f"{agreeing} of {len(names)} cases agree in {len(runs)} runs, and {known} are known differences")
    return 1 if failed else 0
