"""Stops a node's containers gracefully after its agent has ended, through containerd alone.

Each container gets its stop signal, sidecars last, and SIGKILL after its pod's grace period. No hook runs and no Pod
object changes, so the same pods start again with the node.
"""

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass, field

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.leftovers import task_ids
from kajitori.kubelet.node.orphans import pod_of_sandbox
from kajitori.kubelet.node.purge import terminate_containers
from kajitori.kubelet.pods.stop_notes import note_power_off
from kajitori.kubelet.pods.termination import STOP_MIN_S, containers_to_stop_before, spec_grace_s
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, Runtime, RuntimeFailure, RuntimeNotFound

logger = logging.getLogger(__name__)

RESPONSE_S = 10.0
"""The time that containerd may take for a call, in addition to a container's grace period."""


@dataclass(slots=True)
class ShutdownProgress:
    """Pods by `NAMESPACE/NAME`. Several nodes may share one of these."""

    stopping: set[str] = field(default_factory=set)
    killed: dict[str, float] = field(default_factory=dict)
    """The grace period of each pod that has outlasted it."""


async def shut_down_containers(
    config: KubeletConfig, runtime: Runtime, clock: Clock, limit_s: float, progress: ShutdownProgress
) -> None:
    """Stop all pods in parallel. `limit_s` shortens longer grace periods. If containerd fails, the remaining containers
    get SIGTERM without it, and the caller must kill those that ignore it."""
    note_power_off(config, task_ids(config.containerd))
    deadline_s = clock.monotonic() + limit_s
    try:
        sandboxes = await within(clock, RESPONSE_S, runtime.sandboxes())
    except (RuntimeFailure, TimeoutError) as error:
        logger.debug("cannot list the pods: %s", error)
        has_stopped = False
    else:
        pods = {sandbox.uid: pod_of_sandbox(sandbox) for sandbox in sandboxes}
        stops = (_PodStop(pod, runtime, clock, limit_s, progress).run() for pod in pods.values())
        has_stopped = all(await asyncio.gather(*stops))
    if not has_stopped:
        left_s = max(deadline_s - clock.monotonic(), STOP_MIN_S)
        await terminate_containers(config.containerd, config.cgroup, clock, left_s)


class _PodStop:
    """The stop of one pod, whose containers share its grace period."""

    def __init__(self, pod: Object, runtime: Runtime, clock: Clock, limit_s: float, progress: ShutdownProgress) -> None:
        self._pod, self._runtime, self._clock, self._progress = pod, runtime, clock, progress
        self._name = f"{namespace_of(pod)}/{name_of(pod)}"
        self._grace_s = max(min(spec_grace_s(pod), limit_s), STOP_MIN_S)
        self._deadline_s = clock.monotonic() + self._grace_s
        self._stops: dict[str, asyncio.Task[None]] = {}
        """By the container's name."""

    async def run(self) -> bool:
        """Returns whether containerd has stopped all containers."""
        try:
            containers = await within(self._clock, RESPONSE_S, self._runtime.containers(uid_of(self._pod)))
            running = [each for each in containers if each.state is ContainerState.RUNNING]
            self._progress.stopping.add(self._name)
            self._stops = {each.name: asyncio.create_task(self._stop(each)) for each in running}
            await within(self._clock, self._grace_s + STOP_MIN_S + RESPONSE_S, asyncio.gather(*self._stops.values()))
        except (RuntimeFailure, TimeoutError) as error:
            logger.debug("cannot stop pod %s: %s", self._name, error)
            return False
        finally:
            self._progress.stopping.discard(self._name)
            for stop in self._stops.values():
                stop.cancel()
        return True

    async def _stop(self, container: ContainerRecord) -> None:
        names = containers_to_stop_before(self._pod["spec"], container.name)
        if earlier := [self._stops[name] for name in names if name in self._stops]:
            with suppress(TimeoutError):
                await within(self._clock, max(self._left_s(), 0.0), asyncio.wait(earlier))
        grace_s = round(max(self._left_s(), STOP_MIN_S))  # CRI takes whole seconds
        kill_at_s = self._clock.monotonic() + grace_s
        with suppress(RuntimeNotFound):
            await self._runtime.stop_container(container.id, grace_s)
        if self._clock.monotonic() >= kill_at_s:
            self._progress.killed[self._name] = self._grace_s

    def _left_s(self) -> float:
        return self._deadline_s - self._clock.monotonic()
