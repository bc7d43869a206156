"""The supervisor's program."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.cluster.host.processes import NOTIFY

pytestmark = pytest.mark.sweep

LOADED = "import sys, kajitori.cluster.supervisor.program; print(*{name.partition('.')[0] for name in sys.modules})"
WITH_SMALL_COMPONENTS = """
import sys
from kajitori.cluster.supervisor import program, supervise
ready = "import os, signal; os.write(int(os.environ['KAJITORI_NOTIFY_FD']), b'ready\\\\n'); signal.pause()"
supervise.command_of = lambda part, layout: [sys.executable, "-c", ready]
program.main()
"""

WITH_SLOW_COMPONENTS = """
import functools, sys
from kajitori.cluster.supervisor import program, supervise
supervise.command_of = lambda part, layout: [sys.executable, "-c", "import signal; signal.pause()"]
program.StartLimits = functools.partial(program.StartLimits, ready_within_s=0.1)
program.FinalStop.run = lambda _: None
program.main()
"""

WITHOUT_STORE = """
import sys
from kajitori.cluster.supervisor import program, supervise
from kajitori.kit.backoff import Backoff
waits, ends = "import signal; signal.pause()", "import sys; sys.exit('its disk is empty')"
supervise.command_of = lambda part, layout: [sys.executable, "-c", ends if part.name == "etcd" else waits]
supervise.Backoff = lambda **_: Backoff(initial_s=0.01, max_s=0.01)
program.FinalStop.run = lambda _: None
program.main()
"""

SIGNALLED_BEFORE_ITS_HANDLERS = f"""
import os
from kajitori.cluster.supervisor import program
program.forget_stops = lambda _: os.kill(os.getpid(), program.READ_AGAIN)
{WITH_SMALL_COMPONENTS}"""


def test_supervisor_imports_only_the_standard_library() -> None:
    plain = subprocess.run([sys.executable, "-c", "import sys; print(*sys.modules)"], capture_output=True, text=True)
    found = subprocess.run([sys.executable, "-c", LOADED], capture_output=True, text=True, check=True)
    before = {name.partition(".")[0] for name in plain.stdout.split()}
    others = set(found.stdout.split()) - before - sys.stdlib_module_names
    assert others - {"_missing_stdlib_info"} == {"kajitori"}  # Python 3.15 generates it, and does not list it


@pytest.mark.parametrize("code", [WITH_SMALL_COMPONENTS, SIGNALLED_BEFORE_ITS_HANDLERS], ids=["plain", "signalled"])
def test_supervisor_reports_readiness_and_exits_with_its_components(tmp_path: Path, code: str) -> None:
    layout = Layout(tmp_path)
    layout.logs.mkdir()
    write_record(layout, ClusterRecord(nodes=0))
    reader, writer = os.pipe()
    command = [sys.executable, "-c", code, str(tmp_path), "--wait"]
    with subprocess.Popen(command, pass_fds=(writer,), env=os.environ | {NOTIFY: str(writer)}) as program:
        os.close(writer)
        with os.fdopen(reader) as reports:
            lines = list(reports)
        assert sorted(lines) == ["done \n", "ready apiserver\n", "ready controllers\n"]
        assert layout.supervisor_pid.read_text() == str(program.pid)
        program.terminate()
    assert program.returncode == 0
    assert not layout.supervisor_pid.exists()


def test_a_slow_first_start_is_reported_and_continues(tmp_path: Path) -> None:
    layout = Layout(tmp_path)
    layout.logs.mkdir()
    write_record(layout, ClusterRecord(nodes=0))
    reader, writer = os.pipe()
    command = [sys.executable, "-c", WITH_SLOW_COMPONENTS, str(tmp_path)]
    with subprocess.Popen(command, pass_fds=(writer,), env=os.environ | {NOTIFY: str(writer)}) as program:
        os.close(writer)
        with os.fdopen(reader) as reports:
            reported = reports.readline()
            program.terminate()
    assert reported.startswith("failed apiserver did not become ready within 0 s")
    assert "in the background" in reported
    assert program.returncode == 0


def test_etcd_start_failure_is_reported_immediately(tmp_path: Path) -> None:
    """The API server would wait for it."""
    layout = Layout(tmp_path)
    layout.logs.mkdir()
    write_record(layout, ClusterRecord(nodes=0, store="etcd"))
    reader, writer = os.pipe()
    command = [sys.executable, "-c", WITHOUT_STORE, str(tmp_path)]
    with subprocess.Popen(command, pass_fds=(writer,), env=os.environ | {NOTIFY: str(writer)}) as program:
        os.close(writer)
        with os.fdopen(reader) as reports:
            assert list(reports)[-1].startswith("failed etcd exited 5 times before it was ready: its disk is empty")
    assert program.returncode == 1
