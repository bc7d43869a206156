"""The calls of a page to one cluster, for both transports: `server`, and the playground's worker."""

import asyncio
import logging
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

import orjson

from kajitori.api.errors import BadRequest, InternalError, NotFound, StatusError
from kajitori.api.meta import Object
from kajitori.api.yaml_documents import YamlError
from kajitori.client.interface import Disconnected
from kajitori.dashboard.calls import READS, WRITES
from kajitori.dashboard.cluster import Cluster, problem_of
from kajitori.dashboard.course import Course
from kajitori.dashboard.params import Params
from kajitori.dashboard.usage import Usage
from kajitori.history.reading import NoJournal
from kajitori.history.usage.reading import NoRecord
from kajitori.kit.translations import Message
from kajitori.why.explanation import WhyError

_INVALID = (WhyError, YamlError, orjson.JSONDecodeError)
ERRORS = (*_INVALID, NoJournal, NoRecord, StatusError, Disconnected, LookupError, TypeError, ValueError, AttributeError)
"""The errors of a call. The last four come from a response of an unexpected shape."""

log = logging.getLogger(__name__)


def problem_from(error: Exception) -> Object:
    if isinstance(error, _INVALID):
        return problem_of(BadRequest(str(error)))
    if isinstance(error, NoJournal | NoRecord):
        return {"code": HTTPStatus.NOT_FOUND.value, "reason": type(error).__name__, "message": str(error)}
    if isinstance(error, StatusError | Disconnected):
        return problem_of(error)
    log.error("a request failed", exc_info=error)
    return problem_of(InternalError(Message(t"the dashboard cannot read the server's response: {error!r}")))


class Backend:
    """A cluster with the state that its tabs share."""

    def __init__(self, cluster: Cluster, course: Course | None = None) -> None:
        self._calls = {**READS, **WRITES, **(course or Course()).calls}
        self._cluster, self.usage = cluster, Usage(cluster)
        self._tabs = 0
        self._sampler: asyncio.Task[None] | None = None

    async def call(self, name: str, params: Params) -> object:
        """Raises one of `ERRORS`."""
        if name == "usage":
            return await self.usage.series(params)
        if (call := self._calls.get(name)) is None:
            raise NotFound(f"there is no call {name!r}")
        return await call(self._cluster, params)

    @contextmanager
    def tab(self) -> Iterator[None]:
        """The plots of a cluster without a usage record grow while a tab is open."""
        self._tabs += 1
        self._sampler = self._sampler or asyncio.create_task(self.usage.run())
        try:
            yield
        finally:
            self._tabs -= 1
            if not self._tabs and self._sampler:
                self._sampler.cancel()
                self._sampler = None
