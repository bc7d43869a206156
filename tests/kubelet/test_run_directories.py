"""What pods create in /run belongs to their node, and what the machine has there is shared."""

import os

import pytest

from kajitori.kubelet import run_directories
from kajitori.kubelet.run_directories import claim_in_run, locate_in_run
from tests.support.doubles import stub, write_files


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(run_directories, "RUN", write_files(tmp_path / "run", {"udev/data": ""}))
    return tmp_path / "run"


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_directory_is_the_nodes_own_whichever_node_comes_first(run, tmp_path):
    assert locate_in_run(tmp_path, run / "mesh/sockets") == tmp_path / "mesh/sockets"
    claim_in_run(run / "mesh/sockets")
    assert sorted(each.name for each in run.rglob("*")) == ["data", "mesh", "udev"]
    assert locate_in_run(tmp_path, run / "mesh/sockets") == tmp_path / "mesh/sockets"


@pytest.mark.parametrize("path", ["run", "run/udev", "run/udev/new", "run/netns", "run/containerd/s", "runner/new"])
def test_the_machines_paths_stay_shared(run, tmp_path, path):
    claim_in_run(tmp_path / path)
    assert locate_in_run(tmp_path / "own", tmp_path / path) is None
    assert list(run.iterdir()) == [run / "udev"]


def test_a_node_keeps_its_directory_when_the_machine_gets_one(run, tmp_path):
    (tmp_path / "udev").mkdir()
    assert locate_in_run(tmp_path, run / "udev") == tmp_path / "udev"


def test_a_failed_mark_leaves_nothing(run, monkeypatch):
    stub(monkeypatch, os, "setxattr", effect=OSError("not supported"))
    claim_in_run(run / "mesh")
    assert list(run.iterdir()) == [run / "udev"]
