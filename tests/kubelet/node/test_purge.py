"""Finds the processes that belong to a containerd which is being stopped."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.kubelet.node.purge import halt_node
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig

NO_CGROUP = ""
SCRIPT = "import signal; print('here', flush=True); signal.pause()"


@pytest.fixture
def config(tmp_path: Path) -> ContainerdConfig:
    (tmp_path / "containerd").mkdir()
    return ContainerdConfig(root=tmp_path / "containerd", state=tmp_path / "run", cni_conf_dir=tmp_path / "cni")


@pytest.fixture
def shim(config: ContainerdConfig) -> Iterator[subprocess.Popen[str]]:
    """A process whose command line names its containerd, like a shim's."""
    with subprocess.Popen(
        [sys.executable, "-c", SCRIPT, "-address", str(config.socket), "-id"], stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout and process.stdout.readline()
        yield process
        process.kill()


def test_shims_of_a_containerd_end_with_it(config: ContainerdConfig, shim: subprocess.Popen[str]) -> None:
    asyncio.run(halt_node(config, NO_CGROUP, SystemClock()))
    assert shim.wait(10) == -signal.SIGKILL


STARTING = """
import signal, subprocess, sys
child = subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()"])
signal.signal(signal.SIGTERM, lambda *_: (child.kill(), sys.exit()))
print(child.pid, flush=True)
signal.pause()
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
def test_a_pod_that_another_machine_starts_meanwhile_is_left_alone(
    config: ContainerdConfig, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two machines that see each other's processes, with clusters at the same path, have cgroups of the same name."""
    elsewhere = f'mount -t tmpfs none {config.root} && exec "$@"'
    command = [sys.executable, "-c", STARTING, "-address", str(config.socket), "-id"]
    started: list[subprocess.Popen[str]] = []

    def processes(_: str) -> set[int]:
        """The other machine's pod appears just when the cgroup is read."""
        shim = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", elsewhere, "sh", *command], stdout=subprocess.PIPE, text=True
        )
        started.append(shim)
        assert shim.stdout
        return {int(shim.stdout.readline())}

    monkeypatch.setattr("kajitori.kubelet.node.purge._cgroup_pids", processes)
    killed: list[int] = []
    monkeypatch.setattr("kajitori.kubelet.node.purge.os.kill", lambda pid, _: killed.append(pid))
    try:
        asyncio.run(halt_node(config, NO_CGROUP, SystemClock()))
        assert killed == []
    finally:
        monkeypatch.undo()
        for shim in started:
            shim.terminate()
            shim.wait()


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
def test_a_machine_with_the_same_path_keeps_its_shims(config: ContainerdConfig) -> None:
    """Both machines see each other's processes, like containers in the host's pid namespace."""
    elsewhere = f'mount -t tmpfs none {config.root} && exec "$@"'
    command = [sys.executable, "-c", SCRIPT, "-address", str(config.socket), "-id"]
    with subprocess.Popen(
        ["unshare", "--mount", "sh", "-c", elsewhere, "sh", *command], stdout=subprocess.PIPE, text=True
    ) as other:
        try:
            assert other.stdout and other.stdout.readline()
            asyncio.run(halt_node(config, NO_CGROUP, SystemClock()))
            assert other.poll() is None
        finally:
            other.kill()
