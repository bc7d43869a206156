"""Runs a command in a cluster's sandbox, with the caller's files, directory, environment and signals."""

import os
import signal
import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.sandbox.control import DESCRIPTORS_MAX, RESPONSE_S, receive, send
from kajitori.cluster.sandbox.launch import wait_for_end
from kajitori.kit.errors import CommandError
from kajitori.kit.interpreter import module_command
from kajitori.kit.waiting import waiting_for

_PASSED_ON = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)


def run_inside(
    connection: socket.socket, layout: Layout, clusters: Path, arguments: Sequence[str], *, stops: bool = False
) -> int | None:
    """Run `kajitori ARGUMENTS`. With `stops`, its success ends the sandbox. Returns the exit code as shells do, or None
    if the sandbox ended before it accepted the command. Raises CommandError."""
    numbers = _inherited_descriptors()
    os.umask(umask := os.umask(0o077))
    request = {
        "run": module_command("kajitori", *arguments),
        "environment": _environment(os.environ, layout, clusters),
        "directory": str(Path.cwd()),
        "umask": umask,
        "descriptors": numbers,
        "stops": stops,
    }
    with connection, layout.sandbox.lock.open("rb") as lock:
        try:
            with waiting_for(f"the sandbox of {layout.root} to start the command", f"see {layout.sandbox.log}"):
                connection.settimeout(RESPONSE_S)
                send(connection, request, numbers)
                error = receive(connection)[0].get("error")
            if error:
                raise CommandError(f"the command cannot run in the sandbox of {layout.root}: {error}")
        except ConnectionError:
            return None
        connection.settimeout(None)  # the command has its own limits, or runs until it is interrupted
        try:
            with _passing_signals(connection):
                response, _ = receive(connection)
        except ConnectionError as error:
            raise CommandError(f"the sandbox of {layout.root} has ended: see {layout.sandbox.log}") from error
        if response["ending"]:
            wait_for_end(lock.fileno())
    code: int = response["exit"]
    return code if code >= 0 else 128 - code


def _environment(own: Mapping[str, str], layout: Layout, clusters: Path) -> dict[str, str]:
    """Inside, every user is root, whose default directories are others."""
    kept = {name: value for name, value in own.items() if not (os.geteuid() and name.startswith("SUDO_"))}
    kept.pop("KAJITORI_NAME", None)
    return kept | {"KAJITORI_DATA_DIR": str(layout.root), "KAJITORI_CLUSTERS_DIR": str(clusters)}


def _inherited_descriptors() -> list[int]:
    """The standard streams, and files such as those of a shell's `<(...)`."""
    found = []
    for number in sorted(int(entry.name) for entry in Path("/proc/self/fd").iterdir()):
        with suppress(OSError):
            if os.get_inheritable(number):
                found.append(number)
    return found[:DESCRIPTORS_MAX]


@contextmanager
def _passing_signals(connection: socket.socket) -> Iterator[None]:
    def pass_on(number: int, _frame: object) -> None:
        with suppress(OSError):
            send(connection, {"signal": number})

    wanted = (number for number in _PASSED_ON if signal.getsignal(number) is not signal.SIG_IGN)
    before = {number: signal.signal(number, pass_on) for number in wanted}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
