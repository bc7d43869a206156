"""A terminal of the page, on the tab's live channel; `web/src/workbench/session.ts` is the other side.

The page sends `{"run", "namespace", "language", "lesson", "isExam"}`, `{"enter"}` for standard input,
`{"interrupt"}`, `{"engine"}` from its interpreter, and `{"reply", "result" | "error"}`. It gets lists of
`{"stdout"}`, `{"stderr"}`, `{"note"}`, `{"prompt"}`, `{"namespace"}`, `{"engine"}`,
`{"ask", "name", "params"}` and `{"exit"}`. `{"complete"}` in the place of `{"run"}` asks for a `{"completion"}`.
"""

import asyncio
import itertools
import json
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Any

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.commands import Workspace, message_of
from kajitori.dashboard.params import Params
from kajitori.learn.shell.engine import WorkerEngine
from kajitori.learn.shell.filesystem import Volume
from kajitori.learn.shell.streams import TEXT_MAX, Failure, Keyboard

MESSAGE_MAX = 8 * TEXT_MAX
"""Characters of a message, which arrives in pieces."""
UNSENT_MAX = 10_000
"""Beyond this number of messages for a page that does not read, output is dropped."""


class Terminal:
    def __init__(
        self, cluster: Cluster, home: Volume, send: Callable[[list[Object]], Awaitable[None]], *, read_only: bool
    ) -> None:
        self._send = send
        self._engine = WorkerEngine(lambda text: self._post({"engine": text}))
        self._workspace = Workspace(cluster, home, read_only=read_only, engine=self._engine)
        self._shell = self._workspace.shell
        self._shell.on_background = lambda output: self._post(message_of(output))
        self._shell.context.ask = self._ask
        self._keyboard = Keyboard()
        self._command: asyncio.Task[None] | None = None
        self._completing: asyncio.Task[None] | None = None
        self._replies: dict[int, asyncio.Future[Object]] = {}
        self._numbers = itertools.count(1)
        self._received = ""
        self._unsent: list[Object] = []
        self._posted = asyncio.Event()

    async def run(self) -> None:
        """Runs until cancelled, and then ends its commands."""
        try:
            with suppress(OSError):
                while await self._posted.wait():
                    self._posted.clear()
                    messages, self._unsent = self._unsent, []
                    await self._send([*self._workspace.take_changes(), *messages])
        finally:
            await self._shell.close()
            for task in filter(None, (self._command, self._completing)):
                task.cancel()

    def _post(self, message: Object) -> None:
        if len(self._unsent) < UNSENT_MAX or not message.keys() & {"stdout", "stderr", "note"}:
            self._unsent.append(message)
        self._posted.set()

    def receive(self, piece: str, *, is_last: bool) -> None:
        """Raises BadRequest."""
        self._received += piece
        if len(self._received) > MESSAGE_MAX:
            raise BadRequest("a message of the terminal is too long")
        if is_last:
            text, self._received = self._received, ""
            try:
                self._obey(json.loads(text))
            except ValueError, LookupError, TypeError, Failure:
                raise BadRequest("unexpected message of the terminal") from None

    def _obey(self, message: Object) -> None:
        params = Params(message)
        if "engine" in message:
            self._engine.receive(params.text("engine"))
        elif "enter" in message:
            self._keyboard.enter(params.text("enter"))
        elif "interrupt" in message:
            asyncio.get_running_loop().call_soon(self._keyboard.interrupt)  # after a command that has just arrived
        elif "reply" in message:
            if (reply := self._replies.get(params.number("reply"))) and not reply.done():
                reply.set_result(message)
        elif "complete" in message:
            if self._completing:
                self._completing.cancel()
            self._workspace.update(params)
            self._completing = asyncio.create_task(self._complete(params.text("complete")))
        elif self._command is None or self._command.done():
            self._keyboard = Keyboard(lambda prompt: self._post({"prompt": prompt}))
            self._command = asyncio.create_task(self._run_line(params.text("run"), params))

    async def _run_line(self, text: str, params: Params) -> None:
        if containers := self._shell.context.containers:
            containers.on_note = lambda note: self._post({"note": note})
        try:
            self._workspace.update(params)
        except BadRequest as error:
            self._post({"stderr": f"{error}\n", "exit": 2})
            return
        async with aclosing(self._shell.run(text, self._keyboard)) as events:
            async for event in events:
                if "exit" not in (message := message_of(event)):
                    self._post(message)
        self._post(message)

    async def _complete(self, line: str) -> None:
        word, candidates = await self._shell.complete(line)
        self._post({"completion": {"line": line, "word": word, "candidates": candidates}})

    async def _ask(self, name: str, params: Object) -> Any:
        number = next(self._numbers)
        self._replies[number] = asyncio.get_running_loop().create_future()
        self._post({"ask": number, "name": name, "params": params})
        try:
            reply = await self._replies[number]
        finally:
            del self._replies[number]
        if "error" in reply:
            raise Failure(f"error: {reply['error']}")
        return reply.get("result")
