"""Real processes that stall under the real supervisor, whose watchdogs run in virtual time."""

import asyncio
import logging
import os
import signal
import sys
import threading
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.app.commands.status import _component_status
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import Component, read_state
from kajitori.cluster.stalls import own_loop
from kajitori.cluster.stalls.suspects import Suspects
from kajitori.cluster.stalls.verdict import Cause
from kajitori.cluster.supervisor import supervise
from kajitori.kit.clock import VirtualClock
from kajitori.kit.system import inspection
from tests.support.doubles import reroot, stub, write_files

PROGRAM = """
import asyncio, ctypes, itertools, os, threading
from kajitori.cluster.stalls.heartbeat import Heartbeat
from kajitori.kit.activity import SUSPECTS, working_on

async def reconcile():
    await asyncio.sleep(0)
    os.write(int(os.environ["KAJITORI_NOTIFY_FD"]), b"ready")
    {stall}

async def main():
    Heartbeat.inherit().keep_beating()
    await asyncio.gather(working_on("job", "a/b", reconcile()), working_on("job", "bystander", asyncio.sleep(0)))

asyncio.run(main())
"""


async def until(condition, clock=None):
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.02)
            if clock:
                await clock.advance(5)


@pytest.fixture
def supervised(tmp_path, monkeypatch):
    @asynccontextmanager
    async def run(stall):
        layout, clock, report = Layout(tmp_path), VirtualClock(), Mock()
        stub(monkeypatch, supervise, "schedule_backups")
        stub(monkeypatch, supervise, "RenewalScheduler", AsyncMock())
        stub(monkeypatch, supervise, "components_of", (Component("own", ()),))
        stub(monkeypatch, supervise, "command_of", [sys.executable, "-c", PROGRAM.format(stall=stall)])
        monkeypatch.setattr(supervise, "SystemClock", lambda: clock)
        cpu_time_s = inspection.cpu_time_s
        monkeypatch.setattr(inspection, "cpu_time_s", lambda pid: 500 * cpu_time_s(pid))
        supervisor = supervise.Supervisor(layout, ClusterRecord(), report, supervise.StartLimits(frozenset()))
        running = asyncio.create_task(supervisor.run())
        try:
            await until(lambda: report.called)
            yield layout, clock
        finally:
            supervisor.stop()
            await running

    return run


@pytest.mark.parametrize(
    "stall",
    [
        pytest.param("while True: pass", id="spins in Python"),
        pytest.param("sum(itertools.repeat(0))", id="spins in C"),
        pytest.param("threading.Event().wait()", id="blocked"),
        pytest.param("ctypes.PyDLL(None).read(os.pipe()[0], bytes(8), 1)", id="blocked with the GIL"),
    ],
)
async def test_a_stuck_process_is_restarted_and_leaves_its_stack_and_object(supervised, stall):
    async with supervised(stall) as (layout, clock):
        await until(lambda: _component_status(layout, "own").stall, clock)
        await until(lambda: read_state(layout, "own").restarts, clock)
        status = _component_status(layout, "own")
    assert status.running and not status.stall and status.last_stall.endswith("(working on job a/b)")
    assert " in reconcile\n" in layout.log("own").read_text()


async def test_the_next_run_learns_which_object_has_stalled(supervised):
    async with supervised("print([*SUSPECTS], flush=True); threading.Event().wait()") as (layout, clock):
        await until(lambda: read_state(layout, "own").restarts, clock)
        await until(lambda: "['job a/b']" in layout.errors("own").read_text())


def test_the_back_off_of_an_object_doubles_with_each_stall():
    suspects = Suspects()
    for label, now_s in (("a", 0), ("over", 0), ("a", 700), ("b", 800)):
        suspects.add(label, now_s)
    assert suspects.current(900) == {"a": 1900, "b": 1400}


async def test_a_stopped_process_is_not_restarted(supervised):
    async with supervised("threading.Event().wait()") as (layout, clock):
        pid = read_state(layout, "own").pid
        os.kill(pid, signal.SIGSTOP)
        os.waitid(os.P_PID, pid, os.WSTOPPED)
        await clock.advance(1000)
        status = _component_status(layout, "own")
        os.kill(pid, signal.SIGCONT)
    assert status.stall.startswith(Cause.PAUSED) and "killed" not in layout.log("own").read_text()


@pytest.mark.parametrize(("frozen", "state"), [(0, "ASLEEP"), (1, "PAUSED")])
def test_a_frozen_cgroup_is_not_taken_for_a_blocked_process(tmp_path, monkeypatch, frozen, state):
    files = dict.fromkeys(("proc/7/stat", "proc/7/task/7/stat"), "7 (a) R) S 1")
    files |= {"proc/7/cgroup": "0::/a\n", "sys/fs/cgroup/a/cgroup.events": f"populated 1\nfrozen {frozen}\n"}
    reroot(monkeypatch, inspection, write_files(tmp_path, files))
    assert inspection.read_usage(7).state.name == state
    assert inspection.read_usage(8) is None


async def test_a_process_without_a_watchdog_logs_its_own_stack(monkeypatch):
    logged, handler = threading.Event(), logging.Handler()
    handler.emit = lambda record: "logged.wait(60)" in record.getMessage() and logged.set()
    monkeypatch.setattr(own_loop.logger, "handlers", [handler])
    with own_loop.logging_own_stalls("the supervisor", after_s=0.6):
        assert logged.wait(60)
