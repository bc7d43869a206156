"""The laboratory's shares of failed requests beside those that `./run compare mesh --record` has measured in Envoy."""

import json

import pytest

from tools.compare.mesh.cases import CASES, simulate
from tools.compare.mesh.command import EXPLAINED, RECORDED, TOLERANCE_POINTS

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("case", CASES, ids=str)
def test_only_the_documented_cases_differ_from_envoy(case):
    recorded = json.loads(RECORDED.read_text())[str(case)]
    modelled = simulate(case)
    assert (abs(modelled - recorded) > TOLERANCE_POINTS) == (case in EXPLAINED), (modelled, recorded)
