"""Process 1 of a sandbox. It runs commands for clients, and exits when nothing else runs, which ends the sandbox."""

import asyncio
import fcntl
import logging
import os
import signal
import socket
from concurrent.futures import Executor
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from kajitori.cluster.datadir.sandbox import SandboxLayout
from kajitori.cluster.sandbox.control import Message, receive, send
from kajitori.cluster.sandbox.forwarding import Forwarder
from kajitori.cluster.sandbox.network import start_slirp
from kajitori.cluster.sandbox.port_choices import PortChoices
from kajitori.cluster.sandbox.ports import Wanted
from kajitori.kit.clock import SystemClock
from kajitori.kit.upgrades import wait_for_upgrade

logger = logging.getLogger(__name__)

FIRST_COMMAND_S = 60.0
"""A sandbox that gets no command within this time exits."""
_MESSAGE_S = 10.0
_SLIRP_RESTART_S = 1.0


class Server:
    """`host` runs functions in the host's network and mount namespaces, and `outside` in the network namespace of
    forwarded clients. `netns` is the sandbox's network namespace."""

    def __init__(
        self, files: SandboxLayout, clusters: Path, host: Executor, outside: Executor, netns: int, slirp: int
    ) -> None:
        self._files, self._host, self._netns, self._slirp = files, host, netns, slirp
        self._forwarder = Forwarder(host, outside, files.ports, PortChoices(files.port_choices, clusters))
        self._commands: dict[int, asyncio.Future[int]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._is_used = False
        self._ended = asyncio.Event()

    async def run(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(signal.SIGCHLD, self._reap)
        loop.add_signal_handler(signal.SIGIO, self._end_if_unused)
        # No command could stop a sandbox whose data directory was deleted.
        fcntl.fcntl(os.open(self._files.root, os.O_RDONLY), fcntl.F_NOTIFY, fcntl.DN_DELETE | fcntl.DN_MULTISHOT)
        loop.call_later(FIRST_COMMAND_S, lambda: None if self._is_used else self._ended.set())
        listener.setblocking(False)
        loop.add_reader(listener, self._accept, listener)
        upgrades = asyncio.create_task(self._follow_upgrades())
        await self._ended.wait()
        upgrades.cancel()

    async def _follow_upgrades(self) -> None:
        """End slirp4netns when another version is installed. It is restarted as after a crash."""
        while True:
            await wait_for_upgrade("slirp4netns", SystemClock())
            if self._slirp:
                os.kill(self._slirp, signal.SIGTERM)

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):
            task = asyncio.create_task(self._serve(listener.accept()[0]))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _serve(self, client: socket.socket) -> None:
        client.settimeout(_MESSAGE_S)
        with client, suppress(OSError):
            message, descriptors = await _next_message(client)
            try:
                await self._respond(client, message, descriptors)
            except OSError as error:
                send(client, {"error": str(error)})
            except Exception as error:
                # Without a response, the client would take the sandbox for one that is ending, and try again.
                logger.exception("a request failed")
                send(client, {"error": f"{type(error).__name__}: {error} (see {self._files.log})"})

    async def _respond(self, client: socket.socket, message: Message, descriptors: list[int]) -> None:
        if "run" in message:
            await self._run(client, message, descriptors)
        elif "forward" in message:
            wanted = [Wanted(**each) for each in message["wanted"]]
            forwards, failures = await self._forwarder.replace(message["forward"], wanted, set(message["avoid"]))
            failed = [(asdict(each), why) for each, why in failures]
            send(client, {"forwards": [asdict(each) for each in forwards], "failures": failed})
        else:
            with await asyncio.wrap_future(self._host.submit(socket.socket, *message["socket"])) as made:
                send(client, {}, [made.fileno()])

    async def _run(self, client: socket.socket, message: Message, descriptors: list[int]) -> None:
        if self._ended.is_set():
            return
        pid = _spawn(message, descriptors)
        self._is_used = True
        ended = self._commands[pid] = asyncio.get_running_loop().create_future()
        signals = asyncio.create_task(_pass_signals(client, pid))
        with suppress(OSError):
            send(client, {"started": True})
        code = await ended
        signals.cancel()
        await asyncio.wait([signals])
        del self._commands[pid]
        if message["stops"] and not code:
            self._ended.set()
        self._end_if_unused()
        send(client, {"exit": code, "ending": self._ended.is_set()})

    def _reap(self) -> None:
        with suppress(ChildProcessError):
            while (found := os.waitpid(-1, os.WNOHANG))[0]:
                if found[0] in self._commands:
                    self._commands[found[0]].set_result(os.waitstatus_to_exitcode(found[1]))
                elif found[0] == self._slirp:
                    self._slirp = 0
                    logger.warning("slirp4netns exited; restarting it")
                    asyncio.get_running_loop().call_later(_SLIRP_RESTART_S, self._restart_slirp)
        self._end_if_unused()

    def _restart_slirp(self) -> None:
        try:
            self._slirp = self._host.submit(start_slirp, self._netns).result()
        except OSError as error:
            logger.error("the cluster cannot reach other machines until it is stopped and started: %s", error)

    def _end_if_unused(self) -> None:
        if self._commands or not self._is_used:
            return
        others = {int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit()} - {1, self._slirp}
        if not others or not self._files.socket.exists():
            self._ended.set()


async def _next_message(client: socket.socket) -> tuple[Message, list[int]]:
    loop, readable = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(client, readable.set)
    try:
        await readable.wait()
    finally:
        loop.remove_reader(client)
    return receive(client)


async def _pass_signals(client: socket.socket, pid: int) -> None:
    """A command whose client has disappeared gets SIGHUP, as if its terminal were closed."""
    with suppress(OSError):
        while True:
            os.killpg(pid, (await _next_message(client))[0]["signal"])
    with suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGHUP)


def _spawn(message: Message, descriptors: list[int]) -> int:
    """Start the command with the client's files under the client's numbers. Raises OSError."""
    numbers: list[int] = message["descriptors"]
    above = [fcntl.fcntl(each, fcntl.F_DUPFD_CLOEXEC, max(numbers) + 1) for each in descriptors]
    try:
        os.chdir(message["directory"])
        os.umask(message["umask"])
        actions = [(os.POSIX_SPAWN_DUP2, *pair) for pair in zip(above, numbers, strict=True)]
        command, defaults = message["run"], (signal.SIGPIPE, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT)
        # A process group suffices, because this session has no terminal. The Pythons of conda and uv lack `setsid`.
        return os.posix_spawn(
            command[0], command, message["environment"], file_actions=actions, setpgroup=0, setsigdef=defaults
        )
    finally:
        os.chdir("/")
        for descriptor in (*descriptors, *above):
            os.close(descriptor)
