"""A pause stops exactly the containers that write to a volume, and they resume whatever happens.

A container here is a process and its child, with their own root directory and mount namespace.
"""

import asyncio
import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.mounts import place_of
from kajitori.kit.waiting import poll
from kajitori.kubelet.runtime import pause
from kajitori.kubelet.runtime.pause import Containers

PRIVATE = ("unshare", "--map-root-user", "--mount")
START = """
cd "$1"; mkdir data
mount --bind "$2" data; [ "$3" = rw ] || mount -o remount,bind,ro data
exec "$0" -c 'import os, time; os.chroot("."); os.fork() or os.write(1, b"started\\n"); time.sleep(600)'
"""
COPIER = """
import asyncio, sys, time
from pathlib import Path
from kajitori.kit.mounts import place_of
from kajitori.kubelet.runtime import pause

async def hold(top):
    pause.PAUSE_MAX_S = float(sys.argv[2])
    containers = pause.Containers(top / "paused", lambda: top.glob("bundles/*"))
    async with containers.pausing(lambda: [place_of(top / "volume")]) as paused:
        await paused.hold()
        print("paused", flush=True)
        time.sleep(600)

asyncio.run(hold(Path(sys.argv[1])))
"""


def state_of(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def children_of(pid):
    return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


def wait_until(is_done):
    poll(is_done, 60, 0.01)


class Machine:
    def __init__(self, top):
        self.top, self.started = top, []
        self.containers = Containers(top / "paused", lambda: top.glob("bundles/*"))
        for name in ("volume/sub-path", "other"):
            (top / name).mkdir(parents=True)

    def start(self, *words):
        process = subprocess.Popen(words, stdout=subprocess.PIPE, start_new_session=True)
        self.started.append(process)
        assert process.stdout.readline()
        return process.pid

    def run(self, mounted="volume", mode="rw"):
        """Return the pids of a container."""
        (root := self.top / f"bundles/{len(self.started)}/rootfs").mkdir(parents=True)
        parent = self.start(*PRIVATE, "sh", "-ec", START, sys.executable, root, self.top / mounted, mode)
        return [parent, *children_of(parent)]

    def pausing(self):
        return self.containers.pausing(lambda: [place_of(self.top / "volume")])


@pytest.fixture
def machine(tmp_path, monkeypatch):
    if subprocess.run((*PRIVATE, "true"), capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace of its own")
    monkeypatch.setattr(pause, "PAUSE_MAX_S", 600.0)
    yield (machine := Machine(tmp_path))
    for process in machine.started:
        with suppress(ProcessLookupError), process:
            os.killpg(process.pid, signal.SIGKILL)


def are_stopped(pids):
    return [state_of(pid) == "T" for pid in pids]


async def test_only_the_writers_of_the_volume_stop_and_a_suspended_job_stays_so(machine):
    writers = [*machine.run(), *machine.run("volume/sub-path")]
    others = [*machine.run("other"), *machine.run(mode="ro")]
    os.kill(writers[1], signal.SIGSTOP)
    wait_until(lambda: state_of(writers[1]) == "T")
    async with machine.pausing() as paused:
        await paused.hold()
        wait_until(lambda: all(are_stopped(writers)))
        assert not any(are_stopped(others))
    assert are_stopped(writers) == [False, True, False, False]


async def test_an_error_ends_the_pause(machine):
    writers = machine.run()
    with pytest.raises(ZeroDivisionError):
        async with machine.pausing() as paused:
            await paused.hold()
            raise ZeroDivisionError
    assert not any(are_stopped(writers))


def test_containers_resume_when_the_copier_is_killed(machine):
    writers, copier = machine.run(), machine.start(sys.executable, "-c", COPIER, machine.top, "600")
    machine.containers.resume_abandoned()
    wait_until(lambda: all(are_stopped(writers)))
    os.killpg(copier, signal.SIGKILL)
    wait_until(lambda: not any(are_stopped(writers)))


def test_containers_resume_when_the_copier_hangs(machine):
    writers = machine.run()
    machine.start(sys.executable, "-c", COPIER, machine.top, "1")
    wait_until(lambda: not any(are_stopped(writers)))


def test_the_node_resumes_them_when_the_guard_is_killed_too(machine):
    writers, copier = machine.run(), machine.start(sys.executable, "-c", COPIER, machine.top, "600")
    (guard,) = children_of(copier)
    wait_until(lambda: children_of(guard) and children_of(children_of(guard)[0]))
    (timeout,) = children_of(guard)
    for group in (guard, timeout, copier):
        os.killpg(group, signal.SIGKILL)
    wait_until(lambda: all(are_stopped(writers)))
    wait_until(lambda: machine.containers.resume_abandoned() or not any(are_stopped(writers)))


async def test_a_machine_whose_nodes_have_not_started_gets_no_file(tmp_path):
    async with Containers(tmp_path / "runtime/paused", tuple).pausing(list) as paused:
        await paused.hold()
    assert not list(tmp_path.iterdir())


async def test_a_probe_learns_of_a_pause_when_that_has_ended(tmp_path):
    containers, clock = Containers(record := tmp_path / "paused", tuple), VirtualClock(100)
    assert not await containers.await_overlapping_pause(clock, 0)
    record.write_text("1\n")
    waiting = asyncio.create_task(containers.await_overlapping_pause(clock, 100))
    await clock.advance(3)
    assert not waiting.done()
    record.write_text("")
    os.utime(record, (103, 103))
    await clock.advance(1)
    assert waiting.result() and not await containers.await_overlapping_pause(clock, 104)
