"""The graceful stop of a node's containers after its agent has ended."""

import asyncio
import json
from types import SimpleNamespace

import pytest

from kajitori.cluster.host.processes import POD_STOP_LIMIT_S
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node import container_shutdown
from kajitori.kubelet.node.container_shutdown import ShutdownProgress, shut_down_containers
from kajitori.kubelet.pods.stop_notes import POWER_OFF
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, RuntimeUnavailable, SandboxRecord
from tests.support.doubles import running, stub, write_files

NEVER = 1e9


class Node:
    """A runtime whose containers each need some seconds after their stop signal."""

    def __init__(self, root):
        self.clock, self.progress = VirtualClock(), ShutdownProgress()
        self.config = SimpleNamespace(root_dir=root, containerd=SimpleNamespace(state=root / "state"), cgroup="/own")
        self.pods, self.needs_s, self.signaled, self.exited = {}, {}, {}, {}
        self.codes, self.responds_after_s = {}, 0

    def add(self, name, grace_s, main, sidecars=None, priority=0):
        spec = {
            "priority": priority,
            "terminationGracePeriodSeconds": grace_s,
            "containers": [{"name": each} for each in main],
            "initContainers": [{"name": each, "restartPolicy": "Always"} for each in sidecars or ()],
        }
        self.pods[name] = {"metadata": {"name": name, "namespace": "ns", "uid": name}, "spec": spec}
        self.needs_s |= main | (sidecars or {})

    async def sandboxes(self):
        common = {"namespace": "ns", "attempt": 0, "ready": True, "created_s": 0}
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
                [(self.config, each) for each in (self, *others)], self.clock, limit_s, self.progress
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
        (NEVER, NEVER, 600, 30, POD_STOP_LIMIT_S),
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
