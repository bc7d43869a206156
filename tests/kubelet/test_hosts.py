"""The node on hosts with containerd 2, cgroup v2 and logind. `./run vm` checks the same against the real programs."""

import hashlib
import tomllib
from pathlib import Path

import pytest

from kajitori.kubelet.cgroups import files
from kajitori.kubelet.node.leftovers import remove_task_files
from kajitori.kubelet.node.logind import SETTINGS, Logind
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig, HostTraits, config_toml
from kajitori.kubelet.runtime.interface import Resources


def containerd(root: Path) -> ContainerdConfig:
    return ContainerdConfig(root=root, state=root, cni_conf_dir=root, host_config=root / "absent.toml")


def test_containerd_2_unpacks_for_the_native_snapshotter_and_leaves_nri_to_the_host(tmp_path: Path) -> None:
    plugins = tomllib.loads(config_toml(containerd(tmp_path), HostTraits(True, "native")))["plugins"]
    assert [each["snapshotter"] for each in plugins["io.containerd.transfer.v1.local"]["unpack_config"]] == ["native"]
    assert plugins["io.containerd.nri.v1.nri"] == {"disable": True}


@pytest.mark.parametrize("in_container", [True, False])
def test_processes_leave_the_root_cgroup_of_a_container_before_controllers_are_enabled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_container: bool
) -> None:
    written = []

    def write(path: Path, content: str) -> None:
        written.append((str(path.relative_to(tmp_path)), content))
        if path.name == "cgroup.procs":
            (tmp_path / "cgroup.procs").write_text("9" if content != "9" else "")  # a process has forked meanwhile

    for name in ("cgroup.controllers", "cgroup.procs", *(["cgroup.type"] if in_container else [])):
        (tmp_path / name).write_text("1")
    monkeypatch.setattr(files, "_write", write)
    files.make_cgroup("/node", Resources(), tmp_path)
    moves = [("init/cgroup.procs", "1"), ("init/cgroup.procs", "9")] if in_container else []
    assert written[: len(moves) + 1] == [*moves, ("cgroup.subtree_control", "+cpu")]


def test_a_purge_removes_the_shim_sockets_of_its_own_tasks_only(tmp_path: Path) -> None:
    config = containerd(tmp_path)
    own = hashlib.sha256(f"{config.socket}/k8s.io/own".encode()).hexdigest()
    for name in (f"s/{own}", "s/other", "runc/k8s.io/own/state.json", "runc/k8s.io/other/state.json"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    remove_task_files(config, ["own"], tmp_path)
    assert [path.name for path in (*tmp_path.glob("s/*"), *tmp_path.glob("runc/k8s.io/*"))] == ["other", "other"]


@pytest.mark.parametrize(("allowed_s", "reloads"), [(5, True), (600, False)])
async def test_the_delay_of_logind_is_raised_but_never_lowered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, allowed_s: int, reloads: bool
) -> None:
    settings = tmp_path / "logind.conf.d" / SETTINGS.name
    programs = {
        "busctl": f"[ -e {tmp_path}/reloaded ] && echo t 60000000 || echo t {allowed_s}000000",
        "systemctl": f"touch {tmp_path}/reloaded",
        "systemd-inhibit": f'shift 4; "$@"; touch {tmp_path}/released',
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")

    logind = Logind(settings=settings)
    await logind.delay(60)
    assert settings.exists() is reloads
    await logind.release()
    await logind.remove_settings()
    assert (tmp_path / "released").exists(), "the lock ends when its input closes, as it does when the agent dies"
    assert not settings.parent.exists()
    assert SETTINGS.name > "unattended-upgrades-logind-maxdelay.conf"
