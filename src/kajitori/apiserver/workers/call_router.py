"""Routes calls between the workers, in the main process. The workers' side is `worker_group`.

A call is delivered at most once and is never retried. A call to the first worker raises LinkError while that worker is
down. A call to all workers returns the first result that is not None, and skips those that fail or take longer than
`RESPONSE_S`.
"""

import asyncio
from collections.abc import Callable, Iterable
from typing import Any

from kajitori.apiserver.workers.metrics import Snapshot, Totals, snapshot
from kajitori.kit.clock import Clock, within
from kajitori.kit.exposition import Family, exposed
from kajitori.kit.link import Link, LinkError

RESPONSE_S = 2.0
"""A call to all workers does not wait longer for one of them."""
_MAIN = 0


class CallRouter:
    """`own` returns the metrics of the main process, by path."""

    def __init__(self, clock: Clock, own: Callable[[str], Iterable[Family]]) -> None:
        self._clock = clock
        self._own = own
        self._links: dict[int, Link] = {}
        self._totals: dict[str, Totals] = {}
        self.handlers: dict[str, Callable[..., Any]] = {"first": self._first, "all": self._all, "scrape": self._scrape}

    def add(self, number: int, link: Link) -> None:
        """Adds a worker that is ready for calls, until its link is lost."""
        self._links[number] = link
        link.lost.add_done_callback(lambda _: self._remove(number))

    def _remove(self, number: int) -> None:
        del self._links[number]
        for totals in self._totals.values():
            totals.retire(number)

    async def _first(self, name: str, *arguments: Any) -> Any:
        if (link := self._links.get(1)) is None:
            raise LinkError("apiserver-1 is restarting")
        return await link.call(name, *arguments)

    async def _all(self, name: str, *arguments: Any) -> Any:
        results = await asyncio.gather(*(self._ask(link, name, *arguments) for link in self._links.values()))
        return next((result for result in results if result is not None), None)

    async def _ask(self, link: Link, name: str, *arguments: Any) -> Any:
        try:
            return await within(self._clock, RESPONSE_S, link.call(name, *arguments))
        except LinkError, TimeoutError:
            return None

    async def _scrape(self, path: str, accept: str) -> tuple[bytes, str]:
        """The metrics of all processes. A worker that does not respond counts with its last values."""
        totals = self._totals.setdefault(path, Totals())

        async def update(number: int, link: Link) -> None:
            found: Snapshot | None = await self._ask(link, path)
            if found is not None and self._links.get(number) is link:
                totals.update(number, found)

        await asyncio.gather(*(update(*each) for each in self._links.items()))
        totals.update(_MAIN, snapshot(self._own(path)))
        return exposed(totals.families(), accept)
