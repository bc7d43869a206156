"""`--name` and KAJITORI_NAME select a cluster, and `kajitori list` shows it."""

import json
from pathlib import Path

import pytest

from kajitori.cli.interface import CommandError
from kajitori.datadir.layout import Layout
from kajitori.datadir.record import ClusterRecord, write_record
from kajitori.sandbox.registry import register, registered, unregister
from tests.support.command_line import kajitori


@pytest.fixture(autouse=True)
def clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("KAJITORI_CLUSTERS_DIR", str(tmp_path))
    monkeypatch.delenv("KAJITORI_DATA_DIR", raising=False)
    (tmp_path / "dev").mkdir()
    write_record(Layout(tmp_path / "dev"), ClusterRecord(port=16443))
    return tmp_path


def test_the_option_comes_before_the_variable(
    clusters: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("KAJITORI_NAME", "other")
    kajitori("status", "--name", "dev", "-o", "json")
    assert json.loads(capsys.readouterr().out)["data_dir"] == str(clusters / "dev")
    assert kajitori("status") == 1
    assert f"no cluster in {clusters / 'other'}" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["", "..", "a/b", "Dev", "-a", "a" * 64])
def test_an_invalid_name_is_rejected(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert kajitori("down", "--purge", f"--name={name}") == 1
    assert "is not a cluster name" in capsys.readouterr().err


def test_a_name_and_a_directory_must_agree(clusters: Path) -> None:
    assert kajitori("down", "--name=dev", "--data-dir", clusters / "other") == 2


def test_a_stopped_cluster_is_listed(clusters: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert kajitori("list", "-o", "json") == 0
    (found,) = (each for each in json.loads(capsys.readouterr().out)["clusters"] if each["name"] == "dev")
    assert (found["status"], found["server"], found["ports"]) == ("stopped", "https://127.0.0.1:16443", [])


def test_a_cluster_elsewhere_is_found_by_its_name(clusters: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    elsewhere = tmp_path_factory.mktemp("elsewhere")
    with pytest.raises(CommandError, match="already exists"):
        register(clusters, elsewhere, "dev")
    register(clusters, elsewhere)
    register(clusters, elsewhere, "big")
    assert registered(clusters)[elsewhere] == "big"
    unregister(clusters, elsewhere)
    assert registered(clusters) == {clusters / "dev": "dev"}


def test_a_backup_is_not_written_where_it_would_end_with_the_sandbox(
    clusters: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Layout(clusters / "dev").sandbox.root.mkdir()
    assert kajitori("backup", "--name=dev", "/var/lib/dev.tar.gz") == 1
    assert "would be lost" in capsys.readouterr().err
