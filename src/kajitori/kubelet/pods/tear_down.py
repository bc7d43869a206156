"""Performs the last actions of a pod: frees what it holds on the node, and deletes it."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress

from kajitori.api.errors import Conflict, NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import name_of, namespace_of
from kajitori.client.interface import Disconnected
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.cgroups.driver import end_cgroup
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.devices.edits import DeviceProblem
from kajitori.kubelet.pods.action_results import ActionFailed, RecordEvent
from kajitori.kubelet.pods.actions import (
    TearDown,
)
from kajitori.kubelet.pods.context import NodeContext
from kajitori.kubelet.pods.holdings import Holding
from kajitori.kubelet.pods.last_logs import keep_all_logs
from kajitori.kubelet.pods.log_links import remove_pod_logs
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.pods.volume_actions import VolumeActions
from kajitori.kubelet.runtime.interface import RuntimeFailure, RuntimeNotFound

logger = logging.getLogger(__name__)

Drained = Callable[[], Awaitable[None]]
"""Returns when the API server has the pod's last status."""


class TearDownActions:
    """Releases an ended pod's resources, and deletes the pod. Every public method can raise ActionFailed."""

    def __init__(
        self, context: NodeContext, state: PodState, volumes: VolumeActions, record_event: RecordEvent
    ) -> None:
        self._context = context
        self._state = state
        self._volumes = volumes
        self._record_event = record_event

    async def free(self, action: TearDown) -> None:
        """Release each of the action's resources, even if another fails: a driver that is down must not keep the disk
        full.
        """
        steps = {
            Holding.DEVICES: self._release_devices,
            Holding.VOLUMES: self._volumes.release,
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

    async def _release_devices(self) -> None:
        try:
            await self._context.devices.release(self._state.uid)
        except DeviceProblem as problem:
            self._record_event("Warning", "FailedReleaseDevices", f"Failed to release devices: {problem}")
            raise ActionFailed from None

    async def _release_watches(self) -> None:
        self._context.images.forget(self._state.uid)
        self._context.objects.release(self._state.uid)

    async def _remove_cgroup(self) -> None:
        config = self._context.config
        await end_cgroup(pod_cgroup(config.cgroup, self._state.pod), config.cgroup_root)

    async def _remove_from_runtime(self) -> None:
        state, runtime = self._state, self._context.runtime
        # Only the runtime's records say how the containers ended.
        await keep_all_logs(self._context, state)
        for record in [record for records in state.containers.values() for record in records]:
            with suppress(RuntimeNotFound):
                await runtime.remove_container(record.id)
        for sandbox in state.sandboxes:
            with suppress(RuntimeNotFound):
                await runtime.remove_sandbox(sandbox.id)

    async def _remove_logs(self) -> None:
        config, pod = self._context.config, self._state.pod
        await keep_all_logs(self._context, self._state)
        logs = config.log_directory(namespace_of(pod), name_of(pod), self._state.uid)
        await asyncio.to_thread(remove_pod_logs, logs, config.system_logs)

    async def finish(self, status_written: Drained) -> None:
        """Remove the pod's cgroup and directory, and then delete the pod from the API. Raises ActionFailed."""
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
            except NotFound, Conflict:
                # The pod is gone already. A Conflict means that a new pod has its name.
                pass
            except (StatusError, Disconnected) as error:
                logger.warning(
                    "pod %s is gone from the node, but cannot be deleted from the API: %s", state.full_name, error
                )
                raise ActionFailed from None
        state.finished = True
