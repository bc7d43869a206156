"""Small queries about the host and the cluster's processes."""

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host import port_probe, user
from kajitori.cluster.host.port_probe import accepts, has_firewall
from kajitori.cluster.host.processes import components_of, end_orphans, started_now, workers_of, write_state
from kajitori.cluster.host.stopped import stoppable_components, stopped_components
from kajitori.cluster.host.user import invoking_user
from kajitori.kit.clock import VirtualClock
from kajitori.kit.system.users import User
from kajitori.network.errors import NetworkError
from tests.support.doubles import stub, write_files


@pytest.mark.parametrize(
    ("uid", "command", "expected"),
    [
        ("7", "/bin/kajitori up", 7),
        ("7", "/bin/bash script", 7),
        ("7", "", 7),
        *(("7", each, None) for each in ("/bin/bash", "sh", "zsh", "su -")),
        ("0", "kajitori", None),
        ("", "kajitori", None),
    ],
)
def test_a_root_shell_is_not_its_sudo_user(monkeypatch, uid, command, expected):
    monkeypatch.setenv("SUDO_UID", uid)
    monkeypatch.setenv("SUDO_COMMAND", command)
    monkeypatch.setattr(user, "user_of", int)
    stub(monkeypatch, user, "is_root", True)
    assert invoking_user() == (expected or User(os.geteuid(), os.getegid(), Path.home()))


@pytest.mark.parametrize(
    ("fields", "names"),
    [
        ({}, ["apiserver", "scheduler", "controller-manager"]),
        ({"disable": ("controllers",), "store": "etcd"}, ["etcd", "apiserver", "scheduler"]),
        ({"disable": ("scheduler",), "store": "memory"}, ["controller-manager"]),
        ({"control_plane": False}, []),
    ],
)
def test_only_components_that_run_here_can_be_stopped(tmp_path, fields, names):
    record, layout = (
        ClusterRecord(nodes=1, **fields),
        Layout(write_files(tmp_path, {"parts/kubelet@node-1.stopped": ""})),
    )
    assert [each.name for each in stoppable_components(record)] == [*names, "node", "kubelet"]
    assert stopped_components(layout, record) == [("kubelet", "node-1")]


def test_a_server_has_a_process_for_each_enabled_component():
    record = ClusterRecord(
        nodes=1,
        store="etcd",
        virtual_ip="192.0.2.9",
        simulated_nodes=1,
        disable=("a", "b"),
        scheduler_config="/s",
        apiserver_processes=2,
    )
    assert {each.name: " ".join(each.arguments) for each in components_of(record)} == {
        **{name: name for name in ("switch", "etcd", "apiserver", "keepalived", "simulator")},
        "controllers": "controllers --disable a,b --scheduler-config /s",
        "node-1": "node run --node node-1 --disable a,b",
    }
    assert (workers_of(record), workers_of(ClusterRecord())) == (["apiserver-1", "apiserver-2"], [])


def test_a_copy_of_the_data_directory_does_not_end_the_originals_processes(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as orphan:
        write_state(layout := Layout(tmp_path / "own"), "a", started_now(orphan.pid, layout, 0))
        end_orphans(Layout(shutil.copytree(layout.root, tmp_path / "copy")))
        assert orphan.poll() is None
        end_orphans(layout)
    assert orphan.returncode == -signal.SIGTERM


async def test_a_port_accepts_only_while_something_listens():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        assert not await accepts(*listener.getsockname(), VirtualClock())
        listener.listen()
        assert await accepts(*listener.getsockname(), VirtualClock())


async def test_a_firewall_counts_only_at_its_hook(monkeypatch):
    stub(monkeypatch, port_probe, "dropping_chains", effect=[[("input", 1)], [("forward", 1)], NetworkError()])
    assert [await has_firewall("input") for _ in range(3)] == [True, False, False]
