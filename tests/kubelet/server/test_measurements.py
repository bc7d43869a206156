"""The numbers of /stats/summary and /metrics, with the field names of upstream's stats/v1alpha1."""

import asyncio
import os
import re
from dataclasses import replace
from pathlib import Path
from unittest.mock import ANY

import pytest

from kajitori.kubelet.cgroups import usage
from kajitori.kubelet.node.volume_stats import claims_of
from kajitori.kubelet.runtime.interface import ContainerUsage
from kajitori.kubelet.server import measurements, stats
from kajitori.kubelet.server.measurements import Measurements
from tests.support.doubles import reroot, write_files
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object

TICKS, NOW = os.sysconf("SC_CLK_TCK"), "2027-01-15T08:00:12Z"
COLUMNS = " ".join(map(str, range(1, 17)))
PROC = {
    "stat": "cpu " + " ".join(str(n * TICKS) for n in (1, 2, 3, 400, 500, 6, 7, 8, 900)) + "\nbtime 60\n",
    "meminfo": "MemTotal: 10 kB\nMemAvailable: 4 kB\nAnonPages: 2 kB\nSwapTotal: 3 kB\nSwapFree: 2 kB\n",
    "vmstat": "pgfault 12\npgmajfault 11",
    "loadavg": "0 0 0 1/77 5",
    "sys/kernel/pid_max": "999",
    "pressure/io": "some total=1",
    f"{os.getpid()}/net/dev": f"\n\n  lo: {COLUMNS}\n ens3: {COLUMNS}",
    "0/net/dev": f"\n\n eth0: {COLUMNS}",
}
DISK = {"time": NOW, "capacityBytes": 1000, "availableBytes": 300, "inodes": 50, "inodesFree": 20}
MEMORY = {"time": NOW, "usageBytes": 5, "workingSetBytes": 4, "rssBytes": 3, "pageFaults": 2, "majorPageFaults": 1}


def network(name):
    interface = {"name": name, "rxBytes": 1, "rxErrors": 3, "txBytes": 9, "txErrors": 11}
    return {"time": NOW, **interface, "interfaces": [interface]}


@pytest.fixture
async def measured(node, tmp_path, monkeypatch):
    """A container that has used half a core for ten seconds."""
    await node.advance(0.5)
    main = container(volumeMounts=[{"name": "v", "mountPath": "/v"}])
    pod = await node.create(pod_object(containers=[main], volumes=[{"name": "v", "emptyDir": {}}]))
    for module in (stats, usage, measurements):
        reroot(monkeypatch, module, write_files(tmp_path / "proc", PROC).parent)
    found, run = Measurements(node.kubelet, node.clock), node.runtime.running("main")
    await node.advance(10)
    node.runtime.used = [
        ContainerUsage(
            container_id=run.id,
            timestamp_s=run.started_s + 10,
            cpu_total_ns=5 * 10**9,
            memory_usage_bytes=5,
            memory_working_set_bytes=4,
            memory_rss_bytes=3,
            memory_page_faults=2,
            memory_major_page_faults=1,
            disk_used_bytes=70,
            disk_inodes_used=7,
        )
    ]
    group = node.runtime.sandbox_configs[0].cgroup_parent[1:]
    write_files(
        node.config.cgroup_root,
        {
            "cgroup.controllers": "",
            f"{group}/{run.sandbox_id}/cgroup.procs": "0",
            f"{group}/{run.id}/memory.swap.current": "8",
            f"{group}/io.pressure": "some total=2",
        },
    )
    monkeypatch.setattr(
        "os.statvfs", lambda path: Path(path) and os.statvfs_result((1, 10, 100, 40, 30, 50, 20, 0, 0, 0))
    )
    found.uid = pod["metadata"]["uid"]
    return found


async def test_the_nodes_summary(measured):
    images = DISK | {"usedBytes": 0, "inodesUsed": 0}
    assert (await measured.summary(only_cpu_and_memory=False))["node"] == {
        "nodeName": "node-a",
        "startTime": "1970-01-01T00:01:00Z",
        # without idle, iowait, guest
        "cpu": {"time": NOW, "usageNanoCores": 0, "usageCoreNanoSeconds": 27 * 10**9, "windowSeconds": 10},
        "memory": {
            "time": NOW,
            "availableBytes": 4096,
            "usageBytes": 6144,
            "workingSetBytes": 6144,
            "rssBytes": 2048,
            "pageFaults": 12,
            "majorPageFaults": 11,
        },
        "swap": {"time": NOW, "swapUsageBytes": 1024, "swapAvailableBytes": 2048},
        "io": {"time": NOW, "psi": {"some": {"total": 1}}},
        "fs": DISK | {"usedBytes": 600, "inodesUsed": 30},
        "runtime": {"imageFs": images, "containerFs": images},
        "rlimit": {"time": NOW, "maxpid": 999, "curproc": 77},
        "network": network("ens3"),
    }


async def test_the_first_summary_after_a_pause_has_the_present_cpu_usage(measured, node, monkeypatch):
    await node.advance(600)
    (earlier,), busy_since_s = node.runtime.used, node.clock.now()

    async def use_a_whole_core():
        busy_ns = int((node.clock.now() - busy_since_s) * 10**9)
        return [replace(earlier, timestamp_s=node.clock.now(), cpu_total_ns=earlier.cpu_total_ns + busy_ns)]

    async def read_at_once(read):
        """Virtual time does not wait for a thread."""
        return read()

    monkeypatch.setattr(node.runtime, "usage", use_a_whole_core)
    monkeypatch.setattr(asyncio, "to_thread", read_at_once)
    asked = [asyncio.create_task(measured.summary(only_cpu_and_memory=True)) for _ in range(2)]
    await node.advance(1.5)
    found = [each.result()["pods"][0]["containers"][0]["cpu"] for each in asked]
    assert [(cpu["usageNanoCores"], cpu["windowSeconds"]) for cpu in found] == [(10**9, 1.0)] * 2


async def test_a_pods_summary_adds_up_its_layer_logs_and_volumes(measured):
    (pod,) = (await measured.summary(only_cpu_and_memory=False))["pods"]
    cpu = {"time": NOW, "usageNanoCores": 5 * 10**8, "usageCoreNanoSeconds": 5 * 10**9, "windowSeconds": 10}
    shared, directory = (
        {"startTime": "2027-01-15T08:00:02Z", "cpu": cpu, "memory": MEMORY},
        DISK | {"usedBytes": ANY, "inodesUsed": 1},
    )
    assert pod.pop("containers") == [
        {
            **shared,
            "name": "main",
            "rootfs": DISK | {"usedBytes": 70, "inodesUsed": 7},
            "logs": directory | {"inodesUsed": 2},  # with the log file
            "swap": {"time": NOW, "swapUsageBytes": 8},
        }
    ]
    assert pod == shared | {
        "podRef": {"name": "web", "namespace": "default", "uid": measured.uid},
        "network": network("eth0"),
        "io": {"time": NOW, "psi": {"some": {"total": 2}}},
        "volume": [directory | {"name": "v"}],
        "ephemeral-storage": DISK | {"usedBytes": 70 + 2 * pod["volume"][0]["usedBytes"], "inodesUsed": 10},
    }


async def test_a_pods_usage_is_that_of_its_cgroup_also_while_no_container_runs(measured, node):
    files = {"cpu.stat": "usage_usec 7000000", "memory.current": "900", "memory.stat": "inactive_file 100\nanon 30"}
    group = node.config.cgroup_root / node.runtime.sandbox_configs[0].cgroup_parent[1:]
    write_files(group.parent.parent, files)
    for containers in (1, 0):
        write_files(group, files | {"memory.max": "1000", "memory.swap.current": "9"})
        found = await measured.summary(only_cpu_and_memory=True)
        (pod,), (all_pods,) = found["pods"], found["node"]["systemContainers"]
        assert (len(pod["containers"]), pod["cpu"]["usageCoreNanoSeconds"]) == (containers, 7 * 10**9)
        assert [pod["memory"][f"{key}Bytes"] for key in ("usage", "workingSet", "available")] == [900, 800, 200]
        assert (all_pods["name"], all_pods["memory"]["workingSetBytes"]) == ("pods", 800)
        text = (await measured.metrics("resource", ""))[0].decode()
        assert re.findall(r"^pod_(\w+)\{.*\} (\d+)", text, re.MULTILINE) == [
            ("cpu_usage_seconds_total", "7"),
            ("memory_working_set_bytes", "800"),
            ("swap_usage_bytes", "9"),
        ]
        node.runtime.used = []
        for _ in range(2 * containers):  # the second restart waits
            node.runtime.exit(node.runtime.running("main").id, 1)
            await node.advance(2)


async def test_the_short_summary_counts_no_files(measured):
    assert set((await measured.summary(only_cpu_and_memory=True))["pods"][0]) == {
        "podRef",
        "startTime",
        "containers",
        "cpu",
        "memory",
    }


@pytest.mark.parametrize(
    ("path", "samples"),
    [
        (
            "",
            [
                'kubelet_node_name{node="node-a"} 1',
                "kubelet_running_pods 1",
                'kubelet_running_containers{container_state="running"} 1',
                'kubelet_active_pods{static="false"} 1',
                'kubelet_desired_pods{static="true"} 0',
                "kubelet_started_pods_total 1",
                'kubernetes_build_info{git_version="v.*",platform="linux"} 1',
            ],
        ),
        (
            "resource",
            [
                "node_cpu_usage_seconds_total 27",
                'pod_memory_working_set_bytes{namespace="default",pod="web"} 4',
                'container_cpu_usage_seconds_total{container="main",.*} 5',
                "node_swap_usage_bytes 1024",
                'container_swap_usage_bytes{container="main",.*} 8',
                "resource_scrape_error 0",
            ],
        ),
        (
            "cadvisor",
            [
                'container_fs_usage_bytes{container="main".*} 70',
                'container_network_transmit_packets_total{.*pod="web".*interface="eth0"} 10',
            ],
        ),
    ],
)
async def test_metrics_have_upstreams_names(measured, path, samples):
    text = (await measured.metrics(path, ""))[0].decode()
    assert [each for each in samples if not re.search(rf"^{each}\b", text, re.MULTILINE)] == []


def test_a_claim_of_two_pods_has_one_series():
    volume = {"pvcRef": {"namespace": "shop", "name": "data"}}
    assert list(claims_of({"a": [volume], "b": [volume]})) == [("shop", "data", volume)]
