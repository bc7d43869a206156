"""The load of `./run bench scale`, and what a client observes meanwhile. It works with any API server."""

import asyncio
import math
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from itertools import count

from kajitori.api.errors import AlreadyExists, Expired, StatusError
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, POD
from kajitori.api.meta import Object, condition_is, name_of, uid_of
from kajitori.api.objects.pods import is_ready
from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Disconnected, WatchEventType
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock
from tools.benchmarks.controlplane.workloads import deployment, end
from tools.benchmarks.lib.work import until
from tools.harness.connection import Clients, Target

REPLICAS = 100
AT_ONCE = 10
PLACE, CANARIES = "bench-scale", "bench-canaries"
PROBE_EVERY_S = 0.1
PROBES = 101
"""The objects that are read and written in turns, so that writes do not conflict."""
PROGRESS_EVERY_S = 10.0
RETRY_S = 0.2
SETTLED_S = 1.0


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Load:
    """Rolls out Deployments, and follows them and the nodes."""

    def __init__(self, target: Target, client: HttpClient, cache: Cache) -> None:
        self._target, self._client = target, client
        self._ready: dict[str, int] = {}
        self._changed = asyncio.Event()
        self._node_changed_s = 0.0
        self.ready_nodes: set[str] = set()
        self.lost_nodes: set[str] = set()
        """Nodes that were ready, and then were not."""
        self.disturbed: set[str] = set()
        """The uids of pods that were created, deleted or not ready while `watch_pods` ran."""
        cache.informer(DEPLOYMENT).subscribe(self._on_deployment)
        cache.informer(NODE).subscribe(self._on_node)

    @property
    def ready_pods(self) -> int:
        return sum(self._ready.values())

    def _on_deployment(self, _kind: WatchEventType, found: Object, _old: Object | None) -> None:
        self._ready[name_of(found)] = (found.get("status") or {}).get("readyReplicas", 0)
        self._changed.set()

    def _on_node(self, kind: WatchEventType, node: Object, _old: Object | None) -> None:
        self._node_changed_s = time.monotonic()
        if kind is not WatchEventType.DELETED and condition_is(node, "Ready"):
            self.ready_nodes.add(name_of(node))
        elif name_of(node) in self.ready_nodes:
            self.lost_nodes.add(name_of(node))

    async def revision(self) -> int:
        return int((await self._client.list(NAMESPACE, limit=1)).resource_version)

    async def prepare(self, nodes: int) -> None:
        """Waits until the nodes are ready and no controller changes them any more, and one pod has run."""
        for name in (PLACE, CANARIES):
            await self._client.create(NAMESPACE, {"metadata": {"name": name}})
        for number in range(PROBES):
            await self._client.create(CONFIG_MAP, {"metadata": {"name": f"probe-{number}"}}, PLACE)

        async def are_ready() -> bool:
            return len(self.ready_nodes) >= nodes and time.monotonic() > self._node_changed_s + SETTLED_S

        await until(are_ready)
        await self.canary("first")

    async def canary(self, name: str) -> None:
        """Runs a Deployment of one pod, which needs every component."""
        await self._deploy(CANARIES, name, deployment(1, len(self._ready)))
        del self._ready[name]

    async def _deploy(self, namespace: str, name: str, wanted: Object) -> None:
        while True:
            try:
                with suppress(AlreadyExists):
                    await self._client.create(DEPLOYMENT, {"metadata": {"name": name}, **wanted}, namespace)
                break
            except StatusError, Disconnected:
                await asyncio.sleep(RETRY_S)
        while self._ready.get(name, 0) < wanted["spec"]["replicas"]:
            self._changed.clear()
            await self._changed.wait()

    async def roll_out(self, pods: int) -> None:
        numbers, began_s = iter(range(pods // REPLICAS)), time.perf_counter()

        async def work() -> None:
            for number in numbers:
                await self._deploy(PLACE, f"bench-{number}", deployment(REPLICAS, number))

        async def report() -> None:
            while True:
                await asyncio.sleep(PROGRESS_EVERY_S)
                say(f"{time.perf_counter() - began_s:5.0f} s: {self.ready_pods:,} of {pods:,} pods are ready")

        progress = asyncio.ensure_future(report())
        try:
            await asyncio.gather(*(work() for _ in range(AT_ONCE)))
        finally:
            await end([progress])

    @asynccontextmanager
    async def probed(self, every_s: float = PROBE_EVERY_S) -> AsyncIterator[list[float]]:
        """The latencies of reads and writes of one object; infinity for a failure. Calls start at fixed intervals, so
        that a stall counts for every call that it delays."""
        latencies_s: list[float] = []

        async def call(number: int) -> None:
            name, began_s = f"probe-{number % PROBES}", time.perf_counter()
            try:
                if number % 2:
                    await self._client.patch(CONFIG_MAP, name, {"data": {"at": str(began_s)}}, PLACE)
                else:
                    await self._client.get(CONFIG_MAP, name, PLACE)
            except (StatusError, Disconnected) as error:
                say(f"a call failed after {time.perf_counter() - began_s:.3f} s: {error}")
                began_s = -math.inf
            latencies_s.append(time.perf_counter() - began_s)

        async def start_calls() -> None:
            for number in count():
                calls.create_task(call(number))
                await asyncio.sleep(every_s)

        async with asyncio.TaskGroup() as calls:
            starting = calls.create_task(start_calls())
            yield latencies_s
            starting.cancel()

    async def list_pods(self) -> tuple[float, int]:
        """The seconds and bytes of one LIST of all pods, without pages."""
        requests, clients = iter([self._target.request("GET", "/api/v1/pods")]), Clients(self._target, 1)
        took_s = await clients.run(lambda: next(requests, None))
        if clients.statuses != {200: 1}:
            raise SystemExit(f"bench: the list of all pods failed: {clients.statuses or 'the connection was closed'}")
        return took_s, clients.bytes

    async def watch_pods(self) -> None:
        """Fills `disturbed` until cancelled, also across a restart of the API server. Returns if it cannot resume."""
        revision = str(await self.revision())
        while True:
            try:
                async for event in self._client.watch(POD, PLACE, resource_version=revision):
                    pod, revision = event.object, event.object["metadata"]["resourceVersion"]
                    is_well = event.type is WatchEventType.MODIFIED and is_ready(pod)
                    if event.type is not WatchEventType.BOOKMARK and (
                        not is_well or "deletionTimestamp" in pod["metadata"]
                    ):
                        self.disturbed.add(uid_of(pod))
            except Expired:
                return
            except StatusError, Disconnected:
                await asyncio.sleep(RETRY_S)


@asynccontextmanager
async def load_on(target: Target) -> AsyncIterator[Load]:
    clock = SystemClock()
    client = DirectClient(target.access, clock, settings=TransportSettings(connections=64))
    cache = Cache(client, clock)
    load = Load(target, client, cache)
    following = asyncio.ensure_future(cache.run())
    try:
        yield load
    finally:
        await end([following])
        await client.close()
