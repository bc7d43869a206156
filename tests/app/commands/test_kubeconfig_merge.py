"""`kubeconfig --merge` and `down --purge` change only the cluster's own entries in the user's kubeconfig."""

import os
import pwd
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from kajitori.app.commands.down import down
from kajitori.app.commands.kubeconfig_merge import merge_kubeconfig
from kajitori.client import kubeconfig_editing
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.errors import CommandError
from tests.support.command_line import stopped_cluster

OTHER = """\
apiVersion: v1
kind: Config
current-context: prod
preferences: {colors: true}
clusters: [{name: prod, cluster: {server: "https://prod.test", certificate-authority: certs/ca.crt}}]
users: [{name: prod, user: {exec: {command: login, args: ["on", "010"]}}}]
contexts: [{name: prod, context: {cluster: prod, user: prod}}]
"""


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    for name in ("KUBECONFIG", "SUDO_UID", "SUDO_COMMAND"):
        monkeypatch.delenv(name, raising=False)
    return tmp_path / "home" / ".kube" / "config"


@pytest.fixture
def existing(config: Path) -> Path:
    config.parent.mkdir(parents=True)
    config.write_text(OTHER)
    return config


@pytest.fixture
def layout(tmp_path: Path, config: Path) -> Layout:
    return stopped_cluster(tmp_path / "data")


def contexts(path: Path) -> list[str]:
    return [each["name"] for each in yaml.safe_load(path.read_text())["contexts"]]


def test_a_new_file_is_private_and_gets_the_context_as_its_current_one(layout: Layout, config: Path) -> None:
    merged = merge_kubeconfig(layout.root, "", "")
    assert (merged.name, merged.file, merged.is_current) == ("kajitori-data", config, True)
    assert (config.stat().st_mode & 0o777, config.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert read_kubeconfig(config).client_key == read_kubeconfig(layout.kubeconfig).client_key
    down(layout.root, purge=False)
    assert contexts(config) == ["kajitori-data"]
    down(layout.root, purge=True)
    assert (contexts(config), yaml.safe_load(config.read_text())["current-context"]) == ([], "")


def test_other_entries_are_the_same_after_merge_and_purge(layout: Layout, existing: Path) -> None:
    existing.chmod(0o644)
    for _ in range(2):
        assert not merge_kubeconfig(layout.root, "dev", "").is_current
    assert (contexts(existing), existing.stat().st_mode & 0o777) == (["prod", "dev"], 0o600)
    down(layout.root, purge=True)
    assert yaml.safe_load(existing.read_text()) == yaml.safe_load(OTHER)


def test_entries_are_recognized_after_kubectl_has_edited_them(layout: Layout, existing: Path) -> None:
    def kubectl_config(*arguments: str) -> None:
        subprocess.run([kubectl_path(), "config", *arguments], check=True, capture_output=True)

    merge_kubeconfig(layout.root, "dev", "")
    kubectl_config("set-context", "dev", "--namespace=shop")
    merge_kubeconfig(layout.root, "dev", "")
    assert read_kubeconfig(existing, "dev").namespace == "shop"
    kubectl_config("rename-context", "dev", "mine")
    down(layout.root, purge=True)
    assert contexts(existing) == ["prod"]


def test_a_name_of_another_cluster_is_rejected(layout: Layout, existing: Path, tmp_path: Path) -> None:
    second = stopped_cluster(tmp_path / "second")
    merge_kubeconfig(second.root, "second", "")
    before = existing.read_text()
    for name in ("prod", "second"):
        with pytest.raises(CommandError, match=f"named {name}.*--name"):
            merge_kubeconfig(layout.root, name, "")
    assert existing.read_text() == before
    merge_kubeconfig(layout.root, "dev", "")
    down(layout.root, purge=True)
    assert contexts(existing) == ["prod", "second"]


def test_the_first_existing_file_of_a_list_is_used_but_never_the_cluster_s_own(
    layout: Layout, existing: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, own = tmp_path / "first", layout.kubeconfig.read_text()
    first.touch()
    monkeypatch.setenv("KUBECONFIG", f"{layout.kubeconfig}:{tmp_path}/missing::{first}:{existing}")
    with pytest.raises(CommandError, match="named prod"):
        merge_kubeconfig(layout.root, "prod", "")
    assert merge_kubeconfig(layout.root, "dev", "").file == first
    assert "current-context" not in yaml.safe_load(first.read_text()), "it would override that of a later file"
    assert (existing.read_text(), layout.kubeconfig.read_text()) == (OTHER, own)
    monkeypatch.delenv("KUBECONFIG")
    down(layout.root, purge=True)
    assert contexts(first) == []


def test_symlink_is_preserved(layout: Layout, existing: Path, tmp_path: Path) -> None:
    real = existing.rename(tmp_path / "dotfiles-config")
    existing.symlink_to(real)
    merge_kubeconfig(layout.root, "dev", "")
    assert existing.is_symlink()
    assert contexts(real) == ["prod", "dev"]


@pytest.mark.parametrize("text", ["clusters: [", "- a", "kind: Pod", "contexts: {a: b}"])
def test_an_invalid_file_is_left_alone_and_does_not_stop_a_purge(layout: Layout, existing: Path, text: str) -> None:
    merge_kubeconfig(layout.root, "dev", "")
    existing.write_text(text)
    with pytest.raises(CommandError, match="not a valid kubeconfig"):
        merge_kubeconfig(layout.root, "dev", "")
    down(layout.root, purge=True)
    assert (existing.read_text(), layout.root.exists()) == (text, False)


def test_kubectl_s_lock_is_respected(layout: Layout, existing: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kubeconfig_editing, "LOCK_RETRY_S", 0)
    existing.with_name("config.lock").touch()
    with pytest.raises(CommandError, match="is locked"):
        merge_kubeconfig(layout.root, "dev", "")
    assert existing.with_name("config.lock").exists()


@pytest.fixture
def sudo_home(config: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    if os.geteuid() != 0:
        pytest.skip("only root can act as another user")
    with tempfile.TemporaryDirectory() as home:  # other users cannot enter tmp_path
        os.chown(home, 4321, 4321)
        monkeypatch.setenv("SUDO_UID", "4321")
        monkeypatch.setattr(pwd, "getpwuid", lambda uid: pwd.struct_passwd(("user", "x", uid, uid, "", home, "")))
        yield Path(home)


def test_under_sudo_the_invoking_user_gets_the_context(layout: Layout, config: Path, sudo_home: Path) -> None:
    theirs = merge_kubeconfig(layout.root, "dev", "").file
    assert (theirs, config.exists()) == (sudo_home / ".kube" / "config", False)
    down(layout.root, purge=True)
    assert (contexts(theirs), theirs.stat().st_uid, theirs.parent.stat().st_uid, os.geteuid()) == ([], 4321, 4321, 0)


def test_under_sudo_a_symlink_does_not_lead_into_root_s_files(layout: Layout, existing: Path, sudo_home: Path) -> None:
    existing.parent.chmod(0o700)
    (sudo_home / ".kube").symlink_to(existing.parent)
    with pytest.raises(PermissionError):
        merge_kubeconfig(layout.root, "dev", "")
    assert existing.read_text() == OTHER


def test_a_root_shell_uses_root_s_kubeconfig(
    layout: Layout, config: Path, sudo_home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SUDO_COMMAND", "/bin/bash")
    assert merge_kubeconfig(layout.root, "dev", "").file == config
