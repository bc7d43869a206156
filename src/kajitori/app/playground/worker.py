"""The Python side of the Web Worker; `web/src/playground/worker.ts` is the other. They exchange JSON texts.

The page sends `{"id", "op": "call" | "stream", "name", "params"}`, `{"id", "op": "abort"}` and
`{"op": "live" | "engine" | "language", "text"}`. It gets `{"ready"}`, `{"failed"}`, `{"live"}`, `{"engine"}`, and for a
request any `{"id", "item"}`, then `{"id", "result"}` or `{"id", "problem"}`. For the workers of `node` and
`postgres`, it gets `{"worker"}`, and sends `{"id", "op": "worker", "text"}` and `{"op": "smallDevice"}`.
"""

import asyncio
import gc
import logging
import os
import traceback
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import orjson

from kajitori.api.errors import NotFound, TooManyRequests
from kajitori.api.meta import Object
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.dashboard import commands
from kajitori.dashboard.backend import Backend, problem_from
from kajitori.dashboard.cluster import USER_AGENT, Cluster, problem_of
from kajitori.dashboard.components import identity
from kajitori.dashboard.course import Course
from kajitori.dashboard.home import Home
from kajitori.dashboard.params import Params
from kajitori.dashboard.session import Session
from kajitori.kit.clock import SystemClock
from kajitori.kit.interpreter import YOUNG_MAX
from kajitori.kit.system.hosted_loop import HostedLoop
from kajitori.kit.translations import Message
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.images import Registry
from kajitori.learn.playground.cluster import Playground, running
from kajitori.learn.playground.store import SavedStorage
from kajitori.learn.shell.engine import WorkerEngine

if TYPE_CHECKING:
    from kajitori.learn.containers.browser import Browser

CONTEXT = "playground"
REQUESTS_MAX = 256

log = logging.getLogger(__name__)


class Worker:
    """`saved` is what `SavedStorage` takes, as JSON. `journal` is a file, which the host restores and saves, and
    `images` that of the teacher."""

    def __init__(self, saved: str, journal: str, images: str = os.devnull) -> None:
        gc.freeze()
        gc.set_threshold(YOUNG_MAX)
        self._storage, self._journal = SavedStorage(orjson.loads(saved)), Path(journal)
        self._playground: Playground | None = None
        self._journal_position: int | None = None
        self._inbox: asyncio.Queue[Object] = asyncio.Queue()
        """Every turn empties it."""
        self._outbox: list[Object] = []
        self._requests: dict[int, asyncio.Task[None]] = {}
        self._images = Registry(Path(images).read_bytes())
        self._engine = WorkerEngine(lambda text: self._outbox.append({"engine": text}))
        self._clock = SystemClock()
        self._home = Home(self._clock)
        self._engines = Engines(self._clock, lambda *message: self._outbox.append({"worker": message}))
        self._loop = HostedLoop()
        self._main = self._loop.create_task(self._run())

    def receive(self, message: str) -> None:
        """The host calls `turn` afterwards."""
        self._inbox.put_nowait(orjson.loads(message))

    def turn(self) -> str:
        """Runs for a moment. Returns `delay` (the seconds until the next turn, or None), the `changes` of the store,
        whether the `journal` has changed, and the `messages`, which the host sends once it has saved both."""
        delay_s = self._loop.turn()
        journal = self._playground and self._playground.server.journal
        before, self._journal_position = self._journal_position, journal.file.position if journal else None
        messages, self._outbox = self._outbox, []
        turn = {"delay": delay_s, "changes": self._storage.take_changes(), "journal": before != self._journal_position}
        return orjson.dumps(turn | {"messages": messages}).decode()

    async def _run(self) -> None:
        clock = self._clock
        try:
            async with running(
                self._storage, self._journal, clock, self._engine, self._images, self._engines
            ) as self._playground:
                self._nodes = self._playground.nodes
                self._cluster = Cluster(ServerWire(self._playground.server, ADMIN, USER_AGENT), clock, self._nodes)
                self._course = Course(scoring=self._playground.scoring)
                self._backend = Backend(self._cluster, self._course)
                self._outbox.append({"ready": True})
                with self._backend.tab():
                    session = Session(self._cluster, self._home, self._send_live, read_only=False)
                    await asyncio.gather(session.run(self._live_messages()), *self._playground.components)
        except Exception as error:
            log.exception("the cluster has failed")
            self._outbox.append({"failed": "".join(traceback.format_exception_only(error))})

    async def _send_live(self, update: bytes) -> None:
        self._outbox.append({"live": update.decode()})

    async def _live_messages(self) -> AsyncIterator[str]:
        """Takes all messages, and yields those for the feeds."""
        while True:
            message = await self._inbox.get()
            if message["op"] == "live":
                yield message["text"]
            elif message["op"] == "engine":
                self._engine.receive(message["text"])
            elif message["op"] == "worker":
                self._engines.receive(message["id"], message["text"])
            elif message["op"] == "smallDevice":
                self._engines.is_small_device = True
            elif message["op"] == "language":
                self._nodes.notices.language = self._storage.language = message["text"]
            elif message["op"] != "abort":
                self._start(message)
            elif request := self._requests.get(message["id"]):
                request.cancel()

    def _start(self, message: Object) -> None:
        if len(self._requests) >= REQUESTS_MAX:
            busy = TooManyRequests(Message(t"the playground serves at most {REQUESTS_MAX} requests at once: try again"))
            self._outbox.append({"id": message["id"], "problem": problem_of(busy)})
            return
        request = self._requests[message["id"]] = asyncio.create_task(self._respond(message))
        request.add_done_callback(lambda _: self._requests.pop(message["id"]))

    async def _respond(self, message: Object) -> None:
        response: Object = {"result": None}
        try:
            name, params = message["name"], Params(message["params"])
            if message["op"] == "call":
                response = {"result": await self._call(name, params)}
            else:
                async with aclosing(self._stream(name, params)) as items:
                    async for item in items:
                        self._outbox.append({"id": message["id"], "item": item})
        except Exception as error:  # the page waits for a response
            response = {"problem": problem_from(error)}
        self._outbox.append({"id": message["id"], **response})

    @cached_property
    def _browser(self) -> Browser:
        from kajitori.learn.containers.browser import Browser

        assert self._playground is not None
        return Browser(self._playground.fabric, self._clock)

    async def _call(self, name: str, params: Params) -> object:
        if name == "contexts":
            return {"names": [CONTEXT], "first": CONTEXT}
        if name == "about":
            place = {"context": CONTEXT, "kubeconfig": "", "as": "", "server": "", "namespace": "default"}
            return place | await identity(self._cluster) | {"readOnly": False}
        if name == "browse":
            texts = {name: params.text(name) for name in ("url", "method", "body", "origin", "language")}
            return await self._browser.fetch(headers=params.texts("headers"), **texts)
        if name == "syncFiles":
            return await self._home.sync(params)
        if name == "savedCluster":
            return await self._storage.snapshot()
        if name == "siteLessons":
            contents = (each.encode("latin-1") for each in params.texts("contents"))
            return self._course.replace_own(zip(map(Path, params.texts("names")), contents, strict=True))
        return await self._backend.call(name, params)

    def _stream(self, name: str, params: Params) -> AsyncGenerator[Object]:
        if name == "kubectl":
            return commands.run_action(self._cluster, params)
        raise NotFound(f"there is no command {name!r}")
