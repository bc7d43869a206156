"""Sets the condition `Dangling` of every FlowSchema: whether the priority level that it names is missing."""

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable
from functools import partial

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.flowcontrol import FLOW_SCHEMA, PRIORITY_LEVEL_CONFIGURATION
from kajitori.api.meta import Object, condition_of, name_of, status_of
from kajitori.api.patch.apply import apply
from kajitori.api.times import timestamp
from kajitori.apiserver.flow.configuration import level_name
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.kit.clock import Clock
from kajitori.storage.interface import StorageError

log = logging.getLogger(__name__)
_TYPE = "Dangling"
_WRITES_PER_MINUTE = 6
_MANAGER = "api-priority-and-fairness-config-consumer-v1"


class DanglingConditions:
    """Runs until cancelled. Several servers write the same condition, so they agree. If another writer disagrees, a
    FlowSchema is still written only six times in a minute, as upstream does."""

    def __init__(self, objects: Objects, clock: Clock) -> None:
        self._objects = objects
        self._clock = clock
        self._changed = asyncio.Event()
        self._recent_writes: deque[tuple[float, str]] = deque()

    async def run(self) -> None:
        stops: list[Callable[[], None]] = [
            self._objects.subscribe(resource, lambda type, obj: self._changed.set())
            for resource in (PRIORITY_LEVEL_CONFIGURATION, FLOW_SCHEMA)
        ]
        try:
            while True:
                await self._changed.wait()
                self._changed.clear()
                if await self._write():
                    await self._clock.sleep(1)
                    self._changed.set()
        finally:
            for stop in stops:
                stop()

    async def _write(self) -> bool:
        """Returns whether a write was postponed."""
        while self._recent_writes and self._recent_writes[0][0] <= self._clock.monotonic() - 60:
            self._recent_writes.popleft()
        writes, is_postponed = Counter(name for _, name in self._recent_writes), False
        for schema in list(self._objects.cached_list(FLOW_SCHEMA)):
            wanted = self._condition(level_name(schema))
            if _has_condition(schema, wanted):
                continue
            if writes[name_of(schema)] >= _WRITES_PER_MINUTE:
                is_postponed = True
                continue
            self._recent_writes.append((self._clock.monotonic(), name_of(schema)))
            try:
                await self._objects.update(FLOW_SCHEMA, name_of(schema), "", partial(_with, wanted))
            except NotFound:
                continue
            except (StatusError, StorageError) as error:
                log.warning("the status of FlowSchema %s cannot be written: %s", name_of(schema), error)
        return is_postponed

    def _condition(self, level: str) -> Object:
        exists = self._objects.cached(PRIORITY_LEVEL_CONFIGURATION, level) is not None
        subject = f'This FlowSchema references the PriorityLevelConfiguration object named "{level}"'
        return {
            "type": _TYPE,
            "status": "False" if exists else "True",
            "lastTransitionTime": timestamp(self._clock.now()),
            "reason": "Found" if exists else "NotFound",
            "message": f"{subject} and it exists" if exists else f"{subject} but there is no such object",
        }


def _has_condition(schema: Object, wanted: Object) -> bool:
    for found in status_of(schema).get("conditions") or ():
        if found.get("type") == _TYPE:
            return all(found.get(field) == wanted[field] for field in ("status", "reason", "message"))
    return False


def _with(wanted: Object, schema: Object) -> Object:
    if _has_condition(schema, wanted):
        return schema
    now, known = wanted["lastTransitionTime"], condition_of(schema, _TYPE) or {}
    if known.get("status") == wanted["status"]:
        wanted = {**wanted, "lastTransitionTime": known.get("lastTransitionTime") or now}
    head = {"apiVersion": FLOW_SCHEMA.api_version, "kind": FLOW_SCHEMA.kind, "metadata": {"name": name_of(schema)}}
    config = {**head, "status": {"conditions": [wanted]}}
    return apply(FLOW_SCHEMA, schema, config, _MANAGER, now, force=True, subresource="status")
