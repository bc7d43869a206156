"""Stops the containers of a machine's nodes gracefully after their kubelets have ended, through containerd alone.

As in upstream's graceful node shutdown, each container runs its preStop hook and gets its stop signal, sidecars and
critical pods last, and SIGKILL after its pod's grace period. No Pod object changes, because the same pods return.
"""

import asyncio
import logging
import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import containers_of
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.leftovers import task_ids
from kajitori.kubelet.node.orphans import pod_of_sandbox
from kajitori.kubelet.node.purge import terminate_containers
from kajitori.kubelet.pods.stop_notes import note_power_off, read_interrupted, write_interrupted
from kajitori.kubelet.pods.termination import GRACE_DEFAULT_S, STOP_MIN_S, containers_to_stop_before, spec_grace_s
from kajitori.kubelet.probes.hooks import HookFailed, HookTarget, run_hook
from kajitori.kubelet.probes.http import Dial, open_socket
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, Runtime, RuntimeFailure, RuntimeNotFound

logger = logging.getLogger(__name__)

RESPONSE_S = 10.0
"""The time that containerd may take for a call, in addition to a container's grace period."""
CRITICAL_PRIORITY = 1_000_000_000
"""Pods from this priority on stop last: the system's classes, and the highest other one, which Longhorn uses."""
_SIGKILL_EXIT_CODE = 137


@dataclass(frozen=True, slots=True)
class StoppingNode:
    """A node whose kubelet has ended."""

    config: KubeletConfig
    runtime: Runtime
    dial: Dial = open_socket
    """Opens a connection from the node's network, for HTTP hooks."""


@dataclass(slots=True)
class ShutdownProgress:
    """Pods by `NAMESPACE/NAME`."""

    stopping: dict[str, float] = field(default_factory=dict)
    """The end of each stopping pod's grace period, on the monotonic clock."""
    killed: dict[str, float] = field(default_factory=dict)
    """The grace period of each pod that has outlasted it."""
    failed_hooks: list[str] = field(default_factory=list)
    """The error of each preStop hook that has failed."""
    on_critical: Callable[[], None] = lambda: None
    """Called when the turn of the critical pods begins, if there are any."""


async def shut_down_containers(
    nodes: Sequence[StoppingNode], clock: Clock, limit_s: float, progress: ShutdownProgress
) -> None:
    """Stop the ordinary pods of all nodes in parallel, and then the critical ones.

    `limit_s` shortens longer grace periods, and may be infinite. Each of the two steps has the whole of it, so that
    neither shortens the grace periods of the other.
    If a containerd fails, its containers get SIGTERM without it, and the caller must kill those that ignore it.
    """
    ordinary_deadline_s = clock.monotonic() + limit_s
    stops = [_NodeStop(node, clock, progress) for node in nodes]
    await asyncio.gather(*(stop.begin() for stop in stops))
    # A storage pod may serve the pods of another node, so all nodes take each step together.
    await asyncio.gather(*(stop.stop_pods(stop.ordinary, ordinary_deadline_s) for stop in stops))
    if any(stop.critical for stop in stops):
        progress.on_critical()
        critical_deadline_s = clock.monotonic() + limit_s
        await asyncio.gather(*(stop.stop_pods(stop.critical, critical_deadline_s) for stop in stops))
    for stop in stops:
        stop.forget_removed()


class _NodeStop:
    """The stop of one node's pods. It records for the next agent which containers it has interrupted."""

    def __init__(self, node: StoppingNode, clock: Clock, progress: ShutdownProgress) -> None:
        self._node = node
        self._config = node.config
        self._runtime = node.runtime
        self._clock = clock
        self._progress = progress
        self.ordinary: list[Object] = []
        self.critical: list[Object] = []
        self._interrupted_earlier = read_interrupted(node.config)
        self._listed: set[str] = set()
        """Ids of the sandboxes and containers that containerd has listed."""
        self._has_runtime_failed = False
        self._has_signaled_directly = False

    async def begin(self) -> None:
        """Record everything that runs as interrupted, and list the pods."""
        note_power_off(self._config, task_ids(self._config.containerd))
        try:
            sandboxes = await within(self._clock, RESPONSE_S, self._runtime.sandboxes())
        except (RuntimeFailure, TimeoutError) as error:
            logger.debug("cannot list the pods: %s", error)
            self._has_runtime_failed = True
            return
        self._listed.update(sandbox.id for sandbox in sandboxes)
        newest = {sandbox.uid: sandbox for sandbox in sorted(sandboxes, key=lambda box: box.attempt)}
        for sandbox in newest.values():
            pod = pod_of_sandbox(sandbox)
            if sandbox.ready and (pod["spec"].get("priority") or 0) >= CRITICAL_PRIORITY:
                self.critical.append(pod)
            else:
                self.ordinary.append(pod)

    async def stop_pods(self, pods: Sequence[Object], deadline_s: float) -> None:
        """Stop these pods in parallel. If containerd fails, signal all containers of the node instead, once."""
        if self._has_signaled_directly:
            return
        began_s = self._clock.monotonic()
        limit_s = round(deadline_s - began_s, 0)
        await asyncio.gather(*(self._stop_pod(pod, limit_s) for pod in pods))
        if self._has_runtime_failed:
            self._has_signaled_directly = True
            if math.isinf(deadline_s):
                # Without containerd, a process's pod is unknown, so all get the longest grace period.
                deadline_s = began_s + max(map(spec_grace_s, (*self.ordinary, *self.critical)), default=GRACE_DEFAULT_S)
            left_s = max(deadline_s - self._clock.monotonic(), STOP_MIN_S)
            await terminate_containers(self._config.containerd, self._config.cgroup, self._clock, left_s)

    async def _stop_pod(self, pod: Object, limit_s: float) -> None:
        try:
            containers = await self._list_containers(pod)
            running = [each for each in containers if each.state is ContainerState.RUNNING]
            signaled_s = self._clock.now()
            if running:
                await _PodStop(pod, self._node, self._clock, limit_s, self._progress).run(running)
                # containerd lists an exit with a delay, so only now does it show which ones came before the signal.
                containers = await self._list_containers(pod)
        except (RuntimeFailure, TimeoutError) as error:
            logger.debug("cannot stop pod %s/%s: %s", namespace_of(pod), name_of(pod), error)
            self._has_runtime_failed = True
            return
        exited = (each for each in containers if each.state is ContainerState.EXITED)
        finished = {each.id for each in exited if each.finished_s < signaled_s} - self._interrupted_earlier
        if finished:  # they keep their results
            write_interrupted(self._config, read_interrupted(self._config) - finished)

    async def _list_containers(self, pod: Object) -> Sequence[ContainerRecord]:
        containers = await within(self._clock, RESPONSE_S, self._runtime.containers(uid_of(pod)))
        self._listed.update(each.id for each in containers)
        return containers

    def forget_removed(self) -> None:
        """Drop the entries of earlier stops that containerd no longer has, so that the record does not grow."""
        if not self._has_runtime_failed:
            removed = self._interrupted_earlier - self._listed
            write_interrupted(self._config, read_interrupted(self._config) - removed)


class _PodStop:
    """The stop of one pod, whose containers share its grace period."""

    def __init__(
        self, pod: Object, node: StoppingNode, clock: Clock, limit_s: float, progress: ShutdownProgress
    ) -> None:
        self._pod = pod
        self._node = node
        self._runtime = node.runtime
        self._clock = clock
        self._progress = progress
        self._name = f"{namespace_of(pod)}/{name_of(pod)}"
        self._grace_s = max(min(spec_grace_s(pod), limit_s), STOP_MIN_S)
        self._deadline_s = clock.monotonic() + self._grace_s
        self._stops: dict[str, asyncio.Task[None]] = {}
        """By the container's name."""

    async def run(self, running: Sequence[ContainerRecord]) -> None:
        """Stop these containers. Raises RuntimeFailure and TimeoutError."""
        self._progress.stopping[self._name] = self._deadline_s
        self._stops = {each.name: asyncio.create_task(self._stop(each)) for each in running}
        try:
            await within(self._clock, self._grace_s + STOP_MIN_S + RESPONSE_S, asyncio.gather(*self._stops.values()))
        finally:
            self._progress.stopping.pop(self._name, None)
            for stop in self._stops.values():
                stop.cancel()

    async def _stop(self, container: ContainerRecord) -> None:
        await self._run_pre_stop(container)
        names = containers_to_stop_before(self._pod["spec"], container.name)
        if earlier := [self._stops[name] for name in names if name in self._stops]:
            with suppress(TimeoutError):
                await within(self._clock, max(self._left_s(), 0.0), asyncio.wait(earlier))
        grace_s = round(max(self._left_s(), STOP_MIN_S))  # CRI takes whole seconds
        kill_at_s = self._clock.monotonic() + grace_s
        with suppress(RuntimeNotFound):
            await self._runtime.stop_container(container.id, grace_s)
        # A busy containerd also responds late for a container that has exited by itself.
        if self._clock.monotonic() >= kill_at_s and await self._has_ended_by_sigkill(container):
            self._progress.killed[self._name] = self._grace_s

    async def _run_pre_stop(self, container: ContainerRecord) -> None:
        """Run the container's preStop hook, if it has one, within the grace period. A failure does not end the stop."""
        spec = next((each for each in containers_of(self._pod["spec"]) if each["name"] == container.name), {})
        if not (handler := (spec.get("lifecycle") or {}).get("preStop")):
            return
        pod_ip = await self._find_pod_ip() if "httpGet" in handler else ""
        target = HookTarget(container.id, spec, self._name, pod_ip, self._node.dial)
        hook = run_hook(handler, target, self._runtime, self._clock, lambda _, message: logger.debug("%s", message))
        try:
            await within(self._clock, max(self._left_s(), 0.0), hook)
        except TimeoutError:
            self._progress.failed_hooks.append(
                f'the hook of Container "{container.name}" in Pod "{self._name}" outlasted the grace period of '
                f"{self._grace_s:g} s"
            )
        except HookFailed as error:
            self._progress.failed_hooks.append(str(error))

    async def _find_pod_ip(self) -> str:
        if self._pod["spec"].get("hostNetwork"):
            return self._node.config.node_ips[0]
        sandboxes = await self._runtime.sandboxes(uid_of(self._pod))
        return next((ip for sandbox in sandboxes for ip in sandbox.ips), "")

    async def _has_ended_by_sigkill(self, container: ContainerRecord) -> bool:
        records = await self._runtime.containers(uid_of(self._pod))
        return any(each.id == container.id and each.exit_code == _SIGKILL_EXIT_CODE for each in records)

    def _left_s(self) -> float:
        return self._deadline_s - self._clock.monotonic()
