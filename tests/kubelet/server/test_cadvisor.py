"""The metrics of cgroups under cAdvisor's names, from file trees of both versions."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.kit.exposition import exposition
from kajitori.kubelet.cgroups.usage import CgroupFiles, Swap
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.machine import read_machine
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState
from kajitori.kubelet.server import cadvisor
from kajitori.kubelet.server.cadvisor import Runs, _device_of, cadvisor_families
from tests.support.doubles import read_samples, stub

FIRST = {
    "cpuacct/{}/cpuacct.usage": "1234567890123",
    "cpuacct/{}/cpuacct.stat": "user 100\nsystem 50\n",
    "cpu/{}/cpu.shares": "2597",
    "cpu/{}/cpu.cfs_quota_us": "50000",
    "cpu/{}/cpu.cfs_period_us": "100000",
    "cpu/{}/cpu.stat": "nr_periods 7\nnr_throttled 3\nthrottled_time 2000000000\n",
    "memory/{}/memory.usage_in_bytes": "1000",
    "memory/{}/memory.limit_in_bytes": "9223372036854771712",
    "memory/{}/memory.stat": "rss 1\ntotal_rss 600\ntotal_cache 400\ntotal_inactive_file 300\n",
    "memory/{}/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n",
    "memory/{}/cgroup.procs": "",
    "blkio/{}/blkio.throttle.io_service_bytes": "999:9 Read 10\n999:9 Write 20\n999:9 Sync 30\nTotal 30\n",
}
SECOND = {
    "cgroup.controllers": "cpu memory",
    "{}/cpu.stat": "usage_usec 1234567890\nuser_usec 1000000\nsystem_usec 500000\nnr_periods 7\nnr_throttled 3\n"
    "throttled_usec 2000000\n",
    "{}/cpu.max": "50000 100000",
    "{}/memory.current": "1000",
    "{}/memory.max": "max",
    "{}/memory.stat": "anon 600\nfile 400\ninactive_file 300\n",
    "{}/memory.events": "max 0\noom_kill 2\n",
    "{}/io.stat": "999:9 rbytes=10 wbytes=20 rios=1 wios=2\n",
    "{}/cpu.pressure": "some avg10=0.00 total=3000000\nfull avg10=0.00 total=1000000\n",
}
SAME = {
    "cpu_cfs_periods_total": 7,
    "cpu_cfs_throttled_seconds_total": 2.0,
    "memory_cache": 400,
    "memory_rss": 600,
    "memory_usage_bytes": 1000,
    "memory_working_set_bytes": 700,
    "oom_events_total": 2,
    "spec_cpu_quota": 50000,
    "spec_memory_limit_bytes": 0,
}


def tree(root, files, group):
    for name, text in files.items():
        path = root / name.format(group)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


@pytest.mark.parametrize("files", [FIRST, SECOND], ids=["cgroup v1", "cgroup v2"])
def test_cgroup_v1_and_v2_give_the_same_metrics(tmp_path, files):
    tree(tmp_path, files, "n/pod/c")
    found = list(CgroupFiles(tmp_path).metrics("/n/pod/c"))
    values = {name: value for name, labels, value in found if not labels}
    assert SAME.items() <= values.items()
    assert {labels["device"]: value for name, labels, value in found if name == "fs_writes_bytes_total"} == {
        "999:9": 20
    }
    assert next(value for name, labels, value in found if labels == {"cpu": "total"}) == pytest.approx(1234.567890)


def test_pressure_and_swap_are_reported_if_the_kernel_supports_them(tmp_path):
    tree(tmp_path / "v2", {**SECOND, "{}/memory.swap.current": "5", "{}/memory.swap.max": "max"}, "g")
    second = CgroupFiles(tmp_path / "v2")
    assert second.stalls("/g") == {
        "cpu": {"some": {"avg10": 0.0, "total": 3000000}, "full": {"avg10": 0.0, "total": 1000000}}
    }
    assert (second.swap("/g"), second.swap("/gone")) == (Swap(5), None)
    tree(tmp_path / "v1", {"memory/{}/memory.stat": "total_swap 7\n"}, "g")
    first = CgroupFiles(tmp_path / "v1")
    assert (first.stalls("/g"), first.swap("/g")) == ({}, Swap(7))


def test_removed_cgroup_yields_no_metrics(tmp_path):
    tree(tmp_path, FIRST, "n")
    assert list(CgroupFiles(tmp_path).metrics("/gone")) == []


def test_every_series_has_pod_and_container_labels(tmp_path):
    containerd = ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path)
    config = KubeletConfig(
        node_name="n",
        node_ips=("192.0.2.1",),
        root_dir=tmp_path,
        containerd=containerd,
        cgroup_root=tmp_path / "cgroup",
    )
    pod = {"metadata": {"name": "web", "namespace": "shop", "uid": "u"}, "spec": {"containers": [{"name": "main"}]}}
    run = ContainerRecord(
        id="c1", sandbox_id="s1", name="main", attempt=0, state=ContainerState.RUNNING, started_s=5.0, image="app:1"
    )
    for group in ("podu", "podu/s1", "podu/c1"):
        tree(config.cgroup_root, FIRST, f"{config.cgroup.strip('/')}/kubepods/besteffort/{group}")
    runs = [Runs(pod, "s1", 4.0, (run,), {"c1": 77})]
    text = exposition(cadvisor_families(config, read_machine(tmp_path), runs, 10.0, 1.0), open_metrics=False).decode()
    place = 'id="/kubepods/besteffort/podu/c1",image="app:1",name="c1",namespace="shop",pod="web"'
    assert f'container_memory_working_set_bytes{{container="main",{place}}} 700 10000\n' in text
    assert f'container_fs_usage_bytes{{container="main",{place},device=""}} 77 10000\n' in text
    assert 'container="",id="/kubepods/besteffort/podu",image="",name="",namespace="shop",pod="web"' in text
    assert "machine_cpu_cores{" in text
    assert f'container_spec_cpu_shares{{container="main",{place}}} 2 10000\n' in text, "by its request, not its weight"


def test_a_file_system_without_a_block_device_is_labelled_rootfs():
    assert _device_of(Path("/proc")) == "rootfs"


def test_the_machine_has_cadvisors_names_and_labels():
    machine = SimpleNamespace(
        boot_id="b",
        machine_id="m",
        system_uuid="u",
        kernel="6.1",
        os_image="Debian",
        cpus=2,
        memory_bytes=9,
        swap_bytes=3,
    )
    assert read_samples(cadvisor._machine(machine, SimpleNamespace(version="v1"))) == {
        "cadvisor_version_info{cadvisorRevision=,cadvisorVersion=v1,dockerVersion=,"
        "kernelVersion=6.1,osVersion=Debian}": 1,
        "container_scrape_error": 0,
        "machine_cpu_cores{boot_id=b,machine_id=m,system_uuid=u}": 2,
        "machine_memory_bytes{boot_id=b,machine_id=m,system_uuid=u}": 9,
        "machine_swap_bytes{boot_id=b,machine_id=m,system_uuid=u}": 3,
    }


def test_a_file_system_is_measured_in_fragments_and_only_totals_are_counters(tmp_path, monkeypatch):
    """statvfs(3): f_blocks and f_bfree are in units of f_frsize."""
    stub(monkeypatch, cadvisor, "_device_of", "/dev/a")
    monkeypatch.setattr(
        "os.statvfs", lambda _: SimpleNamespace(f_blocks=10, f_bfree=3, f_frsize=512, f_files=8, f_ffree=5)
    )
    expected = {"fs_limit_bytes": 5120, "fs_usage_bytes": 3584, "fs_inodes_total": 8, "fs_inodes_free": 5}
    assert list(cadvisor._disk(tmp_path)) == [(name, {"device": "/dev/a"}, value) for name, value in expected.items()]
    families = cadvisor._families({"cpu_usage_seconds_total": [({}, 1)], "fs_limit_bytes": [({}, 2)]})
    assert read_samples(families) == {"container_cpu_usage_seconds_total": 1, "container_fs_limit_bytes": 2}
