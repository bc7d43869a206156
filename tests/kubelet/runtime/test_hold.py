"""A hold lowers the quota of exactly the containers that write to a volume, and it comes back whatever happens.

A container here is a process with its own mount namespace, and its cgroup is a directory with ordinary files.
"""

import asyncio
import json
import math
import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.mounts import place_of
from kajitori.kit.waiting import poll
from kajitori.kubelet.runtime import hold
from kajitori.kubelet.runtime.hold import Containers, find_quota_settings
from tests.support.doubles import write_files

PRIVATE = ("unshare", "--map-root-user", "--mount")
START = 'mount --bind "$1" "$0"; [ "$2" = rw ] || mount -o remount,bind,ro "$0"; echo started; exec sleep 600'
FREE, HELD = "max 100000", "1000 1000000"
COPIER = """
import asyncio, sys, time
from pathlib import Path
from kajitori.kubelet.runtime import hold

async def main(top):
    hold.HOLD_MAX_S = float(sys.argv[2])
    hold.find_quota_settings = lambda each: {top / "bundles" / each.id / "cpu.max": "1000 1000000"}
    containers = hold.Containers(top / "held", lambda: top.glob("bundles/*"))
    async with containers.holding(containers.list_running()):
        print("held", flush=True)
        time.sleep(600)

asyncio.run(main(Path(sys.argv[1])))
"""


def children_of(pid):
    return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


def wait_until(is_done):
    poll(is_done, 60, 0.01)


class Machine:
    def __init__(self, top):
        self.top, self.started = top, []
        self.containers = Containers(top / "held", lambda: sorted(top.glob("bundles/*")))
        for name in ("volume/sub-path", "other", "data"):
            (top / name).mkdir(parents=True)

    def start(self, *words):
        process = subprocess.Popen(words, stdout=subprocess.PIPE, start_new_session=True)
        self.started.append(process)
        assert process.stdout.readline()
        return process.pid

    def run(self, mounted="volume", mode="rw"):
        pid = self.start(*PRIVATE, "sh", "-ec", START, self.top / "data", self.top / mounted, mode)
        notes = {f"io.kubernetes.cri.{key}": "a" for key in ("container-name", "sandbox-name", "sandbox-namespace")}
        files = {"config.json": json.dumps({"annotations": notes}), "init.pid": str(pid), "cpu.max": FREE}
        return write_files(self.top / f"bundles/{len(self.started)}", files) / "cpu.max"

    def holding(self):
        return self.containers.holding(self.containers.find_writers([place_of(self.top / "volume")]))


@pytest.fixture
def machine(tmp_path, monkeypatch):
    if subprocess.run((*PRIVATE, "true"), capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace of its own")
    monkeypatch.setattr(hold, "HOLD_MAX_S", 600.0)
    monkeypatch.setattr(hold, "find_quota_settings", lambda each: {tmp_path / "bundles" / each.id / "cpu.max": HELD})
    yield (machine := Machine(tmp_path))
    for process in machine.started:
        with suppress(ProcessLookupError), process:
            os.killpg(process.pid, signal.SIGKILL)


def quotas(*files):
    return [file.read_text().strip() for file in files]


async def test_only_the_writers_of_the_volume_are_held_and_a_resize_meanwhile_stays(machine):
    files = [machine.run(), machine.run("volume/sub-path"), machine.run("other"), machine.run(mode="ro")]
    async with machine.holding() as held:
        assert quotas(*files) == [HELD, HELD, FREE, FREE] and [each.id for each in held.containers] == ["1", "2"]
        files[1].write_text("50000 100000")
    assert quotas(*files) == [FREE, "50000 100000", FREE, FREE]


async def test_a_renewed_hold_writes_the_quota_again_but_not_after_its_end(machine):
    file = machine.run()

    async def is_written_in(held):
        os.utime(file, (0, 0))
        with held.renewing(0.01):
            await asyncio.sleep(0)  # its timer starts first, so it also ends first
            await asyncio.sleep(0.02)
        return file.stat().st_mtime > 0

    async with machine.holding() as held:
        assert await is_written_in(held)
        assert quotas(file) == [HELD] and len(held.containers) == 1
        held.release()
        assert not await is_written_in(held)
    assert quotas(file) == [FREE]


async def test_a_renewal_that_comes_just_after_the_guard_leaves_no_low_quota(machine, monkeypatch):
    file, write_text, is_written = machine.run(), Path.write_text, asyncio.Event()
    async with machine.holding() as held:

        def write_after_the_guard(path, text):
            monkeypatch.setattr(Path, "write_text", write_text)
            monkeypatch.setattr(held, "_now", lambda: math.inf)
            path.write_text(FREE)
            machine.containers.record.write_text("")
            path.write_text(text)
            is_written.set()

        monkeypatch.setattr(Path, "write_text", write_after_the_guard)
        with held.renewing(0.01):
            await is_written.wait()
            assert quotas(file) == [FREE]


async def test_an_error_ends_the_hold(machine):
    file = machine.run()
    with pytest.raises(ZeroDivisionError):
        async with machine.holding():
            raise ZeroDivisionError
    assert quotas(file) == [FREE]


def test_the_quota_comes_back_when_the_copier_is_killed(machine):
    file, resized = machine.run(), machine.run()
    copier = machine.start(sys.executable, "-c", COPIER, machine.top, "600")
    machine.containers.release_abandoned()
    assert quotas(file) == [HELD]
    resized.write_text("50000 100000")
    os.killpg(copier, signal.SIGKILL)
    wait_until(lambda: quotas(file, resized) == [FREE, "50000 100000"])


def test_the_quota_comes_back_when_the_copier_hangs(machine):
    file = machine.run()
    machine.start(sys.executable, "-c", COPIER, machine.top, "1")
    wait_until(lambda: quotas(file) == [FREE])


def test_the_node_brings_it_back_when_the_guard_is_killed_too(machine):
    file, copier = machine.run(), machine.start(sys.executable, "-c", COPIER, machine.top, "600")
    (guard,) = children_of(copier)
    wait_until(lambda: children_of(guard) and children_of(children_of(guard)[0]))
    (timeout,) = children_of(guard)
    for group in (guard, timeout, copier):
        os.killpg(group, signal.SIGKILL)
    assert quotas(file) == [HELD]
    wait_until(lambda: machine.containers.release_abandoned() or quotas(file) == [FREE])


@pytest.mark.parametrize(
    ("memberships", "files"),
    [
        ("3:cpu,cpuacct:/pods/ID\n0::/pods/ID", ["cpu/pods/ID/cpu.cfs_quota_us", "cpu/pods/ID/cpu.cfs_period_us"]),
        ("0::/pods/cri-containerd-ID.scope/init.scope", ["pods/cri-containerd-ID.scope/cpu.max"]),
        ("3:cpu:/user.slice\n0::/user.slice", []),
    ],
)
def test_only_the_cgroup_of_the_container_itself_is_changed(tmp_path, monkeypatch, memberships, files):
    write_files(
        tmp_path, {"7/cgroup": memberships, "pods/cri-containerd-ID.scope/cpu.max": "", "user.slice/cpu.max": ""}
    )
    monkeypatch.setattr(hold, "CGROUP_ROOT", tmp_path)
    monkeypatch.setattr(hold, "_PROC", tmp_path)
    assert list(find_quota_settings(SimpleNamespace(id="ID", pid=7))) == [tmp_path / each for each in files]


async def test_a_probe_learns_of_a_hold_when_that_has_ended(tmp_path):
    containers, clock = Containers(record := tmp_path / "held", tuple), VirtualClock(100)
    assert not await containers.await_overlapping_hold(clock, 0)
    record.write_text("1\n")
    waiting = asyncio.create_task(containers.await_overlapping_hold(clock, 100))
    await clock.advance(3)
    assert not waiting.done()
    record.write_text("")
    os.utime(record, (103, 103))
    await clock.advance(1)
    assert waiting.result() and not await containers.await_overlapping_hold(clock, 104)
