"""Lists and watches one collection as rows."""

from collections.abc import Callable
from contextlib import aclosing, suppress
from typing import override

import orjson

from kajitori.api.errors import BadRequest, Expired, MethodNotAllowed, NotAcceptable, StatusError
from kajitori.api.meta import Object
from kajitori.client.wire import lines
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.feed import Feed
from kajitori.dashboard.params import Params, Target
from kajitori.dashboard.rows import HEALTH, TABLE, Columns, Row
from kajitori.kit.translations import Message

ROWS_MAX = 50_000
PAGE = 500
"""The first page is shown while the others load."""
WATCH_PAUSE_S = 0.5
POLL_S = 10.0
"""The interval for a kind that cannot be watched."""


class RowFeed(Feed):
    """An update has `rows` and `gone`. However long a tab waits, it gets at most one entry per object that exists or
    that it knows: an object that came and went in between is never sent."""

    def __init__(self, cluster: Cluster, changed: Callable[[], None], params: Params) -> None:
        super().__init__(cluster, changed)
        self._target = Target.of(params)
        self._query = {
            "labelSelector": params.text("labels"),
            "fieldSelector": params.text("fields"),
            "includeObject": "Metadata" if self._target.is_core("secrets", "configmaps") else "Object",
        }
        self._only_unhealthy = params.flag("unhealthy")
        self._columns = Columns(())
        self._known: set[str] = set()
        """The IDs of the rows that the tab has."""
        self._unsent: dict[str, Row | None] = {}

    @override
    def take(self) -> Object:
        news, unsent, self._unsent = super().take(), self._unsent, {}
        if unsent:
            news["rows"] = [row for row in unsent.values() if row is not None]
            news["gone"] = [key for key, row in unsent.items() if row is None]
            self._known.update(unsent)
            self._known.difference_update(news["gone"])
        return news

    @override
    async def _follow(self) -> None:
        while True:
            with suppress(Expired):
                version = await self._list()
                try:
                    while True:
                        version = await self._watch(version)
                        await self._cluster.clock.sleep(WATCH_PAUSE_S)
                except MethodNotAllowed:
                    await self._cluster.clock.sleep(POLL_S)
            await self._cluster.clock.sleep(WATCH_PAUSE_S)

    async def _list(self) -> str:
        missing, token = {*self._known, *self._unsent}, ""
        while True:
            table = await self._cluster.json(
                self._target.path("", limit=PAGE, **self._query, **{"continue": token}), TABLE
            )
            if table.get("kind") != "Table":
                raise NotAcceptable(Message(t"the server does not list {self._target.plural} as a table"))
            if not token:
                self._columns = Columns(table.get("columnDefinitions") or ())
                self._report(columns=self._columns.document)
            for each in table.get("rows") or ():
                missing.discard(self._put(self._columns.row(each)))
            if not (token := table["metadata"].get("continue", "")):
                break
        for key in missing:
            self._drop(key)
        self._report(synced=True)
        self._succeeded()
        return str(table["metadata"].get("resourceVersion", ""))

    async def _watch(self, version: str) -> str:
        """Returns the last resourceVersion when the server ends the watch."""
        path = self._target.path("", watch="true", allowWatchBookmarks="true", resourceVersion=version, **self._query)
        async with self._cluster.stream(path, TABLE) as (_, pieces), aclosing(lines(pieces)) as events:
            async for line in events:
                event = orjson.loads(line)
                table = event["object"]
                if event["type"] == "ERROR":
                    raise StatusError.from_status(table)
                version = table["metadata"].get("resourceVersion") or version
                for each in () if event["type"] == "BOOKMARK" else table.get("rows") or ():
                    row = self._columns.row(each)
                    if event["type"] == "DELETED":
                        self._drop(row[0])
                    else:
                        self._put(row)
        return version

    def _put(self, row: Row) -> str:
        key = row[0]
        if self._only_unhealthy and row[HEALTH] not in ("waiting", "bad"):
            self._drop(key)
            return key
        if key not in self._known and key not in self._unsent and max(len(self._known), len(self._unsent)) >= ROWS_MAX:
            raise BadRequest(Message(t"there are more than {ROWS_MAX} {self._target.plural}: choose a namespace"))
        self._unsent[key] = row
        self._changed()
        return key

    def _drop(self, key: str) -> None:
        if key in self._known:
            self._unsent[key] = None
            self._changed()
        else:
            self._unsent.pop(key, None)
