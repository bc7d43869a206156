"""kind's syntax, output and exit codes, and what its commands must leave alone."""

import re
import subprocess
from pathlib import Path

import pytest

from kajitori.app.kind import KIND_VERSION
from kajitori.cli.kind import run_kind
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.system.support import HAS_CONTAINERS

FOREIGN = "contexts: [{name: kind-real, context: {cluster: kind-real}}]\n"
pytestmark = pytest.mark.skipif(not HAS_CONTAINERS, reason="needs Linux")


@pytest.fixture(autouse=True)
def clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """kind has created `own`, but not `other`."""
    monkeypatch.setenv("KAJITORI_CLUSTERS_DIR", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    monkeypatch.setenv("KIND_CLUSTER_NAME", "own")
    monkeypatch.delenv("SUDO_UID", raising=False)
    (tmp_path / "config").write_text(FOREIGN)
    for name in ("own", "other"):
        write_record(Layout(tmp_path / f"kind-{name}"), ClusterRecord(node_name=(f"{name}-control-plane",)))
    Layout(tmp_path / "kind-own").kind.mkdir(parents=True)


@pytest.mark.parametrize(
    ("line", "code", "output"),
    [
        ("get clusters", 0, "own\n"),
        ("get nodes", 0, "own-control-plane\n"),
        ("--name get get nodes", 0, ""),
        ("get -n=own -v 3 nodes", 0, "own-control-plane\n"),
        ("get nodes -n other --all-clusters=false", 0, ""),
        ("get nodes -n other -A=true", 0, "own-control-plane\n"),
        ("--version", 0, f"kind version {KIND_VERSION}\n"),
        ("-q version", 0, f"{KIND_VERSION}\n"),
        ("get clusters extra", 1, ""),
        ("get kubeconfig -n missing", 1, ""),
        ("delete clusters", 1, ""),
        ("delete cluster -n ../other", 0, ""),
        ("delete clusters other real", 0, ""),
        ("create cluster", 1, ""),
        ("create cluster -n other", 1, ""),
        ("create cluster -n real", 1, ""),
        ("create cluster -n new --wait 60", 1, ""),
        ("create cluster -n new --image kindest/node:v1.30.0", 1, ""),
        ("build node-image . --image own:v1.36.1", 1, ""),
        ("build node-image v1.36.1 --image own:v1.36.1", 0, ""),
    ],
)
def test_these_commands_change_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], line: str, code: int, output: str
) -> None:
    before = sorted(tmp_path.rglob("*"))
    assert run_kind(line.split()) == code
    printed = capsys.readouterr()
    assert printed.out == output
    assert printed.err.startswith("ERROR: ") == bool(code)
    assert sorted(tmp_path.rglob("*")) == before
    assert (tmp_path / "config").read_text() == FOREIGN


def test_quiet_also_silences_errors(capsys: pytest.CaptureFixture[str]) -> None:
    assert run_kind(["delete", "clusters", "-q"]) == 1
    assert capsys.readouterr() == ("", "")


@pytest.mark.slow
@pytest.mark.needs("make")
@pytest.mark.parametrize("rule", ["kind: $(KIND)\n$(KIND): bin\n\tfalse", "kind: bin\n\tfalse", "kind: bin"])
def test_the_guides_make_command_skips_only_the_installation_of_kind(tmp_path: Path, rule: str) -> None:
    guide = (Path(__file__).parents[2] / "docs/guides/switching.md").read_text()
    (tmp_path / "Makefile").write_text(
        f"SHELL = /usr/bin/env bash -o pipefail\n.SHELLFLAGS = -ec\nKIND ?= bin/kind\n.PHONY: kind\n{rule}\n"
        "bin:\n\tmkdir bin\ntest-e2e: kind\n\t$(MAKE) clean\nclean: kind\n\techo $(KIND) > bin/used\n"
    )
    subprocess.run(["sh", "-c", re.findall("^make .*", guide, re.MULTILINE)[0]], cwd=tmp_path, check=True)
    assert (tmp_path / "bin/used").read_text() == "kajitori-kind\n"
