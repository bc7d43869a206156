"""The node's own API without a network: requests, logs, usage."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.kit.exposition import exposition
from kajitori.kubelet.cgroups.usage import Swap
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.pods.termination_message import read_message, share_of
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, ContainerUsage
from kajitori.kubelet.runtime.log_lines import parse_line
from kajitori.kubelet.server.agent_metrics import agent_families
from kajitori.kubelet.server.logs import LogOptions, read_log
from kajitori.kubelet.server.stats import CpuRates, NodeUsage, PodContainers, read_node_usage, resource_families
from kajitori.kubelet.server.summary import OtherStats, summary

STAMP = "2026-11-22T10:00:0{}.123456789Z"


def lines(*texts, start=0):
    return "".join(f"{STAMP.format(start + n)} stdout F {text}\n" for n, text in enumerate(texts))


@pytest.fixture
def log(tmp_path):
    path = tmp_path / "0.log"
    path.write_text(lines("one", "two", "three"))
    return path


def shown(path, **options):
    async def read():
        return b"".join(
            [
                chunk
                async for chunk in read_log(path, LogOptions(**options), lambda: True, lambda wake: list, SystemClock())
            ]
        )

    return asyncio.run(read()).decode()


def test_a_whole_log(log):
    assert shown(log) == "one\ntwo\nthree\n"


@pytest.mark.parametrize(
    ("count", "expected"), [(0, ""), (1, "three\n"), (2, "two\nthree\n"), (9, "one\ntwo\nthree\n")]
)
def test_log_tail(log, count, expected):
    assert shown(log, tail_lines=count) == expected


def test_partial_log_lines_are_joined(log):
    log.write_text(lines("one") + f"{STAMP.format(1)} stdout P half-\n{STAMP.format(1)} stdout F whole\n")
    assert shown(log) == "one\nhalf-whole\n"
    assert shown(log, tail_lines=2) == "half-whole\n"
    assert shown(log, timestamps=True).count("Z ") == 2


def test_limits_times_and_streams(log):
    with log.open("a") as file:
        file.write(f"{STAMP.format(5)} stderr F wrong\n")
    assert shown(log, limit_bytes=6) == "one\ntw"
    assert shown(log, stream=b"stderr") == "wrong\n"
    assert shown(log, timestamps=True, tail_lines=1) == f"{STAMP.format(5)} wrong\n"


def test_since_returns_only_newer_lines(log):
    from kajitori.api.times import parse_timestamp

    assert shown(log, since_s=parse_timestamp("2026-11-22T10:00:01Z")) == "two\nthree\n"


@pytest.mark.parametrize("has_inotify", [True, False])
async def test_follow_streams_new_lines_and_survives_rotation(log, monkeypatch, has_inotify):
    if not has_inotify:
        monkeypatch.setattr("kajitori.kubelet.server.logs.DirectoryWatch", Mock(side_effect=OSError(24, "none left")))
        monkeypatch.setattr("kajitori.kubelet.server.logs.POLL_S", 0.001)
    over = False

    async def follow():
        nonlocal over
        wakers, found = [], asyncio.Queue()

        def subscribe(wake):
            wakers.append(wake)
            return lambda: wakers.remove(wake)

        async def read():
            async for chunk in read_log(
                log, LogOptions(follow=True, tail_lines=1), lambda: over, subscribe, SystemClock()
            ):
                found.put_nowait(chunk)

        task = asyncio.create_task(read())
        assert await found.get() == b"three\n"
        with log.open("a") as file:
            file.write(lines("four", start=3))
        assert await found.get() == b"four\n"
        log.rename(log.with_name("0.log.old"))
        log.write_text(lines("five", start=4))
        assert await found.get() == b"five\n"
        over = True
        wakers[0]()
        await task
        assert wakers == []

    await asyncio.wait_for(follow(), 60)


def test_truncated_lines_are_omitted():
    assert parse_line(b"2026-11-22T10:00:00Z std") is None
    assert parse_line(b"2026-11-22T10:00:00Z stdout F ").content == b"\n"


async def test_lines_written_while_the_client_is_slow_survive_a_rotation(log):
    over = Mock(return_value=False)
    chunks = read_log(log, LogOptions(follow=True), over, Mock(), SystemClock())
    assert await anext(chunks) == b"one\ntwo\nthree\n"
    with log.open("a", buffering=1) as old:
        log.rename(log.with_name("0.log.old"))
        log.touch()
        old.write(lines("four"))
        assert await asyncio.wait_for(anext(chunks), 60) == b"four\n"
        old.write(lines("five"))
    log.write_text(lines("six"))
    over.return_value = True
    assert [chunk async for chunk in chunks] == [b"five\n", b"six\n"]


@pytest.mark.parametrize("block_bytes", [1, 7, 44, 45, 46])
def test_a_tail_is_found_across_blocks(log, monkeypatch, block_bytes):
    monkeypatch.setattr("kajitori.kubelet.server.logs.CHUNK_BYTES", block_bytes)
    assert shown(log, tail_lines=2) == "two\nthree\n"


def test_a_termination_message_keeps_the_text_after_a_carriage_return(log):
    log.write_text(lines("10%\rfailed"))
    assert read_message("", "FallbackToLogsOnError", log, 1) == "10%\rfailed\n"


def test_a_termination_message_comes_from_the_file_or_the_log(tmp_path, log):
    file = tmp_path / "message"
    file.write_text("done")
    assert read_message(str(file), "File", log, 0) == "done"
    file.write_text("")
    assert read_message(str(file), "File", log, 1) == ""
    assert read_message(str(file), "FallbackToLogsOnError", log, 1) == "one\ntwo\nthree\n"
    assert read_message(str(file), "FallbackToLogsOnError", log, 0) == ""


def test_the_messages_of_a_pod_have_a_common_bound():
    assert len(share_of("é" * 4096, 1)) == 4096
    assert len(share_of("é" * 4096, 12)) == 512


NODE = NodeUsage(1000.0, 5_000_000_000, 100, 40, 200, 50, 1.0)
POD = PodContainers({"metadata": {"name": "p", "namespace": "d", "uid": "u"}}, {"c1": ("main", 900.0)}, 890.0)


def usage(at_s, cpu_ns):
    return [ContainerUsage(container_id="c1", timestamp_s=at_s, cpu_total_ns=cpu_ns, memory_working_set_bytes=7)]


def test_summary_computes_rates_between_samples():
    rates = CpuRates()
    summary("n", NODE, [POD], usage(1000.0, 10**9), rates)
    found = summary("n", NODE, [POD], usage(1010.0, 2 * 10**9), rates)
    assert found["pods"][0]["containers"][0]["cpu"]["usageNanoCores"] == 10**8
    assert found["pods"][0]["memory"]["workingSetBytes"] == 7
    assert found["node"]["memory"]["availableBytes"] == 60


def test_summary_reports_the_machines_total_memory(tmp_path):
    found = summary("n", read_node_usage(tmp_path, 1000.0), [], [], CpuRates())["node"]["memory"]
    assert 0 < found["rssBytes"] < found["workingSetBytes"] + found["availableBytes"]
    assert found["pageFaults"] > found["majorPageFaults"] >= 0


def test_metrics_are_prometheus_text():
    families = resource_families(NODE, [POD], usage(1000.0, 2 * 10**9), {"c1": Swap(2, 30), "u": Swap(2)})
    text = exposition(families, open_metrics=False).decode()
    assert 'container_swap_limit_bytes{container="main",namespace="d",pod="p"} 30 1000000\n' in text
    assert 'container_cpu_usage_seconds_total{container="main",namespace="d",pod="p"} 2 1000000\n' in text
    assert "resource_scrape_error 0\n" in text


def test_metrics_have_all_their_digits():
    late = PodContainers(POD.pod, {"c1": ("main", 1_797_634_215.25), "gone": ("other", 1.0)}, 890.0)
    used = [*usage(1_797_634_300.0, 1_234_567_890_123_456), ContainerUsage(container_id="gone", timestamp_s=0.0)]
    text = exposition(resource_families(NODE, [late], used, {}), open_metrics=False).decode()
    place = '{container="main",namespace="d",pod="p"}'
    assert f"container_start_time_seconds{place} 1797634215.25 1797634300000\n" in text
    assert f"container_cpu_usage_seconds_total{place} 1234567.89012346 1797634300000\n" in text
    assert 'container="other"' not in text


DISK = {"capacityBytes": 100, "availableBytes": 90, "usedBytes": 7, "inodes": 10, "inodesFree": 9, "inodesUsed": 1}
VOLUMES = {"u": [{"name": "data", **DISK, "pvcRef": {"name": "data", "namespace": "d"}}, {"name": "tmp", **DISK}]}


def test_the_summary_has_network_volumes_and_disks():
    pod = {**POD.pod, "spec": {"volumes": [{"name": "tmp", "emptyDir": {}}, {"name": "data"}]}}
    network = [(f"network_{way}_bytes_total", {"interface": "eth0"}, 5) for way in ("receive", "transmit")]
    around = OtherStats({"u": network}, VOLUMES, {"u": {"main": (3, 1)}}, disk=DISK, image_disk=DISK)
    entry = PodContainers(pod, POD.containers, 890.0)
    found = summary("n", NODE, [entry], usage(1000.0, 10**9), CpuRates(), around)
    shown = found["pods"][0]
    assert (shown["network"]["rxBytes"], shown["network"]["interfaces"][0]["name"]) == (5, "eth0")
    assert [volume["name"] for volume in shown["volume"]] == ["data", "tmp"]
    assert (shown["ephemeral-storage"]["usedBytes"], shown["containers"][0]["logs"]["usedBytes"]) == (7 + 3, 3)
    assert found["node"]["fs"]["inodesFree"] == found["node"]["runtime"]["imageFs"]["inodesFree"] == 9


def test_summary_reports_swap_and_pressure():
    stalls = {"cpu": {"some": {"avg10": 1.5, "total": 7}}, "io": {"full": {"avg10": 0.0, "total": 9}}}
    around = OtherStats(stalls={"": stalls, "c1": stalls}, swap={"": Swap(3, 10), "c1": Swap(2)})
    found = summary("n", NODE, [POD], usage(1000.0, 10**9), CpuRates(), around)
    node, container = found["node"], found["pods"][0]["containers"][0]
    assert {key: node["swap"][key] for key in ("swapUsageBytes", "swapAvailableBytes")} == {
        "swapUsageBytes": 3,
        "swapAvailableBytes": 7,
    }
    assert node["cpu"]["psi"]["some"]["total"] == 7
    assert node["io"] == {"time": node["cpu"]["time"], "psi": {"full": {"avg10": 0.0, "total": 9}}}
    assert "swapAvailableBytes" not in container["swap"]
    assert container["cpu"]["psi"]["some"]["avg10"] == 1.5
    assert "swap" not in found["pods"][0]


def test_kubelet_metrics_name_the_node_and_count_running_pods(tmp_path):
    containerd = ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path)
    config = KubeletConfig(node_name="node-a", node_ips=("10.0.0.1",), root_dir=tmp_path, containerd=containerd)
    runs = [ContainerRecord(id="c2", sandbox_id="s", name="main", attempt=1, state=ContainerState.RUNNING)]
    state = PodState({"metadata": {}}, containers={"main": runs, "later": []})
    text = exposition(agent_families(config, [state], VOLUMES, 1000.0), open_metrics=False).decode()
    assert 'kubelet_node_name{node="node-a"} 1' in text
    assert "kubelet_running_pods 0" in text
    assert 'kubelet_running_containers{container_state="running"} 1' in text
    assert 'kubelet_volume_stats_used_bytes{namespace="d",persistentvolumeclaim="data"} 7' in text
    assert "# TYPE process_resident_memory_bytes gauge" in text
