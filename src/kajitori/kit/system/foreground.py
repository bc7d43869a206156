"""Runs a user's command in this terminal, so that neither it nor its files outlive this process."""

import asyncio
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path

from kajitori.kit.system.children import exit_code_of, spawn
from kajitori.kit.system.processes import end_with_parent
from kajitori.kit.waiting import PROGRAM_S

PassOn = Callable[[int, int], None]
"""Takes a pid, and a signal that this process has just received."""


@asynccontextmanager
async def running(command: Sequence[str], environment: Mapping[str, str]) -> AsyncIterator[asyncio.subprocess.Process]:
    """Start a command from the PATH of `environment`. It is terminated if this process is killed. Raises OSError."""
    if sys.platform == "linux":
        prepare = partial(end_with_parent, parent=os.getpid())
        yield await asyncio.create_subprocess_exec(*command, env=environment, preexec_fn=prepare)
    elif sys.platform == "win32":
        program = shutil.which(command[0], path=environment.get("PATH")) or command[0]
        process = await asyncio.create_subprocess_exec(program, *command[1:], env=environment)
        with ending_with_this_process(process.pid):
            yield process
    else:
        # The child tells the guard itself, before the command runs: this process may be killed at any moment.
        with _guard("kill $id") as guard:
            yield await asyncio.create_subprocess_exec(
                *command, env=environment, preexec_fn=lambda: os.write(guard, b"%d\n" % os.getpid())
            )


def shell_line(command: Sequence[str]) -> str:
    return subprocess.list2cmdline(command) if sys.platform == "win32" else shlex.join(command)


@contextmanager
def process_tree(
    command: str | Sequence[str], environment: Mapping[str, str], log: Path
) -> Iterator[asyncio.Future[int]]:
    """Start a command, or a line for the shell, and yield its future exit code. It is killed together with its children
    when the block ends. Raises OSError."""
    if not isinstance(command, str):
        command = [shutil.which(command[0], path=environment.get("PATH")) or command[0], *command[1:]]
    with nullcontext() if sys.platform == "win32" else _guard("kill -s KILL -- -$id") as guard:
        # A shell tells the guard itself, before its line runs. With `preexec_fn`, each start would copy this process.
        stdin = subprocess.DEVNULL
        if guard is not None and isinstance(command, str):
            command, stdin = f"echo $$ >&0; exec </dev/null; {command}", guard
        with log.open("ab") as output:
            process = subprocess.Popen(
                command,
                shell=isinstance(command, str),
                env=environment,
                stdin=stdin,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        with process, _killing_tree(process.pid), exit_code_of(process) as exited:
            if guard is not None and not isinstance(command, str):
                os.write(guard, b"%d\n" % process.pid)
            yield exited


@contextmanager
def _guard(action: str) -> Iterator[int]:
    """Yield a pipe that takes a line with an ID. If this process is killed, a shell runs `action` with it as `$id`."""
    script = f"read -r id && {{ read -r _ || {action}; }}"
    guard = spawn(["/bin/sh", "-c", script], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL).popen
    assert guard.stdin is not None
    try:
        yield guard.stdin.fileno()
    finally:
        guard.communicate(b"\n\n")


@contextmanager
def _killing_tree(pid: int) -> Iterator[None]:
    if sys.platform == "win32":
        with ending_with_this_process(pid):
            try:
                yield
            finally:
                subprocess.run(
                    ["taskkill", "/F", "/T", "/PID", str(pid)], capture_output=True, check=False, timeout=PROGRAM_S
                )
    else:
        try:
            yield
        finally:
            with suppress(ProcessLookupError, PermissionError):  # macOS has the second for a group of zombies
                os.killpg(pid, signal.SIGKILL)


if sys.platform == "win32":
    from kajitori.kit.system import kernel32, signals

    _REMOVES = "import shutil, sys; sys.stdin.read(); shutil.rmtree(sys.argv[1], ignore_errors=True)"

    @contextmanager
    def ending_with_this_process(pid: int) -> Iterator[None]:
        with ExitStack() as stack:
            with suppress(ProcessLookupError, PermissionError):  # it has ended already
                stack.enter_context(kernel32.job_of(pid))
            yield

    @contextmanager
    def temporary_directory() -> Iterator[Path]:
        folder = Path(tempfile.mkdtemp(prefix="kajitori-"))
        command = [sys.executable, "-I", "-S", "-c", _REMOVES, str(folder)]
        with spawn(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).popen:
            yield folder

    @contextmanager
    def signal_relay(numbers: Collection[int]) -> Iterator[PassOn]:
        def pass_on(pid: int, number: int) -> None:
            if pid and number != signal.SIGINT:  # every process of the console gets a Ctrl-C
                with suppress(ProcessLookupError):
                    signals.send(pid, number)

        yield pass_on

    def replace_process(program: Path, arguments: Sequence[str], environment: Mapping[str, str]) -> None:
        for key in (signal.SIGINT, signal.SIGBREAK):
            signal.signal(key, lambda *_: None)
        with (
            subprocess.Popen([str(program), *arguments[1:]], env=environment) as child,
            ending_with_this_process(child.pid),
        ):
            sys.exit(child.wait())

else:

    @contextmanager
    def ending_with_this_process(pid: int) -> Iterator[None]:
        """If this process is killed within the block, another sends SIGTERM."""
        with _guard("kill $id") as guard:
            os.write(guard, b"%d\n" % pid)
            yield

    @contextmanager
    def temporary_directory() -> Iterator[Path]:
        """A child process removes the directory, so that it goes even if this process is killed."""
        folder = Path(tempfile.mkdtemp(prefix="kajitori-"))
        watched, held = os.pipe()
        if not (child := os.fork()):
            try:
                os.setsid()
                os.close(held)
                os.read(watched, 1)
                shutil.rmtree(folder, ignore_errors=True)
            finally:
                os._exit(0)
        os.close(watched)
        try:
            yield folder
        finally:
            os.close(held)
            os.waitpid(child, 0)

    @contextmanager
    def signal_relay(numbers: Collection[int]) -> Iterator[PassOn]:
        """Passes on a signal unless the command has got it too, as a member of this process group. A second SIGINT
        would interrupt its cleanup. Call the function for every signal, with the pid 0 while there is no command."""
        with _witness(numbers) as reached_group:

            def pass_on(pid: int, number: int) -> None:
                is_for_group = reached_group(number)
                with suppress(ProcessLookupError):
                    if pid and not (is_for_group and os.getpgid(pid) == os.getpgrp()):
                        os.kill(pid, number)

            yield pass_on

    @contextmanager
    def _witness(numbers: Collection[int]) -> Iterator[Callable[[int], bool]]:
        """Yields a function that says whether another member of the group has got this signal since the last call."""
        ours, theirs = socket.socketpair()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
        if not (child := os.fork()):
            try:
                ours.close()
                while query := theirs.recv(1):
                    is_pending = query[0] in signal.sigpending()
                    if is_pending:
                        signal.sigwait(query)
                    theirs.send(bytes([is_pending]))
            finally:
                os._exit(0)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        theirs.close()

        def reached_group(number: int) -> bool:
            try:
                ours.send(bytes([number]))
                return ours.recv(1) == b"\1"
            except OSError:
                return False

        try:
            yield reached_group
        finally:
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)
            ours.close()

    def replace_process(program: Path, arguments: Sequence[str], environment: Mapping[str, str]) -> None:
        """Like `os.execve`; it does not return. On Windows, this process waits for the program instead."""
        os.execve(program, list(arguments), environment)
