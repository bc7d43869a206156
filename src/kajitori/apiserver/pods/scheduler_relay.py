"""Carries a query to the scheduler and its response back.

The scheduler watches one API server. If that is another one, the query and the response pass through the shared
datastore as an object that no API path serves, and that is deleted at once.
"""

import asyncio
import logging
import uuid
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import orjson

from kajitori.api.errors import NotFound, ServiceUnavailable, StatusError, TooManyRequests
from kajitori.api.kinds.scheduler_queries import QUERY
from kajitori.api.meta import Object, name_of
from kajitori.api.times import parse_timestamp
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.requests.response import Sink, Source
from kajitori.kit.clock import Clock, within
from kajitori.storage.interface import StorageError

log = logging.getLogger(__name__)

OPEN_MAX = 32
"""Queries that wait for a response on this server. Further ones are rejected with 429."""
USER_OPEN_MAX = 8
"""The same for one user's queries about pods. Each user has one trial at a time."""
TIMEOUT_S = 10.0
_ABANDONED_S = 300.0
"""The age at which a stored query counts as left behind by a server that crashed."""


class _Connection:
    """A scheduler's watch. It is in `connections` while it is open."""

    def __init__(self, profiles: Sequence[str], connections: list[_Connection]) -> None:
        self.profiles = profiles
        self._connections = connections
        self._sink: Sink | None = None

    def start(self, sink: Sink) -> None:
        self._sink = sink
        self._connections.append(self)

    def resume(self) -> None:
        """Nothing is buffered: a query for a scheduler that does not read times out."""

    def stop(self) -> None:
        if self in self._connections:
            self._connections.remove(self)

    def send(self, query: Object) -> None:
        if self._sink is not None and self._sink.writable:
            self._sink.write(orjson.dumps({"type": "ADDED", "object": query}) + b"\n")


class SchedulerRelay:
    def __init__(self, objects: Objects, clock: Clock) -> None:
        self._objects = objects
        self._clock = clock
        self._connections: list[_Connection] = []
        self._open: dict[str, asyncio.Future[Object]] = {}
        self._open_by: Counter[tuple[str, bool]] = Counter()
        """The number of open queries by user, and by whether they are trials."""
        self._unsubscribe: Callable[[], None] | None = None

    def connect(self, profiles: Sequence[str]) -> Source:
        self._follow_store()
        return _Connection(profiles, self._connections)

    def stop(self) -> None:
        if self._unsubscribe:
            self._unsubscribe()

    async def ask(self, question: Object, user: str) -> Object:
        """The response of the scheduler that `question["scheduler"]` names. Raises StatusError."""
        is_trial = "workloads" in question
        if self._open_by[user, is_trial] >= (1 if is_trial else USER_OPEN_MAX):
            what = "a trial" if is_trial else f"{USER_OPEN_MAX} queries"
            raise TooManyRequests(f"the user {user!r} already has {what} waiting for the scheduler: try again")
        if len(self._open) >= OPEN_MAX:
            raise TooManyRequests("too many queries are waiting for the scheduler: try again")
        self._open_by[user, is_trial] += 1
        try:
            status = await self._exchange(question | {"user": user, "expires": self._clock.now() + TIMEOUT_S})
        finally:
            self._open_by -= Counter([(user, is_trial)])
        if wait_s := status.get("retryAfterSeconds"):
            raise TooManyRequests(status["error"], wait_s)
        return status

    async def _exchange(self, question: Object) -> Object:
        name, stored = str(uuid.uuid4()), False
        query = {"apiVersion": QUERY.api_version, "kind": QUERY.kind, "metadata": {"name": name}, "spec": question}
        absent = ServiceUnavailable(f"no running Kajitori scheduler has the profile {question['scheduler']!r}")
        response = self._open[name] = asyncio.Future[Object]()
        try:
            if not self._send(query):
                if not self._objects.has_other_writers:
                    raise absent
                self._follow_store()
                stored = True
                await self._objects.create(QUERY, query)
            return await within(self._clock, TIMEOUT_S, response)
        except TimeoutError:
            late = ServiceUnavailable(f"the scheduler did not respond within {TIMEOUT_S:g} seconds")
            raise (absent if stored else late) from None
        finally:
            del self._open[name]
            if stored:
                await self._clean_up(name)

    async def responded(self, name: str, status: Object) -> None:
        if not self._resolve(name, status) and self._objects.has_other_writers:
            with suppress(NotFound):
                await self._objects.change(QUERY, name, "", partial(_with_response, status))

    def _send(self, query: Object) -> bool:
        """The newest connection wins: an older one may be that of a leader that has been replaced."""
        for connection in reversed(self._connections):
            if query["spec"]["scheduler"] in connection.profiles:
                connection.send(query)
                return True
        return False

    def _resolve(self, name: str, status: Object) -> bool:
        response = self._open.get(name)
        if response and not response.done():
            response.set_result(status)
        return response is not None

    def _follow_store(self) -> None:
        if self._objects.has_other_writers and self._unsubscribe is None:
            self._unsubscribe = self._objects.subscribe(QUERY, self._on_stored)

    def _on_stored(self, event: str, query: Object) -> None:
        if "answer" in query:
            self._resolve(name_of(query), query["answer"])
        elif event == "ADDED":
            self._send(query)

    async def _clean_up(self, name: str) -> None:
        before_s = self._clock.now() - _ABANDONED_S
        stored = self._objects.cached_list(QUERY)
        old = [name_of(each) for each in stored if parse_timestamp(each["metadata"]["creationTimestamp"]) < before_s]
        for each in (name, *old):
            try:
                await self._objects.delete(QUERY, each)
            except (StatusError, StorageError) as error:
                log.debug("failed to delete the scheduler query %s: %s", each, error)


def _with_response(status: Object, query: Object) -> Object:
    return {**query, "answer": status}
