"""A user's kubeconfig is edited as kubectl does it, and never damaged."""

from pathlib import Path

import pytest
import yaml

from kajitori.client import kubeconfig_editing
from kajitori.client.kubeconfig_editing import editing, read_document
from kajitori.kit.errors import CommandError


def edit(path, adds_credentials=False):
    with editing(path, adds_credentials=adds_credentials) as document:
        assert Path(f"{path}.lock").exists(), "kubectl respects this file"
        document.setdefault("users", []).append({"name": "new"})


def test_a_new_file_and_its_directory_are_private(tmp_path):
    edit(path := tmp_path / "home/.kube/config")
    assert read_document(path) == {"users": [{"name": "new"}]}
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert list(path.parent.iterdir()) == [path]


@pytest.mark.parametrize("adds_credentials", [False, True])
def test_link_and_entries_stay_and_only_credentials_close_the_file(tmp_path, capsys, adds_credentials):
    (target := tmp_path / "real").write_text("kind: Config\nusers: [{name: old}]")
    target.chmod(0o604)
    (tmp_path / "config").symlink_to(target)
    edit(tmp_path / "config", adds_credentials)
    assert yaml.safe_load(target.read_text())["users"] == [{"name": "old"}, {"name": "new"}]
    assert target.stat().st_mode & 0o777 == (0o600 if adds_credentials else 0o604)
    assert ("0600" in capsys.readouterr().err) == adds_credentials


def test_an_unchanged_file_keeps_its_comments(tmp_path):
    (path := tmp_path / "config").write_text("# mine\n")
    with editing(path, adds_credentials=True) as document:
        assert document == {}
    assert path.read_text() == "# mine\n"


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"a: [", "line"),
        (b"\xff", "line 1: the file is not in UTF-8"),
        (b"a: 1\n---\nb: 2", "one YAML"),
        (b"[1]", "one YAML"),
        (b"kind: Pod", "kind Config"),
        (b"users: 1", "`users`"),
        (b"contexts: [a]", "`contexts`"),
    ],
)
def test_an_invalid_file_is_left_as_it_is(tmp_path, content, reason):
    (path := tmp_path / "config").write_bytes(content)
    with pytest.raises(CommandError, match=f"(?s)config is not a valid.*{reason}"):
        edit(path)
    assert (path.read_bytes(), list(tmp_path.iterdir())) == (content, [path])


def test_the_lock_of_another_program_is_respected(tmp_path, monkeypatch):
    monkeypatch.setattr(kubeconfig_editing, "LOCK_RETRY_S", 0)
    (lock := tmp_path / "config.lock").touch()
    with pytest.raises(CommandError, match="locked"):
        edit(tmp_path / "config")
    assert list(tmp_path.iterdir()) == [lock]


def test_a_directory_is_not_replaced(tmp_path):
    with pytest.raises(CommandError, match="not a writable file"):
        edit(tmp_path)
