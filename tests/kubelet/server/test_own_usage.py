"""A node that shares its machine reports what its own pods and its agent use."""

from dataclasses import replace

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.kubelet.server import own_usage
from kajitori.kubelet.server.own_usage import OwnUsage
from kajitori.kubelet.server.stats import NodeUsage
from tests.support.doubles import reroot, write_files

MACHINE = NodeUsage(1000.0, 10**15, 100_000, 40_000, 200, 50, 1.0)


def version_1(group, cpu_s):
    return {
        f"cpuacct/{group}/cpuacct.usage": str(cpu_s * 10**9),
        f"memory/{group}/memory.usage_in_bytes": "1000",
        f"memory/{group}/memory.stat": "total_rss 600\ntotal_inactive_file 300\npgfault 0\ntotal_pgfault 9",
    }


def version_2(group, cpu_s):
    return {
        "cgroup.controllers": "",
        f"{group}/cpu.stat": f"usage_usec {cpu_s * 10**6}",
        f"{group}/memory.current": "1000",
        f"{group}/memory.stat": "anon 600\ninactive_file 300\npgfault 9",
    }


@pytest.mark.parametrize("files", [version_1, version_2])
def test_usage_is_the_nodes_but_available_memory_is_the_machines(files, tmp_path, monkeypatch):
    config = replace(
        kubelet_config(Layout(tmp_path), ClusterRecord(nodes=2), "node-2"), cgroup_root=tmp_path / "cgroup"
    )
    reroot(monkeypatch, own_usage, write_files(tmp_path, {"proc/self/status": "VmRSS: 2 kB\nRssAnon: 1 kB"}))
    monkeypatch.setattr(own_usage.time, "process_time", lambda: 2)
    write_files(config.cgroup_root, files(config.cgroup[1:], 500) | files("other-node", 900))
    usage = OwnUsage(config)
    write_files(config.cgroup_root, files(config.cgroup[1:], 503))
    own = usage.within(MACHINE)
    assert own.cpu_total_ns == pytest.approx(5 * 10**9)
    assert (own.memory_working_set_bytes, own.memory_rss_bytes, own.page_faults) == (700 + 2048, 600 + 1024, 9)
    assert own.memory_available_bytes == MACHINE.memory_available_bytes == 60_000


def test_a_node_reports_the_machine_until_another_joins_it_or_if_it_cannot_measure(tmp_path):
    config = kubelet_config(Layout(tmp_path), ClusterRecord(), "node-1")
    (tmp_path / "nodes/node-1").mkdir(parents=True)
    assert not config.reports_own_usage
    (tmp_path / "nodes/node-2").mkdir()
    assert config.reports_own_usage
    assert not replace(config, containerd=replace(config.containerd, has_cgroups=False)).reports_own_usage
