"""Finds the pod, container or sandbox that a request names.

A pod that the API server shows as running is found here, whatever the agent is busy with: its own start, the end of an
older pod of the same name, or a start hook.
"""

import asyncio
import logging
from collections.abc import Coroutine, Iterable
from http import HTTPStatus
from typing import Any

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.kit.clock import Clock, within
from kajitori.kit.http_messages import Failure
from kajitori.kubelet.pods.state import PodState, container_named, reported_runs
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, SandboxRecord
from kajitori.kubelet.server.node_view import NodeView

logger = logging.getLogger(__name__)

WAIT_MAX_S = 10.0
"""How long a request waits for an agent that has just started to learn what runs."""


class Lookup:
    def __init__(self, node: NodeView, clock: Clock) -> None:
        self._node = node
        self._clock = clock

    async def worker(self, namespace: str, name: str, uid: str = "") -> PodWorker:
        """The worker of a pod. Raises Failure."""
        if (found := self._named(namespace, name, uid)) is None:
            await self._within_limit(self._node.pods_known.wait())
            found = self._named(namespace, name, uid)
        if found is None:
            raise Failure(HTTPStatus.NOT_FOUND, f'pod "{name}" not found')
        await self._within_limit(_seen(found))
        return found

    async def settled(self) -> None:
        """Wait until the agent knows what runs in each of its pods."""
        await self._within_limit(_all_seen(tuple(self._node.workers.values())))

    async def _within_limit(self, waiting: Coroutine[Any, Any, object]) -> None:
        try:
            await within(self._clock, WAIT_MAX_S, waiting)
        except TimeoutError:
            logger.info("serving a request before the kubelet has synced all pods")

    def _named(self, namespace: str, name: str, uid: str) -> PodWorker | None:
        """The API has one pod of a name at a time; the node may still be ending others that had it before."""
        found = [w for w in self._node.workers.values() if _is_meant(w.state.pod, namespace, name, uid)]
        return next((w for w in reversed(found) if not w.state.removed), found[-1] if found else None)

    async def running(self, namespace: str, name: str, uid: str, container: str) -> ContainerRecord:
        """A container that runs. If need be the runtime is asked, which already lists a container whose start hook is
        still running. Raises Failure, RuntimeFailure."""
        state = (await self.worker(namespace, name, uid)).state
        known = state.latest(container)
        if known is not None and known.state is ContainerState.RUNNING:
            return known
        listed = [record for record in await self._node.runtime.containers(state.uid) if record.name == container]
        for record in listed:
            if record.state is ContainerState.RUNNING:
                return record
        logger.info(
            "pod %s: container %s does not run; the agent knows %s, the runtime lists %s, the status says %s, busy: %s",
            state.full_name,
            container,
            _describe(state.records(container)),
            _describe(listed),
            state.reported.get("phase"),
            ", ".join(sorted(state.busy)) or "no",
        )
        raise Failure(HTTPStatus.NOT_FOUND, f'container not found ("{container}"){_reason(state, container)}')

    async def sandbox(self, namespace: str, name: str, uid: str) -> SandboxRecord:
        """The sandbox of a pod that runs. Raises Failure."""
        found = (await self.worker(namespace, name, uid)).state.sandbox
        if found is None:
            raise Failure(HTTPStatus.NOT_FOUND, f'pod "{name}" is not running')
        return found


async def _seen(worker: PodWorker) -> None:
    """Wait for the agent's first observation of a pod that an earlier agent reported as running."""
    if worker.state.observed or not any(True for _ in reported_runs(worker.state.pod)):
        return
    looked = asyncio.Event()
    unsubscribe = worker.subscribe(looked.set)
    try:
        await looked.wait()
    finally:
        unsubscribe()


async def _all_seen(workers: Iterable[PodWorker]) -> None:
    for worker in workers:
        await _seen(worker)


def _is_meant(pod: Object, namespace: str, name: str, uid: str) -> bool:
    return (namespace_of(pod), name_of(pod)) == (namespace, name) and uid in ("", uid_of(pod))


def _describe(records: list[ContainerRecord]) -> str:
    return ", ".join(f"{r.id[:12]} ({r.state.name}, run {r.attempt})" for r in records) or "none"


def _reason(state: PodState, name: str) -> str:
    """The words after the message that clients know, or "" when the pod has no such container."""
    if container_named(state.spec, name) is None:
        return ""
    if waiting := state.waiting.get(name):
        return (
            f": it waits, {waiting.reason}: {waiting.message}" if waiting.message else f": it waits, {waiting.reason}"
        )
    record = state.latest(name)
    if record is None or record.state is not ContainerState.EXITED:
        return ": it has not started yet"
    return f": it exited with code {record.exit_code}"
