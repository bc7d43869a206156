"""Whatever happens to the disks, the application has its last row, or its owner has chosen an older copy.

KAJITORI_SEED selects other sequences.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tools.benchmarks.against import export_source

pytestmark = pytest.mark.slow
PRIVATE = ("unshare", "--map-root-user", "--mount")
SEQUENCES = 8


def explore(top, first, count, **environment):
    if subprocess.run((*PRIVATE, "true"), capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace of its own")
    command = (*PRIVATE, sys.executable, "-m", "tests.support.cluster.disks", top, str(first), str(count))
    return json.loads(subprocess.check_output(command, cwd=Path(__file__).parents[2], env=os.environ | environment))


def test_no_sequence_ends_on_an_old_copy(tmp_path):
    violations, steps = explore(tmp_path, int(os.environ.get("KAJITORI_SEED", "0")) * SEQUENCES, SEQUENCES)
    assert not violations
    assert {"(killed)", "(mounts the disk late)", "(chooses in a restore)", "make_read_only"} <= steps.keys()
    assert {"(follows a hint)", "replace_host", "damage_pages", "add_claim"} <= steps.keys()


def test_the_sequences_find_the_faults_of_a_release_without_marks(tmp_path):
    with export_source("822339fb") as source:
        violations, _ = explore(tmp_path, 0, 40, PYTHONPATH=str(source))
    assert violations.keys() >= {
        "a restore replaces newer volumes without asking",
        "the application runs on an old copy",
        "the volumes cannot leave a read-only disk",
    }


def test_the_sequences_find_the_faults_of_a_release_that_guesses(tmp_path):
    with export_source("6af04260") as source:
        violations, _ = explore(tmp_path, 0, 12, PYTHONPATH=str(source))
    assert violations.keys() >= {
        "--keep-volumes installs the older backup",
        "the repair of a datastore rolls the volumes back",
        "a restore forgets the claim of surviving data",
        "a rejected command changes files",
    }
