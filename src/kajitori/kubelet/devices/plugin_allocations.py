"""Assigns the devices of device plugins to containers."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object, uid_of
from kajitori.api.objects.pods import containers_in_start_order
from kajitori.api.objects.resource_claims import claimed_resources
from kajitori.api.values.quantity import value
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.device_plugins import ALLOCATION_TIMEOUT_S, DevicePlugins, PluginDevice
from kajitori.kubelet.devices.edits import AllocationRejected, ContainerEdits, DeviceProblem
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.runtime.interface import Device, Mount

_CDI_ANNOTATION = "cdi.k8s.io/"


class PluginAllocations:
    """The checkpoint has, by pod UID, container and resource, the device `ids`, the plugin's response, and whether
    it needs the `preStart` call."""

    def __init__(self, plugins: DevicePlugins, checkpoint: Checkpoint) -> None:
        self._plugins, self._checkpoint = plugins, checkpoint
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """One lock per resource, so that a plugin that hangs delays only its own pods."""

    def pods(self) -> Iterable[str]:
        return self._checkpoint.entries

    def held(self, pod_uid: str, container: str) -> dict[str, Object]:
        found: dict[str, Object] = self._checkpoint.entries.get(pod_uid, {}).get(container, {})
        return found

    def release(self, pod_uid: str) -> None:
        self._checkpoint.put(pod_uid, None)

    def _wanted(self, pod: Object, container: Object) -> Iterator[tuple[str, int]]:
        """Extended resources that no plugin has ever reported are only numbers for the scheduler."""
        held = self.held(uid_of(pod), container["name"])
        for name, amount in ((container.get("resources") or {}).get("limits") or {}).items():
            if (
                (name in self._plugins.resources or name in held)
                and name not in claimed_resources(pod)
                and value(amount)
            ):
                yield name, value(amount)

    async def allocate(self, pod: Object, *, must_be_healthy: bool) -> None:
        """Allocate the devices that the pod still lacks. Raises DeviceProblem."""
        uid = uid_of(pod)
        reusable: defaultdict[str, set[str]] = defaultdict(set)
        for container, ends_first in containers_in_start_order(pod["spec"]):
            for name, count in self._wanted(pod, container):
                async with self._locks[name]:
                    if name not in self.held(uid, container["name"]):
                        allocation = await self._allocate(name, count, reusable[name])
                        self._store(uid, container["name"], name, allocation)
                ids = set(self.held(uid, container["name"])[name]["ids"])
                if must_be_healthy and not all(self.device(name, each).is_healthy for each in ids):
                    raise DeviceProblem(f"previously allocated devices of {name} are no longer healthy")
                reusable[name] = reusable[name] | ids if ends_first else reusable[name] - ids

    def device(self, resource: str, device_id: str) -> PluginDevice:
        known = self._plugins.resources.get(resource)
        return (known.devices if known else {}).get(device_id, PluginDevice(is_healthy=False))

    def _store(self, pod_uid: str, container: str, resource: str, allocation: Object) -> None:
        updated = {container: self.held(pod_uid, container) | {resource: allocation}}
        self._checkpoint.put(pod_uid, self._checkpoint.entries.get(pod_uid, {}) | updated)

    async def _allocate(self, name: str, count: int, reusable: set[str]) -> Object:
        """The devices of init containers that have ended are used first."""
        from kajitori.kubelet.devices.api import device_plugin_pb2 as pb

        resource, chosen = self._plugins.resources[name], sorted(reusable)[:count]
        pods = self._checkpoint.entries.values()
        used = {each for pod in pods for held in pod.values() if name in held for each in held[name]["ids"]}
        free = [each for each in self._plugins.healthy(name) if each not in used]
        if len(chosen) + len(free) < count:
            counts = f"Requested: {count}, Available: {len(chosen) + len(free)}"
            state = "" if resource.plugin else " (its device plugin is not registered)"
            raise DeviceProblem(f"requested number of devices unavailable for {name}{state}. {counts}")
        try:
            if resource.has_preference and len(chosen) < count:
                asked = pb.PreferenceRequest(
                    containers=[pb.Preference(available=chosen + free, must_include=chosen, size=count)]
                )
                response = await resource.call(
                    "GetPreferredAllocation", asked, pb.PreferenceResponse, ALLOCATION_TIMEOUT_S
                )
                preferred = {each for ids in response.containers for each in ids.ids}
                free.sort(key=lambda each: each not in preferred)
            ids = (chosen + free)[:count]
            request = pb.AllocateRequest(containers=[pb.DeviceIds(ids=ids)])
            allocations = (
                await resource.call("Allocate", request, pb.AllocateResponse, ALLOCATION_TIMEOUT_S)
            ).containers
        except CallFailed as error:
            if error.code in ("Unavailable", "DeadlineExceeded"):
                raise DeviceProblem(f"the device plugin for {name} does not respond: {error}") from None
            raise AllocationRejected(f"Allocate failed due to {error}, which is unexpected") from None
        if not allocations:
            raise AllocationRejected(f"Allocate failed: the device plugin for {name} returned no allocation")
        return {"ids": ids, "preStart": resource.needs_pre_start, **_as_document(allocations[0])}

    async def add_edits(
        self, pod: Object, container: str, edits: ContainerEdits, on_host: Callable[[str], Path]
    ) -> None:
        """Also runs the plugins' pre-start step. Raises DeviceProblem."""
        for name, held in self.held(uid_of(pod), container).items():
            await self._pre_start(name, held)
            edits.default_env |= held["env"]
            edits.mounts += [Mount(inside, str(on_host(path)), read_only) for inside, path, read_only in held["mounts"]]
            edits.devices += [Device(*each) for each in held["devices"]]
            edits.cdi_devices += held["cdi"]
            for key, text in held["annotations"].items():
                if key.startswith(_CDI_ANNOTATION):
                    edits.cdi_devices += text.split(",")
                else:
                    edits.annotations[key] = text

    async def _pre_start(self, name: str, held: Object) -> None:
        """A plugin that is away delays the container only if it needs the call, or after its devices have expired."""
        from kajitori.kubelet.devices.api import device_plugin_pb2 as pb

        resource = self._plugins.resources.get(name)
        if resource is None or resource.plugin is None:
            if resource is not None and resource.devices and not held.get("preStart", resource.needs_pre_start):
                return
            raise DeviceProblem(f"the device plugin for {name} is not registered")
        try:
            if resource.needs_pre_start:
                await resource.call("PreStartContainer", pb.DeviceIds(ids=held["ids"]), pb.Empty)
        except CallFailed as error:
            raise DeviceProblem(f"PreStartContainer failed for {name}: {error}") from None


def _as_document(allocation: Any) -> Object:
    return {
        "env": dict(allocation.envs),
        "mounts": [[each.container_path, each.host_path, each.read_only] for each in allocation.mounts],
        "devices": [[each.container_path, each.host_path, each.permissions] for each in allocation.devices],
        "annotations": dict(allocation.annotations),
        "cdi": [each.name for each in allocation.cdi_devices],
    }
