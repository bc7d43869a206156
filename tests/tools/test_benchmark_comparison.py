"""`./run bench against` reports a workload as slower only if every round shows it."""

import pytest

from tools.benchmarks.against import compare, export_source


def test_a_change_is_shown_with_its_spread():
    ours = [{"noisy": 50, "slower": 80}, {"noisy": 220, "slower": 170}, {"noisy": 80, "slower": 70}]
    theirs = [{"noisy": 100, "slower": 100}, {"noisy": 200, "slower": 200}, {"noisy": 100, "slower": 100}]
    assert list(compare(ours, theirs)) == [
        ("| noisy | 100.0/s | 80.0/s | -20% | -50% to +10% |", False),
        ("| slower | 100.0/s | 80.0/s | -20% (slower) | -30% to -15% |", True),
    ]


@pytest.mark.parametrize("commit", ["no-such-commit", "--list"])
def test_an_unknown_commit_is_rejected(commit):
    with pytest.raises(SystemExit, match=f"(?i)not a valid object name:? {commit}"), export_source(commit):
        pass
