"""A feed collects changes for one view of one tab, until the tab is ready for them."""

from abc import ABC, abstractmethod
from collections.abc import Callable

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.client.interface import Disconnected
from kajitori.dashboard.cluster import Cluster, problem_of
from kajitori.kit.backoff import Backoff

RETRY = Backoff(initial_s=0.25, max_s=3.0)
RETRY_REJECTED_S = 15.0
"""The pause after a 4xx response, which rarely changes by itself."""


class Feed(ABC):
    """`changed` is called whenever `take` has something new."""

    def __init__(self, cluster: Cluster, changed: Callable[[], None]) -> None:
        self._cluster = cluster
        self._changed = changed
        self._news: Object = {}
        self._failures = 0

    async def run(self) -> None:
        """Reports every failure to the page and, unless the request is invalid, tries again until `_follow` returns."""
        while True:
            try:
                return await self._follow()
            except (StatusError, Disconnected) as error:
                problem = problem_of(error)
            self._failures += 1
            self._report(error=problem)
            if problem["code"] == 400:
                return None
            is_rejected = problem["code"] in (403, 404, 405, 406)
            await self._cluster.clock.sleep(RETRY_REJECTED_S if is_rejected else RETRY.delay_s(self._failures))

    def take(self) -> Object:
        """Everything since the last call, merged; empty if nothing has changed."""
        news, self._news = self._news, {}
        return news

    def _report(self, **news: object) -> None:
        self._news.update(news)
        self._changed()

    def _succeeded(self) -> None:
        if self._failures:
            self._failures = 0
            self._report(error=None)

    @abstractmethod
    async def _follow(self) -> None:
        """Raises StatusError and Disconnected."""
