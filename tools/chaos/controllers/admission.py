"""An admission plugin that keeps the cluster small, rejects or delays as a scenario says, and notes deletions."""

import asyncio
from contextvars import ContextVar

from kajitori.api.meta import uid_of
from kajitori.apiserver.admission.plugin import rejection
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.client.service_accounts import ACTING
from kajitori.kit.clock import Clock
from tools.chaos.controllers.scenario import PLAY
from tools.chaos.controllers.world import World

OBJECTS_MAX = {"Pod": 12, "PersistentVolumeClaim": 12, "Job": 6}
"""A quota for the scenario's namespace that no step can delete."""
WEBHOOK_TIMEOUT_S = 30.0
CLIENT_LEFT: ContextVar[asyncio.Event | None] = ContextVar("client left", default=None)
"""None in the requests of a step. Those are never delayed, because time advances only between steps."""


class Admission:
    def __init__(self, world: World, clock: Clock) -> None:
        self._clock = clock
        self._world = world
        self.rejected_until_s: dict[tuple[str, str], float] = {}
        """By kind and operation."""
        self.delay_s = self.delayed_until_s = 0.0
        """How long a webhook takes for all writes in the scenario's namespace but those of events, and until when."""

    async def mutate(self, request: AdmissionRequest) -> None:
        """Changes nothing."""

    async def validate(self, request: AdmissionRequest) -> None:
        kind, world = request.resource.kind, self._world
        client_left = CLIENT_LEFT.get()
        if client_left and request.namespace == PLAY and kind != "Event" and world.now_s < self.delayed_until_s:
            is_silent = self.delay_s >= WEBHOOK_TIMEOUT_S
            await self._clock.sleep(self.delay_s)
            if is_silent or client_left.is_set():
                raise rejection(request, "a webhook has not responded")
        if request.namespace in ("", PLAY):
            if world.now_s < self.rejected_until_s.get((kind, request.operation.value), 0.0):
                raise rejection(request, "a webhook has denied the request")
            is_creation = request.operation is Operation.CREATE and not request.subresource
            if is_creation and kind in OBJECTS_MAX and len(world.in_play(kind)) >= OBJECTS_MAX[kind]:
                raise rejection(request, "the namespace is full")
        if request.operation is Operation.DELETE and request.old is not None:
            world.deletions[uid_of(request.old)] += 1
            if ACTING.get():
                world.deleters[uid_of(request.old)].add(ACTING.get())
