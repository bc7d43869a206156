"""The command of the systemd unit, run as systemd runs it, on a machine of its own."""

import configparser
import os
import shlex
import sys
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.service_unit import USUAL, unit_text
from tests.support.cluster import notify_unit
from tools.harness.cluster import eventually
from tools.harness.machines import Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines]


def _start(machine: Machine) -> str:
    """Run what the unit says; returns the pid of the service once it is ready."""
    unit = configparser.ConfigParser(interpolation=None, strict=False)
    unit.optionxform = str  # type: ignore[assignment,method-assign]
    unit.read_string(unit_text(Layout(USUAL)))
    service = unit["Service"]
    command = shlex.split(service["ExecStart"])
    return machine.run(sys.executable, notify_unit.__file__, service["Environment"], "--", *command).stdout


def _daemons(machine: Machine) -> str:
    """The pids of containerd, without the `containerd --version` that a starting node agent runs."""
    return machine.run("pgrep", "-f", r"^\S*containerd --config ", check=False).stdout


def test_a_cluster_as_a_service_leaves_its_containers_alone_when_it_starts_again(tmp_path: Path) -> None:
    with laboratory(tmp_path / f"service-{os.getpid()}", a=1) as machines:
        machine = machines["a1"]
        rejected = machine.run("kajitori", "up", "--service", check=False)
        assert rejected.returncode == 1
        assert "this machine does not use systemd" in rejected.stderr
        first = _start(machine)
        eventually(lambda: "Ready" in machine.kubectl("get", "nodes").split(), "a node that is Ready")
        containerd = _daemons(machine)
        assert containerd.strip()
        machine.run("kill", first)
        eventually(lambda: machine.run("kill", "-0", first, check=False).returncode, "the end of the service")
        assert _start(machine) != first
        assert _daemons(machine) == containerd
        machine.kajitori("down", "--purge")
        assert _daemons(machine) == ""
