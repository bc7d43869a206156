"""Starts child processes that the terminal's Ctrl-C does not reach, and watches them from the event loop."""

import asyncio
import errno
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, Protocol

from kajitori.kit.linux import pidfd_open
from kajitori.kit.system import processes, signals

_PIECE_BYTES = 4096


class Process(Protocol):
    """A child process, with the methods of `subprocess.Popen` that its parent needs."""

    @property
    def pid(self) -> int: ...

    def send_signal(self, number: int, /) -> None: ...

    def wait(self) -> int: ...


@dataclass(frozen=True, slots=True)
class Spawned:
    popen: subprocess.Popen[bytes]

    @property
    def pid(self) -> int:
        return self.popen.pid

    def send_signal(self, number: int) -> None:
        if self.popen.poll() is None:
            with suppress(ProcessLookupError):
                signals.send(self.pid, number)

    def wait(self) -> int:
        return self.popen.wait()


def spawn(command: Sequence[str], *, pipes: Mapping[str, int] | None = None, **streams: Any) -> Spawned:
    """Start a command in a session of its own. `streams` are those of `Popen`. The child inherits `pipes`, each under
    the name of a variable for `inherited_pipe`. Raises OSError."""
    pipes = pipes or {}
    if sys.platform == "win32":
        import msvcrt

        handles = {name: msvcrt.get_osfhandle(descriptor) for name, descriptor in pipes.items()}
        for handle in handles.values():
            os.set_handle_inheritable(handle, True)
        variables, program = os.environ | {name: str(handle) for name, handle in handles.items()}, None
        variables[processes.PARENT] = str(os.getpid())
        if command[0] == sys.executable and sys.prefix != sys.base_prefix:
            # The python.exe of a virtual environment starts the real one, which would have another pid and parent.
            variables["__PYVENV_LAUNCHER__"], program = sys.executable, vars(sys)["_base_executable"]
        return Spawned(
            subprocess.Popen(
                command,
                executable=program,
                env=variables,
                startupinfo=subprocess.STARTUPINFO(lpAttributeList={"handle_list": list(handles.values())}),
                creationflags=subprocess.CREATE_NEW_PROCESS_GROUP | subprocess.CREATE_NO_WINDOW,
                **streams,
            )
        )
    else:
        variables = os.environ | {name: str(descriptor) for name, descriptor in pipes.items()}
        descriptors = tuple(pipes.values())
        return Spawned(
            subprocess.Popen(command, env=variables, pass_fds=descriptors, start_new_session=True, **streams)
        )


def fork() -> int:
    """`os.fork`, for callers that have checked `support.FORKS`."""
    if sys.platform == "linux":
        return os.fork()
    else:
        raise OSError(errno.ENOSYS, "forks need Linux")


def has_ended(forked: int, *, wait: bool = False) -> bool:
    """Collect a fork if it has ended."""
    if sys.platform == "linux":
        return os.waitpid(forked, 0 if wait else os.WNOHANG)[0] == forked
    else:
        raise OSError(errno.ENOSYS, "forks need Linux")


def keep_from_children(variable: str) -> None:
    """Keep this process's children from inheriting the pipe in an environment variable's value."""
    if sys.platform == "win32":
        os.set_handle_inheritable(int(variable), False)
    else:
        os.set_inheritable(int(variable), False)


def inherited_pipe(variable: str) -> int:
    """The descriptor of the pipe in an environment variable's value. Call this once."""
    keep_from_children(variable)
    if sys.platform == "win32":
        import msvcrt

        return msvcrt.open_osfhandle(int(variable), os.O_NOINHERIT)
    else:
        return int(variable)


@contextmanager
def reading(pipe: int, on_data: Callable[[bytes], None]) -> Iterator[None]:
    """Call `on_data` in the running event loop with whatever arrives. Closes the pipe."""
    loop = asyncio.get_running_loop()
    if sys.platform == "win32":

        def read_all() -> None:
            with suppress(OSError, RuntimeError), os.fdopen(pipe, "rb", buffering=0) as file:
                while data := file.read(_PIECE_BYTES):
                    loop.call_soon_threadsafe(on_data, data)

        threading.Thread(target=read_all, name="pipe", daemon=True).start()
        yield
    else:

        def read() -> None:
            if data := os.read(pipe, _PIECE_BYTES):
                on_data(data)
            else:
                loop.remove_reader(pipe)

        with _watching(pipe, read):
            yield


@contextmanager
def exit_code_of(process: Process) -> Iterator[asyncio.Future[int]]:
    """A future that gets the exit code, which is negative for a signal."""
    loop = asyncio.get_running_loop()
    exited: asyncio.Future[int] = loop.create_future()

    def collect() -> None:
        if not exited.done():
            exited.set_result(process.wait())

    if sys.platform == "linux":
        with _watching(pidfd_open(process.pid), collect):
            yield exited
    else:

        def wait() -> None:
            process.wait()
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(collect)

        threading.Thread(target=wait, name=f"exit of {process.pid}", daemon=True).start()
        yield exited


@contextmanager
def _watching(descriptor: int, on_readable: Callable[[], None]) -> Iterator[None]:
    loop = asyncio.get_running_loop()
    loop.add_reader(descriptor, on_readable)
    try:
        yield
    finally:
        loop.remove_reader(descriptor)
        os.close(descriptor)
