"""The bundled kubectl, with this cluster's kubeconfig or another."""

from pathlib import Path
from typing import Any

import pytest

from kajitori.cli.commands.kubectl import kubectl as command
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host import kubectl
from kajitori.cluster.host.kubectl import kubectl_completions
from kajitori.kit.errors import CommandError
from tests.support.programs import fake_programs


@pytest.fixture
def replaced(monkeypatch: pytest.MonkeyPatch) -> list[tuple[Any, ...]]:
    calls: list[tuple[Any, ...]] = []
    monkeypatch.setattr(kubectl, "kubectl_path", lambda: Path("/bin/kubectl"))
    monkeypatch.setattr("os.execve", lambda *arguments: calls.append(arguments))
    monkeypatch.setenv("KUBECONFIG", "/mine")
    return calls


def run_kubectl(data_dir: Path, *arguments: str) -> None:
    command.main(["--data-dir", str(data_dir), *arguments], standalone_mode=False)


def test_kubectl_targets_this_cluster(tmp_path: Path, replaced: list[tuple[Any, ...]]) -> None:
    Layout(tmp_path).kubeconfig.touch()
    run_kubectl(tmp_path, "get", "pods")
    ((_, arguments, environment),) = replaced
    assert arguments == ["kubectl", "get", "pods"]
    assert environment["KUBECONFIG"] == str(Layout(tmp_path).kubeconfig)


@pytest.mark.parametrize(
    "arguments",
    [["--kubeconfig", "/other", "get", "pods"], ["get", "pods", "--kubeconfig=/other"], ["--help"], ["completion"]],
)
def test_offline_commands_work_without_a_cluster(
    tmp_path: Path, replaced: list[tuple[Any, ...]], arguments: list[str]
) -> None:
    run_kubectl(tmp_path, *arguments)
    assert replaced[0][1] == ["kubectl", *arguments]
    assert replaced[0][2]["KUBECONFIG"] == "/mine"


@pytest.mark.parametrize("arguments", [["get", "pods"], ["exec", "web", "--", "tool", "--kubeconfig=/other"]])
def test_command_that_needs_a_cluster_is_rejected_without_one(
    tmp_path: Path, replaced: list[tuple[Any, ...]], arguments: list[str]
) -> None:
    with pytest.raises(CommandError, match="there is no cluster"):
        run_kubectl(tmp_path, *arguments)
    assert replaced == []


def test_completions_come_from_the_kubectl_on_path_without_its_directive(tmp_path, monkeypatch):
    monkeypatch.delenv("KAJITORI_KUBECTL", raising=False)
    monkeypatch.setattr("sysconfig.get_path", lambda _: str(tmp_path))
    with fake_programs(tmp_path, {}):
        assert kubectl_completions([Layout(tmp_path).kubeconfig], ["get"]) == []
    Layout(tmp_path).kubeconfig.touch()
    with fake_programs(tmp_path, {"kubectl": "echo pods; echo $KUBECONFIG; echo :4"}) as calls:
        assert kubectl_completions([Layout(tmp_path).kubeconfig], ["get", "po"]) == [
            "pods",
            str(Layout(tmp_path).kubeconfig),
        ]
        assert calls() == ["kubectl __completeNoDesc get po"]
