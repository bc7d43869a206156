"""The supervisor's calls to systemd, after org.freedesktop.systemd1(5)."""

import itertools
import os
import signal
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.cluster.supervisor import systemd
from kajitori.cluster.supervisor.systemd import enter_own_scope, machine_is_stopping
from tests.support.doubles import reroot, stub, write_files
from tests.support.programs import fake_programs

UNIT = f"kajitori-{os.getpid()}.scope"


@pytest.fixture(autouse=True)
def booted(tmp_path, monkeypatch):
    reroot(monkeypatch, systemd, write_files(tmp_path, {"proc/self/cgroup": "0::/session.scope"}))
    systemd.BOOTED.mkdir(parents=True)
    stub(monkeypatch, systemd, "is_root", True)
    monkeypatch.setattr(systemd, "time", SimpleNamespace(monotonic=itertools.count().__next__, sleep=float))


def test_the_scope_is_delegated_unlimited_and_stopped_before_the_network(tmp_path, caplog):
    with fake_programs(tmp_path, {"busctl": f"echo 0::/{UNIT} > {tmp_path}/proc/self/cgroup"}) as calls:
        enter_own_scope(Path("/data"))
    (line,) = calls()
    assert line.startswith("busctl call org.freedesktop.systemd1 ") and not caplog.text
    assert f" StartTransientUnit ssa(sv)a(sa(sv)) {UNIT} fail 8 PIDs au 1 {os.getpid()} Description s " in line
    assert (
        " Delegate b true TasksMax t 18446744073709551615 After as 3 basic.target remote-fs.target network.target "
        in line
    )
    assert f" KillSignal i {signal.SIGWINCH:d} TimeoutStopUSec t 1800000000 " in line
    assert line.endswith(" CollectMode s inactive-or-failed 0")


@pytest.mark.parametrize(
    ("programs", "reason"),
    [({"busctl": "echo denied >&2; exit 1"}, "denied"), ({"busctl": ""}, "timed out"), ({}, "No such file")],
)
def test_without_a_scope_the_cluster_starts_with_a_warning(tmp_path, caplog, programs, reason):
    with fake_programs(tmp_path, programs):
        enter_own_scope(tmp_path)
    assert reason in caplog.text


def test_a_host_without_systemd_is_not_asked(tmp_path):
    systemd.BOOTED.rmdir()
    with fake_programs(tmp_path, {"busctl": "", "systemctl": ""}) as calls:
        enter_own_scope(tmp_path)
        assert not machine_is_stopping() and not calls()


@pytest.mark.parametrize("state", ["stopping", "degraded"])
def test_only_stopping_is_a_shutdown(tmp_path, state):
    with fake_programs(tmp_path, {"systemctl": f"[ $1 = is-system-running ] && echo {state}; exit 1"}):
        assert machine_is_stopping() == (state == "stopping")
