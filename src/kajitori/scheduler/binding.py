"""Carries a decision out step by step: ask for permission, prepare the node, write the binding."""

import asyncio
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from kajitori.api import core
from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import uid_of
from kajitori.api.pods import node_name
from kajitori.client.interface import Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.scheduler.decide import Decision, Profile
from kajitori.scheduler.extender import Extender, ExtenderFailed
from kajitori.scheduler.filtering import availability
from kajitori.scheduler.framework import (
    Bind,
    Change,
    Cluster,
    Handle,
    Permit,
    Plugin,
    PostBind,
    PreBind,
    Reserve,
    Unschedulable,
)
from kajitori.scheduler.pod_view import PodView

logger = logging.getLogger("kajitori.scheduler")

WRITES_AT_ONCE = 64
"""Requests under way to the server; further ones wait for a free slot."""
BACKOFF = Backoff(initial_s=0.1, max_s=5.0)


class NotPermitted(Exception):
    """A plugin does not let the pod go to its node; the message is that of the pod's event."""


class NotPrepared(Exception):
    """A step before the binding failed; the message is that of the pod's event."""


@dataclass(slots=True, eq=False)
class Binding:
    """A pod on its way to a node. Until it arrives it keeps its place there, and what plugins reserved for it."""

    pod: PodView
    node: str
    profile: Profile
    began_s: float
    """When the decision began (monotonic)."""
    tries: tuple[int, float] = (1, 0.0)
    """The number of attempts for this pod, and how long it waited before this one was decided."""
    task: "asyncio.Task[None] | None" = None
    reserved: bool = True
    waits: bool = False
    """Whether there is more to do than to write the binding; that may take minutes."""
    binder: str = ""
    """The plugin that writes the binding, set when it begins: from then on the pod may have its node on the server."""

    def unreserve(self, cluster: Cluster) -> None:
        if self.reserved:
            self.reserved = False
            for plugin in reversed(self.profile.of(Reserve)):
                with told_in_the_log(plugin, self.pod):
                    plugin.unreserve(self.pod, self.node, cluster)


@contextmanager
def told_in_the_log(plugin: Plugin, pod: PodView) -> Iterator[None]:
    """Logs the failure of a step that changes nothing for the pod: a plugin's bug must not stop the scheduler."""
    try:
        yield
    except Exception:
        logger.exception("plugin %s failed with pod %s/%s", plugin.name, pod.namespace, pod.name)


def reserve(binding: Binding, cluster: Cluster) -> Decision | None:
    """Reserve within the decision, so that no later decision takes the same. Returns a refusal when a plugin cannot."""
    for plugin in binding.profile.of(Reserve):
        try:
            plugin.reserve(binding.pod, binding.node, cluster)
        except Unschedulable as why:
            binding.unreserve(cluster)
            message = availability(1, {str(why): 1})
            return Decision(message=message, plugins=frozenset({plugin.name}), wakes_on=Change.ANY)
        except Exception:
            binding.unreserve(cluster)
            raise
    pod, node, profile = binding.pod, binding.node, binding.profile
    binding.waits = any(plugin.concerns(pod, node, cluster) for plugin in profile.of(Permit)) or any(
        plugin.concerns(pod, node, cluster) for plugin in profile.of(PreBind)
    )
    return None


class Binder:
    """Takes decided pods through the steps to their nodes."""

    def __init__(self, handle: Handle, extenders: Sequence[Extender] = ()) -> None:
        self._handle = handle
        self._extenders = extenders

    async def carry_out(self, binding: Binding, lap: Callable[[str], None] = lambda _: None) -> None:
        """Run all steps. Raises NotPermitted, NotPrepared, and whatever the plugin that binds raises.

        `lap` is called with the name of each extension point when it is done.
        """
        pod, node, profile, handle = binding.pod, binding.node, binding.profile, self._handle
        for permit in profile.of(Permit):
            if permit.concerns(pod, node, handle.cluster):
                try:
                    await permit.permit(pod, node, handle)
                except Unschedulable as why:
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
        binding.binder = "extender"
        if not await self._bound_by_extender(pod, node):
            for plugin in profile.of(Bind):
                binding.binder = plugin.name
                if await plugin.bind(pod, node, handle):
                    break
        lap("Bind")
        for hearing in profile.of(PostBind):
            with told_in_the_log(hearing, pod):
                hearing.post_bind(pod, node, handle.cluster)
        lap("PostBind")

    async def _bound_by_extender(self, pod: PodView, node: str) -> bool:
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
        """The pod's node on the server, asked until it answers: a binding may exist although its answer got lost."""
        failures = 0
        while True:
            try:
                current = await self._handle.client.get(core.POD, pod.name, pod.namespace)
            except NotFound:
                return ""
            except (StatusError, Disconnected):
                failures += 1
                await self._handle.clock.sleep(BACKOFF.delay_s(failures))
            else:
                return node_name(current) if uid_of(current) == pod.uid else ""
