"""Starts the workers of an API server, restarts those that exit or stall, and stops them."""

import asyncio
import logging
import os
import signal
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from kajitori.apiserver.worker_group import end_all_loops, seat_table
from kajitori.apiserver.workers.acceptor import Acceptor
from kajitori.apiserver.workers.call_router import CallRouter
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.failure import last_words
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.processes import (
    NOTIFY,
    Component,
    ComponentState,
    command_of,
    process_end,
    save_state,
    started_now,
    worker_name,
)
from kajitori.cluster.host.worker import Worker
from kajitori.cluster.stalls.heartbeat import HEARTBEAT, Heartbeat
from kajitori.cluster.stalls.verdict import WORKER_LIMIT_S
from kajitori.cluster.stalls.watchdog import Watchdog
from kajitori.kit import process_metrics
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.error_text import one_line
from kajitori.kit.exposition import Family
from kajitori.kit.link import Link
from kajitori.kit.log import open_output
from kajitori.kit.shared_numbers import SharedNumbers
from kajitori.storage.replica_host import ReplicaHost

log = logging.getLogger("kajitori.app")

STABLE_AFTER_S = 10.0
"""A worker that ran this long is restarted at once."""
_EXIT_S = 5.0
"""A worker is killed this long after it has closed its link."""
_BACKOFF = Backoff(initial_s=0.5, max_s=10.0)


class Pool:
    """`failure` is set when the server as a whole must exit: a worker cannot start while none serves, or it would not
    match the others. `host` is None for etcd."""

    def __init__(
        self,
        options: ComponentOptions,
        count: int,
        memory: SharedNumbers,
        host: ReplicaHost | None,
        acceptor: Acceptor,
        clock: Clock,
    ) -> None:
        self._options = options
        self._layout = Layout(options.data_dir)
        self._memory = memory
        self._seats = seat_table(memory)
        self._host = host
        self._acceptor = acceptor
        self._clock = clock
        self._identity = os.urandom(3).hex()
        self._router = CallRouter(clock, self._families)
        self._restarts = dict.fromkeys(range(1, count + 1), 0)
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._states: dict[int, ComponentState] = {}
        self._watchdogs: dict[int, Watchdog] = {}
        self._serving: set[int] = set()
        self._fingerprint: dict[str, str] = {}
        self._bootstrapped, self._stopping = asyncio.Event(), asyncio.Event()
        self.ready = asyncio.Event()
        self.failure: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._tasks = [asyncio.create_task(self._keep(number), name=worker_name(number)) for number in self._restarts]

    async def stop(self, limit_s: float) -> None:
        """Lets the workers finish their requests, and kills them after the limit."""
        self._stopping.set()
        for number, process in self._processes.items():
            process.send_signal(signal.SIGTERM if number in self._serving else signal.SIGKILL)
        await asyncio.wait(self._tasks, timeout=limit_s)
        for number, process in self._processes.items():
            log.warning("%s did not stop within %.0f s; killing it", worker_name(number), limit_s)
            process.kill()
        await asyncio.gather(*self._tasks)

    def _fail(self, why: str) -> None:
        if not self.failure.done():
            self.failure.set_result(why)

    async def _keep(self, number: int) -> None:
        failures = 0
        while not self._stopping.is_set():
            began_s = self._clock.monotonic()
            try:
                why = await self._run_once(number)
            except OSError as error:
                why = f"it could not be started: {one_line(error)}"
            has_served = number in self._serving
            self._serving.discard(number)
            if self._stopping.is_set():
                return
            if not has_served and not (self.ready.is_set() and self._serving):
                self._fail(f"{worker_name(number)} exited before it was ready: {why}")
                return
            if number == 1 and not has_served:
                end_all_loops(self._memory)
            self._restarts[number] += 1
            failures = 1 if self._clock.monotonic() - began_s > STABLE_AFTER_S else failures + 1
            delay_s = _BACKOFF.delay_s(failures - 1) if failures > 1 else 0.0
            log.warning("%s exited (%s); restarting it in %.1f s", worker_name(number), why, delay_s)
            with suppress(TimeoutError):
                await asyncio.wait_for(self._stopping.wait(), delay_s)

    def _errors(self, number: int) -> Path:
        return self._layout.log(worker_name(number)).with_suffix(".err")

    def _spawn(
        self, number: int, heartbeat: Heartbeat | None
    ) -> tuple[socket.socket, socket.socket, socket.socket | None]:
        """Returns our ends of the sockets for calls, connections and the store. Raises OSError."""
        with ExitStack() as unused, ExitStack() as theirs:
            calls, far_calls = _pair(socket.SOCK_STREAM, unused, theirs)
            connections, far_connections = _pair(socket.SOCK_SEQPACKET, unused, theirs)
            store, far_store = _pair(socket.SOCK_STREAM, unused, theirs) if self._host else (None, None)
            worker = Worker(
                number=number,
                identity=self._identity,
                parent=os.getpid(),
                flags=list(self._options.apiserver),
                log_level=self._options.log_level,
                memory=self._memory.descriptor,
                calls=far_calls,
                connections=far_connections,
                store=far_store,
            )
            descriptors = [worker.memory, far_calls, far_connections, far_store]
            variables = {name: value for name, value in os.environ.items() if name != NOTIFY} | worker.environment()
            if heartbeat:
                descriptors.append(heartbeat.descriptor)
                variables[HEARTBEAT] = str(heartbeat.descriptor)
            self._processes[number] = subprocess.Popen(
                command_of(Component("apiserver", ("apiserver",)), self._layout),
                stdin=subprocess.DEVNULL,
                stderr=theirs.enter_context(open_output(self._errors(number))),
                pass_fds=[each for each in descriptors if each is not None],
                env=variables,
                start_new_session=True,
            )
            unused.pop_all()
        return calls, connections, store

    async def _run_once(self, number: int) -> str:
        """Returns the reason why the process exited. Raises OSError."""
        heartbeat, name = Heartbeat.create(), worker_name(number)
        try:
            calls, connections, store = self._spawn(number, heartbeat)
        except OSError:
            if heartbeat:
                heartbeat.close()
            raise
        process, link = self._processes[number], Link(self._router.handlers)
        link.handlers |= {"join": partial(self._join, number), "bootstrapped": self._bootstrapped.wait}
        link.handlers["others stopped"] = self._others_stopped
        link.handlers["ready"] = partial(self._take_on, number, link, connections)
        last_stall = self._watchdogs[number].killed_for if number in self._watchdogs else ""
        self._states[number] = started_now(process.pid, self._layout, self._restarts[number], last_stall)
        self._save_state(number)
        watchdog = Watchdog(name, process, self._layout.log(name), partial(self._save_state, number), self._clock)
        self._watchdogs[number] = watchdog
        try:
            with watchdog.watching(heartbeat):
                await link.open(calls)
                if self._host is not None and store is not None:
                    await self._host.attach(store)
                await link.lost
            await process_end(process.pid, _EXIT_S)
        finally:
            process.kill()
            code = self._processes.pop(number).wait()
            self._seats.clear(number - 1)
            if number not in self._serving:
                connections.close()
        if watchdog.killed_for:
            return f"killed after a stall: {watchdog.killed_for}"
        if code < 0:
            return f"killed by signal {-code}"
        return last_words(self._errors(number)) or f"exit code {code}"

    def _save_state(self, number: int, stall: str = "") -> None:
        state = self._states[number] = replace(self._states[number], stall=stall)
        save_state(self._layout, worker_name(number), state, lambda: self._states[number] is state)

    async def _join(self, number: int, fingerprint: dict[str, str]) -> bool:
        """Returns whether the worker may serve."""
        self._fingerprint = self._fingerprint or fingerprint
        if changed := [name for name, digest in fingerprint.items() if self._fingerprint.get(name) != digest]:
            self._fail(f"{changed[0]} has changed, so {worker_name(number)} cannot restart alone")
        return not changed

    async def _others_stopped(self) -> None:
        """The first worker is the last to exit when the server stops."""
        if self._stopping.is_set():
            await asyncio.wait(self._tasks[1:])

    def _take_on(self, number: int, link: Link, connections: socket.socket) -> None:
        self._serving.add(number)
        self._router.add(number, link)
        self._acceptor.add(connections)
        self._watchdogs[number].limit_s = WORKER_LIMIT_S
        self._bootstrapped.set()
        if len(self._serving) == len(self._restarts):
            self.ready.set()

    def _families(self, path: str) -> Iterator[Family]:
        yield from process_metrics.families()
        if path != "/metrics":
            return
        yield Family(
            "kajitori_apiserver_worker_up",
            "gauge",
            "1 while a worker process of this API server accepts connections.",
            lambda: [({"worker": str(number)}, int(number in self._serving)) for number in self._restarts],
        )
        yield Family(
            "kajitori_apiserver_worker_restarts_total",
            "counter",
            "Restarts of a worker process of this API server.",
            lambda: [({"worker": str(number)}, count) for number, count in self._restarts.items()],
        )


def _pair(kind: socket.SocketKind, ours: ExitStack, theirs: ExitStack) -> tuple[socket.socket, int]:
    """Our end of a new socket pair, and the descriptor of the worker's end."""
    near, far = socket.socketpair(socket.AF_UNIX, kind)
    return ours.enter_context(near), theirs.enter_context(far).fileno()
