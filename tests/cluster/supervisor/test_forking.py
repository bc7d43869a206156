"""Forks in place of commands. The parents are processes of their own, because pytest has threads."""

import json
import subprocess
import sys
import threading

import pytest

from kajitori.cluster.supervisor.forking import can_fork
from kajitori.kit.interpreter import module_command

CHILD = """
import fcntl, json, os, sys
from pathlib import Path
os.write(int(os.environ["KAJITORI_NOTIFY_FD"]), json.dumps({
    "command": Path("/proc/self/cmdline").read_text().rstrip("\\0 "),
    "arguments": sys.argv[1:],
    "own session": os.getsid(0) == os.getpid(),
    "holds lock": any(path.resolve().name == "lock" for path in Path("/proc/self/fd").iterdir()),
    "imports from working directory": "" in sys.path,
    "shares modules": "kajitori.cluster.supervisor.forking" in sys.modules,
}).encode())
raise ValueError("its last words")
"""
PARENT = """
import os, sys
from kajitori.cluster.supervisor import forking
from kajitori.kit.interpreter import module_command
lock, errors, (reader, writer) = open("lock", "w"), open("errors", "w"), os.pipe()
process = forking.fork_command(module_command("child", *sys.argv[1:]), errors.fileno(), writer)
os.close(writer)
print(os.read(reader, 9999).decode())
sys.exit(40 + process.wait())
"""


def test_a_fork_looks_like_its_command(tmp_path, monkeypatch):
    (tmp_path / "child.py").write_text(CHILD)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    arguments = ["--data-dir", "/with space/" + "long" * 500]
    command = [sys.executable, "-c", PARENT, *arguments]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (41, "")
    assert json.loads(done.stdout) == {
        "command": " ".join(module_command("child", *arguments)),
        "arguments": arguments,
        "own session": True,
        "holds lock": False,
        "imports from working directory": False,
        "shares modules": True,
    }
    assert (tmp_path / "errors").read_text().endswith("ValueError: its last words\n")


HOLDING_PARENT = """
import os, sys
from pathlib import Path
from kajitori.cluster.supervisor import forking
from kajitori.kit.interpreter import module_command
(after, release), (reader, writer) = os.pipe(), os.pipe()
forking.HELD_MAX_S = 0.0 if sys.argv[1] == "never" else 600.0
process = forking.fork_command(module_command("child"), os.dup(2), writer, after=after)
os.close(writer)
if sys.argv[1] != "never":
    own = Path(f"/proc/{process.pid}")
    while b" -m child" not in (own / "cmdline").read_bytes() or ") S " not in (own / "stat").read_text():
        os.sched_yield()
    Path("released").touch()
    os.write(release, b"ready") if sys.argv[1] == "writes" else os.close(release)
print(os.read(reader, 99).decode())
process.wait()
"""


@pytest.mark.parametrize(("other", "found"), [("writes", "True"), ("ends", "True"), ("never", "False")])
def test_a_held_fork_has_its_command_line_and_waits_for_another_process(other, found, tmp_path, monkeypatch):
    child = "import os; os.write(int(os.environ['KAJITORI_NOTIFY_FD']), b'%r' % os.path.exists('released'))"
    (tmp_path / "child.py").write_text(child)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    command = [sys.executable, "-c", HOLDING_PARENT, other]
    assert subprocess.check_output(command, cwd=tmp_path, text=True, timeout=60) == f"{found}\n"


def test_a_process_with_a_thread_does_not_fork():
    end = threading.Event()
    threading.Thread(target=end.wait).start()
    try:
        assert not can_fork()
    finally:
        end.set()


def test_up_and_the_shared_modules_leave_a_process_fit_for_forking():
    """They are also in every process's memory, so they include nothing that only one component needs."""
    program = (
        "import sys, kajitori.app.commands.up, kajitori.cluster.nodes.daemons, kajitori.network.podnet.host; "
        "from kajitori.cluster.supervisor.first_start import can_fork, import_shared; "
        "import_shared(); assert can_fork(); print(*sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    loaded = set(done.stdout.split())
    assert "kajitori.api.registry" in loaded
    own = {"kajitori.apiserver.server", "kajitori.controllers.run", "kajitori.kubelet.kubelet"}
    assert not loaded & {"apsw", "dns", "google.protobuf", "grpc", "jwt", "numpy", "re2", *own}
