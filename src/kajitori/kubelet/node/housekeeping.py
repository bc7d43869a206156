"""The node's periodic checks at every heartbeat: resource pressure, image garbage collection and log rotation. Cheap
when all is well.

The duties are independent: one that fails is tried again at the next beat, and the others are done all the same.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress

from kajitori.api.meta import name_of, namespace_of
from kajitori.api.objects.pods import is_critical
from kajitori.kit.clock import Clock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.images.garbage_collection import ImageCollector, ImageLimits
from kajitori.kubelet.images.puller import normalise
from kajitori.kubelet.metrics import AgentMetrics
from kajitori.kubelet.node.disk_limits import disk_directories, excess, is_limited, sizes
from kajitori.kubelet.node.eviction import (
    DISK_SIGNALS,
    Headroom,
    Pressure,
    PressureWatch,
    Threshold,
    eviction_message,
    marks_of,
    victim,
)
from kajitori.kubelet.node.headroom import read_headroom
from kajitori.kubelet.node.log_rotation import is_too_large, rotate
from kajitori.kubelet.node.pod_usage import VOLUMES, usage_by_pod
from kajitori.kubelet.pods.container_spec import log_path
from kajitori.kubelet.pods.lifecycle import is_ending
from kajitori.kubelet.pods.state import PodEnd
from kajitori.kubelet.pods.termination import spec_grace_s
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure
from kajitori.kubelet.volumes.in_tree import EMPTY_DIRS

logger = logging.getLogger(__name__)

IMAGES_EVERY_S = 300.0

ReportNode = Callable[[str, str, str], None]
"""Type, reason and message of an event about the node."""


class Housekeeping:
    def __init__(
        self,
        config: KubeletConfig,
        runtime: Runtime,
        clock: Clock,
        workers: Callable[[], Iterable[PodWorker]],
        metrics: AgentMetrics | None = None,
        record_event: ReportNode = lambda type_, reason, message: None,
    ) -> None:
        self._config = config
        self._runtime = runtime
        self._clock = clock
        self._workers = workers
        self._metrics = metrics or AgentMetrics()
        self._record_event = record_event
        marks = marks_of(
            config.eviction_hard, config.eviction_soft, config.eviction_soft_grace_s, config.eviction_minimum_reclaim
        )
        self._watch = PressureWatch(marks, config.eviction_pressure_transition_s)
        limits = ImageLimits(
            config.image_gc_high_percent,
            config.image_gc_low_percent,
            config.image_gc_min_age_s,
            config.image_gc_max_age_s,
        )
        self._images = ImageCollector(runtime, clock, limits, self._images_in_use)
        self._images_at_s = clock.monotonic()

    @property
    def pressure(self) -> Pressure:
        return self._watch.pressure

    def headroom(self) -> Headroom:
        images = self._config.containerd.root
        return read_headroom(self._config.root_dir, images if images.exists() else self._config.root_dir)

    async def beat(self) -> bool:
        """Returns whether the node's pressure has changed."""
        before = self.pressure
        for duty in (self._rotate_logs, self._hold_to_limits, self._collect_images, self._relieve):
            await self._alone(duty)
        return self.pressure != before

    async def _alone(self, duty: Callable[[], Awaitable[None]]) -> None:
        try:
            await duty()
        except (RuntimeFailure, OSError) as error:
            logger.warning("housekeeping: %s", error)

    async def _rotate_logs(self) -> None:
        for worker in list(self._workers()):
            pod = worker.state.pod
            directory = self._config.log_directory(namespace_of(pod), name_of(pod), worker.state.uid)
            for record in list(worker.state.running()):
                path = directory / log_path(record.name, record.attempt)
                if is_too_large(path, self._config.log_bytes_max):
                    try:
                        await rotate(path, record.id, self._runtime, self._config.log_files_max, self._clock.now())
                    except (RuntimeFailure, OSError) as error:
                        logger.warning("the log of %s in %s: %s", record.name, worker.state.full_name, error)

    async def _hold_to_limits(self) -> None:
        """End the pods that have written more to the disk than they may."""
        limited = [worker for worker in self._evictable() if is_limited(worker.state.pod)]
        if not limited:
            return
        layers = {usage.container_id: usage.disk_used_bytes for usage in await self._runtime.usage()}
        for worker in limited:
            state, pod = worker.state, worker.state.pod
            logs = self._config.log_directory(namespace_of(pod), name_of(pod), state.uid)
            volumes = self._config.pod_dir(state.uid) / EMPTY_DIRS
            of_layers = {record.name: layers.get(record.id, 0) for record in state.running()}
            of_logs = await asyncio.to_thread(sizes, logs, tuple(of_layers))
            of_volumes = await asyncio.to_thread(sizes, volumes, tuple(disk_directories(pod)))
            if why := excess(pod, {name: of_layers[name] + of_logs[name] for name in of_layers}, of_volumes):
                worker.record_event("Warning", "Evicted", why)
                worker.stop(PodEnd("Evicted", why, 0.0, disrupted=False))
                self._metrics.evictions.add("ephemeralpodfs.limit")

    def _evictable(self) -> Iterator[PodWorker]:
        """The pods that any eviction may choose. Nothing would start a critical pod again, above all a static one."""
        for worker in self._workers():
            if not is_ending(worker.state) and not is_critical(worker.state.pod):
                yield worker

    # --- images

    def _images_in_use(self) -> set[str]:
        """The images of containers, which the runtime names by id or digest, and those of volumes."""
        found = set()
        for worker in self._workers():
            found |= {record.image_ref for runs in worker.state.containers.values() for record in runs}
            for volume in worker.state.spec.get("volumes") or ():
                if reference := (volume.get("image") or {}).get("reference"):
                    with suppress(ValueError):  # the API accepts any text, and no image has such a name
                        found.add(normalise(reference))
        return found

    async def _collect_images(self) -> None:
        if self._clock.monotonic() - self._images_at_s < IMAGES_EVERY_S:
            return
        self._images_at_s = self._clock.monotonic()
        for room in (room for signal, room in self.headroom().items() if signal == "imagefs.available"):
            await self._images.collect(room.capacity - room.available, room.capacity)

    # --- pressure

    async def _relieve(self) -> None:
        """Evict at most one pod per beat, so that the capacity it frees is seen before the next one."""
        headroom = self.headroom()
        acting = self._watch.observe(headroom, self._clock.monotonic())
        if not acting:
            return
        mark = acting[0]
        self._record_event("Warning", "EvictionThresholdMet", f"Attempting to reclaim {mark.resource}")
        if mark.signal in DISK_SIGNALS:
            await self._images.remove_unused()
            headroom = self.headroom()
            if self._watch.is_relieved(headroom):
                return
        await self._evict(mark, headroom)

    async def _evict(self, mark: Threshold, headroom: Headroom) -> None:
        running = {worker.state.uid: worker for worker in self._evictable()}
        states = [worker.state for worker in running.values()]
        used = await usage_by_pod(mark.signal, states, self._config, self._runtime)
        totals = {uid: sum(parts.values()) for uid, parts in used.items()}
        chosen = victim([state.pod for state in states], totals, mark.signal)
        if chosen is None:
            logger.warning("the node is low on %s, and no pod can be evicted", mark.resource)
            return
        uid = chosen["metadata"]["uid"]
        containers = {name: amount for name, amount in used.get(uid, {}).items() if name != VOLUMES}
        message = eviction_message(mark, headroom[mark.signal], chosen, containers)
        grace_s = 0.0 if mark.grace_s is None else min(self._config.eviction_max_pod_grace_s, spec_grace_s(chosen))
        running[uid].record_event("Warning", "Evicted", message)
        running[uid].stop(PodEnd("Evicted", message, grace_s))
        self._metrics.evictions.add(str(mark.signal))
