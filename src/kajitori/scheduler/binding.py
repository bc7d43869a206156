"""The binding cycle: wait for the Permit plugins, run the PreBind plugins, write the binding."""

from collections.abc import Callable, Sequence

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import uid_of
from kajitori.api.objects.pods import node_name
from kajitori.client.interface import Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.scheduler.extender import Extender, ExtenderFailed
from kajitori.scheduler.feasibility.filtering import availability
from kajitori.scheduler.framework import Bind, Handle, Permit, PreBind, Unschedulable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.placements import Attempt

WRITES_AT_ONCE = 192
"""Concurrent requests for one namespace; further ones wait for a free slot."""
BACKOFF = Backoff(initial_s=0.1, max_s=5.0)


class NotPermitted(Exception):
    """A plugin does not let the pod go to its node; the message is that of the pod's event."""


class NotPrepared(Exception):
    """A step before the binding failed; the message is that of the pod's event."""


class Binder:
    """Takes decided pods through the steps to their nodes."""

    def __init__(self, handle: Handle, extenders: Sequence[Extender] = ()) -> None:
        self._handle = handle
        self._extenders = extenders

    async def carry_out(self, attempt: Attempt, lap: Callable[[str], None] = lambda _: None) -> None:
        """Run the binding cycle for a pod that has been assigned a node: Permit, PreBind, and Bind.

        `lap` is called with the name of each extension point when it is done. Raises NotPermitted, NotPrepared, and
        whatever the Bind plugin raises.
        """
        pod, node, profile, handle = attempt.pod, attempt.node, attempt.profile, self._handle
        for permit in profile.of(Permit):
            if permit.concerns(pod, node, handle.cluster):
                try:
                    await permit.permit(pod, node, handle)
                except Unschedulable as why:
                    # The message is "0/1 nodes are available: 1 <why>", because only the chosen node was checked.
                    raise NotPermitted(availability(1, {str(why): 1})) from None
                except Exception as error:
                    raise NotPrepared(f'running Permit plugin "{permit.name}": {error}') from error
                lap("Permit")
        for preparing in profile.of(PreBind):
            if preparing.concerns(pod, node, handle.cluster):
                try:
                    await preparing.pre_bind(pod, node, handle)
                except Exception as error:
                    raise NotPrepared(f'running PreBind plugin "{preparing.name}": {error}') from error
        lap("PreBind")
        # `binder` is set before each try. It shows that the pod may be bound from now on, and names who failed.
        attempt.binder = "extender"
        if not await self._bound_by_extender(pod, node):
            for plugin in profile.of(Bind):
                attempt.binder = plugin.name
                if await plugin.bind(pod, node, handle):
                    break
        lap("Bind")

    async def _bound_by_extender(self, pod: PodView, node: str) -> bool:
        """Let the first extender that binds such pods do so, and return whether one did. Raises NotPrepared."""
        for extender in self._extenders:
            if extender.settings.bind_verb and extender.concerns(pod):
                try:
                    await extender.bind(pod, node)
                except ExtenderFailed as error:
                    if extender.settings.ignorable:
                        continue
                    raise NotPrepared(f"binding rejected: {error}") from error
                return True
        return False

    async def node_of(self, pod: PodView) -> str:
        """Ask the API server which node the pod has; "" if it has none or is gone. This retries until it responds.

        Use it after a failed binding, which may have been written although its response was lost.
        """
        failures = 0
        while True:
            try:
                current = await self._handle.client.get(core.POD, pod.name, pod.namespace)
            except NotFound:
                return ""
            except StatusError, Disconnected:
                failures += 1
                await self._handle.clock.sleep(BACKOFF.delay_s(failures))
            else:
                return node_name(current) if uid_of(current) == pod.uid else ""
