"""A supervisor without work leaves its memory, and misses nothing meanwhile. Its components are tiny processes."""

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
from kajitori.app.supervisor import resting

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
resting.IMPORT_AGAIN_S = 0.01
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

    monkeypatch.setattr(resting.signal, "sigtimedwait", minute)
    with kernel, changes:
        resting.rest(f"1 {changes.fileno()} {period} {{}}")
    assert len(minutes) == (3 if has_new_address else 1)


def test_it_rests_with_few_modules():
    program = (
        "import sys; old = set(sys.modules); import kajitori.app.supervisor.__main__; print(*set(sys.modules) - old)"
    )
    loaded = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert not {"asyncio", "json", "logging", "pathlib", "re", "typing"}.intersection(loaded)
