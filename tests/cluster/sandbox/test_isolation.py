"""The isolation of a sandbox from the host. The root directory is a temporary one, and mounts are only recorded."""

import os
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.sandbox import mounts
from kajitori.cluster.sandbox.cgroups import Cgroups, create
from kajitori.cluster.sandbox.mounts import isolate, reach_host
from kajitori.cluster.sandbox.network import redirect, start_slirp
from kajitori.kit.mounts import MS_BIND, MS_REC, MS_SHARED
from tests.support.doubles import reroot, write_files
from tests.support.programs import fake_programs


@pytest.fixture
def isolated(tmp_path, monkeypatch):
    """Returns the source and the file system type of each mount point."""
    originals = ("etc/hosts", "etc/resolv.conf", "var/lib/kubelet/config.json", "var/lib/kubelet/pods", "var/log/pods")
    more = ("var/lib/kajitori/own/a", "run/user", "run/systemd", "sys/fs/cgroup/cpu,cpuacct/a", "sys/fs/cgroup/rdma/a")
    host = write_files(tmp_path / "run/host", dict.fromkeys(originals + more, ""))
    (host / "sys/fs/cgroup/cpu").symlink_to("cpu,cpuacct")
    (host / "etc/mtab").symlink_to("../proc/mounts")
    mounted = {}

    def mount(source, target, kind="", data="", flags=0):
        target.mkdir(parents=True, exist_ok=True)
        assert kind != "tmpfs" or data == "mode=755", "by default, everybody could write"
        mounted[str(target.relative_to(tmp_path))] = (source.removeprefix(str(host)), kind or flags)

    reroot(monkeypatch, mounts, tmp_path)
    monkeypatch.setattr(mounts, "_original", lambda path: host / path.relative_to(tmp_path))
    monkeypatch.setattr(mounts, "_keep_originals", lambda: None)
    monkeypatch.setattr(mounts, "mount", mount)
    monkeypatch.setattr("os.path.ismount", lambda path: path == host / "sys/fs/bpf")

    def run(*hierarchies, is_root=False):
        own = {tmp_path / each: tmp_path / each / "own" for each in hierarchies}
        isolate(Layout(tmp_path / "var/lib/kajitori/own"), own, is_root=is_root)
        return mounted

    return run


def test_the_hosts_settings_are_visible_and_its_node_state_is_not(isolated, tmp_path):
    isolated()
    for name in ("etc/hosts", "run/user", "var/lib/kubelet/config.json"):
        assert (tmp_path / name).resolve() == tmp_path / "run/host" / name
    for name in ("etc/resolv.conf", "run/systemd", "var/lib/kubelet/pods", "var/lib/kubelet/seccomp"):
        assert not os.path.lexists(tmp_path / name)
    assert not (tmp_path / "var/log/pods").is_symlink()
    assert (tmp_path / "etc/mtab").resolve() == tmp_path / "proc/mounts"
    assert {path.name for path in (tmp_path / "etc/cni").iterdir()} == {"net.d", "bin"}


@pytest.mark.parametrize("is_root", [False, True])
def test_state_is_in_memory_except_for_the_data_directory_and_pod_logs(isolated, tmp_path, is_root):
    logs = tmp_path / "var/lib/kajitori/own/.sandbox/log"
    bound = ("var/lib/kajitori", "sys/fs/cgroup", *["sys/fs/bpf"] * is_root)
    assert isolated(is_root=is_root) == {
        **dict.fromkeys(("etc", "var/lib", "var/log"), ("tmpfs", "tmpfs")),
        **{name: (f"/{name}", MS_BIND | MS_REC) for name in bound},
        **{f"var/log/{name}": (str(logs / name), MS_BIND | MS_REC) for name in ("pods", "containers")},
        "sys": ("sysfs", "sysfs"),
        ".": ("none", MS_SHARED | MS_REC),
    }


def test_the_data_directory_is_the_hosts_even_if_its_parent_does_not_list_it(isolated, monkeypatch):
    listed = Path.iterdir
    monkeypatch.setattr(Path, "iterdir", lambda path: (each for each in listed(path) if each.name != "kajitori"))
    assert isolated()["var/lib/kajitori"] == ("/var/lib/kajitori", MS_BIND | MS_REC)


@pytest.mark.parametrize("hierarchy", ["sys/fs/cgroup", "sys/fs/cgroup/cpu,cpuacct"])
def test_the_sandboxs_cgroup_is_the_root_of_its_hierarchy(isolated, tmp_path, hierarchy):
    assert isolated(hierarchy)[hierarchy][0] == f"/{hierarchy}/own"
    assert (tmp_path / "sys/fs/cgroup/cpu").is_symlink() == hierarchy.endswith("cpuacct")


def test_hidden_files_of_the_host_have_another_path():
    assert [str(reach_host(Path(each))) for each in ("/etc/a", "/srv/a")] == ["/run/host/etc/a", "/srv/a"]


def test_a_new_cpuset_inherits_its_cpus_or_no_process_could_join(tmp_path):
    write_files(tmp_path, {"cpuset/cpuset.cpus": "0-3", "cpuset/cpuset.mems": "0", "pids/pids.max": "9"})
    for _ in range(2):
        create("own", Cgroups({path: path for path in tmp_path.iterdir()})).join()
    assert {str(path.relative_to(tmp_path)): path.read_text() for path in tmp_path.glob("*/own/*")} == {
        "cpuset/own/cpuset.cpus": "0-3",
        "cpuset/own/cpuset.mems": "0",
        "cpuset/own/cgroup.procs": "0",
        "pids/own/cgroup.procs": "0",
    }


def test_slirp_does_not_expose_the_hosts_loopback(tmp_path):
    ready = "for word; do case $word in --ready-fd=*) echo > /proc/self/fd/${word#*=};; esac; done"
    with Path(os.devnull).open() as netns:
        with fake_programs(tmp_path, {"slirp4netns": ready}) as calls:
            os.waitpid(start_slirp(netns.fileno()), 0)
        assert {"--configure", "--disable-host-loopback", "--enable-sandbox", "--enable-seccomp"} < set(
            calls()[0].split()
        )
        assert calls()[0].endswith(f" --netns-type=path /proc/self/fd/{netns.fileno()} eth0")
        with fake_programs(tmp_path, {"slirp4netns": ""}), pytest.raises(OSError, match="exited"):
            start_slirp(netns.fileno())


def test_rejected_redirects_are_an_error(tmp_path):
    with fake_programs(tmp_path, {"nft": '[ "$*" = "-f -" ] && /bin/grep -q "{ a; b; }"'}):
        redirect("dns", ["a", "b"])
        with pytest.raises(OSError, match="rejected"):
            redirect("dns", ["c"])
