"""Pods in slices of systemd: their names, and the calls to systemd. `busctl` is a script that records its arguments."""

import asyncio
import os
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.kit.process_identity import identify, write_identity
from kajitori.kubelet.cgroups.driver import end_cgroup, set_cgroup
from kajitori.kubelet.cgroups.limits import class_cgroup, pod_cgroup
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.cgroup_driver import with_cgroup_driver
from kajitori.kubelet.runtime.cgroup_names import as_on_one_node, container_cgroup, slice_of
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig, HostTraits, config_toml
from kajitori.kubelet.runtime.interface import Resources

CONTAINERD = ContainerdConfig(root=Path("/r"), state=Path("/s"), cni_conf_dir=Path("/n"), host_config=Path("/none"))
POD = {
    "metadata": {"uid": "12-34"},
    "spec": {"containers": [{"name": "a", "resources": {"requests": {"cpu": "100m"}}}]},
}
HALF_A_CORE = Resources(cpu_shares=512, cpu_quota=50_500, cpu_period=100_000, memory_limit_bytes=2**20, pids_limit=9)


@pytest.fixture
def busctl(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The file with the calls. Units exist from their first call on."""
    (tmp_path / "bin").mkdir()
    program, calls = tmp_path / "bin" / "busctl", tmp_path / "calls"
    program.write_text(
        f'#!/bin/sh\nshift 5\necho "$@" >> {calls}\n'
        f'[ "$1" != StartTransientUnit ] || mkdir {tmp_path}/"$3" 2> /dev/null || {{ echo exists; exit 1; }}\n'
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    return calls


def config(containerd: ContainerdConfig) -> KubeletConfig:
    return KubeletConfig(node_name="node-1", node_ips=("192.0.2.1",), root_dir=Path("/k"), containerd=containerd)


def test_the_name_of_a_slice_contains_those_above_it() -> None:
    node = config(replace(CONTAINERD, systemd_cgroups=True)).cgroup
    assert node == slice_of(config(CONTAINERD).cgroup)
    pod = pod_cgroup("/a_b.slice", POD)
    burstable = "/a_b.slice/a_b-kubepods.slice/a_b-kubepods-burstable.slice"
    assert class_cgroup("/a_b.slice", "Burstable") == burstable
    assert pod == f"{burstable}/a_b-kubepods-burstable-pod12_34.slice"
    assert container_cgroup(pod, "c") == f"{pod}/cri-containerd-c.scope"
    upstream = "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod12_34.slice"
    assert as_on_one_node("/a_b.slice", pod) == upstream


def test_the_longest_node_name_leaves_room_for_pods() -> None:
    long = replace(config(replace(CONTAINERD, systemd_cgroups=True)), node_name="n" * 253)
    uid = "01234567-0123-0123-0123-0123456789ab"
    assert len(pod_cgroup(long.cgroup, {**POD, "metadata": {"uid": uid}}).rpartition("/")[2]) < 256


def test_systemd_and_the_files_get_the_same_values_version_1(tmp_path: Path, busctl: Path) -> None:
    for controller in ("cpu", "memory", "pids"):
        (tmp_path / "fs" / controller).mkdir(parents=True)
    asyncio.run(set_cgroup("/a.slice", HALF_A_CORE, tmp_path / "fs"))
    asyncio.run(set_cgroup("/a.slice", Resources(), tmp_path / "fs"))
    started, rejected, changed = busctl.read_text().splitlines()
    limits = (
        "CPUShares t 512 CPUQuotaPerSecUSec t 510000 CPUQuotaPeriodUSec t 100000 MemoryLimit t 1048576 TasksMax t 9"
    )
    assert started.startswith("StartTransientUnit ssa(sv)a(sa(sv)) a.slice replace 10 DefaultDependencies b false ")
    assert started.endswith(f"{limits} 0")
    assert rejected.startswith("StartTransientUnit")
    infinity = 2**64 - 1
    assert changed == (
        f"SetUnitProperties sba(sv) a.slice true 4 CPUQuotaPerSecUSec t {infinity} CPUQuotaPeriodUSec t 100000 "
        f"MemoryLimit t {infinity} TasksMax t {infinity}"
    )
    assert (tmp_path / "fs/cpu/a.slice/cpu.cfs_quota_us").read_text() == "-1"


def test_systemd_and_the_files_get_the_same_values_version_2(tmp_path: Path, busctl: Path) -> None:
    root = tmp_path / "fs"
    root.mkdir()
    (root / "cgroup.controllers").write_text("cpu memory pids")
    asyncio.run(set_cgroup("/a.slice", HALF_A_CORE, root))
    limits = "CPUWeight t 20 CPUQuotaPerSecUSec t 510000 CPUQuotaPeriodUSec t 100000 MemoryMax t 1048576 TasksMax t 9 0"
    assert busctl.read_text().strip().endswith(limits)
    found = {name: (root / "a.slice" / name).read_text() for name in ("cpu.weight", "cpu.max", "memory.max")}
    assert found == {"cpu.weight": "20", "cpu.max": "51000 100000", "memory.max": "1048576"}


def test_slice_is_stopped_before_its_directories_are_removed(tmp_path: Path, busctl: Path) -> None:
    (tmp_path / "fs/cpu/a.slice/a-b.slice").mkdir(parents=True)
    asyncio.run(end_cgroup("/a.slice/a-b.slice", tmp_path / "fs"))
    assert busctl.read_text() == "StopUnit ss a-b.slice replace\n"
    assert not list((tmp_path / "fs/cpu/a.slice").iterdir())


def test_slice_directories_are_removed_without_systemd_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "fs/cpu/a.slice").mkdir(parents=True)
    asyncio.run(end_cgroup("/a.slice", tmp_path / "fs"))
    assert not list((tmp_path / "fs/cpu").iterdir())


def test_a_failure_of_systemd_names_the_slice(tmp_path: Path, busctl: Path) -> None:
    (busctl.parent / "bin" / "busctl").write_text("#!/bin/sh\necho no bus; exit 1\n")
    with pytest.raises(OSError, match=r"systemd cannot set up a\.slice: no bus"):
        asyncio.run(set_cgroup("/a.slice", Resources(), tmp_path))


@pytest.mark.parametrize(
    ("booted", "host", "said", "chosen"),
    [
        (True, True, "", True),
        (True, False, "", False),
        (True, True, "cgroupfs", False),
        (True, False, "systemd", True),
        (False, True, "", False),
        (False, False, "systemd", False),
    ],
)
def test_driver_is_the_configured_one_or_that_of_the_hosts_containerd(
    tmp_path: Path, booted: bool, host: bool, said: str, chosen: bool
) -> None:
    table = '[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]'
    (tmp_path / "config.toml").write_text(f"{table}\nSystemdCgroup = {str(host).lower()}\n")
    found = with_cgroup_driver(
        replace(CONTAINERD, host_config=tmp_path / "config.toml"), said, tmp_path if booted else tmp_path / "none"
    )
    assert found.systemd_cgroups is chosen
    text = config_toml(found, HostTraits(may_lower_oom_score=True, snapshotter="native"))
    assert f"SystemdCgroup = {str(chosen).lower()}" in text


@pytest.mark.parametrize("running", [True, False])
def test_a_containerd_that_runs_keeps_its_driver(tmp_path: Path, running: bool) -> None:
    config = replace(CONTAINERD, root=tmp_path, state=tmp_path, systemd_cgroups=running)
    config.config_file.write_text(config_toml(config, HostTraits(may_lower_oom_score=True, snapshotter="native")))
    itself = identify(os.getpid())
    assert itself is not None
    write_identity(config.pid_file, itself)
    said = "cgroupfs" if running else "systemd"
    assert with_cgroup_driver(replace(config, systemd_cgroups=False), said, tmp_path).systemd_cgroups is running
