"""Interrupts an operation at each of its steps, by a kill and by a full disk, on a real ext4 file system.

A step is each file operation and each start of a program, as Python's audit events report them, so the operation needs
no hooks. This must run as the first process of its own mount and PID namespaces.
"""

import fcntl
import json
import os
import signal
import struct
import subprocess
import sys
import traceback
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any, Literal, Protocol

from kajitori.kit.errors import CommandError
from kajitori.kit.mounts import current_mounts_under, unmount

ISOLATED = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "private")
"""The command that creates these namespaces."""
_DISK_BYTES = 64 << 20
_CHANGES = frozenset({"os.rename", "os.mkdir", "os.remove", "os.rmdir", "os.truncate", "subprocess.Popen"})
_SHUTDOWN, _WITHOUT_FLUSH = 0x8004587D, 2
"""EXT4_IOC_SHUTDOWN: the file system drops what it has not written yet, as in a power failure."""
_FAILED, _CRASHED = 1, 2

Sequel = Literal["stay", "kill", "free"]


class Scenario(Protocol):
    def prepare(self) -> None:
        """Write the old state to the disk, once."""

    def begin(self) -> None:
        """Set up what is not on the disk, before each run."""

    def operate(self) -> None:
        """Returning reports success. Raises OSError or CommandError."""

    def outcome(self) -> Literal["old", "new"]:
        """Recover as the product does. Raises unless the state is one of the two, whole."""


@dataclass(frozen=True)
class Fault:
    step: int
    kind: Literal["kill", "power failure", "full disk"]
    free_bytes: int = 0
    then: Sequel = "stay"
    """The event `later` steps after the disk has filled. A kill then finds the half-written files of a program."""
    later: int = 1


def _needs_space(event: str, arguments: tuple[Any, ...]) -> bool:
    if event == "open":
        return bool(arguments[2] & (os.O_WRONLY | os.O_RDWR))
    return event not in ("os.remove", "os.rmdir")


class Machine:
    """`disk` is a small file system that can fill up or lose power. `memory` survives that."""

    def __init__(self, top: Path) -> None:
        subprocess.run(("mount", "-t", "tmpfs", "tmpfs", top), check=True)
        self.disk, self.memory = top / "disk", top / "memory"
        self._image, self._template, self._filler = top / "image", top / "template", self.disk / "filler"
        self.disk.mkdir()
        self.memory.mkdir()
        self._image.touch()
        os.truncate(self._image, _DISK_BYTES)
        subprocess.run(("mkfs.ext4", "-q", "-m0", "-b4096", "-N512", self._image), check=True)
        self._mount()

    def explore(self, scenario: Scenario, random: Random) -> tuple[Counter[str], list[str]]:
        """Returns how often each outcome occurred, and the violations."""
        scenario.prepare()
        self._unmount()
        self._image.rename(self._template)
        faults = [Fault(0, "power failure")]  # there is no step 0: the power fails after the report of success
        for step, needs_space in enumerate(self._steps(scenario), 1):
            faults.append(Fault(step, random.choice(("kill", "kill", "power failure"))))
            if needs_space:  # otherwise a full disk has the same effect as at the next step
                free_bytes = random.choice((0, random.randrange(64 << 10), random.randrange(1 << 20)))
                then: Sequel = random.choice(("stay", "kill", "free"))
                faults.append(Fault(step, "full disk", free_bytes, then, random.randint(1, 4)))
        outcomes, violations = Counter[str](), []
        for fault in faults:
            try:
                outcomes[self._try(scenario, fault)] += 1
            except Exception as error:
                violations.append(f"{fault}: {type(error).__name__}: {str(error)[:300]}")
            self._unmount()
        return outcomes, violations

    def _steps(self, scenario: Scenario) -> list[bool]:
        """Whether each step may need disk space."""
        self._reset(scenario)
        assert self._run(scenario.operate, Fault(0, "kill")) == 0, "the operation fails without a fault"
        self._unmount()
        return list(json.loads((self.memory / "steps").read_text()))

    def _try(self, scenario: Scenario, fault: Fault) -> str:
        self._reset(scenario)
        status = self._run(scenario.operate, fault)
        assert status != _CRASHED, (self.memory / "traceback").read_text()[-300:]
        if status == 0 or fault.kind == "power failure":
            self._cut_power()
        self._filler.unlink(missing_ok=True)
        outcome = scenario.outcome()
        assert status != 0 or outcome == "new", "success was reported, but the state is the old one"
        return outcome

    def _reset(self, scenario: Scenario) -> None:
        self._image.unlink(missing_ok=True)
        subprocess.run(("cp", "--sparse=always", self._template, self._image), check=True)
        self._mount()
        scenario.begin()

    def _run(self, operate: Callable[[], None], fault: Fault) -> int:
        """Returns the exit status, when the operation and all programs that it started have ended."""
        if (pid := os.fork()) == 0:
            os._exit(self._child(operate, fault))
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        with suppress(ChildProcessError):
            while True:
                os.wait()
        return status

    def _child(self, operate: Callable[[], None], fault: Fault) -> int:
        os.setsid()
        steps, is_injecting = list[bool](), False

        def observe(event: str, arguments: tuple[Any, ...]) -> None:
            nonlocal is_injecting
            is_step = event in _CHANGES or (event == "open" and str(arguments[0]).startswith(str(self.disk)))
            if is_step and not is_injecting:
                steps.append(_needs_space(event, arguments))
                is_injecting = True
                self._inject(fault, len(steps))
                is_injecting = False

        sys.addaudithook(observe)
        try:
            operate()
        except OSError, CommandError:
            return _FAILED
        except BaseException:
            (self.memory / "traceback").write_text(traceback.format_exc())
            return _CRASHED
        (self.memory / "steps").write_text(json.dumps(steps))
        return 0

    def _inject(self, fault: Fault, step: int) -> None:
        action = fault.kind if step == fault.step else fault.then if step == fault.step + fault.later else "stay"
        if action in ("kill", "power failure"):
            os.killpg(0, signal.SIGKILL)
        elif action == "free":
            self._filler.unlink(missing_ok=True)
        elif action == "full disk":
            disk = os.statvfs(self.disk)
            with suppress(OSError), self._filler.open("wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, disk.f_bavail * disk.f_frsize - fault.free_bytes)

    def _cut_power(self) -> None:
        descriptor = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _WITHOUT_FLUSH))
        os.close(descriptor)
        self._unmount()
        # A copy has no loop device, which the kernel may take a moment to release.
        subprocess.run(("cp", "--sparse=always", self._image, f"{self._image}.next"), check=True)
        Path(f"{self._image}.next").replace(self._image)
        self._mount()

    def _mount(self) -> None:
        subprocess.run(("mount", "-t", "ext4", "-o", "loop,noinit_itable", self._image, self.disk), check=True)

    def _unmount(self) -> None:
        for point in (*current_mounts_under(self.memory), *current_mounts_under(self.disk)):
            unmount(point)
