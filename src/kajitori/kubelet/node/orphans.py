"""Ends pods that still use the node though they were deleted from the API while no agent was running."""

import json
import logging
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from typing import Any

from kajitori.api.meta import Object, ObjectKey, key_of, uid_of
from kajitori.api.objects.pods import SOURCE
from kajitori.kit.clock import Clock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.plugins.root import other_kubelet_conflict
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure, SandboxRecord

logger = logging.getLogger(__name__)

RETRY_S = 1.0
GRACE_S = 1
"""An orphan's name, ports and volumes may already belong to another pod, so its own grace period does not apply."""


class Orphans:
    """`known` has the uids of the pods that have a worker; `start_worker` gives a pod a new one. `is_awaited` says
    whether a sandbox's pod may still come from a source that has not been read yet."""

    def __init__(
        self,
        runtime: Runtime,
        clock: Clock,
        known: Container[str],
        start_worker: Callable[[Object], PodWorker],
        is_awaited: Callable[[SandboxRecord], bool],
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._known = known
        self._start_worker = start_worker
        self._is_awaited = is_awaited

    async def sandboxes_when_possible(self) -> Sequence[SandboxRecord]:
        """All sandboxes of the node, as soon as the runtime responds."""
        while True:
            try:
                return await self._runtime.sandboxes()
            except RuntimeFailure as error:
                logger.info("cannot list sandboxes yet: %s", error)
                await self._clock.sleep(RETRY_S)

    async def end(self) -> None:
        """End all orphans of the node. Raises RuntimeFailure."""
        self.end_among(await self._runtime.sandboxes())

    def end_among(self, sandboxes: Iterable[SandboxRecord]) -> None:
        """Let a worker stop and remove each orphan among these sandboxes."""
        for sandbox in sandboxes:
            is_of_pod = bool(sandbox.labels.get(labels.POD_UID))
            if is_of_pod and sandbox.uid not in self._known and not self._is_awaited(sandbox):
                logger.info("pod %s/%s is no longer known; removing it", sandbox.namespace, sandbox.name)
                self._end(pod_of_sandbox(sandbox))

    def end_without_sandbox(self, uids: Iterable[str]) -> None:
        """Do the same for pods that have only a directory: their volumes are mounted before they get a sandbox."""
        for uid in uids:
            if uid not in self._known:
                logger.info("pod %s is no longer known; removing its volumes and its directory", uid)
                self._end(_bare_pod("", uid, uid))

    def _end(self, pod: Object) -> None:
        pod["metadata"]["deletionGracePeriodSeconds"] = GRACE_S
        self._start_worker(pod).remove()

    async def end_earlier_versions(self, static_pods: Collection[Object]) -> None:
        """End the static pods that had the names of these, before their files were edited while no agent ran. That
        needs no API server, which may itself be such a pod."""
        names, uids = {key_of(pod) for pod in static_pods}, {uid_of(pod) for pod in static_pods}
        self.end_among(
            sandbox
            for sandbox in await self.sandboxes_when_possible()
            if ObjectKey(sandbox.namespace, sandbox.name) in names
            and sandbox.uid not in uids
            and sandbox.annotations.get(SOURCE, "api") != "api"
        )


def pod_of_sandbox(sandbox: SandboxRecord) -> Object:
    """The pod from the note on its sandbox, complete enough to end it."""
    try:
        pod: Any = json.loads(sandbox.annotations[labels.POD_MANIFEST])
        return {**pod, "metadata": dict(pod["metadata"]), "spec": {"containers": [], **pod["spec"]}}
    except KeyError, ValueError, TypeError:
        return _bare_pod(sandbox.namespace, sandbox.name, sandbox.uid)


def _bare_pod(namespace: str, name: str, uid: str) -> Object:
    metadata = {"name": name, "namespace": namespace, "uid": uid}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": []}}


def pods_with_directory(config: KubeletConfig) -> set[str]:
    """Return the uids of the pods that have a directory; none if another kubelet may keep its own pods there."""
    if other_kubelet_conflict(config.root_dir, config.root_links):
        return set()
    return {path.parent.name for path in config.pods_dir.glob("*/volumes")}
