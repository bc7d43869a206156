"""The pod workers' entry point to devices and exclusive CPUs."""

import asyncio
import logging
import re
from collections.abc import Callable, Container, Iterable
from dataclasses import replace
from functools import partial

from kajitori.api.meta import Object, uid_of
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.devices import cdi
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.cpu_manager import CpuManager, Running, exclusive_counts
from kajitori.kubelet.devices.cpu_topology import read_topology
from kajitori.kubelet.devices.device_plugins import DevicePlugins
from kajitori.kubelet.devices.dra_claims import DraClaims
from kajitori.kubelet.devices.dra_drivers import DraDrivers
from kajitori.kubelet.devices.edits import ContainerEdits, DeviceProblem
from kajitori.kubelet.devices.plugin_allocations import PluginAllocations
from kajitori.kubelet.plugins.paths import host_path
from kajitori.kubelet.runtime.containerd_config import STATIC_CDI_DIR
from kajitori.kubelet.runtime.interface import Resources, Runtime

logger = logging.getLogger(__name__)

CPU_RECONCILE_S = 10.0
RELEASE_RETRY_S = 30.0
RUNTIME_WITH_CDI = (1, 7, 2)


class DeviceManager:
    """`changed` is called with the UIDs of the pods whose devices' health may have changed; the Node's resources may
    have changed too. Without drivers, plugins or the static policy, it has no timer and writes no file."""

    def __init__(
        self,
        config: KubeletConfig,
        client: Client,
        runtime: Runtime,
        clock: Clock,
        running: Running,
        changed: Callable[[Iterable[str]], None],
    ) -> None:
        self._config, self._runtime, self.clock = config, runtime, clock

        def checkpoint(name: str) -> Checkpoint:
            return Checkpoint(config.root_dir / f"{name}.json")

        self.drivers = DraDrivers(config.node_name, client, clock, lambda: changed(self.claims.pods()))
        self.claims: DraClaims = DraClaims(client, self.drivers, checkpoint("dra-claims"))
        self.plugins = DevicePlugins(clock, checkpoint("plugin-devices"), lambda: changed(self.allocations.pods()))
        self.allocations: PluginAllocations = PluginAllocations(self.plugins, checkpoint("plugin-allocations"))
        self.cpus: CpuManager | None = None
        if config.static_cpus:
            self.cpus = CpuManager(config, read_topology(), checkpoint("cpu-assignments"), runtime, running)

    async def run(self) -> None:
        """Runs until cancelled."""
        self.plugins.start()
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self.drivers.wipe_abandoned(), name="abandoned ResourceSlices")
                while self.cpus:
                    await self.clock.sleep(CPU_RECONCILE_S)
                    await self.cpus.reconcile()
                await asyncio.get_running_loop().create_future()
        finally:
            self.drivers.close()
            self.plugins.close()

    async def allocate(self, pod: Object) -> None:
        """Assign exclusive CPUs and the devices of plugins, before a sandbox is created. Raises DeviceProblem."""
        await self.allocations.allocate(pod, must_be_healthy=True)
        if self.cpus:
            await self.cpus.allocate(pod)

    async def edits(self, pod: Object, container: Object) -> ContainerEdits:
        """Called before each start of a container. Raises DeviceProblem and RuntimeFailure."""
        # Only a pod whose sandbox is older than the checkpoints lacks something here.
        if not self.claims.is_prepared(pod):
            await self.claims.prepare(pod)
        await self.allocations.allocate(pod, must_be_healthy=False)
        if self.cpus:
            await self.cpus.allocate(pod)
        edits, on_host = ContainerEdits(), partial(host_path, self._config)
        await self.allocations.add_edits(pod, container["name"], edits, on_host)
        claimed = [name for use in self.claims.uses(pod, container) for each in use.devices for name in each["cdi"]]
        names = edits.cdi_devices = list(dict.fromkeys(edits.cdi_devices + claimed))
        if not names:
            return edits
        try:
            found = await asyncio.to_thread(cdi.resolve, names, (STATIC_CDI_DIR, self._config.cdi_dir), on_host)
        except cdi.NeedsRuntime as needs:
            version = (await self._runtime.version()).version
            if tuple(map(int, re.findall(r"\d+", version)[:3])) < RUNTIME_WITH_CDI:
                raise DeviceProblem(
                    f"{needs}, which needs containerd 1.7.2 or later; this node has {version}"
                ) from None
            return edits
        mounts, devices = edits.mounts + found.mounts, edits.devices + found.devices
        return replace(edits, env=found.env, mounts=mounts, devices=devices, groups=found.groups, cdi_devices=[])

    def has_exclusive_cpus(self, pod: Object) -> bool:
        return self.cpus is not None and bool(exclusive_counts(pod))

    def pinned(self, pod: Object, container: str, resources: Resources) -> Resources:
        """Add the container's cpuset. Exclusive CPUs replace the CFS quota, which would only cause throttling."""
        if self.cpus is None:
            return resources
        quota = 0 if self.cpus.exclusive(uid_of(pod), container) else resources.cpu_quota
        return replace(resources, cpuset=self.cpus.cpuset(uid_of(pod), container), cpu_quota=quota)

    async def release(self, pod_uid: str) -> None:
        """Called when all containers of the pod have terminated permanently. Raises DeviceProblem."""
        self.allocations.release(pod_uid)
        if self.cpus:
            await self.cpus.release(pod_uid)
        await self.claims.release(pod_uid)

    async def release_unknown(self, known: Container[str]) -> None:
        """Release the devices of pods that were deleted while no agent ran. Returns when none is left."""
        while gone := [uid for uid in self._holders() if uid not in known]:
            for uid in gone:
                try:
                    await self.release(uid)
                except DeviceProblem as problem:
                    logger.info("cannot release the devices of the deleted pod %s yet: %s", uid, problem)
            await self.clock.sleep(RELEASE_RETRY_S)

    def _holders(self) -> set[str]:
        return self.claims.pods().union(self.allocations.pods(), self.cpus.pods() if self.cpus else ())

    def health(self, pod: Object) -> dict[str, list[Object]]:
        """The `allocatedResourcesStatus` of the pod's containers, by name."""
        if uid_of(pod) not in self._holders():
            return {}
        return {container["name"]: self._container_health(pod, container) for container in pod["spec"]["containers"]}

    def _container_health(self, pod: Object, container: Object) -> list[Object]:
        found: dict[str, dict[str, Object]] = {}
        for name, held in self.allocations.held(uid_of(pod), container["name"]).items():
            states = {each: self.allocations.device(name, each).is_healthy for each in held["ids"]}
            found[name] = {each: {"health": "Healthy" if is_ok else "Unhealthy"} for each, is_ok in states.items()}
        for use in self.claims.uses(pod, container):
            for device in use.devices if use.status_name else ():
                place = device["driver"], device["pool"], device["device"]
                status, message = self.drivers.health(*place)
                report = {"health": status} | ({"message": message} if message else {})
                found.setdefault(use.status_name, {})[next(iter(device["cdi"]), "/".join(place))] = report
        return [
            {"name": name, "resources": [{"resourceID": each, **report} for each, report in reports.items()]}
            for name, reports in sorted(found.items())
        ]
