"""Admission that keeps the writes of one namespace waiting, as a silent webhook does."""

import asyncio


class SilentIn:
    def __init__(self, plane, namespace):
        self._namespace = namespace
        self.calls = 0
        self.responds = asyncio.Event()
        plane.server.backend.admission = [self, *plane.server.backend.admission]

    async def mutate(self, request):
        """Changes nothing."""

    async def validate(self, request):
        if request.namespace == self._namespace:
            self.calls += 1
            await self.responds.wait()
