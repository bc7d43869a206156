"""Which nodes are stopped, and that only a purge deletes data. The steps that change the host are replaced."""

import math
import os
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock

import pytest

from kajitori.app.commands.down import down
from kajitori.cluster.credentials.prepare import kubelet_serving
from kajitori.cluster.datadir import locks
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import hold_host, lock_host
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.cluster.nodes import host_nodes, pod_shutdown, teardown
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.cluster.nodes.host_nodes import HostNode, nodes_on_host
from kajitori.cluster.nodes.leftovers import clear_leftovers
from kajitori.cluster.nodes.power_off import stop_containers
from kajitori.cluster.nodes.teardown import remove_node_traces, stop_node, stop_nodes
from kajitori.kit.clock import VirtualClock
from kajitori.kit.errors import CommandError
from kajitori.kubelet.node import container_shutdown
from kajitori.network.layout import POD_BRIDGE, netns_of
from tests.support.doubles import running, stub, write_files

RECORD = ClusterRecord(nodes=2)
STEPS = ("tidy_netns_mounts", "release_node", "purge_node", "purge_logs", "remove_pod_networks", "release_root")
SHARED = ("remove_all", "remove_shared_leftovers", "remove_node_network", "other_kubelet_conflict", "has_processes")


@pytest.fixture
def layout(tmp_path):
    write_record(layout := Layout(write_files(tmp_path / "own", {"nodes/node-1/a": ""})), RECORD)
    return layout


@pytest.fixture(autouse=True)
def host(tmp_path, monkeypatch):
    monkeypatch.setattr(Layout, "runtime", property(lambda self: tmp_path / "run" / self.root.name))
    monkeypatch.setattr(locks, "HOST_LOCK", tmp_path / "host.lock")
    monkeypatch.setattr(host_nodes, "MOUNTINFO", write_files(tmp_path, {"mountinfo": ""}) / "mountinfo")
    monkeypatch.setattr(teardown, "Logind", AsyncMock)
    monkeypatch.setattr(teardown, "read_results", lambda directory: [directory])
    monkeypatch.setattr("socket.if_nameindex", list)
    steps = {name: stub(monkeypatch, teardown, name) for name in (*STEPS, *SHARED)}
    return SimpleNamespace(pods=stub(monkeypatch, host_nodes, "read_all_results", []), **steps)


def stopped(host):
    return sorted("/".join(each.args[3].parts[-4::2]) for each in host.release_node.mock_calls)


async def test_a_stop_releases_the_node_and_deletes_nothing(host, layout):
    assert await stop_nodes([HostNode(layout.root, "node-2")], None) == []
    config = kubelet_config(layout, RECORD, "node-2")
    containerd, cgroup, clock, root = host.release_node.call_args.args
    assert (containerd.socket, cgroup, root) == (config.containerd.socket, config.cgroup, config.root_dir) and clock
    host.remove_pod_networks.assert_called_once_with([layout.root / "nodes/node-2/ipam"])
    host.release_root.assert_called_once_with(root, config.root_links)
    assert not (host.purge_node.called or host.purge_logs.called or host.remove_all.called)


async def test_a_purge_deletes_only_the_directory_of_its_node(host, layout):
    assert await stop_nodes([HostNode(layout.root, "node-2")], None, purge=True) == []
    config = kubelet_config(layout, RECORD, "node-2")
    host.purge_node.assert_called_once_with(
        ANY, config.cgroup, ANY, None, (config.pods_dir, layout.root / "nodes/node-2")
    )
    host.purge_logs.assert_called_once_with(config.pod_logs_dir, config.system_logs)


async def test_the_volumes_of_another_kubelet_prevent_a_purge(host, layout):
    host.other_kubelet_conflict.return_value = "in use"
    with pytest.raises(CommandError, match="node-1: in use"):
        await stop_node(layout, RECORD, "node-1", purge=True)
    host.other_kubelet_conflict.assert_called_once_with(layout.root / "nodes/node-1/kubelet", Path("/var/lib/kubelet"))
    assert not host.purge_node.called


async def test_no_failure_prevents_or_hides_another_step(host, layout):
    errors = [OSError(number) for number in range(3)]
    host.tidy_netns_mounts.side_effect, host.release_node.side_effect, host.remove_all.side_effect = errors
    assert await stop_nodes([HostNode(layout.root, "node-1")], RECORD) == errors
    assert host.remove_pod_networks.called


async def test_a_removed_node_loses_its_keys_and_the_others_keep_theirs(host, layout):
    def files(node):
        keys = [Path(f"{kubelet_serving(layout, node)}.{suffix}") for suffix in ("crt", "key")]
        return [*keys, layout.identity(node), layout.node(node).containerd_log, layout.node(node).containerd_socket]

    write_files(layout.root, dict.fromkeys(files("node-1") + files("node-2"), ""))
    for _ in range(2):
        await remove_node_traces(layout, RECORD, "node-2")
    assert all(map(Path.exists, files("node-1"))) and not any(map(Path.exists, files("node-2")))
    host.remove_node_network.assert_called_with(2)


def test_nodes_are_found_by_the_lock_by_mounts_and_by_pod_networks(host, tmp_path):
    write_files(tmp_path, {f"run/{name}/n/pid": "" for name in ("known", "last", "mounted", "foreign")})
    mounts = [
        f"1 1 0:1 / {path} rw - tmpfs tmpfs rw\n" for path in ("/mounted/nodes/n/kubelet/a", "/foreign/nodes/n/a")
    ]
    write_files(tmp_path, {"host.lock": "/last", "mountinfo": "".join(mounts)})
    host.pods.return_value = [SimpleNamespace(ipam_dir=Path("/deleted/nodes/n/ipam"))]
    assert nodes_on_host(Path("/known")) == {
        HostNode(Path(root), "n") for root in ("/known", "/last", "/mounted", "/deleted")
    }


@pytest.mark.parametrize("runs", [False, True])
def test_a_start_keeps_only_its_own_running_nodes_and_their_network(host, layout, tmp_path, capsys, runs):
    write_files(tmp_path, {f"run/{name}/a": "" for name in ("own/node-1", "own/node-2", "other/node-1")})
    os.close(lock_host(Layout(tmp_path / "other")))
    host.has_processes.return_value = runs
    clear_leftovers(layout, RECORD, ["node-1"])
    assert stopped(host) == ["other/node-1", *["own/node-1"] * (not runs), "own/node-2"]
    assert host.remove_all.called != runs and not host.purge_node.called
    assert f"{tmp_path}/other left" in capsys.readouterr().err


def test_a_bridge_is_a_leftover_unless_a_cluster_runs(host, layout, monkeypatch):
    host.remove_all.side_effect = OSError("busy")
    clear_leftovers(layout, RECORD, [])
    monkeypatch.setattr("socket.if_nameindex", lambda: [(2, POD_BRIDGE)])
    with hold_host():
        clear_leftovers(layout, RECORD, [])
    with pytest.raises(CommandError, match="busy"):
        clear_leftovers(layout, RECORD, [])


@pytest.fixture
def shut_down(host, monkeypatch):
    """Every node has containers. Returns the function that stops them."""
    stub(monkeypatch, pod_shutdown, "task_ids", ["task"])
    monkeypatch.setattr("kajitori.kubelet.runtime.cri_runtime.CriRuntime", lambda _: AsyncMock())
    return stub(
        monkeypatch, container_shutdown, "shut_down_containers", effect=lambda *_: host.release_node.assert_not_called()
    )


@pytest.mark.parametrize(
    ("stop", "limit_s"),
    [
        (stop_containers, math.inf),
        (lambda layout: clear_leftovers(layout, RECORD, []), math.inf),
        (lambda layout: down(layout.root, purge=False), math.inf),
        (lambda layout: down(layout.root, purge=False, grace_s=7), 7),
        (lambda layout: down(layout.root, purge=False, grace_s=0), None),
        (lambda layout: down(layout.root, purge=True), None),
        (lambda layout: down(layout.root, purge=True, keep_volumes=True), math.inf),
    ],
)
def test_every_stop_that_keeps_volumes_is_graceful(host, layout, shut_down, monkeypatch, stop, limit_s):
    monkeypatch.setattr("kajitori.app.commands.down.is_root", lambda: True)
    write_files(layout.runtime, {"node-1/a": "", "node-2/a": ""})
    stop(layout)
    assert [(len(each.args[0]), each.args[2]) for each in shut_down.mock_calls] == [(2, limit_s)] * bool(limit_s)
    assert host.release_node.call_count + host.purge_node.call_count == 2


def test_an_interrupt_or_a_closed_terminal_does_not_leave_a_node_running(host, layout, shut_down, monkeypatch):
    stub(monkeypatch, pod_shutdown, "progress", effect=BrokenPipeError)
    stub(monkeypatch, pod_shutdown, "_shut_down", effect=KeyboardInterrupt)
    stop_containers(layout)
    assert stopped(host) == ["own/node-1", "own/node-2"]


@pytest.mark.parametrize(("limit_s", "limit"), [(300, ", for up to 300 s"), (math.inf, "")])
async def test_a_slow_stop_names_its_pods_and_those_that_were_killed(layout, shut_down, capsys, limit_s, limit):
    async def slowly(_nodes, clock, _limit_s, state):
        state.stopping |= dict.fromkeys("abcd", clock.monotonic() + 30) | {"e": clock.monotonic() + 120}
        await clock.sleep(2)
        state.stopping = {"e": state.stopping["e"]}
        await clock.sleep(5)
        state.killed["e"] = 7
        state.failed_hooks.append("no\nspace")
        state.on_critical()

    shut_down.side_effect, clock = slowly, VirtualClock()
    async with running(pod_shutdown._shut_down([HostNode(layout.root, "node-1")], limit_s, clock)):
        await clock.advance(60)
    assert capsys.readouterr().err.splitlines() == [
        f"stopping pods{limit}",
        "waiting for e (119 s left), a (29 s left), b (29 s left) and 2 more to stop; Ctrl-C skips this",
        "waiting for e (114 s left) to stop; Ctrl-C skips this",
        f"stopping critical pods{limit}",
        "preStop failed: no space",
        "killed after the grace period: e (7 s)",
    ]


@pytest.mark.parametrize("is_broken", [False, True])
def test_hooks_are_called_from_the_network_of_their_node(host, layout, shut_down, is_broken):
    record = ClusterRecord(nodes=2, node_network="10.77.0.0/24")
    write_record(layout, record)
    if is_broken:
        layout.record.write_text("{")
    pod_shutdown.shut_down_pods([HostNode(layout.root, name) for name in record.node_names])
    nodes = shut_down.call_args.args[0]
    assert [node.dial.args for node in nodes] == [("",), (netns_of(2),)]
    assert (nodes[1].config.node_ips == ("10.77.0.2",)) is not is_broken


async def test_a_purge_stops_pods_through_a_running_containerd_and_closes_the_connection(host, layout, monkeypatch):
    config = kubelet_config(layout, RECORD, "node-1")
    write_files(config.containerd.socket.parent, {config.containerd.socket.name: ""})
    runtime = AsyncMock()
    monkeypatch.setattr("kajitori.kubelet.runtime.cri_runtime.CriRuntime", {str(config.containerd.socket): runtime}.get)
    await stop_node(layout, RECORD, "node-1", purge=True)
    clock, given = host.purge_node.call_args.args[2:4]
    assert clock and given is runtime and runtime.close.await_count == 1


def test_in_a_sandbox_a_chosen_name_is_not_that_of_a_joined_machine(monkeypatch):
    stub(monkeypatch, teardown, "this_sandbox", True)
    assert teardown.record_of_nodes(["own", "node-2"]) == ClusterRecord(nodes=0, node_name=("own",))
