"""`node`. Each turn gives the program its events, and takes its actions, which are untrusted."""

import asyncio
import json
import posixpath
from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from kajitori.api.meta import Object
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.learn.containers.bases import version_of
from kajitori.learn.containers.engine_process import EngineProcess, start_process
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.containers.node.channels import Channels
from kajitori.learn.containers.node.files import FileCopy
from kajitori.learn.containers.node.packages import NAMES
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import decode, printable
from kajitori.learn.shell.processes import SIGNALS, signal_number
from kajitori.learn.shell.streams import Keyboard
from kajitori.learn.shell.utilities import leading_options

IDLE_BYTES = 8 << 20
_GAPS_MAX, _EVENTS_MAX = 20, 5000


class _Process:
    def __init__(self, call: Call) -> None:
        self._call, self._machine = call, machine_of(call)
        self._events: list[tuple[object, ...]] = []
        self._posted, self._taken = asyncio.Event(), asyncio.Event()
        self._ended_ms = 0.0
        self._delay_s: float | None = None
        self._gaps: set[str] = set()
        self._files = files = FileCopy(call.machine.files)
        self.channels = channels = Channels(call, self._post)
        actions: tuple[Callable[..., None], ...] = (
            *(self._exit, self._write, self._wake, self._trap, self._kill, self._gap),
            *(files.write_file, files.make_directory, files.remove),
            *(channels.listen, channels.respond, channels.request, channels.connect, channels.send),
            *(channels.resolve, channels.read, channels.close),
        )
        self._actions = {each.__name__.removeprefix("_"): each for each in actions}

    async def turn(self, engine: EngineProcess, **fields: object) -> None:
        events, self._events = self._events, []
        self._posted.clear()
        self._taken.set()
        self._taken, self._delay_s = asyncio.Event(), None
        times = {"now": self._machine.clock.now() * 1000, "ended": self._ended_ms}
        await engine.exchange({**times, **fields, "events": events, "files": self._files.take_changes()}, self._obey)

    async def wait(self) -> None:
        if self._delay_s is None:
            await self._posted.wait()
        elif self._delay_s > 0:
            with suppress(TimeoutError):
                await within(self._machine.clock, self._delay_s, self._posted.wait())
        await self._machine.pace.step(is_work=False)

    def _post(self, *event: object) -> asyncio.Event:
        self._events.append(event)
        self._posted.set()
        return self._taken

    def _obey(self, reply: Object) -> None:
        self._ended_ms = self._machine.clock.now() * 1000
        if len(self._events) > _EVENTS_MAX:
            raise not_simulated(self._call, Message(t"a process with more than {_EVENTS_MAX} unhandled events"))
        try:
            for name, *values in map(json.loads, reply["actions"]):
                self._actions[name](*values)
        except (LookupError, TypeError, ValueError, AttributeError, OverflowError) as error:
            raise Failure(f"node: invalid argument of a system call: {error!a:.200}") from None

    def _exit(self, code: int) -> None:
        raise Failure("", code & 255)

    def _write(self, descriptor: int, *pieces: str) -> None:
        (self._call.out if descriptor == 1 else self._call.err)(decode(b"".join(map(b64decode, pieces))))

    def _wake(self, due_ms: float, delay_ms: float) -> None:
        self._delay_s = min(due_ms - self._ended_ms, delay_ms) / 1000

    def _trap(self, channel: int, name: str, is_handled: bool) -> None:
        if (number := SIGNALS.get(name.removeprefix("SIG"))) and is_handled:
            self._call.process.handlers[number] = partial(self._post, channel, "signal", name)
        elif number:
            self._call.process.handlers.pop(number, None)

    def _kill(self, pid: int, name: str) -> None:
        if pid not in self._machine.processes:
            raise Failure(f"node: kill ESRCH: there is no process {pid:d}")
        if number := signal_number(name):
            self._machine.processes[pid].signal(number)

    def _gap(self, what: str, name: str = "") -> None:
        """`what` is the id of a message, whose only field is `name`."""
        text = Message.from_id(printable(what[:200]), {"name": printable(name[:200])})
        if len(self._gaps) < _GAPS_MAX and text not in self._gaps:
            self._gaps.add(text)
            self._machine.report_gap("node: " + text)


def _describe_machine(call: Call) -> Object:
    machine = machine_of(call)
    return {
        "env": dict(call.env),
        "cwd": call.cwd,
        "pid": call.pid,
        "uid": machine.files.user.uid,
        "gid": machine.files.user.gid,
        "version": ".".join([*(version_of(machine.image) or "26").split("."), "0", "0"][:3]) + "-quickjs",
        "hostname": machine.hostname,
        "address": machine.network.address,
        "cores": max(1, int(machine.node_cores)),
        "memoryBytes": machine.node_memory_bytes,
        "packages": NAMES,
    }


async def run(call: Call) -> int:
    flags, machine, start = (
        leading_options(call, "e,eval= p,print= v,version no-warnings"),
        machine_of(call),
        _describe_machine(call),
    )
    if "version" in flags:
        call.out(f"v{start['version']}\n")
        return 0
    for name in ("NODE_OPTIONS", "TZ"):
        if call.env.get(name, "UTC") != "UTC":
            machine.report_gap(Message(t"node: the variable {name}"))
    words = flags.words
    if "eval" in flags or "print" in flags:
        start |= {"source": flags.text("eval", flags.text("print")), "prints": "print" in flags}
    elif words and words[0] != "-":
        words[0] = posixpath.normpath(call.path(words[0]))
        start |= {"source": None, "file": words[0]}
    elif isinstance(call.stdin, Keyboard):
        raise not_simulated(call, Message("node without a file or -e (the REPL)"))
    else:
        start["source"] = await call.read()
    process = _Process(call)
    has_started = machine.network.hold_connections()
    try:
        async with start_process(machine, "node", IDLE_BYTES) as engine:
            await process.turn(engine, start=start | {"argv": ["/usr/local/bin/node", *words]})
            has_started()
            while True:
                await process.wait()
                await process.turn(engine)
    finally:
        has_started()
        process.channels.close_all()
