"""Decides when an image is pulled: a few at once, one image never twice, and no slow registry blocks others for
long."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from kajitori.kit.clock import Clock
from kajitori.kubelet.config import KubeletConfig

AT_ONCE = 5
SLOW_S = 60.0
"""A pull that takes longer no longer counts: it is not this node's line or disk that it waits for."""


def pulls_at_once(config: KubeletConfig) -> int:
    if config.serialize_image_pulls:
        return 1
    if config.serialize_image_pulls is None and not config.max_parallel_image_pulls:
        return AT_ONCE
    return config.max_parallel_image_pulls or config.max_pods


class PullLimiter:
    def __init__(self, clock: Clock, at_once: int = AT_ONCE) -> None:
        self._clock = clock
        self._slots = asyncio.Semaphore(at_once)
        self._images: dict[str, tuple[asyncio.Lock, int]] = {}
        """For each image name: the lock, and the number of callers that want it."""

    @contextlib.asynccontextmanager
    async def turn(self, name: str) -> AsyncIterator[None]:
        lock, wanted = self._images.get(name) or (asyncio.Lock(), 0)
        self._images[name] = lock, wanted + 1
        try:
            async with lock, self._slot():
                yield
        finally:
            lock, wanted = self._images[name]
            if wanted > 1:
                self._images[name] = lock, wanted - 1
            else:
                del self._images[name]

    @contextlib.asynccontextmanager
    async def _slot(self) -> AsyncIterator[None]:
        await self._slots.acquire()
        held = True

        def give_back() -> None:
            nonlocal held
            if held:
                held = False
                self._slots.release()

        timer = self._clock.call_later(SLOW_S, give_back)
        try:
            yield
        finally:
            timer.cancel()
            give_back()
