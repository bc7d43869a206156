"""The CSI drivers that are registered on this node, and their CSIDriver objects."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.storage import CSI_DRIVER
from kajitori.api.meta import Object, ObjectKey, name_of, spec_of, uid_of
from kajitori.client.cache import Cache, Informer
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock, within
from kajitori.kit.keyed_tasks import KeyedTasks
from kajitori.kubelet.csi.client import CsiClient, NodeInfo
from kajitori.kubelet.csi.node_info import NodeInfoWriter
from kajitori.kubelet.plugins.interface import CallFailed, Plugin, PluginRejected

STARTUP_GRACE_S = 60.0
"""How long after the kubelet's start a driver stays in the CSINode without having registered again."""
SYNC_TIMEOUT_S = 30.0
UPDATE_PERIOD = "nodeAllocatableUpdatePeriodSeconds"
_VERSION_1 = re.compile(r"v?1(\.\d+)+.*")
_ALL = ""
"""The key of the task that maintains the CSINode as a whole."""


class DriverMissing(Exception):
    def __init__(self, driver: str) -> None:
        super().__init__(f"driver name {driver} not found in the list of registered CSI drivers")


@dataclass(slots=True)
class _Instance:
    client: CsiClient
    info: NodeInfo
    """The last response to NodeGetInfo."""


class Drivers:
    """The handler for CSI plugins. `registered` is called after a driver has become usable."""

    def __init__(
        self, client: Client, cache: Cache, clock: Clock, node_name: str, registered: Callable[[], None]
    ) -> None:
        self._cache = cache
        self._clock = clock
        self._writer = NodeInfoWriter(client, node_name)
        self._registered = registered
        self._instances: dict[str, dict[Path, _Instance]] = {}
        """The instances of each driver by registration socket, the newest last."""
        self._removed: set[str] = set()
        self._objects: Informer | None = None
        self._node_uid = ""
        self._started_s = clock.monotonic()
        self._tasks = KeyedTasks(
            clock, "CSINode", self._publish, (StatusError, Disconnected, CallFailed, PluginRejected)
        )

    async def run(self) -> None:
        self._started_s = self._clock.monotonic()
        await self._tasks.run()

    @property
    def is_starting(self) -> bool:
        """Whether drivers from before the kubelet's restart may still be about to register."""
        return self._clock.monotonic() - self._started_s < STARTUP_GRACE_S

    def client(self, driver: str) -> CsiClient:
        """Raises DriverMissing."""
        return self._newest(driver).client

    def _newest(self, driver: str) -> _Instance:
        if driver not in self._instances:
            raise DriverMissing(driver)
        return next(reversed(self._instances[driver].values()))

    async def object(self, driver: str) -> Object | None:
        """The CSIDriver. These objects are watched from the first call on. Raises TimeoutError."""
        if self._objects is None:
            self._objects = self._cache.informer(CSI_DRIVER)
            self._objects.subscribe(lambda _kind, obj, _old: self._tasks.add(name_of(obj)))
        if not self._objects.has_synced:
            await within(self._clock, SYNC_TIMEOUT_S, self._objects.synced())
        return self._objects.get(ObjectKey("", driver))

    def node_changed(self, node: Object) -> None:
        """A new Node needs a new CSINode."""
        if uid_of(node) != self._node_uid:
            self._node_uid = uid_of(node)
            for key in (_ALL, *self._instances):
                self._tasks.add(key)

    async def register(self, plugin: Plugin) -> None:
        if not any(_VERSION_1.fullmatch(version) for version in plugin.versions):
            versions = ", ".join(plugin.versions) or "none"
            raise PluginRejected(f"CSI driver {plugin.name} must support CSI 1.x; its versions are: {versions}")
        client = CsiClient(plugin.endpoint)
        info = await client.node_info()
        self._instances.setdefault(plugin.name, {})[plugin.socket] = _Instance(client, info)
        try:
            await self._writer.install(plugin.name, info)
        except PluginRejected:
            await self.deregister(plugin)
            raise
        except (StatusError, Disconnected) as error:
            # A rejection makes the registrar exit, so it is reserved for what a retry cannot fix.
            if isinstance(error, StatusError) and error.code in (403, 422):
                await self.deregister(plugin)
                raise PluginRejected(f"error updating CSINode object with CSI driver node info: {error}") from error
        self._tasks.add(plugin.name)
        self._registered()

    async def deregister(self, plugin: Plugin) -> None:
        instances = self._instances[plugin.name]
        del instances[plugin.socket]
        if not instances:
            del self._instances[plugin.name]
            if self.is_starting:
                self._removed.add(plugin.name)
            self._tasks.add(_ALL)

    async def update(self, driver: str) -> None:
        """Ask the driver for its current volume limit, and publish it. Raises like `NodeInfoWriter.install`, and
        CallFailed."""
        if driver in self._instances:
            instance = self._newest(driver)
            instance.info = await instance.client.node_info()
            await self._install(driver)

    async def _install(self, driver: str) -> None:
        if driver in self._instances:
            await self._writer.install(driver, self._newest(driver).info)

    async def _publish(self, driver: str) -> float | None:
        if driver == _ALL:
            listed = await self._writer.retain(
                lambda name: name in self._instances or (self.is_starting and name not in self._removed)
            )
            return STARTUP_GRACE_S if any(name not in self._instances for name in listed) else None
        if driver not in self._instances:
            return None
        period_s: float | None = spec_of(await self.object(driver) or {}).get(UPDATE_PERIOD)
        await (self.update(driver) if period_s else self._install(driver))
        return period_s
