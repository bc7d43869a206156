"""Measures the simulation: plants the bugs of `planted_bugs.yaml`, and reports the first seed that finds each."""

import asyncio
import inspect
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from pkgutil import resolve_name
from types import CodeType
from typing import NamedTuple

import yaml

from tools.chaos.controllers.draw import draw_scenario
from tools.chaos.controllers.isolation import Run, isolated_runs
from tools.chaos.controllers.monitor import Violation
from tools.chaos.controllers.scenario import Scenario


class Bug(NamedTuple):
    name: str
    function: str
    old: str
    new: str


def read_bugs(half: str = "all") -> list[Bug]:
    halves = yaml.safe_load(Path(__file__).with_suffix(".yaml").read_text())
    return [Bug(**each) for name, bugs in halves.items() if half in (name, "all") for each in bugs]


@contextmanager
def planted(bugs: Sequence[Bug]) -> Iterator[None]:
    """Change the code of the bugs' functions in memory. Raises ValueError if a bug no longer applies."""
    with ExitStack() as repairs:
        for path in {bug.function for bug in bugs}:
            function = resolve_name(f"kajitori.{path}")
            source = textwrap.dedent(inspect.getsource(function))
            for bug in bugs:
                if bug.function == path:
                    if bug.old not in source:
                        raise ValueError(f"{path} no longer contains {bug.old!r}: update planted_bugs.yaml")
                    source = source.replace(bug.old, bug.new, 1)
            constants = compile(source, path, "exec").co_consts
            repairs.callback(setattr, function, "__code__", function.__code__)
            function.__code__ = next(c for c in constants if isinstance(c, CodeType) and c.co_name == function.__name__)
        yield


def _try(run: Run, scenario: Scenario, bugs: Sequence[Bug]) -> Violation | None:
    with planted(bugs):
        result = run(scenario)
    return result if isinstance(result, Violation) else None


def _find_culprit(run: Run, scenario: Scenario, bugs: Sequence[Bug]) -> tuple[Bug, Violation] | None:
    """Return one bug that fails the scenario alone. Most seeds find none, so all are first planted together."""
    if not (violation := _try(run, scenario, bugs)):
        return None
    if genuine := _try(run, scenario, ()):
        print(
            f"seed {scenario.seed} does not count. Without a planted bug, it violates {': '.join(genuine)}", flush=True
        )
        return None
    while len(bugs) > 1:
        violation = _try(run, scenario, bugs[::2])
        bugs = bugs[::2] if violation else bugs[1::2]
    violation = violation or _try(run, scenario, bugs)
    return (bugs[0], violation) if violation else None


def search_planted(half: str, seeds: range, steps: int) -> int:
    """Return the number of bugs that no seed has found."""
    bugs = read_bugs(half)
    hidden = list(bugs)
    with isolated_runs() as run:
        for seed in seeds:
            scenario = asyncio.run(draw_scenario(seed, steps))
            while hidden and (found := _find_culprit(run, scenario, hidden)):
                bug, violation = found
                hidden.remove(bug)
                print(f"seed {seed} finds that {bug.name}: violates '{violation.invariant}'", flush=True)
            if not hidden:
                break
            if seed % 25 == 0:
                print(f"seed {seed}: {len(hidden)} bugs are left", flush=True)
    print(f"found {len(bugs) - len(hidden)} of {len(bugs)}", *(f"missed: {bug.name}" for bug in hidden), sep="\n")
    return len(hidden)
