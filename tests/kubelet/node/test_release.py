"""The cleanup when a node stops. Processes, cgroups and mounts exist only as files and lists."""

import shutil
import signal
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.kubelet.cgroups.files import cgroup_directories
from kajitori.kubelet.node import leftovers, purge
from kajitori.kubelet.node.leftovers import PROFILE, remove_shared_leftovers
from kajitori.kubelet.node.purge import end_survivors, has_processes, purge_node, release_node, terminate_containers
from kajitori.kubelet.runtime.cgroup_names import slice_of
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.interface import RuntimeFailure
from tests.support.doubles import SkippingClock, reroot, stub, write_files


class Host:
    """Shim 10 has the sandbox 11 and the container 12, with its child 13. Shim 20 and its container 21 belong to
    another machine with the same paths, and 30 to nobody."""

    def __init__(self, root):
        self.root, self.signals, self.immortal, self.clock = root, set(), set(), SkippingClock()
        self.config = ContainerdConfig(root=root / "node/images", state=root / "state", cni_conf_dir=root)
        shim = f"shim\0-address\0{self.config.socket}\0"
        processes = {
            10: (1, shim),
            11: (10, "/pause\0"),
            12: (10, ""),
            13: (12, ""),
            20: (1, shim),
            21: (20, ""),
            30: (1, ""),
        }
        for pid, (parent, command) in processes.items():
            write_files(
                root / f"proc/{pid}", {"stat": f"{pid} (a) b) S {parent} 0", "cmdline": command, "mountinfo": ""}
            )
        (root / "proc/10/root").symlink_to("/")
        Path(f"{root}/proc/20/root{self.config.root}").mkdir(parents=True)
        write_files(
            root, {"cgroup/own/pod/cgroup.procs": "0 11 12 13 21 99", "node/images/layer": "", "node/volume": ""}
        )
        write_files(self.config.run_state, {"io.containerd.runtime.v2.task/k8s.io/task": ""})
        self.mounts = {str(root / each) for each in ("node", "node/pod", "state", "state/rootfs", "other")}

    def kill(self, pid, number):
        self.signals.add((pid, number))
        if number == signal.SIGKILL and pid not in self.immortal:
            shutil.rmtree(self.root / f"proc/{pid}")


@pytest.fixture
def host(tmp_path, monkeypatch):
    host = Host(tmp_path)
    reroot(monkeypatch, purge, tmp_path)
    monkeypatch.setattr(purge, "os", host)
    monkeypatch.setattr(purge, "cgroup_directories", partial(cgroup_directories, root=tmp_path / "cgroup"))
    monkeypatch.setattr(
        purge, "current_mounts_under", lambda top: [each for each in host.mounts if Path(each).is_relative_to(top)]
    )
    monkeypatch.setattr(purge, "unmount", host.mounts.remove)
    for name in ("remove_cgroup", "remove_task_files", "process_exit", "stop_slice"):
        setattr(host, name, stub(monkeypatch, purge, name, True))
    return host


async def test_a_release_is_like_a_reboot_and_keeps_data_and_its_disk(host, tmp_path, caplog):
    assert has_processes(host.config, "/own")
    await release_node(host.config, "/own", host.clock, tmp_path / "node")
    assert host.signals == {(pid, signal.SIGKILL) for pid in (10, 11, 12, 13)}
    assert host.mounts == {f"{tmp_path}/node", f"{tmp_path}/other"}
    assert (tmp_path / "node/images/layer").exists() and not host.config.state.exists()
    assert not has_processes(host.config, "/own") and not host.stop_slice.called
    host.remove_task_files.assert_called_once_with(host.config, ["task"])
    assert host.remove_cgroup.mock_calls == [call("/own"), call(slice_of("/own"))]


async def test_without_cgroups_containers_are_found_by_their_shim_or_their_mounts(host, tmp_path):
    shutil.rmtree(tmp_path / "cgroup/own")
    sandboxes = host.config.data / "io.containerd.grpc.v1.cri/sandboxes"
    (sandboxes / ("a" * 64)).mkdir(parents=True)
    for pid, sandbox in ((30, "a" * 64), (21, "b" * 64)):
        (tmp_path / f"proc/{pid}/mountinfo").write_text(
            f"9 8 8:1 {sandboxes}/{sandbox}/resolv.conf /etc/resolv.conf ro"
        )
    await release_node(replace(host.config, has_cgroups=False), "/own", host.clock)
    assert host.signals == {(pid, signal.SIGKILL) for pid in (10, 11, 12, 13, 30)}


async def test_a_start_ends_only_containers_that_containerd_would_not_find(host, monkeypatch):
    await end_survivors(host.config, "/own", host.clock)
    assert not host.signals
    monkeypatch.setattr(purge, "REMOVE_TRY_S", 10)
    shutil.rmtree(host.config.state)
    host.immortal = {10, 12}
    with pytest.raises(OSError, match=r"\(pid 10, 12\)"):
        await end_survivors(host.config, "/own", host.clock)
    assert {pid for pid, _ in host.signals} == {10, 11, 12, 13}


async def test_a_process_that_survives_is_named_and_keeps_its_state(host, tmp_path, monkeypatch):
    monkeypatch.setattr(purge, "REMOVE_TRY_S", 1)
    (tmp_path / "cgroup/own").rename(f"{tmp_path}/cgroup/{slice_of('/own')}")
    host.immortal, host.remove_cgroup.return_value = {10, 12}, False
    with pytest.raises(OSError, match=r"\(pid 10, 12\)"):
        await release_node(host.config, "/own", host.clock)
    assert host.config.state.exists() and host.clock.slept_s >= 30 + 50
    host.stop_slice.assert_called_once_with(slice_of("/own"))


@pytest.mark.parametrize("daemon", [None, "runs"])
async def test_a_purge_also_removes_sandboxes_and_images(host, tmp_path, monkeypatch, daemon):
    monkeypatch.setattr(purge, "Containerd", lambda config, clock: config and clock and AsyncMock(running=daemon))
    runtime = AsyncMock()
    runtime.sandboxes.return_value, runtime.stop_sandbox.side_effect = (
        [Mock(id="a"), Mock(id="b")],
        [RuntimeFailure(), None],
    )
    await purge_node(host.config, "/own", host.clock, runtime, (tmp_path / "node",))
    assert runtime.method_calls[1:] == [
        call.stop_sandbox("a"),
        call.stop_sandbox("b"),
        call.remove_sandbox("b"),
    ] * bool(daemon)
    assert (host.mounts, list((tmp_path / "node").iterdir())) == ({f"{tmp_path}/other"}, [tmp_path / "node/volume"])


async def test_a_shutdown_signals_only_main_processes(host):
    host.process_exit.side_effect = TimeoutError
    await terminate_containers(host.config, "/own", host.clock, 30)
    assert (host.signals, host.process_exit.mock_calls) == ({(12, signal.SIGTERM)}, [call(12)])


@pytest.mark.parametrize("is_shared", [False, True])
def test_directories_of_the_hosts_containerd_stay(tmp_path, monkeypatch, is_shared):
    reroot(monkeypatch, leftovers, write_files(tmp_path, {"run/containerd/containerd.sock": ""} if is_shared else {}))
    for name in ("run/containerd/runc/k8s.io", "run/containerd/s", "var/lib/cni/results"):
        (tmp_path / name).mkdir(parents=True)
    remove_shared_leftovers()
    assert {path.name for path in tmp_path.rglob("*")} == {
        "run",
        "var",
        "lib",
        *["containerd", "containerd.sock", "runc", "s"] * is_shared,
    }


@pytest.mark.parametrize(
    ("label", "sees_all", "is_removed"),
    [("current", True, False), ("apparmor/current", True, False), ("prev", True, True), ("prev", False, False)],
)
def test_the_apparmor_profile_goes_only_if_it_provably_confines_nothing(
    tmp_path, monkeypatch, label, sees_all, is_removed
):
    files = {"sys/kernel/security/apparmor/.remove": "", "proc/self/ns/pid": "", "proc/1/attr/current": "unconfined"}
    reroot(monkeypatch, leftovers, write_files(tmp_path, files | {f"proc/7/attr/{label}": f"{PROFILE} (enforce)"}))
    monkeypatch.setattr(leftovers, "_INITIAL_PID_NAMESPACE", (tmp_path / "proc/self/ns/pid").stat().st_ino * sees_all)
    remove_shared_leftovers()
    assert (leftovers.APPARMOR / ".remove").read_text() == PROFILE * is_removed
