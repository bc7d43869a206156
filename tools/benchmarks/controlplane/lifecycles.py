"""Measures a whole control plane at work of many steps: finished Jobs, rolling updates, the end of a namespace.

    ./run bench lifecycles [--size N]                       one of our own
    ./run bench lifecycles --kubeconfig FILE --pid P ...    any other without nodes; P are its processes here

The same simulated nodes run the pods of every control plane, in the process of this program. CPU is that of the control
plane's processes for each pod, Job or object.
"""

import argparse
import asyncio
from collections.abc import AsyncIterator, Awaitable, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import uvloop

from kajitori.api.errors import AlreadyExists, NotFound
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE
from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.informer import without_managers
from kajitori.client.interface import PatchType
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tools.benchmarks.controlplane.workloads import CLIENTS, PODS_PER_NODE, create, deployment, each, end
from tools.benchmarks.lib.work import Meter, Outcome, until
from tools.harness import control_planes

REPLICAS = 100
PLACE = "bench-lifecycles"


async def is_rolled_out(client: HttpClient) -> bool:
    found = (await client.list(DEPLOYMENT, PLACE)).items
    counts = ("replicas", "updatedReplicas", "readyReplicas")
    return all(
        found_one["status"].get("observedGeneration") == found_one["metadata"]["generation"]
        and all(found_one["status"].get(count) == REPLICAS for count in counts)
        for found_one in found
    )


async def roll_out(client: HttpClient, meter: Meter, pods: int) -> Outcome:
    count = pods // REPLICAS
    await create(client, PLACE, DEPLOYMENT, [deployment(REPLICAS, number) for number in range(count)])
    await until(lambda: is_rolled_out(client))
    image = {"spec": {"template": {"spec": {"containers": [{"name": "c", "image": "app:2"}]}}}}

    async def update() -> None:
        def change(number: int) -> Awaitable[object]:
            return client.patch(DEPLOYMENT, f"bench-{number}", image, PLACE, patch_type=PatchType.STRATEGIC)

        await each(count, change)
        await until(lambda: is_rolled_out(client))

    return await meter.timed("pods replaced by rolling updates", pods, update)


async def finish_jobs(client: HttpClient, meter: Meter, jobs: int) -> Outcome:
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "app:1"}]}}

    async def all_gone() -> bool:
        return not (await client.list(JOB, PLACE, limit=1)).items

    async def run() -> None:
        job = {"spec": {"ttlSecondsAfterFinished": 0, "template": template}}
        await create(client, PLACE, JOB, [job] * jobs)
        await until(all_gone)

    return await meter.timed("Jobs run and collected", jobs, run)


async def end_namespace(client: HttpClient, meter: Meter, objects: int) -> Outcome:
    await create(client, PLACE, CONFIG_MAP, [{"data": {"key": "x" * 200}}] * objects)

    async def is_gone() -> bool:
        try:
            await client.get(NAMESPACE, PLACE)
        except NotFound:
            return True
        return False

    async def delete() -> None:
        await client.delete(NAMESPACE, PLACE)
        await until(is_gone)

    return await meter.timed("objects deleted with their namespace", objects, delete)


@asynccontextmanager
async def nodes(kubeconfig: Path, count: int) -> AsyncIterator[HttpClient]:
    clock = SystemClock()
    client = DirectClient(read_kubeconfig(kubeconfig), clock, settings=TransportSettings(connections=2 * CLIENTS))
    cache = Cache(client, clock, trim=without_managers)
    simulated = SimulatedNodes(SimConfig(nodes=count, fewest_writes=True), client, cache, clock)
    parts = [asyncio.ensure_future(part.run()) for part in (cache, simulated)]
    try:
        await simulated.ready.wait()
        yield client
    finally:
        await end(parts)
        await client.close()


CASES = {"jobs": finish_jobs, "rollout": roll_out, "namespace": end_namespace}


async def measure(kubeconfig: Path, pids: Mapping[str, int], size: int, case: str) -> Outcome:
    count = 2 * size // PODS_PER_NODE + 2
    async with nodes(kubeconfig, count) as client:

        async def revision() -> int:
            return int((await client.list(NAMESPACE, limit=1)).resource_version)

        with suppress(AlreadyExists):
            await client.create(NAMESPACE, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": PLACE}})
        return await CASES[case](client, Meter(revision, pids, count), size)


def show(kubeconfig: Path, pids: Mapping[str, int], size: int) -> None:
    for case in CASES:
        print(uvloop.run(measure(kubeconfig, pids, size, case)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench lifecycles", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--kubeconfig", type=Path, help="measure this control plane instead of one of our own")
    parser.add_argument("--pid", type=int, action="append", default=[], help="one of its processes; may be repeated")
    parser.add_argument("--size", type=int, default=10_000, help="pods, Jobs and objects (default 10000)")
    arguments = parser.parse_args()
    if arguments.kubeconfig:
        show(arguments.kubeconfig, {str(pid): pid for pid in arguments.pid}, arguments.size)
        return
    with control_planes.own(schedules=True) as plane:
        show(plane.kubeconfig, plane.pids, arguments.size)


if __name__ == "__main__":
    main()
