"""Reports a pod's status to the API: only the newest, one write at a time, repeated until it arrives."""

import asyncio
import logging

from kajitori.api.errors import Conflict, Invalid, NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, name_of, namespace_of, status_of, uid_of
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.shielding import shielded
from kajitori.kubelet.pods.status import is_own
from kajitori.kubelet.pods.status_patch import status_patch

logger = logging.getLogger(__name__)

RETRY = Backoff(initial_s=0.2, max_s=10.0)


class StatusWriter:
    def __init__(self, client: Client, clock: Clock, reported: Object) -> None:
        """`reported` is the status that the API is known to have."""
        self._client = client
        self._clock = clock
        self._reported = reported
        self._newest = reported
        """The status that was last asked for. The API may have rejected it."""
        self._wanted: tuple[Object, Object] | None = None
        self._task: asyncio.Task[None] | None = None
        self._revision = 0
        """The resource version of the object after the last write."""
        self._unchecked: Object | None = None
        """The newest version of the pod that the watch has shown during a write."""

    def seen(self, pod: Object) -> None:
        """Take in a version of the pod, and write the status again if someone else has changed this agent's part.

        The node lifecycle controller does so when it marks an unreachable node's pods as unready. During a write, the
        check waits for the response, which tells whether this version is the newer one.
        """
        if self._wanted is not None:
            self._unchecked = pod
            return
        has_written = self._revision != 0
        if not has_written or int(pod["metadata"]["resourceVersion"]) <= self._revision:
            return
        if _own_part(status_of(pod)) != _own_part(self._reported):
            self.write(pod, self._newest)

    def write(self, pod: Object, status: Object) -> None:
        """Send the pod's status in the background. It replaces an earlier one that has not been sent yet."""
        self._wanted, self._newest = (pod, status), status
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._send(), name=f"status of {name_of(pod)}")

    async def drained(self) -> None:
        """Wait until the last status has arrived, or the pod turned out to be gone."""
        if self._task is not None:
            await shielded(self._task)

    def close(self) -> None:
        if self._task is not None:
            self._task.cancel()

    async def _send(self) -> None:
        """Write the wanted status, with retries, until the newest one is stored or the pod is gone."""
        failures = 0
        while self._wanted is not None:
            pod, status = self._wanted
            patch = status_patch(uid_of(pod), self._reported, status)
            try:
                written = await self._client.patch(
                    POD, name_of(pod), patch, namespace_of(pod), patch_type=PatchType.STRATEGIC, subresource="status"
                )
            except Invalid as error:
                # Another try would not help; the next event in the pod's life makes another status.
                logger.warning("cannot update the status of pod %s/%s: %s", namespace_of(pod), name_of(pod), error)
                if self._wanted[1] is status:
                    self._wanted = None
                continue
            except Exception as error:
                if isinstance(error, NotFound | Conflict) and await self._is_gone(pod):
                    self._wanted = None
                    return
                # Whatever the reason is, a pod whose status never arrives looks as if it never started.
                failures += 1
                # Log one line for a series of failures, not one for every try.
                if failures == 3:
                    logger.warning("cannot update the status of pod %s/%s: %s", namespace_of(pod), name_of(pod), error)
                await self._clock.sleep(RETRY.delay_s(failures))
                continue
            failures = 0
            self._reported, self._revision = status, int(written["metadata"]["resourceVersion"])
            # A newer status that has arrived during the request stays, for the next round.
            if self._wanted is not None and self._wanted[1] is status:
                self._wanted = None
            if unchecked := self._unchecked:
                self._unchecked = None
                self.seen(unchecked)

    async def _is_gone(self, pod: Object) -> bool:
        """Whether the pod has been deleted, or replaced by another of the same name.

        A Conflict alone does not prove that, because the server also returns it after too many concurrent writes.
        """
        try:
            return uid_of(await self._client.get(POD, name_of(pod), namespace_of(pod))) != uid_of(pod)
        except NotFound:
            return True
        except StatusError, Disconnected:
            return False


def _own_part(status: Object) -> tuple[str, dict[str, str]]:
    """The part of a status that only this node agent should change: the phase, and the values of its conditions."""
    return status.get("phase", ""), {c["type"]: c["status"] for c in status.get("conditions") or () if is_own(c)}
