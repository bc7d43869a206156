"""Runs a `module_command` in a fork of this process, which shares the memory of the modules that are already imported.

Like the command, the fork has its own session and descriptors, and `ps` shows the command line. The caller must have no
threads, event loop or signal handlers.
"""

import logging
import os
import runpy
import selectors
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

from kajitori.cluster.host.processes import NOTIFY
from kajitori.cluster.stalls.heartbeat import HEARTBEAT
from kajitori.kit import shortcuts
from kajitori.kit.interpreter import module_command
from kajitori.kit.system import signals
from kajitori.kit.system.children import Process, spawn
from kajitori.kit.system.processes import end_with_parent
from kajitori.kit.system.support import FORKS

_PREFIX = module_command("")[:-1]
_LOOK_S, _LOOKS_MAX = 0.002, 50
HELD_MAX_S = 1.0


Launch = Callable[[Sequence[str], int, int, int | None], Process]
"""`execute_command` or `fork_command`."""


@dataclass(frozen=True, slots=True)
class Child:
    """A child process that is known only by its id."""

    pid: int

    def send_signal(self, number: int) -> None:
        os.kill(self.pid, number)

    def wait(self) -> int:
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


def can_fork() -> bool:
    """A fork would lack the other threads, and keep their locks. gRPC does not survive a fork even when it is idle."""
    if not FORKS or "grpc" in sys.modules or not shortcuts.is_on("forks"):
        return False
    if not all((sys.stdin, sys.stdout, sys.stderr)):  # closed at the start, so other files have their numbers
        return False
    for _ in range(_LOOKS_MAX):  # the kernel lists a thread for a moment after Python has joined it
        if len(list(Path("/proc/self/task").iterdir())) == 1:
            return True
        time.sleep(_LOOK_S)
    return False


def execute_command(command: Sequence[str], errors: int, notify: int, heartbeat: int | None = None) -> Process:
    """Start the command in a new session, with its output in `errors`. It inherits `notify` and `heartbeat`."""
    return spawn(command, pipes=_by_variable(notify, heartbeat), stdin=subprocess.DEVNULL, stdout=errors, stderr=errors)


def _by_variable(notify: int, heartbeat: int | None) -> dict[str, int]:
    return {NOTIFY: notify} if heartbeat is None else {NOTIFY: notify, HEARTBEAT: heartbeat}


def fork_command(
    command: Sequence[str],
    errors: int,
    notify: int,
    heartbeat: int | None = None,
    *,
    ends_with_parent: bool = False,
    after: int | None = None,
) -> Process:
    """Like `execute_command`. In the child, it raises SystemExit when the command has ended, so callers must not clean
    up on that exception. See `become` for `after`."""
    sys.stdout.flush()
    sys.stderr.flush()
    parent = os.getpid()
    if pid := os.fork():
        return Child(pid)
    try:
        if ends_with_parent:
            end_with_parent(parent=parent)
        os.setsid()
        signals.unblock_all()
        _keep_descriptors(errors, notify, heartbeat, after)
        for variable, descriptor in _by_variable(notify, heartbeat).items():
            os.set_inheritable(descriptor, True)
            os.environ[variable] = str(descriptor)
        become(command, after)
    except Exception, KeyboardInterrupt:
        sys.excepthook(*sys.exc_info())
        sys.exit(1)


def become(command: Sequence[str], after: int | None = None) -> NoReturn:
    """Like `os.execv`, but keep the imported modules if possible. Raises SystemExit when the command has ended.

    With these modules, the command first waits up to `HELD_MAX_S` for data in the pipe `after`, or for its end.
    """
    if list(command[: len(_PREFIX)]) != _PREFIX:
        for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(ignored_by_python, signal.SIG_DFL)
        os.execv(command[0], list(command))
    _set_title(command)
    if after is not None:
        with selectors.PollSelector() as waiting:
            waiting.register(after, selectors.EVENT_READ)
            waiting.select(HELD_MAX_S)
        os.close(after)
    if not sys.flags.safe_path and sys.orig_argv[: len(_PREFIX)] != _PREFIX:
        del sys.path[0]  # as -P does: it is the working directory after `python -m kajitori up`
    sys.orig_argv, sys.argv = list(command), list(command[len(_PREFIX) :])
    sys.modules.pop(f"{sys.argv[0]}.__main__", None)
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
    sys.exit(0)


def _keep_descriptors(errors: int, *kept: int | None) -> None:
    """Release the parent's files, above all its locks. Their numbers stay taken, because objects may still use them."""
    logging.getLogger().handlers.clear()
    null = os.open(os.devnull, os.O_RDWR)
    for source, target in ((null, 0), (errors, 1), (errors, 2)):
        os.dup2(source, target)
    for descriptor in [int(path.name) for path in Path("/proc/self/fd").iterdir()]:
        if descriptor not in (0, 1, 2, null, *kept):
            os.dup2(null, descriptor, inheritable=False)
    os.close(null)


def _set_title(command: Sequence[str]) -> None:
    """The title is for people who run `ps`; no command depends on it."""
    import setproctitle

    setproctitle.setproctitle(" ".join(command).encode(errors="replace").decode())
    setproctitle.setthreadtitle(Path(command[0]).name)
