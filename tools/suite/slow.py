"""What `./run test` leaves out: all of it for `./run slow`, and a core and a budget's worth for `./run gate`."""

import tempfile
from collections import defaultdict
from collections.abc import Collection, Sequence
from pathlib import Path

from kajitori.kit.system.resources import cores
from kajitori.kit.system.users import is_root
from tools.suite.budget import Candidate, choose
from tools.suite.candidates import build_candidates, collect_budgeted_tests
from tools.suite.changes import count_commits, find_changed_files
from tools.suite.checks import CHECKS, prepare_checks
from tools.suite.commands import (
    BROWSER_TESTS,
    SLOW,
    build_images,
    end_to_end_tests,
    find_end_to_end_directories,
    parallel_tests,
)
from tools.suite.durations import read_durations
from tools.suite.phases import Phase, Report

PARTS = ("tests", "browser", "clusters", "machines", *CHECKS)
_DEPENDENCIES = ("pyproject.toml", "requirements/")
_OF_DEPENDENCIES = ("wheels", "newest-python")
BUDGET_S = 400.0
"""The sum of the chosen durations. The core leaves little more if `.ci/run` is to take 40 minutes on two cores."""


def run_slow(report: Report, *parts: str) -> None:
    if unknown := sorted(set(parts) - set(PARTS)):
        raise SystemExit(f"./run slow has no part {unknown[0]}: choose among {', '.join(PARTS)}")
    _run_parts(report, parts or PARTS)


def run_gate(report: Report, base: str = "") -> None:
    """The files that differ from the commit `base` count as changed."""
    changed = find_changed_files(base)
    candidates = build_candidates(collect_budgeted_tests(), CHECKS, read_durations())
    required: dict[Candidate, str] = {}
    if any(file.startswith(_DEPENDENCIES) for file in changed):
        required = {each: "the dependencies have changed" for each in candidates if each.name in _OF_DEPENDENCIES}
    left_s = BUDGET_S - sum(each.seconds for each in required)
    chosen = choose(candidates, changed, count_commits(), left_s) | required
    print(f"== {len(changed)} files have changed; these share the budget of {BUDGET_S:.0f} s")
    for candidate, reason in chosen.items():
        print(f"{candidate.seconds:5.0f} s  {candidate.name}: {reason}", flush=True)
    left_out = [each for each in candidates if each not in chosen]
    skipped = {each.name for each in left_out}
    options = [f"--leave-out={name}" for name in sorted(skipped - set(CHECKS))]
    _run_parts(report, [each for each in PARTS if each not in skipped], options)
    report.left_out += describe_left_out(left_out)


def describe_left_out(candidates: Sequence[Candidate]) -> list[str]:
    """One line for each command that runs some of them."""
    by_command: dict[str, list[Candidate]] = defaultdict(list)
    for each in candidates:
        command = "slow" if each.name in CHECKS else "unit" if each.name.startswith(BROWSER_TESTS) else "e2e"
        by_command[command].append(each)
    lines = []
    for command, group in by_command.items():
        names = sorted({each.name.partition("::")[0] for each in group})
        seconds = sum(each.seconds for each in group)
        lines.append(f"{seconds:.0f} s beyond the budget: `./run {command} {' '.join(names)}`")
    return lines


def _run_parts(report: Report, parts: Collection[str], options: Sequence[str] = ()) -> None:
    """End-to-end tests wait much of the time, so all parts run at once. `options` are for pytest."""
    end_to_end = (*options, *find_end_to_end_directories())
    commands = {
        # A module stays on one worker, which sets its fixtures up once. These tests wait for processes and timers
        # about half of the time, so one worker for each core would leave the cores idle once the other parts end.
        # Until then, they get only a tenth of a core each, so a test of two minutes needs a longer limit.
        "tests": parallel_tests(SLOW, "--dist=loadfile", "--timeout=1800", workers=2 * cores()),
        "browser": end_to_end_tests("browser", *options, BROWSER_TESTS),
    }
    if ("clusters" in parts or "machines" in parts) and has_root(report):
        report.run([build_images("examples")])
        workers = cores() // 2 if "tests" in parts else cores()
        commands["clusters"] = end_to_end_tests("e2e and not machines", *end_to_end, workers=workers)
        commands["machines"] = end_to_end_tests("machines", *end_to_end)
    lanes = [[Phase(name, [command])] for name, command in commands.items() if name in parts]
    with tempfile.TemporaryDirectory() as wheels:
        report.run(*lanes, prepare_checks(report, parts, Path(wheels)))


def has_root(report: Report) -> bool:
    """Notes what is left out without root."""
    if not is_root():
        report.left_out.append("the end-to-end tests, because they need root")
    return is_root()
