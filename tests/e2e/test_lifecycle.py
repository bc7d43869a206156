"""The host's own cluster from its first start to its removal, and hosts and inputs that cannot work. The host is an
isolated machine."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.cluster import small_web
from tests.support.cluster.leftovers import NOTHING, traces_on
from tools.harness.cluster import LIMIT_S, Cluster, eventually
from tools.harness.machines import Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

HOLDS_PORT_80 = (
    "import socket, subprocess, sys; s = socket.create_server(('', 80)); exit(subprocess.call(sys.argv[1:]))"
)


class HostCluster(Cluster):
    """Its commands run on a machine."""

    def __init__(self, machine: Machine, data_dir: Path) -> None:
        super().__init__(data_dir)
        self.machine = machine

    def run(self, *command: str, check: bool = True, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
        return super().run(*self.machine.command(*command), check=check, stdin=stdin)

    def serves(self) -> bool:
        return self.run("curl", "-sm30", "127.0.0.1/whoami", check=False).stdout.startswith("web-")

    def traces(self) -> dict[str, list[str]]:
        return traces_on(self.machine, str(self.data_dir))

    def signal_supervisor(self, name: str) -> None:
        self.run("kill", f"-{name}", (self.data_dir / "lock").read_text().removeprefix("pid "))


@pytest.fixture
def alone(tmp_path: Path) -> Iterator[HostCluster]:
    """A data directory on a host without a running cluster."""
    with laboratory(tmp_path / f"lifecycle-{os.getpid()}", a=1) as machines:
        yield HostCluster(machines["a1"], tmp_path / "data")


def containers(cluster: Cluster) -> dict[str, list[tuple[str, int]]]:
    """The containers of each pod with the number of their restarts."""
    return {
        name: [(status["containerID"], status["restartCount"]) for status in pod["status"]["containerStatuses"]]
        for name, pod in cluster.pods("", "default").items()
    }


def test_a_data_directory_of_another_version_is_left_alone(tmp_path: Path) -> None:
    record = tmp_path / "cluster.json"
    record.write_text(json.dumps({"format": 99}))
    result = Cluster(tmp_path).run("kajitori", "up", "--nodes=0", "--port=7443", check=False)
    assert result.returncode == 1
    assert "format 99" in result.stderr
    assert json.loads(record.read_text()) == {"format": 99}


def test_the_control_plane_alone_needs_no_root(alone: HostCluster) -> None:
    """It runs in a user namespace without root, with its store in memory, on any port."""
    nobody = ("unshare", "--user", "kajitori")
    with_nodes = alone.run(*nobody, "up", check=False)
    assert with_nodes.returncode == 1
    assert "subordinate ids" in with_nodes.stderr
    assert "--nodes 0" in with_nodes.stderr
    alone.run(*nobody, "up", "--nodes=0", "--store=memory", "--port=7443", "--detach", "--wait")
    alone.kubectl("create", "deployment", "web", "--image=web:1", "--replicas=2")
    eventually(lambda: len(alone.pods("app=web", "default")) == 2, "two pods")
    assert alone.status()["healthy"]
    alone.run(*nobody, "down", "--purge")
    assert not alone.data_dir.exists()


def test_containers_outlive_a_killed_supervisor_and_purge_leaves_nothing(alone: HostCluster) -> None:
    alone.up("--nodes=2")
    small_web.deploy(alone, replicas=2)
    eventually(alone.serves, "the application")
    before = containers(alone)
    alone.signal_supervisor("KILL")
    eventually(lambda: not alone.status()["running"], "the lock is free")
    assert alone.serves()
    alone.up()
    eventually(lambda: alone.status()["healthy"], "a healthy cluster")
    assert containers(alone) == before
    assert alone.serves()
    alone.kajitori("restart", "--apiserver-processes=2")
    eventually(lambda: alone.status()["healthy"], "a healthy cluster with two API server processes")
    assert containers(alone) == before
    alone.kajitori("node", "remove", "--force", "node-2")
    alone.down("--purge")
    assert alone.traces() == NOTHING
    assert not alone.data_dir.exists()


def test_start_with_a_broken_containerd_fails_and_is_cleaned_up(alone: HostCluster, tmp_path: Path) -> None:
    """containerd prints its version, but does not start."""
    real = shutil.which("containerd")
    fake = tmp_path / "bin" / "containerd"
    fake.parent.mkdir()
    fake.write_text(f'#!/bin/sh\n[ "$1" = --version ] && exec {real} --version\necho no luck today >&2\nexit 1\n')
    fake.chmod(0o755)
    result = alone.run("sh", "-c", "PATH=$0:$PATH kajitori up --detach --wait", str(fake.parent), check=False)
    assert result.returncode == 1
    last = result.stderr.splitlines()[-1]
    assert last.startswith("kajitori: node-1 exited 5 times before it was ready")
    assert "no luck today" in last
    assert not alone.status()["running"]
    assert not alone.traces()["processes"]
    alone.up()
    alone.down("--purge")
    assert alone.traces() == NOTHING


def test_in_the_foreground_ctrl_c_stops_the_containers_too(alone: HostCluster) -> None:
    command = alone.machine.command("kajitori", "up", "--wait")
    with subprocess.Popen(command, env=alone.environment, stderr=subprocess.PIPE, text=True) as foreground:
        assert foreground.stderr is not None
        try:
            assert any("Ctrl-C" in line for line in iter(foreground.stderr.readline, ""))
            alone.signal_supervisor("INT")
            assert foreground.wait(LIMIT_S) == 0
            assert alone.traces() == NOTHING
        finally:
            alone.machine.kill()


def test_ports_in_use_are_reported(alone: HostCluster) -> None:
    result = alone.run("python", "-c", HOLDS_PORT_80, "kajitori", "up", check=False)
    assert result.returncode == 1
    assert "port 80 of the Ingress (HTTP)" in result.stderr
    assert "--http-port" in result.stderr
    assert not alone.data_dir.exists()


def test_a_running_cluster_rejects_a_second_one_and_survives_its_purge(alone: HostCluster, tmp_path: Path) -> None:
    def rejection(cluster: Cluster, *options: str) -> str:
        result = cluster.kajitori("up", *options, check=False)
        assert result.returncode == 1
        return result.stderr

    other = HostCluster(alone.machine, tmp_path / "other")
    other.up()
    other.down()
    alone.up()
    assert "already running" in rejection(alone)
    assert str(alone.data_dir) in rejection(other, "--detach", "--port=7443", "--http-port=7080", "--https-port=7444")
    taken = rejection(HostCluster(alone.machine, tmp_path / "third"), "--nodes=0")
    assert "port 6443" in taken and "--port" in taken

    other.down("--purge")
    traces = alone.traces()
    assert traces["tables"] and any("kajitori0" in link for link in traces["links"])
    assert alone.status()["healthy"]
    alone.down("--purge")
    assert alone.traces() == NOTHING
