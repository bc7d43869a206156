"""Asks another server for a decision: posts a review to the server of a kubeconfig, and caches the response for a
while.

Callers that make the same query at the same time share one request. The cache is bounded; the oldest response is
dropped.
"""

import asyncio
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

import orjson

from kajitori.api.meta import Object
from kajitori.apiserver.external.json_object import json_object
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_static_kubeconfig
from kajitori.client.redirects import REDIRECTS_MAX, redirect_within_server, target_of
from kajitori.client.transport import Transport, TransportSettings
from kajitori.client.wire import WireResponse
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock
from kajitori.kit.shielding import shielded

RESPONSES_MAX = 4096
_ATTEMPTS, _PAUSE_S = 3, 0.25
_AGAIN = frozenset((429, 500, 502, 503, 504))


class RemoteError(Exception):
    """The other server gave no usable response; the message says why."""


class ReviewCaller:
    """Posts documents to the server of a kubeconfig: at most 16 at a time, three attempts each."""

    def __init__(self, path: Path, clock: Clock, timeout_s: float = 30.0) -> None:
        """Raises BadConfiguration."""
        try:
            settings = TransportSettings(connections=16, timeout_s=timeout_s)
            access = read_static_kubeconfig(path)
            self._url = access.server.rstrip("/")
            without_path = replace(access, server=urlsplit(access.server)._replace(path="", query="").geturl())
            self._transport = Transport(without_path, clock, "kajitori-apiserver", settings)
        except (KubeconfigError, ValueError, OSError) as error:
            text = str(error)
            raise BadConfiguration(text if str(path) in text else f"{path}: {text}") from error
        self._clock = clock

    async def post(self, document: Object) -> Object:
        """The response's document. Raises RemoteError."""
        body, failure = orjson.dumps(document), ""
        for attempt in range(_ATTEMPTS):
            if attempt:
                await self._clock.sleep(_PAUSE_S * attempt)
            try:
                response = await self._send(body)
            except (Disconnected, ValueError) as error:
                failure = str(error)
                continue
            if response.status in (200, 201):
                return _document(response.body)
            failure = f"{self._transport.address} responded with {response.status}"
            if response.status not in _AGAIN:
                break
        raise RemoteError(failure)

    async def _send(self, body: bytes) -> WireResponse:
        """Follows redirects only within the server, because the credentials are for no other."""
        url = self._url
        for _ in range(REDIRECTS_MAX):
            response = await self._transport.request("POST", target_of(url), body, {"Content-Type": "application/json"})
            if not (url := redirect_within_server(url, response.status, response.headers)):
                break
        return response

    async def close(self) -> None:
        await self._transport.close()


def _document(body: bytes) -> Object:
    try:
        return json_object(body)
    except ValueError as error:
        raise RemoteError(str(error)) from error


class Responses[T]:
    """Caches the response to each query for as long as it is valid."""

    def __init__(self, clock: Clock, kept_max: int = RESPONSES_MAX) -> None:
        self._clock = clock
        self._kept: BoundedCache[Hashable, tuple[float, T]] = BoundedCache(kept_max)
        self._asking: dict[Hashable, asyncio.Task[T]] = {}

    def known(self, question: Hashable) -> T | None:
        found = self._kept.get(question)
        if found is None:
            return None
        until_s, response = found
        if until_s <= self._clock.monotonic():
            del self._kept[question]
            return None
        return response

    async def of(self, question: Hashable, ask: Callable[[], Awaitable[tuple[T, float]]]) -> T:
        """The response from the cache or from `ask`, which returns it with the seconds for which it is valid.
        Exceptions are not cached."""
        known = self.known(question)
        if known is not None:
            return known
        task = self._asking.get(question)
        if task is None:
            task = self._asking[question] = asyncio.create_task(self._ask(question, ask))
            # If all callers were cancelled, nobody else retrieves the exception.
            task.add_done_callback(lambda done: done.cancelled() or done.exception())
        # One caller may be cancelled while others still wait for the response.
        return await shielded(task)

    async def _ask(self, question: Hashable, ask: Callable[[], Awaitable[tuple[T, float]]]) -> T:
        try:
            response, holds_s = await ask()
            if holds_s > 0:
                self._kept[question] = (self._clock.monotonic() + holds_s, response)
            return response
        finally:
            del self._asking[question]
