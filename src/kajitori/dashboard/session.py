"""The feeds of one tab, which share one channel: a WebSocket, or messages in the playground.

The tab sends `{"op": "open", "id", "feed", "params"}`, `{"op": "close", "id"}` and `{"op": "next"}`. It gets
`{ID: UPDATE, ...}`, and nothing more until it sends `next`: a browser reads a socket even while its page is busy or
hidden, so TCP alone would let a queue grow there.

Its `terminals` send `{"op": "terminal", "id", "text", "more"}`, and get `{"terminal": ID, "messages"}` at once.
After a write to the home directory, the tab gets `{"filesChanged"}`, also while it is hidden, so that it saves them.
"""

import asyncio
import logging
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from contextlib import suppress

import orjson

from kajitori.api.errors import BadRequest, InternalError, StatusError, TooManyRequests
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster, problem_of
from kajitori.dashboard.feed import Feed
from kajitori.dashboard.home import Home
from kajitori.dashboard.log_feed import LogFeed
from kajitori.dashboard.params import Params
from kajitori.dashboard.row_feed import RowFeed
from kajitori.dashboard.terminals import Terminal
from kajitori.kit.translations import Message

FEEDS_MAX, TERMINALS_MAX = 64, 8
PAUSE_S = 0.05
"""The shortest time between two updates."""
FILES_PAUSE_S = 0.25
"""The same for the notices of changed files, each of which leads to a save."""
_FEEDS: Mapping[str, Callable[[Cluster, Callable[[], None], Params], Feed]] = {"rows": RowFeed, "logs": LogFeed}

log = logging.getLogger(__name__)


class Session:
    """`send` delivers an update to the tab."""

    def __init__(
        self, cluster: Cluster, home: Home, send: Callable[[bytes], Awaitable[None]], *, read_only: bool = True
    ) -> None:
        self._cluster, self._deliver, self._read_only = cluster, send, read_only
        self._home = home
        self._terminals: dict[int, tuple[Terminal, asyncio.Task[None]]] = {}
        self._feeds: dict[str, tuple[Feed, asyncio.Task[None]]] = {}
        self._failed: dict[str, Object] = {}
        self._changed, self._wanted = asyncio.Event(), asyncio.Event()
        self._wanted.set()

    async def run(self, messages: AsyncIterable[bytes | str]) -> None:
        """Returns when the tab is gone. All of its watches end with it. Raises BadRequest and JSONDecodeError."""
        senders = [asyncio.create_task(each()) for each in (self._send, self._announce_files)]
        try:
            async for message in messages:
                self._obey(Params(orjson.loads(message)))
        finally:
            tasks = [*senders, *(task for _, task in (*self._feeds.values(), *self._terminals.values()))]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _obey(self, message: Params) -> None:
        operation, key = message.text("op"), str(message.number("id"))
        if operation == "next":
            self._wanted.set()
            return
        if operation == "terminal":
            self._terminal(message.number("id")).receive(message.text("text"), is_last=not message.flag("more"))
            return
        if operation not in ("open", "close") or len(self._failed) > FEEDS_MAX:
            raise BadRequest(f"unexpected operation {operation!r}")
        self._failed.pop(key, None)
        if old := self._feeds.pop(key, None):
            old[1].cancel()
        if operation == "open":
            try:
                self._open(key, message.text("feed"), Params(message.document("params")))
            except StatusError as error:
                self._fail(key, error)

    def _terminal(self, number: int) -> Terminal:
        async def send(messages: list[Object]) -> None:
            await self._deliver(orjson.dumps({"terminal": number, "messages": messages}))

        if number not in self._terminals:
            if len(self._terminals) >= TERMINALS_MAX:
                raise BadRequest(Message(t"a tab has at most {TERMINALS_MAX} terminals"))
            terminal = Terminal(self._cluster, self._home.volume, send, read_only=self._read_only)
            self._terminals[number] = terminal, asyncio.create_task(terminal.run())
        return self._terminals[number][0]

    def _open(self, key: str, name: str, params: Params) -> None:
        if name not in _FEEDS:
            raise BadRequest(f"there is no feed {name!r}")
        if len(self._feeds) >= FEEDS_MAX:
            raise TooManyRequests(Message(t"a tab can show at most {FEEDS_MAX} live lists at once"))
        feed = _FEEDS[name](self._cluster, self._changed.set, params)
        self._feeds[key] = feed, asyncio.create_task(self._run_feed(key, feed))

    async def _run_feed(self, key: str, feed: Feed) -> None:
        try:
            await feed.run()
        except Exception as error:  # one odd response must not end the tab's other feeds
            log.exception("a feed failed")
            self._fail(
                key,
                InternalError(Message(t"the dashboard cannot read the server's response: {error!r}")),
            )

    def _fail(self, key: str, error: StatusError) -> None:
        self._failed[key] = {"error": problem_of(error)}
        self._changed.set()

    async def _send(self) -> None:
        with suppress(OSError):
            while True:
                await self._wanted.wait()
                await self._changed.wait()
                self._changed.clear()
                updates = {key: news for key, (feed, _) in self._feeds.items() if (news := feed.take())} | self._failed
                self._failed = {}
                if updates:
                    self._wanted.clear()
                    await self._deliver(orjson.dumps(updates))
                    await self._cluster.clock.sleep(PAUSE_S)

    async def _announce_files(self) -> None:
        with suppress(OSError), self._home.watching() as changed:
            while await changed.wait():
                changed.clear()
                await self._deliver(orjson.dumps({"filesChanged": True}))
                await self._cluster.clock.sleep(FILES_PAUSE_S)
