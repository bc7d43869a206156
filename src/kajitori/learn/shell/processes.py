"""Finds programs and runs them as processes, each a task."""

import asyncio
import logging
import posixpath
import re
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import BrokenPipe, Call, Failure, Process
from kajitori.learn.shell.filesystem import DIRECTORY, FILE, LINK, Inode, Volume

PROCESSES_MAX = 100
"""The limit for one machine. Beyond it, starting one fails."""
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
STUB = "\x7fsimulated program: "
"""Begins the file of a program, before its name."""
SIGNALS = {"EXIT": 0, "HUP": 1, "INT": 2, "QUIT": 3, "KILL": 9, "USR1": 10, "USR2": 12, "PIPE": 13, "TERM": 15}
Run = Callable[[Call], Awaitable[int]]
_EXECUTABLE = Inode(FILE, 0o755)
_INSTALLED = re.compile(r"/(?:usr/local|opt/[\w.-]+|snap)/bin/([^/]+)")
"""Where a tutorial's author has a program that the terminal has in /bin."""
logger = logging.getLogger(__name__)


def new_root(programs: Iterable[str]) -> Volume:
    """A program whose name is a path is placed there, and any other in /bin."""
    texts = {posixpath.join("/bin", name)[1:]: STUB + name for name in programs}
    inodes = {"tmp": Inode(DIRECTORY, 0o1777), "usr/bin": Inode(LINK, 0o777, target="/bin")}
    return Volume(texts, dict.fromkeys(texts, _EXECUTABLE) | inodes)


def signal_number(word: str) -> int:
    number = SIGNALS.get(word.upper().removeprefix("SIG"), {str(each): each for each in SIGNALS.values()}.get(word))
    if number is None:
        raise Failure(Message(t"the signal {word} is not simulated"))
    return number


def find_program(call: Call, name: str) -> str:
    """Its path; empty if there is none."""
    folders = [""] if "/" in name else call.env.get("PATH", PATH).split(":")
    paths = [call.path(posixpath.join(folder, name)) for folder in folders]
    links = ("/usr/sbin/", "/usr/bin/") if call.machine.is_busybox else ("/usr/sbin/",)
    paths.sort(key=lambda path: path.startswith(links))  # in a real image, these do not lead to /bin
    if call.machine.terminal and (installed := _INSTALLED.fullmatch(name)):
        paths.append(f"/bin/{installed[1]}")
    return next((path for path in paths if call.machine.files.kind(path) == FILE), "")


def spawn(call: Call, command: Sequence[str], run: Run | None = None, pid: int = 0) -> Process:
    """Starts `run`, or else the command's program. Raises Failure, unless it is given a `pid`."""
    machine = call.machine
    if not pid and len(machine.processes) >= PROCESSES_MAX:
        raise Failure(Message(t"sh: can't fork: at most {PROCESSES_MAX} processes can run here"), 2)
    process = Process(pid or next(machine.pids), command)
    machine.processes[process.pid] = process
    own = replace(call, pid=process.pid)
    process.task = asyncio.create_task(report_errors(own, run) if run else become(own, command))
    process.task.add_done_callback(lambda _: machine.processes.pop(process.pid))
    return process


def exit_code(process: Process) -> int:
    return 128 + process.ended_by if process.task.cancelled() else process.task.result()


async def wait_for(*processes: Process) -> int:
    """The exit code of the last one. If the caller is cancelled, they end with it."""
    tasks = [each.task for each in processes]
    try:
        await asyncio.wait(tasks)
    except asyncio.CancelledError:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        raise
    return exit_code(processes[-1])


async def execute(call: Call, command: Sequence[str]) -> int:
    await call.machine.pace.step()
    return await wait_for(spawn(call, command))


async def become(call: Call, command: Sequence[str]) -> int:
    """Runs a program in the caller's process."""
    call.process.command = command
    call.process.handlers.clear()
    return await report_errors(replace(call, arguments=command[1:]), _run_file)


async def _run_file(call: Call) -> int:
    machine, name = call.machine, call.process.command[0]
    if not (path := find_program(call, name)):
        raise Failure(machine.report_missing(name) or f"sh: {name}: not found", 127)
    if not machine.files.stat(path).mode & 0o111:
        fix = Message(t"\n[Files from the editor or an upload are not executable: run `chmod +x {name}`]")
        raise Failure(
            f"sh: {name}: Permission denied{machine.terminal.translate(fix) if machine.terminal else ''}", 126
        )
    first = machine.files.read(path).partition("\n")[0]
    if first.startswith(STUB) and (program := machine.programs.get(first.removeprefix(STUB))):
        return await program.run(call)
    interpreter = first[2:].split() if first.startswith("#!") else []
    await machine.pace.step()
    return await become(call, [*(interpreter or ["/bin/sh"]), name if "/" in name else path, *call.arguments])


async def report_errors(call: Call, run: Run) -> int:
    try:
        return await run(call)
    except BrokenPipe:
        return 128 + SIGNALS["PIPE"]
    except Failure as error:
        failure = error
    except (StatusError, Disconnected) as error:
        failure = Failure(f"{call.name}: " + str(error))
    except OSError as error:
        failure = Failure(f"{call.name}: {error.filename or error}: {error.strerror or 'No such file or directory'}")
    except RecursionError:
        failure = Failure(f"{call.name}: too many levels of recursion", 2)
    except Exception as error:
        logger.exception("%s failed", call.name)
        failure = Failure(f"{call.name}: internal error: {error!r}")
    with suppress(BrokenPipe, Failure, OSError):
        call.err(failure.text + "\n" if failure.text and not failure.text.endswith("\n") else failure.text)
    return failure.code
