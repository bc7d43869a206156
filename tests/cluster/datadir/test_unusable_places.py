"""A data directory that cannot be used is reported with the fix."""

import os
import socket
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.cluster.datadir import locations, locks
from kajitori.cluster.datadir.addresses import own_address, source_towards
from kajitori.cluster.datadir.backups import check_backup_dir
from kajitori.cluster.datadir.data_dir import entries, make, reject_foreign
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import default_data_dir, usual_data_dir
from kajitori.cluster.datadir.locks import is_running, lock_data_dir, supervisor_of
from kajitori.cluster.datadir.network_options import reject_copy
from kajitori.cluster.datadir.record import ClusterRecord, read_record
from kajitori.kit.errors import CommandError
from kajitori.kit.system import users
from kajitori.kit.system.locks import open_lock_file
from kajitori.network.family import IPV4
from tests.support.doubles import stub, write_files

MAKE = partial(make, with_runtime=False)


@pytest.mark.parametrize(
    ("owner", "name", "act", "fix"),
    [
        (Path, "iterdir", entries, "sudo"),
        (Path, "read_text", read_record, "sudo"),
        (os, "open", is_running, "sudo"),
        (users, "keep_private", MAKE, "supports owners"),
        (locks, "open_lock_file", lock_data_dir, ""),
        (os, "ftruncate", lock_data_dir, ""),
    ],
)
def test_a_missing_permission_names_the_place_and_leaves_no_lock(monkeypatch, tmp_path, owner, name, act, fix):
    with pytest.raises(CommandError, match=f"{tmp_path}.*{fix}"), monkeypatch.context() as patch:
        patch.setattr(owner, name, Mock(side_effect=PermissionError(13, "denied")))
        act(Layout(tmp_path))
    assert not is_running(Layout(tmp_path))


def test_a_lock_file_that_a_purge_has_just_removed_is_made_again(monkeypatch, tmp_path):
    removed = open_lock_file(tmp_path / "removed")
    (tmp_path / "removed").unlink()
    waiting = [removed]
    monkeypatch.setattr(locks, "open_lock_file", lambda path: waiting.pop() if waiting else open_lock_file(path))
    with os.fdopen(lock_data_dir(Layout(tmp_path))):
        assert supervisor_of(Layout(tmp_path)) == os.getpid()


def test_kinds_configuration_is_no_foreign_file(tmp_path):
    write_files((layout := Layout(tmp_path)).settings, {layout.kind.name: ""})
    reject_foreign(layout)
    write_files(layout.settings, {"other": ""})
    with pytest.raises(CommandError, match="not empty"):
        reject_foreign(layout)


@pytest.mark.parametrize(
    ("check", "record", "fix"),
    [
        (reject_copy, SimpleNamespace(is_copy=True), "--simulated-nodes N"),
        (
            check_backup_dir,
            ClusterRecord(joined_as="w", control_plane=False, backup_dir="a", backup_volumes=False),
            "--backup-volumes",
        ),
    ],
)
def test_options_that_do_not_fit_the_machine(check, record, fix):
    with pytest.raises(CommandError, match=fix):
        check(record)


def test_the_variable_overrides_roots_directory(monkeypatch):
    stub(monkeypatch, locations, "is_root", True)
    monkeypatch.setenv("KAJITORI_DATA_DIR", "/a")
    assert (usual_data_dir(), default_data_dir()) == (Path("/var/lib/kajitori"), Path("/a"))


def test_a_server_without_a_route_has_no_source_address(monkeypatch):
    monkeypatch.setattr(socket, "socket", Mock(side_effect=OSError(101, "unreachable")))
    assert source_towards("a:1", IPV4) == ""
    with pytest.raises(CommandError, match=r"a:1 \(unreachable"):
        own_address("a:1")
