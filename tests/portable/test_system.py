"""`kit.system`, on the system that runs the tests."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import kajitori
from kajitori.kit.system.locks import lock, locked_directory, open_lock_file

SPINS = """
import sys
from kajitori.kit.system.signals import cpu_alarm
cpu_alarm(0.05, lambda: sys.exit(3))
while True: pass
"""
ENDS_A_TREE = """
import asyncio, subprocess, sys, time
from kajitori.kit.system import own_usage
from kajitori.kit.system.process_trees import end_tree
from kajitori.kit.system.processes import start_time
assert own_usage.resident_bytes() > 1 << 20 and own_usage.open_files() >= 3 and own_usage.started_s() < time.time() + 2
sleeps = "import os, time; print(os.getpid(), flush=True); time.sleep(100)"
starts = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {sleeps!r}])"
with subprocess.Popen([sys.executable, "-c", starts], stdout=subprocess.PIPE) as child:
    grandchild = int(child.stdout.readline())
    assert start_time(grandchild) == start_time(grandchild) > 0
    asyncio.run(end_tree(child.pid, 20))
    assert (start_time(child.pid), start_time(grandchild)) == (None, None)
"""


def test_a_process_is_measured_and_ended_with_its_descendants():
    subprocess.run([sys.executable, "-c", ENDS_A_TREE], check=True, timeout=120)


def test_a_directory_has_one_holder(tmp_path):
    with locked_directory(tmp_path), pytest.raises(BlockingIOError), locked_directory(tmp_path, wait=False):
        pass
    with locked_directory(tmp_path, wait=False):
        pass


def test_a_locked_file_can_be_read_and_deleted(tmp_path):
    holder, other = open_lock_file(tmp_path / "lock"), open_lock_file(tmp_path / "lock")
    lock(holder)
    os.write(holder, b"pid 7")
    with pytest.raises(BlockingIOError):
        lock(other, wait=False)
    assert os.read(other, 4096) == b"pid 7"
    (tmp_path / "lock").unlink()
    os.close(holder)
    lock(other, wait=False)
    os.close(other)


def test_the_cpu_alarm_interrupts_an_endless_loop():
    assert subprocess.run([sys.executable, "-c", SPINS]).returncode == 3


def test_no_other_module_asks_for_the_system():
    package, asks = (
        Path(kajitori.__file__).parent,
        re.compile(rb"sys\.platform|(?<![.\w])os\.name ==|platform\.system|import uvloop"),
    )
    assert {path.parent for path in package.rglob("*.py") if asks.search(path.read_bytes())} == {package / "kit/system"}


INSPECTS = """
import os, sys, time
from kajitori.cluster.stalls.heartbeat import HEARTBEAT, Heartbeat
from kajitori.kit.activity import call_working_on
from kajitori.kit.system import children, inspection, signals

def stall():
    time.sleep(120)

if Heartbeat.inherit():
    sys.exit(call_working_on("job", "a/b", stall))
heartbeat, stacks = Heartbeat.create(), ""
child = children.spawn([sys.executable, __file__], pipes={HEARTBEAT: heartbeat.descriptor})
while " in stall" not in stacks and child.popen.poll() is None:
    inspection.request_stacks(child.pid)
    time.sleep(0.2)
    stacks = heartbeat.take_stacks()
print(heartbeat.beats, heartbeat.label, inspection.read_usage(child.pid) is not None)
child.send_signal(signals.SIGKILL)
"""


def test_a_stalled_child_shows_its_stack_and_object(tmp_path):
    (tmp_path / "inspects.py").write_text(INSPECTS)
    assert subprocess.check_output([sys.executable, "inspects.py"], text=True) == "1 job a/b True\n"
