"""Ends pods that still run on the node though they were deleted from the API while no agent was running."""

import json
import logging
from collections.abc import Callable, Container
from typing import Any

from kajitori.api.meta import Object
from kajitori.kit.clock import Clock
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure, SandboxRecord

logger = logging.getLogger(__name__)

RETRY_S = 1.0


class Orphans:
    """`known` has the uids of the pods that have a worker; `start_worker` gives a pod a new one."""

    def __init__(
        self, runtime: Runtime, clock: Clock, known: Container[str], start_worker: Callable[[Object], PodWorker]
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._known = known
        self._start_worker = start_worker

    async def end(self) -> None:
        """Let a worker stop and remove each orphan. Raises RuntimeFailure."""
        for sandbox in await self._runtime.sandboxes():
            if sandbox.uid not in self._known and sandbox.labels.get(labels.POD_UID):
                logger.info("pod %s/%s is no longer known; removing it", sandbox.namespace, sandbox.name)
                self._start_worker(_pod_of(sandbox)).remove()

    async def end_when_possible(self) -> None:
        """Do the same as soon as the runtime responds."""
        while True:
            try:
                return await self.end()
            except RuntimeFailure as error:
                logger.info("cannot list sandboxes yet: %s", error)
                await self._clock.sleep(RETRY_S)


def _pod_of(sandbox: SandboxRecord) -> Object:
    """The pod from the note on its sandbox, complete enough to end it."""
    try:
        pod: Any = json.loads(sandbox.annotations[labels.POD_MANIFEST])
        return {**pod, "spec": {"containers": [], **pod["spec"]}}
    except (KeyError, ValueError, TypeError):
        metadata = {"name": sandbox.name, "namespace": sandbox.namespace, "uid": sandbox.uid}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": []}}
