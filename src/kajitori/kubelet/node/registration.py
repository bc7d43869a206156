"""Keeps the Node object, its status upon change (or every five minutes), and its lease every ten seconds."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from kajitori.api.errors import AlreadyExists, Conflict, NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, annotations_of, labels_of, status_of
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.devices.device_plugins import DevicePlugins
from kajitori.kubelet.node.document import (
    LEASE_NAMESPACE,
    extended_resources,
    lease,
    new_node,
    node_status,
    offer_extended,
)
from kajitori.kubelet.node.housekeeping import Housekeeping
from kajitori.kubelet.node.machine import Machine
from kajitori.kubelet.runtime.interface import ImageRecord, Runtime, RuntimeFailure, RuntimeHealth, RuntimeVersion

logger = logging.getLogger(__name__)

RETRY = Backoff(initial_s=0.2, max_s=10.0)
RENEWED_AT = 0.25
"""The share of a lease's time after which it is renewed."""
HOUSEKEEPING_S = 10.0
UNREADY_BACKOFF = Backoff(initial_s=0.05, max_s=2.0, factor=1.5)
"""How often the runtime is asked while the node is not ready: it does not report when its network comes up."""


RUNTIME_AWAY_MAX_S = 30.0
"""A runtime that is away for a shorter time (a restart) does not make the node unready."""


@dataclass(frozen=True, slots=True)
class _Seen:
    """The runtime's last responses."""

    health: RuntimeHealth | None
    version: RuntimeVersion
    images: Sequence[ImageRecord]


class NodeRegistration:
    def __init__(
        self,
        config: KubeletConfig,
        client: Client,
        runtime: Runtime,
        machine: Machine,
        clock: Clock,
        housekeeping: Housekeeping,
        plugins: DevicePlugins,
    ) -> None:
        self._housekeeping = housekeeping
        self._plugins = plugins
        self._config = config
        self._client = client
        self._runtime = runtime
        self._machine = machine
        self._clock = clock
        self._node: Object = {}
        self._watched: Object = {}
        """The newest version of the Node that the watch has shown since the last status write began."""
        self._lease: Object | None = None
        self._changed = asyncio.Event()
        self._reported: Object = {}
        self._reported_at_s = float("-inf")
        self._seen = _Seen(None, RuntimeVersion("containerd", ""), ())
        self._seen_at_s = float("-inf")
        self._responses = False
        self.problem = ""
        """The reason why the node takes no pods although its runtime could."""

    def changed(self) -> None:
        """Call this when something that the status shows may have changed."""
        self._changed.set()

    def seen(self, node: Object) -> None:
        """Take in the Node as the API has it. After a long silence its conditions are set to Unknown there, and others
        may add resources."""
        self._watched = node
        if not self._reported or _revision(node) <= _revision(self._node):
            return
        if _verdicts(node) == _verdicts(self._node) and extended_resources(node) == extended_resources(self._node):
            return
        self._node, self._reported = node, status_of(node)
        self.changed()

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(self._keep_house(), name="housekeeping")
            await self._register()
            group.create_task(self._keep_status(), name="node status")
            group.create_task(self._keep_lease(), name="node lease")

    async def _status(self) -> Object:
        old = self._reported or self._node.get("status") or {}
        self._responses = False
        try:
            self._seen = await self._observe()
            self._seen_at_s, self._responses = self._clock.monotonic(), True
        except RuntimeFailure as error:
            logger.info("the runtime does not respond: %s", error)
        away_s = self._clock.monotonic() - self._seen_at_s
        seen = self._seen if away_s < RUNTIME_AWAY_MAX_S else replace(self._seen, health=None)
        status = node_status(
            self._machine,
            self._config,
            seen.version,
            seen.images,
            seen.health,
            self._housekeeping.pressure,
            old,
            self._clock.now(),
            self.problem,
        )
        offer_extended(status, self._node)
        status["capacity"] |= self._plugins.capacity()
        status["allocatable"] |= self._plugins.allocatable()
        return status

    async def _observe(self) -> _Seen:
        health, version, images = await asyncio.gather(
            self._runtime.health(), self._runtime.version(), self._runtime.images()
        )
        return _Seen(health, version, images)

    async def _register(self) -> None:
        failures = 0
        while True:
            try:
                self._node = await self._create_or_adopt()
                return
            except (StatusError, Disconnected) as error:
                failures += 1
                if failures in (3, 30):
                    logger.warning("cannot register node %s yet: %s", self._config.node_name, error)
                await self._clock.sleep(RETRY.delay_s(failures))

    async def _create_or_adopt(self) -> Object:
        node = new_node(self._machine, self._config, await self._status())
        try:
            created = await self._client.create(NODE, node)
        except AlreadyExists:
            return await self._adopt(labels_of(node))
        self._reported = node["status"]
        return created

    async def _adopt(self, wanted: Mapping[str, str]) -> Object:
        node = await self._client.get(NODE, self._config.node_name)
        missing = {key: value for key, value in wanted.items() if labels_of(node).get(key) != value}
        notes = dict(self._config.annotations.items() - annotations_of(node).items())
        if metadata := {field: values for field, values in (("labels", missing), ("annotations", notes)) if values}:
            node = await self._client.patch(NODE, self._config.node_name, {"metadata": metadata})
        return node

    async def _keep_status(self) -> None:
        unready = 0
        while True:
            self._changed.clear()
            ready = await self._report_status()
            unready = 0 if ready else unready + 1
            wait_s = self._config.heartbeat_s if ready else UNREADY_BACKOFF.delay_s(unready)
            try:
                await within(self._clock, wait_s, self._changed.wait())
            except TimeoutError:
                continue

    async def _report_status(self) -> bool:
        """Returns whether all is well. The status is written only when something besides the heartbeat has changed, or
        when it is old."""
        status = await self._status()
        is_ready = any(c["type"] == "Ready" and c["status"] == "True" for c in status["conditions"])
        if _essence(status) == _essence(self._reported) and not self._is_stale():
            return is_ready and self._responses
        # A strategic merge would take two addresses of one type for the same.
        change = {"status": {**status, "addresses": [*status["addresses"], {"$patch": "replace"}]}}
        self._watched = {}
        try:
            self._node = await self._client.patch(
                NODE, self._config.node_name, change, patch_type=PatchType.STRATEGIC, subresource="status"
            )
            self._reported, self._reported_at_s = status, self._clock.monotonic()
            # The watch may have shown a later change before this response arrived.
            self.seen(self._watched)
        except NotFound:
            await self._register()
        except (StatusError, Disconnected) as error:
            logger.info("node status: %s", error)
            return False
        return is_ready and self._responses

    def _is_stale(self) -> bool:
        return self._clock.monotonic() - self._reported_at_s >= self._config.status_every_s

    async def _keep_lease(self) -> None:
        failures = 0
        while True:
            try:
                await self._renew()
                failures = 0
                await self._clock.sleep(self._config.lease_s * RENEWED_AT)
            except (StatusError, Disconnected) as error:
                self._lease = None
                failures += 1
                logger.log(logging.WARNING if failures == 3 else logging.DEBUG, "node lease: %s", error)
                await self._clock.sleep(RETRY.delay_s(failures))

    async def _keep_house(self) -> None:
        """Runs beside the lease, so that neither waits for the other. It does not need the API server."""
        while True:
            if await self._housekeeping.beat():
                self.changed()
            await self._clock.sleep(HOUSEKEEPING_S)

    async def _renew(self) -> None:
        fresh = lease(self._node, self._clock.now(), self._config.lease_s)
        if self._lease is None:
            try:
                self._lease = await self._client.create(LEASE, fresh, LEASE_NAMESPACE)
                return
            except AlreadyExists:
                self._lease = await self._client.get(LEASE, self._config.node_name, LEASE_NAMESPACE)
        try:
            self._lease = await self._client.update(LEASE, {**self._lease, "spec": fresh["spec"]})
        except Conflict:
            self._lease = None
            raise


def _essence(status: Object) -> Object:
    bare = [{k: v for k, v in c.items() if k != "lastHeartbeatTime"} for c in status.get("conditions") or ()]
    return {**status, "conditions": bare}


def _revision(node: Object) -> int:
    return int(node["metadata"]["resourceVersion"]) if node else 0


def _verdicts(node: Object) -> dict[str, str]:
    return {c["type"]: c["status"] for c in status_of(node).get("conditions") or ()}
