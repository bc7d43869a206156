"""The API server, behind awkward peers, does what upstream's was recorded to do."""

import pytest

from tools.compare.peers.command import LIMITATIONS, ROTATING, UPSTREAM_FAILS, find_surprises, run_cases, start_kajitori
from tools.harness.awkward_peers import HABITS


@pytest.mark.slow
def test_every_peer_that_should_work_does_in_every_role():
    """A failing case is retried for a long time, so those are left to `./run compare peers`."""
    failing = {habit for table in (UPSTREAM_FAILS, LIMITATIONS) for habits in table.values() for habit in habits}
    errors = run_cases(start_kajitori, [ROTATING, *(each for each in HABITS if each not in failing)])
    assert find_surprises(errors, is_upstream=False) == []


def test_a_wrong_verdict_and_a_wrong_reason_are_surprises():
    errors = {("certificate", "expired"): "", ("certificate", "no name"): "EOF", ("issuer", "plain"): "401"}
    assert len(find_surprises(errors | {("issuer", "hanging"): "401"}, is_upstream=False)) == 3
