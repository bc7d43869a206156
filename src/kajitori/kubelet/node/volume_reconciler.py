"""The node's work on PersistentVolumes when they change. Volumes are handled concurrently, with retries."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from typing import Protocol
from weakref import WeakValueDictionary

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.meta import Object, ObjectKey, annotations_of, name_of
from kajitori.api.objects.local_path import (
    FAILURE_ANNOTATION,
    awaits_cleanup,
    being_cloned,
    is_local_path,
    removes_data,
)
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.clock import Clock
from kajitori.kit.keyed_tasks import KeyedTasks
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.local_path_cleanup import LocalPathCleanup
from kajitori.kubelet.node.local_path_creation import LocalPathCreation
from kajitori.kubelet.node.volume_expansion import VolumeExpansion
from kajitori.kubelet.pods.worker import PodWorker

BY_CLAIM = "claim that a volume is bound to"
BY_SOURCE = "directory that a volume waits for"
RECORD_INTERVAL_S = 0.2
"""Changes within this time are recorded together."""
_LIST = "(the list of all)"
"""The key of the task that records the volumes. No volume can have this name."""
_FAILURES = (StatusError, Disconnected, OSError)


class VolumeHandler(Protocol):
    def concerns(self, volume: Object) -> bool: ...

    async def reconcile(self, volume: Object) -> float | None:
        """Returns the seconds until it wants to be called again. Raises StatusError, Disconnected or OSError."""


class VolumeReconciler:
    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        events: EventRecorder,
        config: KubeletConfig,
        workers: Mapping[str, PodWorker],
    ) -> None:
        """`workers` are those of all pods, by uid."""
        self._config = config
        self._clock = clock
        self._creation = LocalPathCreation(client, events, config, workers)
        self._handlers: tuple[VolumeHandler, ...] = (
            self._creation,
            LocalPathCleanup(
                client,
                config.node_name,
                self._is_being_copied,
                claims_dir=config.claims_dir,
                owns_volumes_in=config.owns_volumes_in,
                check_path=config.check_volume_path,
            ),
            VolumeExpansion(client, clock, events, config.node_name, workers),
        )
        self._volumes = cache.informer(PERSISTENT_VOLUME)
        self._volumes.add_index(BY_CLAIM, _claim_of)
        self._volumes.add_index(BY_SOURCE, being_cloned)
        self._tasks = KeyedTasks(clock, "volume", self._reconcile, _FAILURES)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def recover(self) -> None:
        """Undo what a killed agent has left. Call this before pods start."""
        await self._creation.recover()

    async def run(self) -> None:
        """Runs until cancelled."""
        unsubscribe = self._volumes.subscribe(self._changed)
        self._tasks.add(_LIST)
        try:
            await self._tasks.run()
        finally:
            unsubscribe()

    async def mounted(self, namespace: str, claim: str) -> None:
        """Do the work that waited for a user of the claim's volume, such as an offline expansion, before its containers
        start. A failure does not hold the pod back; it is retried in the background."""
        for name in [name_of(each) for each in self._volumes.by_index(BY_CLAIM, f"{namespace}/{claim}")]:
            try:
                is_done = await self._reconcile(name) is None
            except _FAILURES:
                is_done = False
            if not is_done:
                self._tasks.add(name)

    def _is_being_copied(self, directory: str) -> bool:
        return bool(self._volumes.by_index(BY_SOURCE, directory))

    def _is_leaving_data(self, name: str) -> bool:
        """Whether this node is about to release a deleted volume whose directory stays."""
        volume = self._volumes.get(ObjectKey("", name))
        return volume is not None and awaits_cleanup(volume, self._config.node_name) and not removes_data(volume)

    def _changed(self, kind: WatchEventType, volume: Object, old: Object | None) -> None:
        # All nodes of a machine write the same list. If only the volume's node did, a slower one could undo that.
        if is_local_path(volume):
            self._tasks.add(_LIST)
        if old is not None and _failure_of(volume) not in ("", _failure_of(old)):
            return  # this node's report of a failure must not end the backoff
        if kind is not WatchEventType.DELETED and any(handler.concerns(volume) for handler in self._handlers):
            self._tasks.add(name_of(volume))

    async def _record(self) -> None:
        if record := self._config.record_volumes:
            await self._volumes.synced()
            await asyncio.to_thread(record, list(self._volumes.list()))

    async def _reconcile(self, name: str) -> float | None:
        if name == _LIST:
            await self._record()
            await self._clock.sleep(RECORD_INTERVAL_S)
            return None
        if self._is_leaving_data(name):
            # Once the object is gone, only the record shows that the owner has deleted it, and not a restore.
            with suppress(OSError):  # a failing disk must not prevent the deletion
                await self._record()
        again_s = None
        async with self._locks.setdefault(name, asyncio.Lock()):
            for handler in self._handlers:
                if (volume := self._volumes.get(ObjectKey("", name))) is not None and handler.concerns(volume):
                    again_s = await handler.reconcile(volume) or again_s
        return again_s


def _failure_of(volume: Object) -> str:
    return annotations_of(volume).get(FAILURE_ANNOTATION, "")


def _claim_of(volume: Object) -> list[str]:
    reference = volume["spec"].get("claimRef")
    return [f"{reference.get('namespace')}/{reference.get('name')}"] if reference else []
