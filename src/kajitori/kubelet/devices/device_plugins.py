"""The device plugins of this node, and the devices that they report."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from kajitori.api.validation.resources import is_extended
from kajitori.kit.clock import Clock
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.edits import DeviceProblem
from kajitori.kubelet.plugins.interface import CallFailed, Plugin, PluginRejected

logger = logging.getLogger(__name__)

VERSION = "v1beta1"
SERVICE = f"/{VERSION}.DevicePlugin"
CALL_TIMEOUT_S = 30.0
ALLOCATION_TIMEOUT_S = 3600.0
"""A plugin may reset or program a device first, and a retry would begin that again. Upstream waits without a limit."""
GRACE_S = 300.0
"""How long the devices of a disconnected plugin still count as capacity."""


class PluginDevice(NamedTuple):
    is_healthy: bool
    numa_nodes: tuple[int, ...] = ()


@dataclass(slots=True)
class PluginResource:
    devices: dict[str, PluginDevice] = field(default_factory=dict)
    plugin: Plugin | None = None
    """None while the plugin is disconnected."""
    needs_pre_start: bool = False
    has_preference: bool = False
    task: asyncio.Task[None] | None = None

    async def call[Response](
        self, method: str, request: Any, response: type[Response], timeout_s: float = CALL_TIMEOUT_S
    ) -> Response:
        """Raises CallFailed."""
        if self.plugin is None:
            raise CallFailed("Unavailable", "the device plugin is not connected")
        return await self.plugin.endpoint.call(f"{SERVICE}/{method}", request, response, timeout_s)


class DevicePlugins:
    """The handler for plugins of type DevicePlugin. The checkpoint has the device IDs of each resource, so that after
    a restart the resource is known, and unavailable, until its plugin registers again."""

    def __init__(self, clock: Clock, checkpoint: Checkpoint, changed: Callable[[], None]) -> None:
        self._clock, self._checkpoint, self._changed = clock, checkpoint, changed
        self.resources = {
            name: PluginResource(dict.fromkeys(ids, PluginDevice(is_healthy=False)))
            for name, ids in checkpoint.entries.items()
        }

    def start(self) -> None:
        for name, resource in self.resources.items():
            resource.task = resource.task or asyncio.create_task(self._expire(name), name=f"device plugin {name}")

    def close(self) -> None:
        for resource in self.resources.values():
            if resource.task:
                resource.task.cancel()

    def capacity(self) -> dict[str, str]:
        return {name: str(len(resource.devices)) for name, resource in self.resources.items()}

    def allocatable(self) -> dict[str, str]:
        return {name: str(len(self.healthy(name))) for name in self.resources}

    def healthy(self, name: str) -> list[str]:
        return [device_id for device_id, device in self.resources[name].devices.items() if device.is_healthy]

    async def register(self, plugin: Plugin) -> None:
        """A new plugin for a resource replaces the previous one."""
        from kajitori.kubelet.devices.api import device_plugin_pb2 as pb

        check_registration(plugin.name, plugin.versions)
        resource = PluginResource(plugin=plugin)
        options = await resource.call("GetDevicePluginOptions", pb.Empty(), pb.Options)
        resource.needs_pre_start = options.pre_start_required
        resource.has_preference = options.get_preferred_allocation_available
        if previous := self.resources.get(plugin.name):
            resource.devices = previous.devices
        self._replace(plugin.name, resource)
        resource.task = asyncio.create_task(self._watch(plugin, resource), name=f"device plugin {plugin.name}")

    async def deregister(self, plugin: Plugin) -> None:
        if self._socket_of(plugin.name) == plugin.socket:
            self._disconnect(plugin.name)

    def _socket_of(self, name: str) -> Path | None:
        plugin = self.resources[name].plugin
        return plugin.socket if plugin else None

    def _replace(self, name: str, resource: PluginResource) -> None:
        if (previous := self.resources.get(name)) and previous.task:
            previous.task.cancel()
        self.resources[name] = resource

    async def _watch(self, plugin: Plugin, resource: PluginResource) -> None:
        from kajitori.kubelet.devices.api import device_plugin_pb2 as pb

        try:
            async for listed in plugin.endpoint.stream(f"{SERVICE}/ListAndWatch", pb.Empty(), pb.DeviceList):
                resource.devices = {
                    each.id: PluginDevice(each.health == "Healthy", tuple(node.id for node in each.topology.nodes))
                    for each in listed.devices
                }
                self._save(plugin.name, sorted(resource.devices))
        except CallFailed as error:
            logger.warning("lost the device plugin for %s: %s", plugin.name, error)
        self._disconnect(plugin.name)

    def _disconnect(self, name: str) -> None:
        devices = {key: each._replace(is_healthy=False) for key, each in self.resources[name].devices.items()}
        task = asyncio.create_task(self._expire(name), name=f"device plugin {name}")
        self._replace(name, replace(self.resources[name], devices=devices, plugin=None, task=task))
        self._changed()

    async def _expire(self, name: str) -> None:
        await self._clock.sleep(GRACE_S)
        self.resources[name].devices = {}
        self._save(name, None)

    def _save(self, name: str, ids: list[str] | None) -> None:
        with suppress(DeviceProblem):  # a plugin reports its devices again when it registers
            self._checkpoint.put(name, ids)
        self._changed()


def check_registration(resource: str, versions: tuple[str, ...]) -> None:
    """Raises PluginRejected."""
    if VERSION not in versions:
        raise PluginRejected(f"the API version {', '.join(versions)} is not supported: the kubelet needs {VERSION}")
    if not is_extended(resource):
        raise PluginRejected(f'the ResourceName "{resource}" is invalid: use a name such as example.com/gpu')
