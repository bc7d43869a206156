"""The engines that run `node` and `postgres`, each process in a Web Worker. `web/src/engines/` is the other side."""

import asyncio
import itertools
import json
from collections import Counter
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import asynccontextmanager

from kajitori.api.meta import Object
from kajitori.kit.clock import Clock, within
from kajitori.kit.translations import Message
from kajitori.learn.shell.streams import Failure

NAMES = ("node", "postgres")
BUSY_S = 60
"""A process that computes for longer without a pause is ended, because it takes a core of the learner's device."""


class EngineFailure(Failure):
    """The engine or the device is at its limit, or is missing."""


class Engines:
    """`send` takes a worker's number, the name of its engine, and a message; an empty one ends the worker.
    `is_small_device` lowers the number of workers."""

    def __init__(self, clock: Clock, send: Callable[[int, str, str], None] | None = None) -> None:
        self._clock, self._send = clock, send
        self.is_small_device = False
        self._numbers = itertools.count(1)
        self._running = Counter[str]()
        self._replies: dict[int, asyncio.Queue[str]] = {}
        """A worker sends about 40 partial replies at most within `BUSY_S`."""

    def receive(self, number: int, text: str) -> None:
        if replies := self._replies.get(number):
            replies.put_nowait(text)

    @asynccontextmanager
    async def _connect(self, name: str) -> AsyncIterator[Worker]:
        if (send := self._send) is None:
            raise EngineFailure(Message(t"{name} runs only in the playground's page"))
        number = next(self._numbers)
        self._replies[number] = asyncio.Queue()
        try:
            worker = Worker(name, self._clock, lambda text: send(number, name, text), self._replies[number])
            await worker.load()
            yield worker
        finally:
            del self._replies[number]
            send(number, name, "")

    async def load_for(self, programs: Collection[str]) -> None:
        """Downloads the engines of these programs, unless the page has them. Raises EngineFailure."""
        for name in (each for each in NAMES if each in programs):
            async with self._connect(name):
                pass

    @asynccontextmanager
    async def start(self, name: str) -> AsyncIterator[Worker]:
        """Raises EngineFailure."""
        most = ({"node": 8, "postgres": 1} if self.is_small_device else {"node": 24, "postgres": 3})[name]
        if self._running[name] >= most:
            place = Message("a tab")
            if self.is_small_device:
                place = Message("this device has less than 4 GB of memory, so the playground")
            limit = Message(t"{place} runs at most {most} of these processes at once")
            raise EngineFailure(f"{name}: " + limit + Message(": stop another one"))
        self._running[name] += 1
        try:
            async with self._connect(name) as worker:
                yield worker
        finally:
            self._running[name] -= 1


class Worker:
    """Its methods raise EngineFailure."""

    def __init__(self, name: str, clock: Clock, send: Callable[[str], None], replies: asyncio.Queue[str]) -> None:
        self._name, self._clock, self._send, self._replies = name, clock, send, replies

    async def load(self) -> None:
        self._send("load")
        await self._receive(lambda _: None)

    async def exchange(self, message: Object, on_reply: Callable[[Object], None]) -> Object:
        """`on_reply` gets the partial replies, and the last one."""
        self._send(json.dumps(message))
        try:
            return await within(self._clock, BUSY_S, self._receive(on_reply))
        except TimeoutError:
            reason = Message(t"the playground ends a process that computes for {BUSY_S} s without a pause")
            raise EngineFailure(f"{self._name}: " + reason + Message(": look for an endless loop"), 137) from None

    async def _receive(self, on_reply: Callable[[Object], None]) -> Object:
        while True:
            reply: Object = json.loads(await self._replies.get())
            if "failed" in reply:
                reason = reply["failed"][:500].encode(errors="replace").decode()
                lacks_memory = any(word in reason.lower() for word in ("allocat", "out of memory"))
                advice = Message("; this device has too little free memory: close other tabs, or run fewer pods")
                raise EngineFailure(f"{self._name}: {reason}" + (advice if lacks_memory else ""))
            on_reply(reply)
            if not reply.get("partial"):
                return reply
            await asyncio.sleep(0)
