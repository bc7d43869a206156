"""Both versions of cgroups give the same values under cAdvisor's names, after the kernel's admin guide."""

import os
from types import SimpleNamespace

import pytest

from kajitori.kubelet.cgroups import usage
from kajitori.kubelet.cgroups.usage import CgroupFiles, Memory, Swap
from tests.support.doubles import reroot, write_files

TICKS = os.sysconf("SC_CLK_TCK")
FIRST = {
    "cpuacct.usage": "3000000000",
    "cpuacct.stat": f"user {2 * TICKS}\nsystem {TICKS}",
    "cpu.cfs_quota_us": "1",
    "cpu.cfs_period_us": "100",
    "cpu.shares": "262144",
    "cpu.stat": "nr_periods 9\nnr_throttled 8\nthrottled_time 7000000000",
    "memory.usage_in_bytes": "100",
    "memory.failcnt": "3",
    "memory.max_usage_in_bytes": "150",
    "memory.kmem.usage_in_bytes": "4",
    "memory.limit_in_bytes": str(2**63 - 4096),
    "memory.memsw.limit_in_bytes": "50",
    "memory.soft_limit_in_bytes": "7",
    "memory.oom_control": "oom_kill 2",
    "memory.stat": "rss 1\ntotal_rss 60\ncache 30\ninactive_file 10\ntotal_swap 5\npgfault 12\npgmajfault 11",
    "blkio.throttle.io_service_bytes_recursive": "8:0 Read 21\n8:0 Write 22\n8:0 Sync 1\nTotal 43",
    "blkio.throttle.io_serviced": "8:0 Read 23\n8:0 Write 24",
    "pids.current": "6",
    "pids.max": "max",
}
SECOND = {
    "cpu.stat": "usage_usec 3000000\nuser_usec 2000000\nsystem_usec 1000000\n"
    "nr_periods 9\nnr_throttled 8\nthrottled_usec 7000000",
    "cpu.max": "1 100\n",
    "cpu.weight": "10000",
    "memory.current": "100",
    "memory.peak": "150",
    "memory.max": "max",
    "memory.swap.current": "5",
    "memory.swap.max": "50",
    "memory.min": "7",
    "memory.events": "max 3\noom_kill 2",
    "memory.stat": "anon 60\nfile 30\nkernel 4\ninactive_file 10\npgfault 12\npgmajfault 11",
    "io.stat": "8:0 rbytes=21 wbytes=22 rios=23 wios=24",
    "pids.current": "6",
    "pids.max": "max",
    "cgroup.procs": "6\n7\n",
}
EXPECTED = {
    "cpu_usage_seconds_total cpu=total": 3,
    "cpu_user_seconds_total": 2,
    "cpu_system_seconds_total": 1,
    "spec_cpu_quota": 1,
    "spec_cpu_period": 100,
    "spec_cpu_shares": 262144,
    "cpu_cfs_periods_total": 9,
    "cpu_cfs_throttled_periods_total": 8,
    "cpu_cfs_throttled_seconds_total": 7,
    "memory_usage_bytes": 100,
    "memory_working_set_bytes": 100 - 10,
    "memory_rss": 60,
    "memory_cache": 30,
    "memory_swap": 5,
    "memory_kernel_usage": 4,
    "memory_mapped_file": 0,
    "memory_total_active_file_bytes": 0,
    "memory_total_inactive_file_bytes": 10,
    "memory_max_usage_bytes": 150,
    "memory_failcnt": 3,
    "oom_events_total": 2,
    "spec_memory_limit_bytes": 0,
    "spec_memory_swap_limit_bytes": 50,
    "spec_memory_reservation_limit_bytes": 7,
    **{
        f"memory_failures_total failure_type={kind} scope={scope}": count
        for kind, count in (("pgfault", 12), ("pgmajfault", 11))
        for scope in ("container", "hierarchy")
    },
    **{
        f"fs_{name}_total device=/dev/sda": count
        for count, name in enumerate(("reads_bytes", "writes_bytes", "reads", "writes"), 21)
    },
    "threads": 6,
    "threads_max": 0,
    "processes": 2,
    "file_descriptors": 3,
    "sockets": 2,
}


def by_name(metrics):
    return {" ".join((name, *map("=".join, labels.items()))): value for name, labels, value in metrics}


@pytest.mark.parametrize("version", [1, 2])
def test_all_metrics_of_a_cgroup(tmp_path, monkeypatch, version):
    if version == 1:
        write_files(
            tmp_path,
            {f"{name.split('.')[0]}/pod/{name}": text for name, text in FIRST.items()}
            | {"memory/pod/cgroup.procs": "6 7"},
        )
    else:
        write_files(tmp_path, {f"pod/{name}": text for name, text in SECOND.items()} | {"cgroup.controllers": ""})
    links = {
        "proc/7/fd/0": "socket:[1]",
        "proc/7/fd/1": "socket:[2]",
        "proc/7/fd/2": "a",
        "sys/dev/block/8:0": write_files(tmp_path / "sda", {"a": ""}),
    }
    for name, target in links.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).symlink_to(target)
    reroot(monkeypatch, usage, tmp_path)
    monkeypatch.setattr(
        usage, "os", SimpleNamespace(sysconf=os.sysconf, scandir=lambda path: os.scandir(f"{tmp_path}{path}"))
    )
    files = CgroupFiles(tmp_path)
    assert by_name(files.metrics("/pod")) == pytest.approx(EXPECTED)
    assert (files.memory("/pod"), files.cpu_total_ns("/pod")) == (Memory(90, 0, 100, 60, 12, 11), 3 * 10**9)
    assert (files.memory("/gone"), files.cpu_total_ns("/gone")) == (Memory(0, 0), None)
    assert files.swap("/pod") == Swap(5, 50 if version == 2 else None)
    assert (list(files.metrics("/gone")), files.swap("/gone")) == ([], None)


@pytest.mark.parametrize("kind", ["cpu", "memory", "io"])
def test_pressure_is_waiting_for_some_tasks_and_stalled_for_all(tmp_path, kind):
    files = CgroupFiles(
        write_files(
            tmp_path,
            {"cgroup.controllers": "", f"pod/{kind}.pressure": "some avg10=0.5 total=2000000\nfull total=1000000"},
        )
    )
    assert files.stalls("/pod") == {kind: {"some": {"avg10": 0.5, "total": 2000000}, "full": {"total": 1000000}}}
    assert [
        by_name(files.metrics("/pod"))[f"pressure_{kind}_{each}_seconds_total"] for each in ("waiting", "stalled")
    ] == [2, 1]
