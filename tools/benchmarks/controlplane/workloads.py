"""Measures the CPU time of the controllers for many workloads, and whether the cost of each one stays the same.

    ./run bench workloads [--case NAME] [--size N] [--profile FILE]

The API server (in memory), the scheduler, all controllers and the simulated nodes share one thread. Seconds are CPU
time, so that a busy machine has little influence. A write is a revision of the store, including those of events.
"""

import argparse
import asyncio
import cProfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import Any

import uvloop

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, POD
from kajitori.api.meta import Object, is_deleting
from kajitori.api.objects.pods import is_ready
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, WatchEventType
from kajitori.controllers.run import ControllerManager
from kajitori.kit.clock import SystemClock
from kajitori.kit.gc_pauses import logged_collections
from kajitori.scheduler.scheduler import Scheduler
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tools.harness.fakes.cluster import ControlPlane

PODS_PER_NODE = 100
CLIENTS = 16
BENCH = "bench"
IDLE_S = 30.0
LOOK_EVERY_S = 0.1


@dataclass(frozen=True, slots=True)
class Cost:
    cpu_s: float
    writes: int


async def each(count: int, deed: Callable[[int], Awaitable[object]]) -> None:
    """Do something for each number, by several clients at a time."""
    waiting = list(range(count))

    async def work() -> None:
        while waiting:
            await deed(waiting.pop())

    await asyncio.gather(*(work() for _ in range(CLIENTS)))


async def create(client: Client, namespace: str, resource: Resource, specs: Sequence[Object]) -> None:
    """Create objects. Each spec contains an object's fields except for its name."""

    def made(number: int) -> Awaitable[object]:
        head = {"apiVersion": resource.api_version, "kind": resource.kind}
        metadata = {"name": f"bench-{number}", "namespace": namespace}
        return client.create(resource, {**head, "metadata": metadata, **specs[number]})

    await each(len(specs), made)


async def end(parts: Sequence[asyncio.Future[None]]) -> None:
    for part in parts:
        part.cancel()
    await asyncio.gather(*parts, return_exceptions=True)


class Cluster:
    """A cluster under test. All changes happen in one namespace."""

    def __init__(self, plane: ControlPlane, cache: Cache) -> None:
        self.plane = plane
        self.client = plane.client
        self.pods = cache.informer(POD)
        self._cache = cache
        self._began_s = 0.0
        self._began_at = 0

    def begin(self) -> None:
        self._began_s, self._began_at = time.process_time(), self._revision()

    def cost(self) -> Cost:
        """The cost since `begin`."""
        return Cost(time.process_time() - self._began_s, self._revision() - self._began_at)

    def _revision(self) -> int:
        revision = self.plane.storage.known_revision()
        assert revision is not None, "only this process writes to the store"
        return revision

    async def create(self, resource: Resource, specs: list[Object]) -> None:
        await create(self.client, BENCH, resource, specs)

    async def until(self, holds: Callable[[], bool]) -> None:
        while not holds():  # noqa: ASYNC110 - watching each pod would cost more than polling
            await asyncio.sleep(LOOK_EVERY_S)

    async def until_gone(self, resource: Resource, count: int, deed: Awaitable[object]) -> None:
        """Run `deed`, and wait for the last of the deletions that follow from it."""
        gone = 0

        def note(kind: WatchEventType, _obj: Object, _old: Object | None) -> None:
            nonlocal gone
            gone += kind is WatchEventType.DELETED

        unsubscribe = self._cache.informer(resource).subscribe(note)
        await deed
        await self.until(lambda: gone == count)
        unsubscribe()

    async def until_ready(self, count: int, image: str) -> None:
        def serves(pod: Object) -> bool:
            return is_ready(pod) and not is_deleting(pod) and pod["spec"]["containers"][0]["image"] == image

        await self.until(lambda: self.pods.count(BENCH) == count and all(map(serves, self.pods.list(BENCH))))


@asynccontextmanager
async def cluster(pods: int) -> AsyncIterator[Cluster]:
    """Run a cluster with nodes for this many pods; for 0 pods it has no scheduler either."""
    clock = SystemClock()
    async with AsyncExitStack() as stack:
        stack.enter_context(logged_collections(asyncio.get_running_loop().call_soon_threadsafe))
        plane = await stack.enter_async_context(ControlPlane(clock))
        manager = ControllerManager(plane.client, clock)
        made = Cluster(plane, manager.cache)
        parts = [asyncio.ensure_future(manager.run())]
        stack.push_async_callback(end, parts)
        if pods:
            config = SimConfig(nodes=pods // PODS_PER_NODE + 2, fewest_writes=True)
            nodes = SimulatedNodes(config, plane.client, manager.cache, clock)
            scheduler = Scheduler(plane.client, manager.cache, clock, manager.context.recorder("scheduler"))
            parts += [asyncio.ensure_future(part.run()) for part in (nodes, scheduler)]
            await nodes.ready.wait()
        await manager.synced()
        await plane.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": BENCH}})
        yield made


def deployment(replicas: int, number: int, image: str = "app:1") -> Object:
    labels = {"app": f"bench-{number}"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": image}]}}
    return {"spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}}


async def creation(size: int) -> Cost:
    """Create Deployments with 10 replicas, until all their pods exist."""
    async with cluster(0) as made:
        made.begin()
        await made.create(DEPLOYMENT, [deployment(10, number) for number in range(size // 10)])
        await made.until(lambda: made.pods.count(BENCH) == size // 10 * 10)
        return made.cost()


async def serving(size: int) -> Cost:
    """The same until all their pods serve; this includes the scheduler and the nodes."""
    async with cluster(size) as made:
        made.begin()
        await made.create(DEPLOYMENT, [deployment(10, number) for number in range(size // 10)])
        await made.until_ready(size // 10 * 10, "app:1")
        return made.cost()


async def rolling_update(size: int) -> Cost:
    """Update Deployments with 100 replicas, all in one rolling update."""
    async with cluster(size * 5 // 4) as made:
        count = max(1, size // 100)
        await made.create(DEPLOYMENT, [deployment(100, number) for number in range(count)])
        await made.until_ready(count * 100, "app:1")
        made.begin()
        for number in range(count):
            template = deployment(100, number, "app:2")["spec"]["template"]
            await made.client.patch(DEPLOYMENT, f"bench-{number}", {"spec": {"template": template}}, BENCH)
        await made.until_ready(count * 100, "app:2")
        return made.cost()


async def jobs(size: int) -> Cost:
    """Run Jobs with one pod each until all have ended and are deleted."""
    async with cluster(size) as made:
        made.begin()
        template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "app:1"}]}}
        work = [{"spec": {"template": template, "ttlSecondsAfterFinished": 0}}] * size
        await made.until_gone(POD, size, made.create(JOB, work))
        return made.cost()


async def namespace(size: int) -> Cost:
    """Delete a namespace with this many objects."""
    async with cluster(0) as made:
        await made.create(CONFIG_MAP, [{"data": {"key": "value"}}] * size)
        made.begin()
        await made.until_gone(NAMESPACE, 1, made.client.delete(NAMESPACE, BENCH))
        return made.cost()


CASES: dict[str, tuple[Callable[[int], Coroutine[Any, Any, Cost]], int]] = {
    "creation": (creation, 10_000),
    "serving": (serving, 10_000),
    "rollout": (rolling_update, 10_000),
    "jobs": (jobs, 10_000),
    "namespace": (namespace, 10_000),
}


async def idle(size: int) -> float:
    """The percentage of a core that the cluster uses while this many pods run and nothing happens."""
    async with cluster(size) as made:
        await made.create(DEPLOYMENT, [deployment(100, number) for number in range(size // 100)])
        await made.until_ready(size // 100 * 100, "app:1")
        await asyncio.sleep(IDLE_S / 2)  # wait until the last events and statuses are written
        made.begin()
        await asyncio.sleep(IDLE_S)
        return made.cost().cpu_s / IDLE_S * 100


def show(names: list[str], size: int | None = None) -> None:
    """Run each case with a small size and ten times as much: the cost of each object should be the same."""
    print(f"{'controllers':14}{'size':>8}{'CPU s':>9}{'ms each':>9}{'rate':>10}{'writes each':>13}")
    for name in names:
        if name == "idle":
            count = size or 10_000
            print(f"{name:14}{count:8}{uvloop.run(idle(count)):9.2f} % of a core", flush=True)
            continue
        case, whole = CASES[name]
        for count in (size,) if size else (whole // 10, whole):
            cost = uvloop.run(case(count))
            each_s = cost.cpu_s / count
            row = f"{cost.cpu_s:9.1f}{each_s * 1000:9.2f}{1 / each_s:10,.0f}{cost.writes / count:13.2f}"
            print(f"{name:14}{count:8}{row}", flush=True)


NAMES = [*CASES, "idle"]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench workloads", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--case", choices=NAMES)
    parser.add_argument("--size", type=int, help="one size instead of two")
    parser.add_argument("--profile", help="file for cProfile's statistics")
    arguments = parser.parse_args()
    profile = cProfile.Profile()
    if arguments.profile:
        profile.enable()
    show([arguments.case] if arguments.case else NAMES, arguments.size)
    if arguments.profile:
        profile.dump_stats(arguments.profile)


if __name__ == "__main__":
    main()
