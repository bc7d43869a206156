"""The import paths of earlier releases still work."""

import subprocess
import sys
from importlib import import_module

import pytest

from kajitori.aliases.modules import MOVED


@pytest.mark.parametrize("old", MOVED)
def test_an_old_path_is_the_current_module(old):
    assert import_module(f"kajitori.{old}") is import_module(f"kajitori.{MOVED[old]}")
    assert import_module(f"kajitori.{old}").__spec__.name == f"kajitori.{MOVED[old]}"


@pytest.mark.sweep
@pytest.mark.parametrize(
    "statement",
    [
        "from kajitori.api.core import POD",
        "from kajitori.api import apps; apps.DEPLOYMENT",
        "import kajitori.api.batch; kajitori.api.batch.JOB",
        "from kajitori.api.validation.formats import label_errors",
        "from kajitori.api.validation.object_meta import validate_labels",
        "from kajitori.api.validation.shown_schemas import shown_schema",
        "from kajitori.api.service_addresses import CLUSTER_FAMILIES",
        "from kajitori.api.deletions import SHOWS_DELETED",
        "from kajitori.network.dns.customs_sources import read_customs",
        "from kajitori.testing.nursery import BAD_DAY, Cluster, Nursery",
    ],
)
def test_a_program_finds_a_name_at_its_old_path(statement):
    subprocess.run([sys.executable, "-c", statement], check=True)


def test_the_modules_of_a_moved_package_are_not_loaded_twice():
    assert import_module("kajitori.app.scratch.envtest") is import_module("kajitori.app.test_cluster.envtest")


def test_a_moved_package_still_runs_as_a_program():
    done = subprocess.run([sys.executable, "-m", "kajitori.app.supervisor", "--help"], capture_output=True, text=True)
    assert (done.returncode, done.stdout[:6]) == (0, "usage:")


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError, match=r"kajitori\.app\.scratch\.nothing"):
        import_module("kajitori.app.scratch.nothing")
