"""Measures how long a complete control plane needs to create all pods of some Deployments, over the network.

    ./run bench deployments                                         one of our own, without nodes or scheduler
    ./run bench deployments --server URL --token T --pid P --pid P  any other; P are its processes on this machine

The load costs the same for every server. CPU time is that of the given processes, because a busy machine changes it
less than the rate.
"""

import argparse
from collections.abc import Mapping, Sequence

import orjson
import uvloop

from kajitori.api.meta import Object
from kajitori.client.http import DirectClient
from kajitori.kit.clock import SystemClock
from tools.benchmarks.apiserver.load import size_of
from tools.benchmarks.controlplane.workloads import deployment
from tools.benchmarks.lib.work import Meter, Outcome, until
from tools.harness import control_planes
from tools.harness.connection import Clients, Target

CLIENTS = 16
REPLICAS = 10
NAMESPACE = "bench-deployments"
_PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"


async def measure(target: Target, pids: Mapping[str, int], count: int) -> Outcome:
    """Create `count` Deployments in a namespace of their own, which must not exist yet."""
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}
    await create_all(target, "/api/v1/namespaces", [orjson.dumps(namespace)])
    bodies = [
        orjson.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": f"bench-{number}"}} | made)
        for number, made in enumerate(deployment(REPLICAS, number) for number in range(count))
    ]

    client = DirectClient(target.access, SystemClock())

    async def first_page() -> Object:
        _, _, body = await client.raw("GET", f"{_PODS}?limit=1")
        page: Object = orjson.loads(body)
        return page

    async def all_exist() -> bool:
        return size_of(await first_page()) >= count * REPLICAS

    async def revision() -> int:
        return int((await first_page())["metadata"]["resourceVersion"])

    async def create() -> None:
        await create_all(target, _DEPLOYMENTS, bodies)
        await until(all_exist)

    try:
        return await Meter(revision, pids).timed("pods created for Deployments", count * REPLICAS, create)
    finally:
        await client.close()


async def create_all(target: Target, path: str, bodies: Sequence[bytes]) -> None:
    requests = iter([target.request("POST", path, body) for body in bodies])
    clients = Clients(target, min(CLIENTS, len(bodies)))
    await clients.run(lambda: next(requests, None))
    if clients.statuses != {201: len(bodies)}:
        raise SystemExit(f"bench: POST {path} answered with {clients.statuses} (status: how often) instead of 201")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench deployments", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--server", help="measure this control plane instead of one of our own")
    parser.add_argument("--token", help="bearer token of an administrator there")
    parser.add_argument(
        "--pid", type=int, action="append", default=[], help="the pid of one of its processes; may be repeated"
    )
    parser.add_argument("--count", type=int, default=1000, help="Deployments (default 1000)")
    arguments = parser.parse_args()
    if arguments.server:
        if not arguments.token:
            parser.error("--server needs --token: a bearer token of an administrator of that cluster")
        pids = {str(pid): pid for pid in arguments.pid}
        print(uvloop.run(measure(Target(arguments.server, arguments.token), pids, arguments.count)))
        return
    with control_planes.own(schedules=False) as plane:
        print(uvloop.run(measure(plane.target, plane.pids, arguments.count)))


if __name__ == "__main__":
    main()
