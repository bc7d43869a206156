"""Trusting the local CA, with programs that only record their calls, and how long the CA is kept."""

from pathlib import Path

import pytest

from kajitori.app.commands.trust import change_trust
from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.local_ca_files import local_ca_dir, remove_unused_local_ca
from kajitori.cluster.sandbox.registry import register, unregister
from kajitori.kit.errors import CommandError
from kajitori.network.envoy.control.local_ca import open_local_ca


@pytest.fixture
def calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    scripts = {"mkcert": 'cd "$CAROOT"; echo mkcert "$1" "$TRUST_STORES" *', "certutil": 'echo certutil "$2"'}
    for name, script in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script} >>{tmp_path}/calls\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KAJITORI_CLUSTERS_DIR", str(tmp_path / "kajitori-clusters"))
    monkeypatch.delenv("SUDO_UID", raising=False)
    return tmp_path / "calls"


def test_mkcert_gets_the_certificate_without_the_key(calls: Path, tmp_path: Path) -> None:
    assert change_trust(is_trusted=True, with_system=True) == local_ca_dir() / "ca.crt"
    assert calls.read_text().splitlines() == [
        f"certutil sql:{tmp_path}/.pki/nssdb",
        "mkcert -install nss rootCA.pem",
        "mkcert -install system rootCA.pem",
    ]


def test_the_newer_database_of_chromium_is_not_hidden(calls: Path, tmp_path: Path) -> None:
    (newer := tmp_path / ".local/share/pki/nssdb").mkdir(parents=True)
    change_trust(is_trusted=True, with_system=False)
    assert calls.read_text().splitlines() == [f"certutil sql:{newer}", "mkcert -install nss rootCA.pem"]
    assert not (tmp_path / ".pki").exists()


def test_a_missing_program_is_named_before_anything_changes(calls: Path, tmp_path: Path) -> None:
    (tmp_path / "certutil").unlink()
    with pytest.raises(CommandError, match=r"^certutil not found"):
        change_trust(is_trusted=True, with_system=True)
    assert not local_ca_dir().exists()
    assert not calls.exists()


def test_the_ca_is_kept_while_it_is_trusted(calls: Path) -> None:
    change_trust(is_trusted=True, with_system=True)
    remove_unused_local_ca(local_ca_dir().parent)
    assert local_ca_dir().exists()
    change_trust(is_trusted=False, with_system=True)
    remove_unused_local_ca(local_ca_dir().parent)
    assert not local_ca_dir().parent.exists()


@pytest.mark.usefixtures("calls")
def test_an_untrusted_ca_ends_with_the_last_cluster(tmp_path: Path) -> None:
    clusters, default = local_ca_dir().parent, Layout(tmp_path / "kajitori")
    open_local_ca(local_ca_dir(), 1e9)
    assert registered(clusters) == {}
    register(clusters, tmp_path / "one")
    remove_unused_local_ca(clusters)
    default.root.mkdir()
    default.record.touch()
    unregister(clusters, tmp_path / "one")
    assert local_ca_dir().exists()
    default.record.unlink()
    unregister(clusters, tmp_path / "one")
    assert not clusters.exists()
