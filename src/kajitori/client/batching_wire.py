"""Sends the pod bindings of one turn of the event loop as one request, if the server accepts that (decision 28)."""

import asyncio
import math
from collections.abc import AsyncIterator, Coroutine, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, NamedTuple

import orjson

from kajitori.api.binding_batches import BINDING_BYTES_MAX, BINDINGS_MAX, PATH, is_binding_path
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import JSON
from kajitori.client.wire import Answer, Wire
from kajitori.kit.clock import Clock

RETRY_S = 600.0
"""How long bindings are sent one by one to a server that rejected a batch. It may be upgraded meanwhile."""


class _Binding(NamedTuple):
    path: str
    body: bytes
    answer: "asyncio.Future[Answer | None]"
    """None if the binding was not sent."""


class BatchingWire:
    """Passes all other requests on unchanged. The answers to batched bindings have no headers."""

    def __init__(self, wire: Wire, clock: Clock) -> None:
        self._wire = wire
        self._clock = clock
        self._gathered: list[_Binding] = []
        self._sending: set[asyncio.Task[None]] = set()
        self._singly_until_s = -math.inf

    @property
    def address(self) -> object:
        return self._wire.address

    def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> Coroutine[Any, Any, Answer]:
        if method == "POST" and target.endswith("/binding") and self._may_batch(target, body, headers):
            return self._bind(target, body)
        return self._wire.request(method, target, body, headers)

    def stream(self, target: str) -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        return self._wire.stream(target)

    async def close(self) -> None:
        await self._wire.close()

    def _may_batch(self, target: str, body: bytes, headers: Mapping[str, str]) -> bool:
        fits = headers == JSON and len(body) <= BINDING_BYTES_MAX and b"\n" not in body and is_binding_path(target)
        return bool(fits) and self._clock.monotonic() >= self._singly_until_s

    async def _bind(self, path: str, body: bytes) -> Answer:
        loop = asyncio.get_running_loop()
        if not self._gathered:
            loop.call_soon(self._send_gathered)
        self._gathered.append(binding := _Binding(path, body, loop.create_future()))
        return await binding.answer or await self._wire.request("POST", path, body, JSON)

    def _send_gathered(self) -> None:
        waiting, self._gathered = [each for each in self._gathered if not each.answer.done()], []
        if len(waiting) == 1:
            waiting.pop().answer.set_result(None)
        for start in range(0, len(waiting), BINDINGS_MAX):
            task = asyncio.create_task(self._send(waiting[start : start + BINDINGS_MAX]))
            self._sending.add(task)
            task.add_done_callback(self._sending.discard)

    async def _send(self, batch: Sequence[_Binding]) -> None:
        body = b"\n".join([b"%b %b" % (each.path.encode(), each.body) for each in batch])
        try:
            answers = self._split(await self._wire.request("POST", PATH, body, JSON), len(batch))
        except Exception as error:
            for each in batch:
                if not each.answer.done():
                    each.answer.set_exception(error)
            return
        for each, answer in zip(batch, answers, strict=True):
            if not each.answer.done():
                each.answer.set_result(answer)

    def _split(self, answer: Answer, count: int) -> Sequence[Answer | None]:
        """After a 5xx the bindings may have been written, so they are not sent again. Raises Disconnected."""
        if answer.status == 200:
            with suppress(ValueError, TypeError, AttributeError):
                answers = [Answer(int(status), {}, text.encode()) for status, text in orjson.loads(answer.body)]
                if len(answers) == count:
                    return answers
        self._singly_until_s = self._clock.monotonic() + RETRY_S
        if answer.status < 300:
            raise Disconnected(f"{self.address}: the response to a binding batch is malformed: is this an API server?")
        return [answer if answer.status >= 500 else None] * count
