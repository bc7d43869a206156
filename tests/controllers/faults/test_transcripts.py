"""In each scenario, the controllers write the fields, events and metrics of its transcript, and no others."""

import asyncio
from pathlib import Path

import pytest
import yaml

from kajitori.configuration.feature_gates import read_features
from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.explore.verdict.states import ExpectedState
from kajitori.upstream.features import using
from tests.support.controllers.scenarios import Run
from tests.support.transcripts import check_transcript

TABLE = yaml.safe_load(Path(__file__).with_name("scenarios.yaml").read_text())
EDGE_CASES = yaml.safe_load(Path(__file__).with_name("edge_cases.yaml").read_text())["scenarios"]


@pytest.mark.sweep
@pytest.mark.parametrize("name", TABLE["scenarios"])
def test_controllers_act_as_recorded_even_if_every_write_is_rejected_at_first(name):
    scenario = TABLE["scenarios"][name]
    with using(read_features(entries=[f"{gate}=true" for gate in scenario.get("gates", ())])):
        usual = Run(scenario, TABLE["defaults"])
        rejected = Run(scenario, TABLE["defaults"], rejection_s=0.02, rejects_all=True)
        expected, actual = (asyncio.run(run.play()) for run in (usual, rejected))
    assert not expected.failure and not actual.failure
    ignore = [IgnoreRule(text) for text in scenario.get("ignore", ())]
    state = ExpectedState([expected.states[-1]], ignore)
    assert state.compare(actual.states[-1]) == []
    reports = {line for line in rejected.transcript.lines if line.startswith("event") and "injected" in line}
    lines = [*usual.transcript.lines, *(f"after a rejection, {line}" for line in sorted(reports))]
    check_transcript(Path(__file__).with_name("transcripts") / f"{name}.txt", lines)


@pytest.mark.sweep
@pytest.mark.parametrize("name", EDGE_CASES)
def test_controllers_act_as_recorded_in_rare_situations(name):
    with using(read_features(entries=[f"{gate}=true" for gate in EDGE_CASES[name].get("gates", ())])):
        run = Run(EDGE_CASES[name], TABLE["defaults"])
        asyncio.run(run.play())
    check_transcript(Path(__file__).with_name("edge_cases") / f"{name}.txt", run.transcript.lines)
