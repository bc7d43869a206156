"""Runs the tests that cover a mutant, until the first one fails."""

import json
import tempfile
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tools.mutate.measure import find_test_directory
from tools.mutate.mutants import Mutant
from tools.mutate.sandbox import Sandbox

_IMPORT_S = 0.3
"""The estimated cost of one more test file."""


@dataclass(frozen=True)
class Verdict:
    is_caught: bool
    reason: str


def plan_tests(module: Path, seconds: Mapping[str, float], budget_s: float) -> dict[str, dict[str, float]]:
    """The tests that fit the budget, by file. Those nearest to the module come first, and of these the quickest.
    Each further case of one test function counts as slower, so that a large table does not use the whole budget."""
    directory = find_test_directory(module.parent)
    cases: Counter[str] = Counter()
    ranks = {}
    for name in sorted(seconds, key=seconds.__getitem__):
        function = name.partition("[")[0]
        cases[function] += 1
        file = Path(name.partition("::")[0])
        distance = (module.stem[:5] not in file.stem) + (file.parent != directory)
        ranks[name] = distance, seconds[name] * cases[function]
    plan: dict[str, dict[str, float]] = {}
    for name in sorted(ranks, key=ranks.__getitem__):
        if budget_s <= 0:
            break
        tests = plan.setdefault(name.partition("::")[0], {})
        budget_s -= seconds[name] + (0 if tests else _IMPORT_S)
        tests[name] = seconds[name]
    return plan


def try_mutant(sandbox: Sandbox, mutant: Mutant, seconds: Mapping[str, float], budget_s: float) -> Verdict:
    """`seconds` has the covering tests. One that hangs or runs out of memory has failed."""
    plan = plan_tests(mutant.module, seconds, budget_s)
    if not plan:
        return Verdict(False, "no test runs it")
    with tempfile.TemporaryDirectory() as name:
        output = Path(name)
        (output / "mutant.py").write_text(mutant.source)
        (output / "tests.json").write_text(json.dumps(plan))
        (output / "tests.json").chmod(0o644)
        replaced = {str(mutant.module): output / "mutant.py"}
        done = sandbox.run(["-m", "tools.mutate.inside", "try"], output, 600 + 10 * budget_s, replaced)
        if not (output / "step").exists():
            raise SystemExit(f"cannot run tests in the sandbox:\n{done.stderr}")
        if done.returncode:
            return Verdict(True, (output / "step").read_text())
    return Verdict(False, f"ran {sum(map(len, plan.values()))} of the {len(seconds)} tests that cover it")
