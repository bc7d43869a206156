"""A supervisor without work leaves its memory, and misses nothing meanwhile. Its components are tiny processes."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.cluster import eventually
from kajitori.app.host.processes import READ_AGAIN, handles, read_state
from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import is_running
from kajitori.app.state.record import ClusterRecord, write_record
from kajitori.app.supervisor import renewal_schedule, resting
from kajitori.app.supervisor.renewal_schedule import CertificateUpkeep
from kajitori.kit.clock import VirtualClock

SMALL_PARTS = """
import os, sys
class Removed:
    def find_spec(name, *_):
        if name.endswith("supervisor.program") and os.path.exists(os.environ["REMOVED"]):
            os.rename(os.environ["REMOVED"], os.environ["REMOVED"] + ".noticed")
            raise ImportError(name)
sys.meta_path.insert(0, Removed)
from kajitori.app.supervisor import resting, supervise
ready = "import os, signal; os.write(int(os.environ['KAJITORI_NOTIFY_FD']), b'ready'); signal.pause()"
supervise.command_of = lambda part, layout: [sys.executable, "-S", "-c", ready]
supervise.STABLE_AFTER_S = 0.0
supervise.CertificateUpkeep._look = lambda self: supervise.asyncio.sleep(0)
resting.IMPORT_AGAIN_S = resting.LOOKED_AT_S = 0.01
"""


@contextmanager
def supervised(folder):
    layout = Layout(folder / "data")
    layout.logs.mkdir(parents=True)
    write_record(layout, ClusterRecord(nodes=0))
    (folder / "sitecustomize.py").write_text(SMALL_PARTS)
    command = [sys.executable, "-P", "-m", "kajitori.app.supervisor", str(layout.root)]
    environment = os.environ | {"PYTHONPATH": str(folder), "REMOVED": str(folder / "removed")}
    with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as supervisor:
        try:
            eventually(lambda: notes_of(supervisor), "the first rest")
            yield supervisor, layout
        finally:
            supervisor.terminate()


def notes_of(supervisor):
    environment = Path(f"/proc/{supervisor.pid}/environ").read_text(errors="replace")
    return environment.partition(f"{resting.NOTES}=")[2].partition("\0")[0]


def test_it_wakes_for_an_ended_component_a_changed_record_and_the_stop(tmp_path):
    with supervised(tmp_path) as (supervisor, layout):
        server, controllers = (read_state(layout, name) for name in ("apiserver", "controllers"))
        assert is_running(layout)
        assert handles(supervisor.pid, READ_AGAIN)

        first = notes_of(supervisor)
        os.kill(controllers.pid, signal.SIGKILL)
        eventually(lambda: notes_of(supervisor) not in (first, ""), "the rest after a restart")
        assert read_state(layout, "controllers").restarts == 1

        write_record(layout, ClusterRecord(nodes=0, simulated_nodes=1))
        supervisor.send_signal(READ_AGAIN)
        eventually(lambda: "simulator" in notes_of(supervisor), "the rest after a new component")
        assert read_state(layout, "apiserver") == server
        pids = [read_state(layout, name).pid for name in ("apiserver", "controllers", "simulator")]
    assert supervisor.returncode == 0
    assert not any(Path(f"/proc/{pid}").exists() for pid in pids)
    assert not is_running(layout)
    assert not layout.supervisor_pid.exists()


def test_it_goes_on_after_it_was_suspended(tmp_path):
    with supervised(tmp_path) as (supervisor, layout):
        eventually(lambda: handles(supervisor.pid, READ_AGAIN), "its wait")
        supervisor.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, supervisor.pid, os.WSTOPPED)
        subprocess.run([sys.executable, "-c", "import asyncio"], check=True)  # takes longer than LOOKED_AT_S
        supervisor.send_signal(signal.SIGCONT)
        os.kill(read_state(layout, "controllers").pid, signal.SIGKILL)
        eventually(lambda: read_state(layout, "controllers").restarts == 1, "a restart")
        assert supervisor.poll() is None


def test_it_waits_for_its_code_instead_of_ending_the_cluster(tmp_path):
    with supervised(tmp_path) as (supervisor, layout):
        server = read_state(layout, "apiserver")
        (tmp_path / "removed").touch()
        os.kill(read_state(layout, "controllers").pid, signal.SIGKILL)
        eventually(lambda: read_state(layout, "controllers").restarts == 1, "a restart after a failed import")
        assert (tmp_path / "removed.noticed").exists()
        assert read_state(layout, "apiserver") == server
        assert supervisor.poll() is None


@pytest.mark.parametrize(("period", "has_new_address"), [("0 1", False), ("9e9 9e10", False), ("0 9e9", True)])
def test_it_wakes_when_certificates_may_be_due(period, has_new_address, monkeypatch):
    monkeypatch.setattr(resting.signal, "signal", lambda *_: None)
    monkeypatch.setattr(resting.os, "waitid", lambda *_: None)
    kernel, changes = socket.socketpair(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    minutes = []

    def minute(*_):
        minutes.append(1)
        if has_new_address and len(minutes) == 3:
            kernel.send(b"address")
        return signal.SIGALRM

    monkeypatch.setattr(resting.signal, "sigwait", minute)
    monkeypatch.setattr(resting.signal, "setitimer", lambda *_: None)
    with kernel, changes:
        resting.rest(f"1 {changes.fileno()} {period} {{}}")
    assert len(minutes) == (3 if has_new_address else 1)


def test_it_rests_with_few_modules():
    program = (
        "import sys; old = set(sys.modules); import kajitori.app.supervisor.__main__; print(*set(sys.modules) - old)"
    )
    loaded = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert not {"asyncio", "json", "logging", "pathlib", "re", "typing"}.intersection(loaded)


def test_no_renewal_begins_when_it_wakes_to_stop():
    async def main():
        clock, renewals = VirtualClock(), []

        async def renew():
            renewals.append(1)
            return 9e9

        for stops in (True, False):
            upkeep = CertificateUpkeep(clock, renew, lambda: asyncio.sleep(0, ()))
            upkeep.resume(0.0, 0.0, ())
            if stops:
                upkeep.stop()
            running = asyncio.create_task(upkeep.run())
            await clock.settle()
            assert len(renewals) == (0 if stops else 1)
            running.cancel()

    asyncio.run(main())


def test_a_renewal_does_not_outlive_it(tmp_path, monkeypatch):
    noted = tmp_path / "pid"
    monkeypatch.setattr(
        renewal_schedule, "renewal_command", lambda _: ["sh", "-c", f"echo $$ > {noted}; exec sleep 99"]
    )

    async def main():
        clock = VirtualClock()
        renewing = asyncio.create_task(renewal_schedule.renew_in_process(Layout(tmp_path), clock, None))
        await asyncio.to_thread(eventually, lambda: noted.exists() and noted.read_text(), "its start")
        await clock.settle()
        renewing.cancel()
        await clock.advance(renewal_schedule.FINISHED_WITHIN_S - 1)
        assert not renewing.done()
        await clock.advance(1)
        await asyncio.wait([renewing])
        assert not Path(f"/proc/{int(noted.read_text())}").exists()

    asyncio.run(main())
