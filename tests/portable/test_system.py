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
