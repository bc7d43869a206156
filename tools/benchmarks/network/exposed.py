"""Measures what a change costs Envoy and the Ingress controller while many Services are exposed by Ingresses.

    ./run bench exposed [--counts 100,10000] [--shapes hosts,paths]

Needs root. Envoy runs in a network namespace of its own, without backends. The controller watches objects in memory.
"""

import argparse
import asyncio
import base64
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from itertools import count as counter
from pathlib import Path
from typing import Any, cast

from kajitori.api.kinds.core import SECRET, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.api.meta import Object
from kajitori.api.objects.ingresses import CONTROLLER, NGINX_PREFIX
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, ObjectList, WatchEvent, WatchEventType
from kajitori.kit.clock import SystemClock
from kajitori.kit.gc_pauses import logged_collections
from kajitori.network.envoy.resources.certificates import self_signed
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.gateway.controller import GatewayConfig, Gateways
from kajitori.network.ingress.controller import IngressConfig, IngressController
from tools.harness.echo import ask
from tools.harness.measured_cluster import cpu_s, resident_mb

LISTEN = ListenConfig(("127.0.0.1",))
STATUS = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
ROUNDS = 10
QUIET_S = 0.2
"""A change is over when Envoy and the controller have used next to no CPU for this long."""
SHAPES = {
    "hosts": "h{number}.example.com",
    "wildcards": "*.h{number}.example.com",
    "limits": "h{number}.example.com",
    "tls": "h{number}.example.com",
    "paths": "h{hundred}.example.com",
    "one-host": "example.com",
    "no-host": "",
}
"""The host of each Ingress. With `limits` each has a rate limit, and with `tls` all share a certificate."""


class Objects:
    """Stands for the API server, so that the CPU time of this process is the controller's."""

    def __init__(self) -> None:
        self._objects: dict[str, dict[str, Object]] = defaultdict(dict)
        self._watches: dict[str, list[asyncio.Queue[Object]]] = defaultdict(list)
        self._versions = counter(1)

    def put(self, resource: Resource, name: str, found: Object) -> None:
        meta = {**found.get("metadata", {}), "name": name, "resourceVersion": str(next(self._versions))}
        meta |= {} if resource is INGRESS_CLASS else {"namespace": "d"}
        found = self._objects[resource.kind][name] = {**found, "metadata": meta}
        for queue in self._watches[resource.kind]:
            queue.put_nowait(found)

    async def list(self, resource: Resource, *_: Any, **__: Any) -> ObjectList:
        return ObjectList(list(self._objects[resource.kind].values()), "1")

    async def watch(self, resource: Resource, *_: Any, **__: Any) -> AsyncIterator[WatchEvent]:
        self._watches[resource.kind].append(queue := asyncio.Queue[Object]())
        while True:
            yield WatchEvent(WatchEventType.MODIFIED, await queue.get())

    async def patch(self, resource: Resource, name: str, change: Object, *_: Any, **__: Any) -> None:
        self.put(resource, name, self._objects[resource.kind][name] | change)


class Exposed:
    """Each change returns the host and path that it has given a rule."""

    def __init__(self, count: int, shape: str) -> None:
        self.objects, self._count, self._shape = Objects(), count, shape
        self.objects.put(INGRESS_CLASS, "kajitori", {"spec": {"controller": CONTROLLER}})
        pair = (base64.b64encode(pem).decode() for pem in self_signed(time.time()))
        self.objects.put(SECRET, "tls", {"data": dict(zip(("tls.crt", "tls.key"), pair, strict=True))})
        for number in range(count):
            self._service(number)
            self._ingress(number, f"/s{number}", STATUS)

    def move_pod(self, turn: int) -> tuple[str, str]:
        self._endpoints(0, turn + 2)
        return self._host(0), "/s0"

    def change_path(self, turn: int) -> tuple[str, str]:
        return self._ingress(turn + 1, f"/changed{turn}", STATUS)

    def expose(self, turn: int) -> tuple[str, str]:
        self._service(self._count + turn)
        return self._ingress(self._count + turn, f"/new{turn}", {})

    def _host(self, number: int) -> str:
        return SHAPES[self._shape].format(number=number, hundred=number // 100)

    def _service(self, number: int) -> None:
        self.objects.put(SERVICE, f"s{number}", {"spec": {"ports": [{"port": 80, "name": "http"}]}})
        self._endpoints(number, 1)

    def _endpoints(self, number: int, last: int) -> None:
        piece = {
            "metadata": {"labels": {LABEL_SERVICE_NAME: f"s{number}"}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [f"10.{number >> 8 & 255}.{number & 255}.{last}"]}],
            "ports": [{"name": "http", "port": 80}],
        }
        self.objects.put(ENDPOINT_SLICE, f"s{number}", piece)

    def _ingress(self, number: int, path: str, status: Object) -> tuple[str, str]:
        host, backend = self._host(number), {"service": {"name": f"s{number}", "port": {"name": "http"}}}
        rule = {"host": host, "http": {"paths": [{"path": path, "pathType": "Prefix", "backend": backend}]}}
        tls = [{"hosts": [host], "secretName": "tls"}] if self._shape == "tls" else []
        notes = {f"{NGINX_PREFIX}limit-rps": "10"} if self._shape == "limits" else {}
        meta = {"creationTimestamp": "2026-01-01T00:00:00Z", "annotations": notes}
        spec = {"ingressClassName": "kajitori", "rules": [rule], "tls": tls}
        self.objects.put(INGRESS, f"i{number}", {"metadata": meta, "spec": spec, "status": status})
        return host, path


async def settled(pid: int) -> None:
    before_s = 0.0
    while (used_s := cpu_s(pid) + time.process_time()) > before_s + 0.005:
        before_s = used_s
        await asyncio.sleep(QUIET_S)


async def cost(change: Callable[[int], tuple[str, str]], pid: int) -> str:
    """The mean CPU time of Envoy and of the controller."""
    envoy_s, agent_s, places = cpu_s(pid), time.process_time(), []
    for turn in range(ROUNDS):
        places.append(change(turn))
        await settled(pid)
    envoy_s, agent_s = cpu_s(pid) - envoy_s, time.process_time() - agent_s
    host, path = places[-1]
    # Without backends, a request that finds its rule gets 503, or a redirect to HTTPS.
    status = (await asyncio.to_thread(ask, LISTEN.http_port, host.replace("*", "any") or "any", path)).status
    if status not in (308, 503):
        sys.exit(f"{host}{path} is not served: {status}")
    return f"{envoy_s / ROUNDS * 1e3:.0f} ms | {agent_s / ROUNDS * 1e3:.0f} ms"


async def measure(count: int, shape: str, directory: Path) -> None:
    exposed, clock = Exposed(count, shape), SystemClock()
    client = cast(Client, exposed.objects)
    cache = Cache(client, clock)
    config = IngressConfig(directory, LISTEN, status_addresses=("192.0.2.1",))
    gateways = Gateways(GatewayConfig((), "", LISTEN), client, cache, clock)
    controller = IngressController(config, client, cache, clock, gateways=gateways)
    changes = {
        "a pod moves": exposed.move_pod,
        "a path changes": exposed.change_path,
        "a Service is exposed": exposed.expose,
    }
    row, began_s = f"| {count:,} | {shape} |", time.process_time()
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(part.run()) for part in (cache, controller)]
            await controller.ready.wait()
            await settled(pid := controller.envoy.pid)
            print(f"{row} start | {cpu_s(pid):.2f} s | {time.process_time() - began_s:.2f} s |", flush=True)
            for name, change in changes.items():
                print(f"{row} {name} | {await cost(change, pid)} |", flush=True)
            print(f"{row} memory | {resident_mb(pid):.0f} MB | |", flush=True)
            for task in tasks:
                task.cancel()
    finally:
        await controller.envoy.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--counts", default="100,10000", help="numbers of exposed Services")
    parser.add_argument("--shapes", default="hosts", help=f"some of {', '.join(SHAPES)}")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if unknown := set(arguments.shapes.split(",")) - SHAPES.keys():
        parser.error(f"unknown shapes: {', '.join(sorted(unknown))}")
    if not arguments.inside:
        own = ("unshare", "--net", sys.executable, "-m", "tools.benchmarks.network.exposed", "--inside", *sys.argv[1:])
        os.execvp(own[0], own)
    subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
    print("| exposed | shape | change | CPU: Envoy | agent |\n|--:|---|---|--:|--:|", flush=True)
    for count in map(int, arguments.counts.split(",")):
        for shape in arguments.shapes.split(","):
            with (
                tempfile.TemporaryDirectory() as name,
                asyncio.Runner() as runner,
                logged_collections(runner.get_loop().call_soon_threadsafe),  # as the node agent does
            ):
                runner.run(measure(count, shape, Path(name)))


if __name__ == "__main__":
    main()
