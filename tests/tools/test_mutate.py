"""The sample, the order of tests, the verdicts and the sandbox of `./run mutate`."""

import ast
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from tools.mutate.measure import CoveringTest, list_records
from tools.mutate.mutants import Mutant, draw_mutants
from tools.mutate.sandbox import Sandbox
from tools.mutate.trial import Verdict, plan_tests, try_mutant

MODULE = Path("src/kajitori/shop/prices.py")
SOURCE = '''LIMIT = 1

class Cart:
    def total(self, count: int | None):
        """Text."""
        if count > 2:
            logger.info("many")
            return 0
        return count * 3
'''
TESTS = f"""import runpy

def test_total():
    assert runpy.run_path("{MODULE}")["Cart"]().total(2) == 6

def test_failing_anyway():
    assert runpy.run_path("{MODULE}")["Cart"]().total(2) == 0
"""
needs_sandbox = pytest.mark.skipif(
    subprocess.getstatusoutput("bwrap --unshare-net --ro-bind / / true")[0] != 0,
    reason="needs bubblewrap and namespaces",
)


@pytest.fixture
def sandbox(tmp_path):
    for name, text in {
        MODULE: SOURCE,
        "tests/shop/test_prices.py": TESTS,
        "pyproject.toml": "",
        "conftest.py": "",
        "run": "",
        "tools/__init__.py": "",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    shutil.copytree(Path(__file__).parents[2] / "tools/mutate", tmp_path / "tools/mutate")
    made = Sandbox(tmp_path, tmp_path / "build")
    made.copy_checkout()
    return made


def test_seed_decides_the_sample_and_each_mutant_changes_its_own_statement(sandbox):
    first, again, other = (list(draw_mutants(sandbox.tree, [MODULE], seed)) for seed in (1, 1, 2))
    assert first == again != other
    assert sorted(mutant.lines.start for mutant in first) == [6, 8, 9]
    for mutant in first:
        ast.parse(mutant.source)
        pairs = enumerate(zip(SOURCE.splitlines(), mutant.source.splitlines(), strict=True), 1)
        assert [number for number, (old, new) in pairs if old != new] == list(mutant.lines)


def test_tests_that_run_rare_lines_of_the_module_come_before_quicker_ones():
    tests = [CoveringTest(f"tests/a.py::t{number}", 0.1, frozenset({1})) for number in range(50)]
    tests.append(CoveringTest("tests/b.py::rare", 1.0, frozenset({1, 2})))
    tests.append(CoveringTest("tests/shop/test_prices.py::near", 0.1, frozenset({1})))
    tests.append(CoveringTest("tests/c.py::slow", 9.0, frozenset({1})))
    names = [name.partition("::")[2] for _, batch in plan_tests(MODULE, tests, 3.0) for name in batch]
    assert names[:3] == ["near", "t0", "rare"]
    assert len(names) < 20 and "slow" not in names
    assert sum(len(batch) for _, batch in plan_tests(MODULE, tests, 30.0)) == len(tests)


@needs_sandbox
@pytest.mark.slow
def test_only_a_test_that_passed_before_catches_a_mutant(sandbox):
    def judge(line, old, new):
        mutant = Mutant(MODULE, range(line, line + 1), SOURCE.replace(old, new), "")
        return try_mutant(sandbox, mutant, record.find_tests(MODULE, mutant.lines), 30)

    (record,) = list_records(sandbox, MODULE.parent, [MODULE], with_slow=False)
    assert len(record.measure()) == 1
    assert judge(9, "* 3", "* 4") == Verdict(True, "tests/shop/test_prices.py::test_total")
    assert judge(9, "* 3", "* 3 if bytes(5 << 30) else 0").is_caught
    assert judge(6, "> 2", "> 3") == Verdict(False, "ran 1 of the 1 tests that cover it")
    assert judge(8, "0", "1") == Verdict(False, "no test runs it")
    unreliable = [CoveringTest("tests/shop/test_prices.py::test_failing_anyway", 0.1, frozenset({8}))]
    assert not try_mutant(sandbox, Mutant(MODULE, range(8, 9), SOURCE, ""), unreliable, 30).is_caught
    assert record.is_current()
    (sandbox.tree / MODULE).write_text("")
    assert not record.is_current()


@needs_sandbox
@pytest.mark.slow
def test_sandbox_has_no_privileges_network_or_writable_checkout(sandbox):
    facts = """{
        "root": os.geteuid() == 0,
        "capabilities": int(open("/proc/self/status").read().split("CapEff:")[1].split()[0], 16),
        "writable": [path for path in ("/", ".", sys.prefix) if not os.statvfs(path).f_flag & os.ST_RDONLY],
        "routes": open("/proc/net/route").readlines()[1:],
        "other processes": os.getppid() != 1,
    }"""
    done = sandbox.run(["-c", f"import json, os, sys; print(json.dumps({facts}))"], sandbox.directory, 60)
    assert not any(json.loads(done.stdout).values()), done.stdout
