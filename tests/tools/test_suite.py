"""A failure in any phase fails the run, and hides no other phase."""

import subprocess
import sys

import pytest

from tools.harness.cluster import ROOT
from tools.suite.commands import FAST, SLOW
from tools.suite.phases import Phase, Report


def phase(name, code):
    return Phase(name, [(sys.executable, "-c", text) for text in (f"exit({code})", f"print('{name} went on')")])


@pytest.mark.parametrize("failing", ["a", "b", "c", "d", None])
def test_a_failure_ends_only_its_own_phase(failing, capfd):
    report = Report()
    report.run(*([phase(name, int(name == failing)) for name in names] for names in ("ab", "cd")))
    printed = capfd.readouterr().out
    assert {name for name in "abcd" if f"{name} went on" in printed} == set("abcd") - {failing}
    assert report.has_failed == bool(failing)
    failed = [line.split()[0] for line in report.summary().splitlines() if line.endswith("FAILED")]
    assert failed == ([failing, "total"] if failing else [])


def test_a_missing_program_is_reported():
    report = Report()
    assert not report.has_program("no-such-program", "a check")
    assert report.summary().endswith("left out: a check, because no-such-program is missing")


SWEEPS = """
import pytest
pytestmark = pytest.mark.sweep
@pytest.mark.slow
def test_slow(): ...
@pytest.mark.unsampled
def test_costly(): ...
def test_first(): ...
def test_second(): ...
@pytest.mark.sweep
@pytest.mark.parametrize("case", range(9))
def test_own(case): ...
"""


@pytest.mark.slow
def test_each_case_of_a_sweep_is_either_fast_or_slow(tmp_path):
    (tmp_path / "test_sweeps.py").write_text(SWEEPS)

    def selected(marks):
        options = ("-c", "pyproject.toml", "-p", "conftest", "-p", "no:cacheprovider", "--collect-only", "-m", marks)
        printed = subprocess.check_output([sys.executable, "-m", "pytest", *options, tmp_path], cwd=ROOT, text=True)
        return [line.partition("::test_")[2] for line in printed.splitlines() if "::" in line]

    assert selected(FAST) == ["first", "own[0]", "own[8]"]
    assert selected(SLOW) == ["slow", "costly", "second", *(f"own[{case}]" for case in range(1, 8))]
