"""Hands the supervisor's state over to `resting` whenever it has no work, and takes it back."""

import asyncio
import json
import logging
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from kajitori.app.supervisor.resting import CHECK, NOTES, SIGNALS
from kajitori.app.supervisor.supervise import Supervisor
from kajitori.kit.interpreter import module_command

LOOK_S = 0.1
TRIED_AGAIN_S = 600.0
_COMMAND = module_command("kajitori.app.supervisor")
_ADDRESS_CHANGES = 0x10 | 0x100
"""RTMGRP_IPV4_IFADDR and RTMGRP_IPV6_IFADDR of rtnetlink(7)."""

logger = logging.getLogger("kajitori.supervisor")


class Sleep:
    """`kept` is the program's own state, in JSON's types; the descriptors in its `locks` stay open."""

    def __init__(self, supervisor: Supervisor, kept: dict[str, Any], addresses: int | None = None) -> None:
        self.kept = kept
        self._supervisor = supervisor
        self._addresses = addresses
        self._unhandled: set[int] = set()
        """Signals that have arrived, but that the event loop has not seen yet."""

    @staticmethod
    def ended(supervisor: Supervisor, notes: str) -> "Sleep":
        """Gives the supervisor the state that it had before its rest."""
        _, addresses, renewed_s, due_s, text = notes.split(" ", 4)
        state = json.loads(text)
        supervisor.resume(state["supervisor"])
        supervisor.certificates.resume(float(renewed_s), float(due_s), state["addresses"])
        sleep = Sleep(supervisor, state["kept"], int(addresses))
        sleep._set_inheritable(False)
        return sleep

    def handle_signals(self, handlers: dict[signal.Signals, Callable[[], None]]) -> None:
        """Installs the handlers, and receives the signals that arrived during the rest."""
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(initializer=_block_signals))
        for number, handler in handlers.items():
            loop.add_signal_handler(number, self._handle, number, handler)
            # This replaces a handler that does nothing: asyncio reads the signal's number from a socket.
            signal.signal(number, lambda arrived, _: self._unhandled.add(arrived))
        signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)

    def _handle(self, number: int, handler: Callable[[], None]) -> None:
        self._unhandled.discard(number)
        handler()

    async def run(self) -> None:
        """Runs until cancelled, or until the process is replaced."""
        while True:
            try:
                if self._addresses is None:
                    self._addresses = _watch_addresses()
                await self._until_idle()
                await asyncio.to_thread(_check_installation)
                self._execute()
            except (OSError, subprocess.SubprocessError) as error:
                logger.info("the supervisor stays in memory: %s", error)
                await asyncio.sleep(TRIED_AGAIN_S)

    async def _until_idle(self) -> None:
        while True:
            await asyncio.sleep(LOOK_S)
            if self._supervisor.is_idle:
                return

    def _execute(self) -> None:
        """Returns if there is work again. Raises OSError."""
        _block_signals()
        try:
            if self._supervisor.is_idle and not self._unhandled:
                upkeep = self._supervisor.certificates
                state = {"supervisor": self._supervisor.notes(), "addresses": sorted(upkeep.named), "kept": self.kept}
                pids = ",".join(map(str, self._supervisor.pids))
                notes = f"{pids} {self._addresses} {upkeep.renewed_s} {upkeep.due_s} {json.dumps(state)}"
                self._set_inheritable(True)
                os.execve(sys.executable, [*_COMMAND, *sys.argv[1:]], os.environ | {NOTES: notes})
        finally:
            self._set_inheritable(False)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)

    def _set_inheritable(self, inheritable: bool) -> None:
        assert self._addresses is not None
        for descriptor in (self._addresses, *self.kept["locks"]):
            os.set_inheritable(descriptor, inheritable)


def _block_signals() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)


def _watch_addresses() -> int:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE) as changes:
        changes.bind((0, _ADDRESS_CHANGES))
        return changes.detach()


def _check_installation() -> None:
    """The cluster would end with a supervisor whose code was removed. Raises OSError, SubprocessError."""
    subprocess.run(_COMMAND, env=os.environ | {NOTES: CHECK}, capture_output=True, timeout=60, check=True)
