"""The supervisor with real, tiny processes in place of the cluster's components."""

import asyncio
import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import Component, components_of, running_pids
from kajitori.cluster.supervisor import renewal_schedule, supervise
from kajitori.cluster.supervisor.progress import PipeReporter
from kajitori.cluster.supervisor.supervise import StartLimits, Supervisor
from kajitori.kit.backoff import Backoff
from tests.support.doubles import stub

READY = "import os,signal; os.write(int(os.environ['KAJITORI_NOTIFY_FD']), b'ready\\n'); signal.pause()"
RENEWS_B = """print('{"restart": ["b"], "due_s": 7e9}')"""


def test_components_follow_the_record() -> None:
    def names(**values: object) -> list[str]:
        return [component.name for component in components_of(ClusterRecord(**values))]  # type: ignore[arg-type]

    assert names(nodes=2) == ["apiserver", "controllers", "node-1", "node-2"]
    assert names(nodes=0, disable=("controllers", "scheduler")) == ["apiserver"]
    assert names(nodes=0, disable=("scheduler",)) == ["apiserver", "controllers"]
    assert names(joined_as="shop", control_plane=False) == ["switch", "shop"]


class _Harness:
    """A supervisor whose components are one-line programs, with the reading end of its report pipe."""

    def __init__(
        self,
        root: Path,
        monkeypatch: pytest.MonkeyPatch,
        programs: dict[str, str],
        ready_within_s: float = 60.0,
    ) -> None:
        self.layout = Layout(root)
        self.reader, writer = os.pipe()
        os.set_blocking(self.reader, False)
        self.programs = programs
        monkeypatch.setattr(
            supervise,
            "components_of",
            lambda record: tuple(Component(name, (text,)) for name, text in self.programs.items()),
        )
        monkeypatch.setattr(
            supervise, "command_of", lambda component, layout: [sys.executable, "-c", component.arguments[0]]
        )
        monkeypatch.setattr(supervise, "Backoff", lambda **_: Backoff(initial_s=0.01, max_s=0.01))
        limits = StartLimits(frozenset(programs), ready_within_s)
        self.supervisor = Supervisor(self.layout, ClusterRecord(), PipeReporter(writer), limits)

    async def reports(self, wanted: str) -> None:
        """Return when a report with that text has arrived."""
        loop, seen = asyncio.get_running_loop(), asyncio.Event()
        text = ""

        def read() -> None:
            nonlocal text
            data = os.read(self.reader, 4096).decode()
            text += data
            if wanted in text or not data:
                loop.remove_reader(self.reader)
                seen.set()

        loop.add_reader(self.reader, read)
        await asyncio.wait_for(seen.wait(), 60)
        assert wanted in text

    def state(self, component: str) -> dict[str, float]:
        return json.loads(self.layout.state(component).read_text())


async def test_it_reports_done_when_every_component_is_ready(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": READY})
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)
    for component in "ab":
        with pytest.raises(ProcessLookupError):
            os.kill(int(harness.state(component)["pid"]), 0)


async def test_a_slow_start_names_what_it_waits_for(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(supervise, "FIRST_REPORT_S", 0.02)
    monkeypatch.setattr(supervise, "REPORT_S", 0.02)
    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": "import signal; signal.pause()"})
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("waiting for b (")
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)


async def test_a_killed_component_is_started_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first run of `b` never becomes ready, the second does."""
    program = f"""
import pathlib, signal
marker = pathlib.Path({str(tmp_path / "ran")!r})
if marker.exists():
    exec({READY!r})
marker.touch()
signal.pause()
"""

    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": program})
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("ready a")
    await _exists(tmp_path / "ran")
    first = harness.state("b")
    os.kill(int(first["pid"]), signal.SIGKILL)
    await harness.reports("ready b")
    second = harness.state("b")
    assert (first["restarts"], second["restarts"]) == (0, 1)
    assert first["pid"] != second["pid"]
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)


async def test_component_with_new_certificates_is_restarted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": READY})
    monkeypatch.setattr(renewal_schedule, "renewal_command", lambda layout: [sys.executable, "-c", RENEWS_B])
    monkeypatch.setattr(supervise, "BETWEEN_COMPONENTS_S", 0.0)
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    before = {component: harness.state(component) for component in "ab"}
    harness.supervisor.certificates.check_now()
    while harness.state("b")["restarts"] == 0:
        await asyncio.sleep(0.01)
    assert harness.state("a") == before["a"]
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)


async def test_adding_and_removing_components_leaves_others_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": READY})
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    before = {component: int(harness.state(component)["pid"]) for component in "ab"}
    harness.programs = {"a": READY, "c": READY}
    harness.supervisor.follow(ClusterRecord())
    await _exists(harness.layout.state("c"))
    await _until(lambda: harness.supervisor.components == ("a", "c"))
    assert not Path(f"/proc/{before['b']}").exists()
    assert not harness.layout.state("b").exists()
    harness.programs = {"a": READY, "b": READY}
    harness.supervisor.follow(ClusterRecord())
    await _exists(harness.layout.state("b"))
    await _until(lambda: harness.supervisor.components == ("a", "b"))
    assert int(harness.state("a")["pid"]) == before["a"]
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)


async def _run(harness: _Harness) -> None:
    await asyncio.wait_for(harness.supervisor.run(), 60)


async def test_crash_looping_component_fails_the_start_with_its_reason(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The reason is the last line that the component printed, without the ruler that ends a group's traceback."""
    failing = r"import sys; sys.exit('Traceback\n  | ValueError: no such thing\n  +-----')"
    harness = _Harness(tmp_path, monkeypatch, {"a": READY, "b": failing})
    await _run(harness)
    reports = os.read(harness.reader, 4096).decode()
    assert reports.count("b exited before it was ready and is being restarted: ValueError: no such thing") == 1
    log = harness.layout.log("b")
    assert harness.supervisor.failure == (
        f"b exited 5 times before it was ready: ValueError: no such thing (log: {log})"
    )
    with pytest.raises(ProcessLookupError):
        os.kill(int(harness.state("a")["pid"]), 0)


@pytest.mark.parametrize(("number", "name"), [(signal.SIGABRT, "SIGABRT"), (40, "signal 40")])
async def test_killed_component_without_output_is_described_by_its_signal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, name: str
) -> None:
    harness = _Harness(tmp_path, monkeypatch, {"a": f"import os; os.kill(os.getpid(), {number:d})"})
    await _run(harness)
    assert f"killed by {name}" in harness.supervisor.failure


async def test_failure_to_write_the_state_stops_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The cause may be a full disk; here a file is in the folder's place. The state is saved once that is repaired."""
    monkeypatch.setattr("kajitori.cluster.host.processes.SAVE_AGAIN_S", 0.01)
    harness = _Harness(tmp_path, monkeypatch, {"a": READY})
    harness.layout.state("a").parent.write_text("")
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    harness.layout.state("a").parent.unlink()
    await _exists(harness.layout.state("a"))
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)


async def _exists(path: Path) -> None:
    await _until(path.exists)


async def _until(holds: Callable[[], bool]) -> None:
    """Wait for a process of another interpreter, which does not report when it has started."""
    async with asyncio.timeout(60):
        while not holds():
            await asyncio.sleep(0.01)


async def test_existing_cluster_keeps_starting_after_the_readiness_timeout(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = {"b": "import signal; signal.pause()"}
    harness = _Harness(tmp_path, monkeypatch, programs, ready_within_s=0.1)
    harness.layout.log("b").parent.mkdir()
    harness.layout.log("b").write_text("W kubelet: image pause:1 is missing\n")

    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("image pause:1 is missing; startup continues in the background")
    os.kill(int(harness.state("b")["pid"]), 0)
    harness.supervisor.stop()
    await running
    assert not harness.supervisor.failure


async def test_a_component_that_returns_waits_for_its_old_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness = _Harness(tmp_path, monkeypatch, {"a": READY})
    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    old, overlaps = Path(f"/proc/{harness.state('a')['pid']}"), []
    monkeypatch.setattr(supervise, "command_of", lambda *_: overlaps.append(old.exists()) or ["sleep", "60"])
    for harness.programs in ({}, {"a": READY}):
        harness.supervisor.follow(ClusterRecord())
    await _until(lambda: bool(overlaps))
    harness.supervisor.stop()
    await asyncio.wait_for(running, 60)
    assert overlaps == [False]


def test_only_the_first_start_of_a_component_is_its_fork(tmp_path, monkeypatch) -> None:
    fork = stub(monkeypatch, supervise, "fork_components", {"a": "forked"})
    stub(monkeypatch, supervise, "start_component", "executed")
    harness = _Harness(tmp_path, monkeypatch, {"a": "pass"})
    harness.supervisor.fork_components()
    fork.assert_called_once_with({"a": [sys.executable, "-c", "pass"]}, harness.layout)
    assert [harness.supervisor._start(Component("a", ("pass",))) for _ in range(2)] == ["forked", "executed"]


@pytest.mark.parametrize("of_api", [["apiserver", "etcd", "switch"], []])
async def test_pods_stop_after_the_agents_and_before_the_api(tmp_path, monkeypatch, of_api):
    harness, seen = _Harness(tmp_path, monkeypatch, dict.fromkeys([*of_api, "controllers", "node-1"], READY)), []

    async def stop_pods():
        seen.append([name for name in harness.programs if running_pids(harness.layout, [name])])

    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    harness.supervisor.stop_api_last(stop_pods)
    await running
    assert seen == [of_api] and not running_pids(harness.layout, harness.programs)


@pytest.mark.parametrize(
    ("handler", "limit_s", "serves"),
    [
        ("confirm", 60, True),
        ("signal.SIG_IGN", 0, False),
        ("signal.SIG_DFL", 60, False),
    ],
)
async def test_only_an_agent_without_its_kubelet_runs_while_the_pods_stop(
    tmp_path, monkeypatch, handler, limit_s, serves
):
    agent = f"""
import os, pathlib, signal
def confirm(*_):
    pathlib.Path({str(tmp_path / "ended")!r}).write_text(str(os.getpid()))
    signal.pause()
signal.signal(signal.SIGUSR2, {handler})
{READY}"""
    harness = _Harness(tmp_path, monkeypatch, {"node-1": "node"})
    monkeypatch.setattr(supervise, "command_of", lambda *_: [sys.executable, "-c", agent])
    monkeypatch.setattr(supervise, "KUBELET_END_S", limit_s)
    monkeypatch.setattr(Layout, "kubelet_end", lambda *_: tmp_path / "ended")
    seen = []

    async def stop_pods():
        seen.append((bool(running_pids(harness.layout, ["node-1"])), (tmp_path / "ended").exists()))

    running = asyncio.ensure_future(harness.supervisor.run())
    await harness.reports("done")
    harness.supervisor.stop_api_last(stop_pods)
    await running
    assert seen == [(serves, serves)] and harness.state("node-1")["restarts"] == 0
