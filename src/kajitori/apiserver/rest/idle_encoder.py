"""Encodes the kinds that clients read in protobuf while the server is idle, so that a first reader rarely waits."""

import asyncio
import logging

from kajitori.api.resource import Resource
from kajitori.apiserver.offload import Offloader
from kajitori.apiserver.rest.protobuf_messages import (
    BYTES_PER_TURN,
    LOOKUP_BYTES,
    are_messages_kept,
    kept_message,
    message_for,
)
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

IN_USE_S = 3600.0
"""How long a kind is encoded ahead after a read. Every watch ends within that time by default, and starts again."""
PAUSE_S = 0.1
"""How long the encoding waits after a change, and at most after other work."""
_PAUSE_FACTOR = 50
"""After other work, the encoding pauses this many times as long as that took, because more is likely to follow."""
_IDLE_TURN_S = 0.0001
"""A turn of the event loop that takes longer has done other work."""


class IdleEncoder:
    def __init__(self, cache: WatchCache, clock: Clock, offloader: Offloader) -> None:
        self._cache, self._clock, self._offloader = cache, clock, offloader
        self._read_at_s: dict[Resource, float] = {}
        self._tasks: dict[Resource, asyncio.Task[None]] = {}

    def note_read(self, resource: Resource, selection: Selection) -> None:
        """Records a list or a watch in protobuf. One of a single object, as of a pod's Secret, does not count."""
        if selection.name or selection.fields.required("metadata.name") or not are_messages_kept():
            return
        self._read_at_s[resource] = self._clock.monotonic()
        if resource not in self._tasks or self._tasks[resource].done():
            self._tasks[resource] = asyncio.create_task(self._follow(resource), name=f"encoding of {resource.plural}")

    async def close(self) -> None:
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    async def _follow(self, resource: Resource) -> None:
        """Encodes the kind's objects, and then the changed ones, for as long as it is in use."""
        kind = self._cache.kind(resource)
        keys = set(kind.held_keys())
        changed = asyncio.Event()

        def note_change(key: str) -> None:
            if kind.get(key) is None:
                keys.discard(key)
            else:
                keys.add(key)
            changed.set()

        kind.on_change.append(note_change)
        try:
            while self._is_in_use(resource):
                await self._clock.sleep(PAUSE_S)
                await self._encode_while_idle(resource, keys)
                if not keys:
                    changed.clear()
                    await changed.wait()
        finally:
            kind.on_change.remove(note_change)

    def _is_in_use(self, resource: Resource) -> bool:
        return self._clock.monotonic() - self._read_at_s[resource] < IN_USE_S

    async def _encode_while_idle(self, resource: Resource, keys: set[str]) -> None:
        """Takes keys out of the set and encodes their objects, and pauses whenever the server has other work."""
        kind = self._cache.kind(resource)
        while keys and self._is_in_use(resource):
            if (busy_s := await self._run_other_work()) > _IDLE_TURN_S:
                await self._clock.sleep(min(_PAUSE_FACTOR * busy_s, PAUSE_S))
                continue
            work = 0
            while keys and work < BYTES_PER_TURN:
                work += LOOKUP_BYTES
                entry = kind.get(key := keys.pop())
                if entry is not None and kept_message(resource, entry) is None:
                    work += len(entry.body)
                    try:
                        await self._offloader.run(len(entry.body), message_for, resource, entry)
                    except Exception:
                        log.exception("%s %s cannot be encoded in protobuf", resource.kind, key)

    async def _run_other_work(self) -> float:
        """Lets other tasks run, and returns how long they took. Another kind's encoding counts too."""
        began_s = self._clock.monotonic()
        await asyncio.sleep(0)
        return PAUSE_S if self._offloader.busy else self._clock.monotonic() - began_s
