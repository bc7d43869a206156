"""A failure in any phase fails the run, and hides no other phase."""

import sys

import pytest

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
