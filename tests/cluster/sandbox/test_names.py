"""`--name` and KAJITORI_NAME select a cluster, and `kajitori list` shows it."""

import json
import os
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from kajitori.app.test_cluster.environment import environment_for
from kajitori.cli.main import build_cli
from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.cluster.sandbox.registry import register, unregister
from kajitori.cluster.sandbox.unsupported import reject_unsupported
from kajitori.kit.errors import CommandError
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


def test_a_purge_and_a_rejected_first_start_free_the_name(clusters, tmp_path_factory):
    elsewhere = tmp_path_factory.mktemp("elsewhere")
    write_record(Layout(elsewhere), ClusterRecord(nodes=0))
    register(clusters, elsewhere, "big")
    assert kajitori("down", "--purge", "--data-dir", elsewhere) == 0
    assert kajitori("up", "--name=new", "--nodes=0", "--kubernetes-version=1.2") == 1
    assert [path.name for path in clusters.iterdir()] == ["dev"]


def test_a_backup_is_not_written_where_it_would_end_with_the_sandbox(
    clusters: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Layout(clusters / "dev").sandbox.root.mkdir()
    assert kajitori("backup", "--name=dev", "/var/lib/dev.tar.gz") == 1
    assert "would be lost" in capsys.readouterr().err


def test_the_two_variables_must_agree(
    clusters: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("KAJITORI_NAME", "dev")
    monkeypatch.setenv("KAJITORI_DATA_DIR", str(clusters / "other"))
    assert kajitori("down", "--purge") == 1
    assert f"KAJITORI_NAME=dev means {clusters / 'dev'}, but KAJITORI_DATA_DIR" in capsys.readouterr().err
    assert "KAJITORI_NAME" not in environment_for(clusters / "test" / "kubeconfig", os.environ)
    monkeypatch.setenv("KAJITORI_DATA_DIR", str(clusters / "dev"))
    kajitori("status", "-o", "json")
    assert json.loads(capsys.readouterr().out)["data_dir"] == str(clusters / "dev")


def test_every_command_with_a_data_directory_takes_a_name() -> None:
    def options(command: click.Command) -> Iterator[set[str]]:
        yield {name for parameter in command.params for name in parameter.opts}
        for below in command.commands.values() if isinstance(command, click.Group) else ():
            yield from options(below)

    found = [each for each in options(build_cli()) if "--data-dir" in each]
    assert found and all("--name" in each for each in found)


def test_a_named_cluster_cannot_join(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv("KAJITORI_NAME", "new")
    assert kajitori("join") == 1
    assert "a named or rootless cluster cannot join" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        (ClusterRecord(controllers=("--cluster-cidr=10.0.0.0/16",)), "--cluster-cidr 10.0.0.0/16: overlaps with"),
        (ClusterRecord(node_network="10.0.2.0/25"), "--node-network 10.0.2.0/25: overlaps with"),
        (ClusterRecord(store="etcd://192.0.2.1:2379,[::1]:2379"), r"cannot reach \[::1\]:2379"),
        (ClusterRecord(store="etcd://localhost:2379/mine"), "cannot reach localhost:2379"),
        (ClusterRecord(store="etcd://"), "not an etcd address"),
    ],
)
def test_options_that_cannot_work_in_a_sandbox_are_rejected(record: ClusterRecord, reason: str) -> None:
    reject_unsupported(ClusterRecord(store="etcd://etcd.example:2379", node_network="fd00:1::/64"))
    with pytest.raises(CommandError, match=reason):
        reject_unsupported(record)


def test_clusters_without_a_name_get_links_of_their_own(tmp_path) -> None:
    directories = [tmp_path / name for name in "ab"]
    for directory in directories:
        directory.mkdir()
        write_record(Layout(directory), ClusterRecord())
        register(tmp_path / "known", directory)
    assert sorted(link.resolve() for link in (tmp_path / "known").iterdir()) == directories


def test_a_name_that_another_command_has_just_taken_is_rejected(tmp_path, monkeypatch) -> None:
    link = Path.symlink_to

    def lose_race(path, target):
        link(path, tmp_path / "dev")
        link(path, target)

    monkeypatch.setattr(Path, "symlink_to", lose_race)
    with pytest.raises(CommandError, match="the cluster shop already exists"):
        register(tmp_path / "known", tmp_path / "own", "shop")
