"""The graceful stop of a node's containers after its agent has ended."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.cluster.host.processes import OWN_GRACE_S
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node import container_shutdown
from kajitori.kubelet.node.container_shutdown import ShutdownProgress, StoppingNode, shut_down_containers
from kajitori.kubelet.pods.stop_notes import POWER_OFF
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import (
    ContainerRecord,
    ContainerState,
    ExecResult,
    RuntimeUnavailable,
    SandboxRecord,
)
from tests.support.doubles import running, stub, write_files

NEVER = 1e9


class Node:
    """A runtime whose containers each need some seconds after their stop signal."""

    def __init__(self, root):
        self.clock, self.progress = VirtualClock(), ShutdownProgress()
        self.config = SimpleNamespace(root_dir=root, containerd=SimpleNamespace(state=root / "state"), cgroup="/own")
        self.pods, self.needs_s, self.signaled, self.exited = {}, {}, {}, {}
        self.config.node_ips = ("192.0.2.1",)
        self.codes, self.responds_after_s = {}, 0
        self.hooks, self.dialed = {}, []

    def add(self, name, grace_s, main, sidecars=None, priority=0, hooks=None):
        spec = {
            "priority": priority,
            "terminationGracePeriodSeconds": grace_s,
            "containers": [{"name": each} for each in main],
            "initContainers": [{"name": each, "restartPolicy": "Always"} for each in sidecars or ()],
        }
        for container in spec["containers"] + spec["initContainers"]:
            container["ports"] = [{"name": "admin", "containerPort": 9000}]
            if hook := (hooks or {}).get(container["name"]):
                container["lifecycle"] = {"preStop": hook}
        self.pods[name] = {"metadata": {"name": name, "namespace": "ns", "uid": name}, "spec": spec}
        self.needs_s |= main | (sidecars or {})

    async def sandboxes(self, uid=""):
        common = {"namespace": "ns", "attempt": 0, "ready": True, "created_s": 0, "ips": ("10.0.0.5",) if uid else ()}
        return [
            SandboxRecord(id=name, name=name, uid=name, annotations={labels.POD_MANIFEST: json.dumps(pod)}, **common)
            for name, pod in self.pods.items()
        ]

    async def containers(self, uid):
        spec = self.pods[uid]["spec"]
        states = {each["name"]: ContainerState.RUNNING for each in spec["initContainers"] + spec["containers"]}
        states["finished"] = ContainerState.EXITED
        return [
            ContainerRecord(
                id=name, sandbox_id=uid, name=name, attempt=0, state=state, exit_code=self.codes.get(name, 0)
            )
            for name, state in states.items()
        ]

    async def exec_sync(self, name, command, _timeout_s):
        self.hooks[name] = self.clock.monotonic() - self._began_s
        needs_s, code = command
        await self.clock.sleep(float(needs_s))
        return ExecResult(b"", b"", int(code))

    async def dial(self, host, port, _is_tls):
        self.dialed.append((host, port, dict(self.signaled)))
        response = asyncio.StreamReader()
        response.feed_data(b"HTTP/1.1 200 OK\r\n\r\n")
        return response, Mock()

    async def stop_container(self, name, grace_s):
        self.signaled[name] = self.clock.monotonic() - self._began_s
        await self.clock.sleep(min(self.needs_s[name], grace_s))
        self.exited[name] = self.clock.monotonic() - self._began_s
        self.codes[name] = 137 if self.needs_s[name] > grace_s else 0
        if self.responds_after_s:
            await self.clock.sleep(self.responds_after_s)

    async def shut_down(self, limit_s=30, others=()):
        """Returns the seconds that it took."""
        for each in (self, *others):
            each.clock = self.clock
            each._began_s = self.clock.monotonic()

        async def timed():
            await shut_down_containers(
                [StoppingNode(self.config, each, each.dial) for each in (self, *others)],
                self.clock,
                limit_s,
                self.progress,
            )
            return self.clock.monotonic() - self._began_s

        async with running(timed()) as (task,):
            await self.clock.advance(1000)
            return task.result()


@pytest.fixture
def node(tmp_path, monkeypatch):
    node = Node(write_files(tmp_path, {"state/a": ""}))
    node.task_ids = stub(monkeypatch, container_shutdown, "task_ids", [])
    node.terminate = stub(monkeypatch, container_shutdown, "terminate_containers")
    return node


async def test_pods_stop_in_parallel_with_sidecars_last_and_in_reverse_order(node):
    node.add("web", 30, {"server": 3, "worker": 1}, {"proxy": 1, "logger": 2})
    node.add("db", 30, {"postgres": 4})
    assert await node.shut_down() == 6
    assert node.signaled == {"server": 0, "worker": 0, "postgres": 0, "logger": 3, "proxy": 5}
    assert node.progress == ShutdownProgress() and not node.terminate.called


@pytest.mark.parametrize(("grace_s", "limit_s", "killed_s"), [(5, 30, 5), (None, 60, 30), (3600, 20, 20), (0, 30, 2)])
async def test_a_container_is_killed_after_the_grace_period_or_the_limit(node, grace_s, limit_s, killed_s):
    node.add("deaf", grace_s, {"main": NEVER}, {"first": NEVER, "second": NEVER})
    node.add("other", 30, {"quick": 1})
    assert await node.shut_down(limit_s) == killed_s + 2
    assert node.exited == {"quick": 1, "main": killed_s, "first": killed_s + 2, "second": killed_s + 2}
    assert node.progress == ShutdownProgress(killed={"ns/deaf": killed_s})


async def test_by_default_each_pod_has_its_own_grace_period(node):
    node.add("slow", 600, {"saving": 400})
    node.add("deaf", 45, {"main": NEVER})
    node.add("storage", 300, {"engine": 200}, priority=2_000_000_000)
    assert await node.shut_down(OWN_GRACE_S) == 600
    assert node.exited == {"main": 45, "saving": 400, "engine": 600}
    assert node.progress == ShutdownProgress(killed={"ns/deaf": 45})


def command(needs_s, code=0):
    return {"exec": {"command": [str(needs_s), str(code)]}}


async def test_all_hooks_begin_at_once_and_each_precedes_the_signal_of_its_container(node):
    hooks = {"server": command(40), "worker": {"sleep": {"seconds": 5}}, "proxy": command(1), "finished": command(1)}
    node.add("web", 120, {"server": 3, "worker": 1, "plain": 1, "finished": 0}, {"proxy": 1}, hooks=hooks)
    assert await node.shut_down(OWN_GRACE_S) == 44
    assert node.hooks == {"server": 0, "proxy": 0}
    assert node.signaled == {"plain": 0, "worker": 5, "server": 40, "proxy": 43}
    assert node.progress == ShutdownProgress()


@pytest.mark.parametrize(("is_on_host", "address"), [(False, "10.0.0.5"), (True, "192.0.2.1")])
async def test_an_http_hook_reaches_a_named_port_of_the_pod_before_the_signal(node, is_on_host, address):
    node.add("web", 30, {"server": 1}, hooks={"server": {"httpGet": {"port": "admin"}}})
    node.pods["web"]["spec"]["hostNetwork"] = is_on_host
    await node.shut_down()
    assert node.dialed == [(address, 9000, {})] and node.progress == ShutdownProgress()


@pytest.mark.parametrize(
    ("hook", "limit_s", "signaled_s", "error"),
    [
        (command(3, code=1), OWN_GRACE_S, 3, "exited with 1"),
        (command(NEVER), OWN_GRACE_S, 60, "outlasted the grace period of 60 s"),
        (command(NEVER), 5, 5, "outlasted the grace period of 5 s"),
        ({"httpGet": {"port": "unknown"}}, OWN_GRACE_S, 0, "no port with this name"),
    ],
)
async def test_a_failed_hook_is_reported_and_does_not_prevent_the_signal(node, hook, limit_s, signaled_s, error):
    node.add("db", 60, {"postgres": 1}, hooks={"postgres": hook})
    await node.shut_down(limit_s)
    (failure,) = node.progress.failed_hooks
    assert error in failure and '"postgres" in Pod "ns/db"' in failure
    assert node.signaled == {"postgres": signaled_s} and node.codes == {"postgres": 0} and not node.terminate.called


@pytest.mark.parametrize(("call", "left_s"), [("sandboxes", 30), ("stop_container", 600)])
async def test_without_containerd_the_longest_known_grace_period_is_the_limit(node, call, left_s):
    node.add("db", 600, {"postgres": 4})
    node.add("web", 5, {"server": 4})
    setattr(node, call, AsyncMock(side_effect=RuntimeUnavailable("gone")))
    await node.shut_down(OWN_GRACE_S)
    node.terminate.assert_called_once_with(node.config.containerd, "/own", node.clock, left_s)


async def test_a_late_response_of_containerd_is_no_kill(node):
    node.add("db", 3, {"postgres": 2})
    node.responds_after_s = 2
    assert await node.shut_down() == 4
    assert node.progress == ShutdownProgress()


@pytest.mark.parametrize(
    ("call", "hangs", "took_s", "left_s"),
    [
        ("sandboxes", False, 0, 30),
        ("sandboxes", True, 10, 20),
        ("containers", False, 0, 30),
        ("containers", True, 10, 20),
        ("stop_container", False, 0, 30),
        ("stop_container", True, 42, 2),
    ],
)
async def test_without_containerd_the_processes_get_sigterm(node, call, hangs, took_s, left_s):
    async def fail(*_):
        if hangs:
            await asyncio.Event().wait()
        raise RuntimeUnavailable("gone")

    node.add("db", 30, {"postgres": 4})
    setattr(node, call, fail)
    assert await node.shut_down() == took_s
    node.terminate.assert_called_once_with(node.config.containerd, "/own", node.clock, left_s)


@pytest.mark.parametrize("priority", [1_000_000_000, 2_000_001_000])
@pytest.mark.parametrize(
    ("needs_s", "critical_needs_s", "critical_grace_s", "turn_s", "took_s"),
    [
        (23, 0, 30, 23, 23),
        (4, NEVER, 30, 4, 34),
        (NEVER, 25, 30, 30, 55),
        (NEVER, NEVER, 5, 30, 35),
        (NEVER, NEVER, 600, 30, 60),
    ],
)
async def test_critical_pods_of_any_node_stop_last_and_shorten_no_grace_period(
    node, tmp_path, priority, needs_s, critical_needs_s, critical_grace_s, turn_s, took_s
):
    other = Node(tmp_path)
    other.add("storage", critical_grace_s, {"engine": critical_needs_s}, priority=priority)
    node.add("db", 30, {"postgres": needs_s}, priority=1000)
    assert await node.shut_down(others=[other]) == took_s
    assert node.exited["postgres"] == other.signaled["engine"] == turn_s


async def test_the_note_keeps_the_containers_of_earlier_stops_as_long_as_they_exist(node, tmp_path):
    (tmp_path / POWER_OFF).write_text("finished removed")
    node.add("db", 30, {"postgres": 4})
    node.task_ids.return_value = ["db", "postgres"]
    await node.shut_down()
    assert (tmp_path / POWER_OFF).read_text() == "db finished postgres"


async def test_a_deleted_data_directory_does_not_reappear(node, tmp_path):
    node.config.root_dir = tmp_path / "deleted/kubelet"
    node.add("db", 30, {"postgres": 4})
    assert await node.shut_down() == 4 and not (tmp_path / "deleted").exists()
