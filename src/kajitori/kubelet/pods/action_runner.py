"""Performs the actions decided for a pod: each is a few runtime calls, with the events that upstream writes."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from kajitori.api.errors import Conflict, NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.kinds.node import RUNTIME_CLASS
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.objects.resource_claims import (
    FAILED_PREPARE,
    failed_prepare_message,
)
from kajitori.api.values.quantity import value
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import within
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.cgroups.driver import end_cgroup, set_cgroup
from kajitori.kubelet.cgroups.limits import container_resources, pod_cgroup, pod_level_resources
from kajitori.kubelet.devices.edits import AllocationRejected, DeviceProblem
from kajitori.kubelet.images.puller import ImageProblem
from kajitori.kubelet.metrics import CONTAINER_TYPES
from kajitori.kubelet.plugins.paths import host_path, node_files
from kajitori.kubelet.pods.actions import (
    Action,
    CreateSandbox,
    Finish,
    MountVolume,
    PreStop,
    RefreshVolume,
    RemoveContainer,
    RemoveSandbox,
    ResizeContainer,
    StartContainer,
    StopContainer,
    StopSandbox,
    TearDown,
)
from kajitori.kubelet.pods.container_start import ContainerStarter, StartProblem
from kajitori.kubelet.pods.context import NodeContext
from kajitori.kubelet.pods.dns import pod_dns
from kajitori.kubelet.pods.holdings import Holding
from kajitori.kubelet.pods.hosts_file import LongHostname
from kajitori.kubelet.pods.log_links import make_pod_logs, remove_log, remove_pod_logs
from kajitori.kubelet.pods.resize_message import resize_message
from kajitori.kubelet.pods.resizing import applied, exceeded, outdated_amounts, resizable, shrinks_memory
from kajitori.kubelet.pods.sandbox_spec import sandbox_config
from kajitori.kubelet.pods.state import PodEnd, PodState, Waiting, container_named
from kajitori.kubelet.pods.stop_notes import StopNotes
from kajitori.kubelet.pods.stops import STOP_RULES, StopReason
from kajitori.kubelet.pods.termination import STOP_MIN_S, spec_grace_s
from kajitori.kubelet.pods.user_namespaces import NoUserNamespace, has_own_users, reject_without_support, user_range
from kajitori.kubelet.probes.hooks import HookFailed, HookTarget, run_hook
from kajitori.kubelet.runtime.interface import Resources, RuntimeFailure, RuntimeNotFound, UserRange
from kajitori.kubelet.volumes.image import ImageMountFailed
from kajitori.kubelet.volumes.local_directory import create_directory
from kajitori.kubelet.volumes.pod_volumes import MountedVolume, VolumesNode, volume_named
from kajitori.kubelet.volumes.problems import AttachLimitExceeded, VolumePending, VolumeProblem

logger = logging.getLogger(__name__)
SLOW_ALLOCATION_S = 30.0


class ActionFailed(Exception):
    """The failure has been reported already. `retry_s` says when to try again; None means after the usual back-off."""

    def __init__(self, retry_s: float | None = None) -> None:
        super().__init__()
        self.retry_s = retry_s


class RecordEvent(Protocol):
    def __call__(self, type_: str, reason: str, message: str, container: str = "") -> None: ...


Drained = Callable[[], Awaitable[None]]


class PodActions:
    def __init__(self, context: NodeContext, state: PodState, record_event: RecordEvent) -> None:
        self._context = context
        self._state = state
        self._record_event = record_event
        self._volumes = context.volumes(
            context.config.pod_dir(state.uid),
            context.objects,
            context.contents,
            context.clock,
            self._mount_image,
            VolumesNode(
                value(context.allocatable["memory"]),
                context.node,
                self._record_mount_duration,
                lambda volume: create_directory(context.client, volume, claims_dir=context.config.claims_dir),
                lambda path: host_path(context.config, path),
                context.volume_plugins,
                lambda: node_files(context.config),
            ),
        )
        self._notes = StopNotes(context.config.pod_dir(state.uid), state)
        self._notes.load()
        self.starter = ContainerStarter(context, state, self._volumes)
        self.allocating: asyncio.Task[None] | None = None
        """The task that waits for device plugins, which may be cancelled meanwhile."""

    @property
    def volumes(self) -> Mapping[str, MountedVolume]:
        return self._volumes.mounted

    async def perform(self, action: Action, status_written: Drained) -> None:  # noqa: C901
        """Run one action. Raises ActionFailed."""
        # The reason for a stop is saved before the signal: after the exit, the next agent could not find it out.
        self._notes.save()
        try:
            match action:
                case MountVolume():
                    await self._mount(action.name)
                case RefreshVolume():
                    await self._refresh(action.name)
                case CreateSandbox():
                    await self._create_sandbox(action)
                case StopSandbox():
                    await self._context.runtime.stop_sandbox(action.sandbox_id)
                case RemoveSandbox():
                    await self._context.runtime.remove_sandbox(action.sandbox_id)
                case StartContainer():
                    await self._start(action)
                case PreStop():
                    await self._pre_stop(action)
                case StopContainer():
                    await self._context.runtime.stop_container(action.container_id, action.grace_s)
                case ResizeContainer():
                    await self._resize(action)
                case RemoveContainer():
                    await self._remove_container(action.container_id)
                case TearDown():
                    await self._tear_down(action)
                case Finish():
                    await self._finish(status_written)
        except RuntimeNotFound:
            return
        except RuntimeFailure as error:
            logger.warning("pod %s: %s: %s", self._state.full_name, type(action).__name__, error)
            raise ActionFailed from None

    # --- beginning

    async def _mount(self, name: str) -> None:
        state = self._state
        state.stale_volumes.discard(name)
        if state.sandbox is not None and await self._volumes.adopt(state.pod, name, self.starter.downward):
            # Its object may be gone by now, which must not keep a container from restarting with the old content.
            state.stale_volumes.add(name)
        else:
            await self._set_up_volume(name)
            self._note_rotation(name)
        for volume, claim in claims_of(state.pod):
            if volume["name"] == name:
                await self._context.mounted(namespace_of(state.pod), claim)
        state.mounted_volumes.add(name)

    async def _refresh(self, name: str) -> None:
        state = self._state
        # Discarded first, so that a change during the refresh leads to another one.
        state.stale_volumes.discard(name)
        try:
            await self._volumes.refresh(state.pod, name, self.starter.downward)
        except VolumeProblem as problem:
            state.stale_volumes.add(name)
            # A namespace's Secrets and ConfigMaps may go before its pods do.
            if not state.is_leaving:
                self._report(problem)
            raise ActionFailed from None
        self._note_rotation(name)

    def _note_rotation(self, name: str) -> None:
        due_s = self._context.contents.next_rotation_s(self._state.uid, volume_named(self._state.pod, name))
        if due_s is not None:
            self._state.rotations_s[name] = due_s

    async def _set_up_volume(self, name: str) -> None:
        try:
            await self._volumes.set_up(self._state.pod, name, self.starter.downward)
        except AttachLimitExceeded as problem:
            reason = "VolumeAttachmentLimitExceeded"
            self._record_event("Warning", reason, problem.args[0])
            self._state.end = self._state.end or PodEnd(reason, f"Pod was rejected: {problem.args[0]}")
            raise ActionFailed from None
        except VolumeProblem as problem:
            self._report(problem)
            raise ActionFailed from None

    def _report(self, problem: VolumeProblem) -> None:
        if not isinstance(problem, VolumePending):
            self._record_event("Warning", problem.reason, str(problem))

    def _record_mount_duration(self, plugin: str, status: str, took_s: float) -> None:
        self._context.metrics.mounts.add(took_s, plugin, "volume_mount", status, "false")

    async def _mount_image(self, source: Object, target: Path) -> None:
        def record_event(type_: str, reason: str, message: str) -> None:
            self._record_event(type_, reason, message)

        try:
            name, _ = await self._context.images.ensure(
                self._state.pod, source["reference"], source.get("pullPolicy") or "", record_event
            )
        except ImageProblem as problem:
            raise ImageMountFailed(f"{problem.reason}: {problem}") from None
        await self._context.image_mounter.mount(name, target)

    async def _create_sandbox(self, action: CreateSandbox) -> None:
        context = self._context
        for old in self._state.sandboxes[:1]:
            await context.runtime.stop_sandbox(old.id)
        await self._prepare_devices()
        make_pod_logs(context.config, self._state.pod, idle=True)
        handler, pod, host_dns = await self._runtime_handler(), self._state.pod, context.host_dns()
        try:
            users = await self._user_range(handler)
            config = sandbox_config(pod, action.attempt, context.config, host_dns, handler, users)
        except (NoUserNamespace, LongHostname, OSError) as error:
            self._record_event("Warning", "FailedCreatePodSandBox", f"Failed to create pod sandbox: {error}")
            raise ActionFailed from None
        for omission in pod_dns(pod, host_dns, context.config.cluster_dns, context.config.cluster_domain)[1]:
            self._record_event("Warning", "DNSConfigForming", omission)
        await self._limit_pod(self._pod_resources())
        began_s = context.clock.monotonic()
        try:
            await context.ensure_sandbox_image()
            await context.runtime.run_sandbox(config)
            context.metrics.started_pods.add()
            context.metrics.sandboxes.add(context.clock.monotonic() - began_s, handler)
        except RuntimeFailure as error:
            context.metrics.started_pod_errors.add()
            context.metrics.sandbox_errors.add(handler)
            self._record_event("Warning", "FailedCreatePodSandBox", f"Failed to create pod sandbox: {error}")
            raise ActionFailed from None

    async def _allocate_devices(self) -> None:
        message = f"still waiting for a device plugin after {SLOW_ALLOCATION_S:g} s: check the plugin's log"
        notice = self._context.clock.call_later(
            SLOW_ALLOCATION_S, lambda: self._record_event("Warning", "FailedAllocateDevices", message)
        )
        self.allocating = asyncio.current_task()
        try:
            await self._context.devices.allocate(self._state.pod)
        finally:
            self.allocating = None
            notice.cancel()

    async def _prepare_devices(self) -> None:
        devices, state = self._context.devices, self._state
        try:
            await self._allocate_devices()
        except AllocationRejected as problem:
            self._record_event("Warning", "UnexpectedAdmissionError", str(problem))
            state.end = PodEnd("UnexpectedAdmissionError", f"Pod was rejected: {problem}")
            raise ActionFailed from None
        except DeviceProblem as problem:
            self._record_event("Warning", "FailedAllocateDevices", str(problem))
            raise ActionFailed from None
        try:
            await devices.claims.prepare(state.pod)
        except DeviceProblem as problem:
            self._record_event("Warning", FAILED_PREPARE, failed_prepare_message(problem))
            raise ActionFailed from None

    async def _release_devices(self) -> None:
        try:
            await self._context.devices.release(self._state.uid)
        except DeviceProblem as problem:
            self._record_event("Warning", "FailedReleaseDevices", f"Failed to release devices: {problem}")
            raise ActionFailed from None

    async def _user_range(self, handler: str) -> UserRange | None:
        """The pod's own user ids, if it asks for some. Raises NoUserNamespace: it must not run with the node's."""
        if not has_own_users(self._state.pod):
            return None
        reject_without_support(handler, (await self._context.runtime.health()).handlers.get(handler))
        return user_range(self._context.config.pods_dir, self._state.uid)

    async def _runtime_handler(self) -> str:
        """The handler that the pod's RuntimeClass names."""
        name = self._state.spec.get("runtimeClassName")
        if not name:
            return ""
        if self._state.sandboxes:
            # A lost sandbox is replaced even while the API server is away.
            return self._state.sandboxes[0].runtime_handler
        try:
            return str((await self._context.client.get(RUNTIME_CLASS, name)).get("handler") or "")
        except NotFound as error:
            message = str(error)
        except (StatusError, Disconnected) as error:
            message = f"failed to lookup RuntimeClass {name}: {error}"
        self._record_event("Warning", "FailedCreatePodSandBox", f"Failed to create pod sandbox: {message}")
        raise ActionFailed

    async def _start(self, action: StartContainer) -> None:
        def record_event(type_: str, reason: str, message: str) -> None:
            self._record_event(type_, reason, message, action.name)

        context = self._context
        make_pod_logs(context.config, self._state.pod)
        await self._widen_pod()
        await self._wait_for_guard(action.name)
        try:
            container_id = await self.starter.start(action, record_event)
            context.metrics.started_containers.add(CONTAINER_TYPES[action.kind])
        except StartProblem as problem:
            context.metrics.container_errors.add(problem.reason, CONTAINER_TYPES[action.kind])
            self._state.waiting[action.name] = Waiting(problem.reason, str(problem))
            raise ActionFailed(problem.retry_s) from None
        self._state.waiting.pop(action.name, None)
        await self._post_start(action, container_id)

    async def _wait_for_guard(self, container: str) -> None:
        """Wait until the pod's NetworkPolicies are in force, so that no packet leaves before. Raises ActionFailed.

        Only the first container of a sandbox waits: a restart must not depend on the API server.
        """
        guard, ips = self._context.guard, self.starter.pod_ips
        if guard is None or not ips or self._state.has_used_sandbox:
            return
        problem = await guard(self._state.pod, ips)
        if not problem:
            return
        self._record_event("Warning", "NetworkNotReady", f"network is not ready: {problem}")
        self._state.waiting[container] = Waiting("ContainerCreating", problem)
        raise ActionFailed

    async def _widen_pod(self) -> None:
        """Update the pod's cgroup, because the pod may have been resized since its sandbox was made, and a container
        gets no more than its pod. While other containers run with their old limits, the pod has none of its own: the
        new ones may be too narrow."""
        state, resources = self._state, self._pod_resources()
        if outdated_amounts(state):
            resources = replace(resources, cpu_quota=0, memory_limit_bytes=0)
        await self._limit_pod(resources)

    async def _limit_pod(self, resources: Resources) -> None:
        """Make or change the pod's own cgroup."""
        config = self._context.config
        if not config.containerd.has_cgroups:
            return
        try:
            await set_cgroup(pod_cgroup(config.cgroup, self._state.pod), resources, config.cgroup_root)
        except OSError as error:
            self._record_event("Warning", "FailedCreatePodContainer", f"unable to ensure pod container exists: {error}")
            raise ActionFailed from None

    async def _post_start(self, action: StartContainer, container_id: str) -> None:
        container = container_named(self._state.spec, action.name) or {}
        handler = (container.get("lifecycle") or {}).get("postStart")
        if not handler:
            return
        try:
            await self._run_hook(handler, container, container_id, action.name)
        except HookFailed as error:
            # The hook's output may be secret: it is shown in the pod's own status, not in the event.
            self._record_event("Warning", "FailedPostStartHook", "PostStartHook failed", action.name)
            self._state.waiting[action.name] = Waiting("PostStartHookError", str(error))
            await self._end_at_once(container_id, action.name)

    async def _end_at_once(self, container_id: str, name: str) -> None:
        """End the container while it is still starting, so that it never counts as one that runs well."""
        self._state.stops[container_id] = StopReason.POST_START
        self._notes.save()
        self._record_event("Normal", "Killing", STOP_RULES[StopReason.POST_START].message, name)
        clock = self._context.clock
        deadline_s = clock.monotonic() + spec_grace_s(self._state.pod)
        await self._pre_stop(PreStop(container_id, name, deadline_s - clock.monotonic()))
        await self._context.runtime.stop_container(container_id, max(deadline_s - clock.monotonic(), STOP_MIN_S))

    async def _run_hook(self, handler: Object, container: Object, container_id: str, name: str) -> None:
        ip = self.starter.pod_ips[0] if self.starter.pod_ips else "127.0.0.1"
        about = HookTarget(container_id, container, self._state.full_name, ip, self._context.dial)

        def warn(reason: str, message: str) -> None:
            self._record_event("Warning", reason, message, name)

        await run_hook(handler, about, self._context.runtime, self._context.clock, warn)

    def _pod_resources(self) -> Resources:
        config = self._context.config
        found = pod_level_resources(self._state.pod, config.pod_pids_limit)
        has_quota = config.limits_cpu and not self._context.devices.has_exclusive_cpus(self._state.pod)
        return found if has_quota else replace(found, cpu_quota=0)

    async def _resize(self, action: ResizeContainer) -> None:
        """Resize one container. Meanwhile the pod has no limits of its own: the new ones may be too narrow for a
        container that still has its old ones, and the kernel would kill it."""
        context, state = self._context, self._state
        container = container_named(state.spec, action.name)
        if container is None:
            return
        if why := await self._too_full(action, container):
            if why != state.resize_error:
                message = resize_message("error", state.pod, state.resize_generation, why)
                self._record_event("Warning", "ResizeError", message)
            state.resize_error = why
            raise ActionFailed
        state.resize_error = ""
        wanted = resizable(state.pod, container)
        await self._limit_pod(replace(self._pod_resources(), cpu_quota=0, memory_limit_bytes=0))
        resources = context.devices.pinned(
            state.pod, action.name, container_resources(state.pod, container, context.cgroups)
        )
        await context.runtime.update_resources(action.container_id, resources)
        await self._limit_pod(self._pod_resources())
        state.resized[action.container_id] = wanted

    async def _too_full(self, action: ResizeContainer, container: Object) -> str:
        """The reason why the container or its pod cannot have less memory now; "" when they can."""
        running = list(self._state.running())
        record = next((record for record in running if record.id == action.container_id), None)
        have = applied(record, self._state.resized) if record else None
        want = resizable(self._state.pod, container)
        is_narrower = shrinks_memory(have, want)
        if not is_narrower and not shrinks_memory(have, want, "pod limits"):
            return ""
        used = {usage.container_id: usage.memory_usage_bytes for usage in await self._context.runtime.usage()}
        limits = {"pod": (self._pod_resources().memory_limit_bytes, sum(used.get(each.id, 0) for each in running))}
        if is_narrower:
            own = container_resources(self._state.pod, container, self._context.cgroups).memory_limit_bytes
            limits[f'container "{action.name}"'] = own, used.get(action.container_id, 0)
        return exceeded(limits)

    # --- ending

    async def _pre_stop(self, action: PreStop) -> None:
        container = container_named(self._state.spec, action.name) or {}
        handler = (container.get("lifecycle") or {}).get("preStop")
        if not handler or action.container_id in self._state.pre_stopped:
            return
        hook = self._run_hook(handler, container, action.container_id, action.name)
        try:
            await within(self._context.clock, action.limit_s, hook)
        except TimeoutError:
            logger.info("preStop hook of %s used the entire grace period", action.name)
        except HookFailed as error:
            logger.info("pod %s: %s", self._state.full_name, error)
            self._record_event("Warning", "FailedPreStopHook", "PreStopHook failed", action.name)
        self._state.pre_stopped[action.container_id] = True

    async def _remove_container(self, container_id: str) -> None:
        state = self._state
        await self._context.runtime.remove_container(container_id)
        for record in (record for records in state.containers.values() for record in records):
            if record.id == container_id and not state.restarting_all:
                remove_log(self._context.config, state.pod, record)

    async def _tear_down(self, action: TearDown) -> None:
        """Free each holding, even if another fails: a driver that is down must not keep the disk full."""
        steps = {
            Holding.DEVICES: self._release_devices,
            Holding.VOLUMES: self._release_volumes,
            Holding.WATCHES: self._release_watches,
            Holding.CGROUP: self._remove_cgroup,
            Holding.CONTAINERS: self._remove_from_runtime,
            Holding.LOGS: self._remove_logs,
        }
        has_failed = False
        for holding in action.holdings:
            try:
                await steps[holding]()
                self._state.freed.add(holding)
            except ActionFailed:
                has_failed = True
            except (RuntimeFailure, OSError) as error:
                logger.warning("pod %s: cannot free its %s: %s", self._state.full_name, holding.name.lower(), error)
                has_failed = True
        if has_failed:
            raise ActionFailed

    async def _release_volumes(self) -> None:
        self._state.mounted_volumes.clear()
        self._state.rotations_s.clear()
        try:
            await self._volumes.tear_down(self._state.pod)
        except VolumeProblem as problem:
            self._report(problem)
            raise ActionFailed from None

    async def _release_watches(self) -> None:
        self._context.images.forget(self._state.uid)
        self._context.objects.release(self._state.uid)

    async def _remove_cgroup(self) -> None:
        config = self._context.config
        await end_cgroup(pod_cgroup(config.cgroup, self._state.pod), config.cgroup_root)

    async def _remove_from_runtime(self) -> None:
        state, runtime = self._state, self._context.runtime
        for record in [record for records in state.containers.values() for record in records]:
            with suppress(RuntimeNotFound):
                await runtime.remove_container(record.id)
        for sandbox in state.sandboxes:
            with suppress(RuntimeNotFound):
                await runtime.remove_sandbox(sandbox.id)

    async def _remove_logs(self) -> None:
        config, pod = self._context.config, self._state.pod
        logs = config.log_directory(namespace_of(pod), name_of(pod), self._state.uid)
        await asyncio.to_thread(remove_pod_logs, logs, config.system_logs)

    async def _finish(self, status_written: Drained) -> None:
        state, context, pod = self._state, self._context, self._state.pod
        # Once more, because a container that was still being removed may have kept the cgroup in use.
        await self._remove_cgroup()
        try:
            await asyncio.to_thread(remove_tree, context.config.pod_dir(state.uid))
        except OSError as error:
            logger.warning("pod %s: %s", state.full_name, error)
            raise ActionFailed from None
        if not state.removed:
            # Controllers count the pod by its last status, which cannot be written after the deletion.
            await status_written()
            try:
                await context.client.delete(POD, name_of(pod), namespace_of(pod), grace_period_s=0, uid=state.uid)
            except (NotFound, Conflict):
                pass
            except (StatusError, Disconnected) as error:
                logger.warning(
                    "pod %s is gone from the node, but cannot be deleted from the API: %s", state.full_name, error
                )
                raise ActionFailed from None
        state.finished = True
