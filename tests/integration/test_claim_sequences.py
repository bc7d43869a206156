"""Whatever its owner restores, an application that starts has every acknowledged row, or the owner confirmed the loss.

KAJITORI_SEED selects other sequences.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.integration.test_disk_sequences import PRIVATE
from tools.benchmarks.against import export_source

pytestmark = pytest.mark.slow
SEQUENCES, STEPS = 6, 12


def explore(top, steps, seeds, **environment):
    if subprocess.run((*PRIVATE, "true"), capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace of its own")
    command = (*PRIVATE, sys.executable, "-m", "tests.support.cluster.claims", top, *map(str, (steps, *seeds)))
    return json.loads(subprocess.check_output(command, cwd=Path(__file__).parents[2], env=os.environ | environment))


def test_no_sequence_loses_a_row_or_makes_a_pod_wait_without_need(tmp_path):
    first = int(os.environ.get("KAJITORI_SEED", "0")) * SEQUENCES
    violations, steps = explore(tmp_path, STEPS, range(first, first + SEQUENCES))
    assert not violations
    assert {"(whenScaled: Delete)", "(whenScaled: Retain)", "create_claim_again", "restore_claim"} <= steps.keys()
    assert {"(mounts the disk late)", "(chooses the newer copy)", "(chooses the bound copy)"} <= steps.keys()
    assert {"back_up_busy_volume", "rehearse_in_second_cluster", "retry_installation"} <= steps.keys()


def test_the_sequences_find_the_faults_of_a_release_without_a_history_of_claims(tmp_path):
    with export_source("d55c4ec5") as source:
        violations, _ = explore(tmp_path, 2, (12, 34, 51), PYTHONPATH=str(source), KAJITORI_FIRST_STEPS="1")
    assert violations.keys() >= {
        "restore_claim: the application has lost rows",
        "keep_volumes_without_disk: the application has lost rows",
        "keep_volumes: the application has lost rows",
    }
