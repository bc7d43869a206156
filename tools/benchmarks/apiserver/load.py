"""Measures how many requests a Kubernetes API server serves, for any server: `./run bench --server URL --token T`.

Without a server, this starts its own: TLS, RBAC, every admission plugin, and SQLite that syncs each commit. The load
runs on the same machine, so compare results only within one run.
"""

import asyncio
import itertools
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import orjson

from tools.benchmarks.apiserver import charts, everyday
from tools.harness.connection import Clients, Connection, Target, fetch
from tools.harness.control_planes import write_kubeconfig
from tools.harness.measured_cluster import cpu_s, proportional_mb

NAMESPACE = "/api/v1/namespaces/default"
PODS = 11_000
"""The number of pods to list. It is the same for every server, however fast it creates them."""
CREATES = 3_000
"""The number of objects that an everyday workload creates, so that all servers end with the same objects."""
_ESTABLISHED_MAX_S = 60.0
_PODS, _MAPS, _NODES = f"{NAMESPACE}/pods", f"{NAMESPACE}/configmaps", "/api/v1/nodes"
Object = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Rate:
    """The result for one kind of request: the rate, the latency, and the server's CPU time."""

    name: str
    value: float
    unit: str
    p99_ms: float
    server_us: float | None


def configmap(number: int) -> Object:
    metadata = {"generateName": "cm-"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"k": "x" * 200}}


def pod(number: int) -> Object:
    container = {
        "name": "pause",
        "image": "kajitori/pause:1",
        "ports": [{"containerPort": 80}],
        "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}},
    }
    metadata = {"generateName": "pod-", "labels": {"app": f"a{number % 10}"}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}


def node(number: int) -> Object:
    room = {"cpu": "4", "memory": "32Gi", "pods": "110"}
    name = f"node-{number:05d}"
    labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": f"zone-{number % 3}"}
    status = {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
    metadata = {"name": name, "labels": labels}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status}


class Load:
    """The requests to one server. `pids` are its processes and its datastore's, if they run on this machine."""

    def __init__(self, target: Target, pids: Sequence[int], connections: int, seconds: float) -> None:
        self._target = target
        self._pids = pids
        self._connections = connections
        self._seconds = seconds

    async def all(self) -> AsyncIterator[Rate]:
        """Run all measurements, in an order in which each finds the objects that it needs."""
        await self.prepare()
        async for rate in self.everyday():
            yield rate
        yield await self._work("get a ConfigMap", self._reads(f"{_MAPS}/one"))
        await self._create("create Pods", _PODS, pod, PODS - await held(self._target, _PODS))
        yield await self._work(f"list all {PODS:,} Pods", self._reads(f"{_PODS}?resourceVersion=0"), "MB/s", 2)
        yield await self._work("list 500 Pods", self._reads(f"{_PODS}?limit=500"), "MB/s", 2)
        yield await self.fan_out(200, 300)
        yield await self._create("create 5,000 Nodes", _NODES, node, 5_000)
        yield self._install("install 10 large CRDs", charts.operator_crds(10))
        yield await self._work(
            "get /openapi/v2 afterwards", iter([self._target.request("GET", "/openapi/v2")]), "MB/s", 1
        )
        chart = [each for number in range(30) for each in charts.application(f"shop-{number}")]
        yield self._install(f"install a chart of {len(chart)} objects", chart)

    async def everyday(self) -> AsyncIterator[Rate]:
        for workload in everyday.WORKLOADS:
            requests = workload.requests(self._target, everyday.OBJECTS)
            creates = workload.method == "POST"
            yield await self._work(
                workload.name, itertools.islice(requests, CREATES) if creates else self._timed(requests)
            )

    def memory_mb(self) -> float | None:
        """The proportional set size, because processes may share pages."""
        return sum(map(proportional_mb, self._pids)) or None

    def _install(self, name: str, objects: list[Object]) -> Rate:
        """One `kubectl apply --server-side` without a cache. The latency is that of the whole command."""
        with tempfile.TemporaryDirectory(prefix="kajitori-bench-") as folder:
            kubeconfig = write_kubeconfig(Path(folder), self._target)
            kubectl = (Path(sys.executable).with_name("kubectl"), f"--kubeconfig={kubeconfig}", f"--cache-dir={folder}")
            manifests, began_s = b"\n".join(map(orjson.dumps, objects)), time.perf_counter()
            with self._cost() as cost:
                command = (*kubectl, "apply", "--server-side", "--filename=-")
                subprocess.run(command, input=manifests, stdout=subprocess.DEVNULL, check=True)
            took_s = time.perf_counter() - began_s
        return Rate(name, len(objects) / took_s, "/s", took_s * 1e3, cost.each_us(len(objects)))

    async def prepare(self) -> None:
        """Create the objects that the measurements read and update."""
        account = f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": "default"}}
        one = _MAPS, {**configmap(0), "metadata": {"name": "one"}}
        for path, obj in (account, one, *everyday.PREREQUISITES):
            await fetch(self._target, "POST", path, orjson.dumps(obj))
        until_s = time.monotonic() + _ESTABLISHED_MAX_S
        while b'"items"' not in (response := await fetch(self._target, "GET", everyday.QUEUES)):
            if time.monotonic() > until_s:
                raise SystemExit(f"bench: the server does not serve {everyday.QUEUES}: {response.decode()}")
            await asyncio.sleep(0.2)
        await asyncio.sleep(5)  # upstream delays the creates of a new CRD's objects
        for workload in everyday.APPLIES:
            await self._work(workload.name, itertools.islice(workload.requests(self._target, 0), everyday.OBJECTS))

    def _reads(self, path: str) -> Iterator[bytes]:
        return self._timed(itertools.repeat(self._target.request("GET", path)))

    def _timed(self, requests: Iterator[bytes]) -> Iterator[bytes]:
        until_s = time.perf_counter() + self._seconds
        return itertools.takewhile(lambda _: time.perf_counter() < until_s, requests)

    async def _create(self, name: str, path: str, make: Callable[[int], Object], count: int) -> Rate:
        bodies = [orjson.dumps(make(number)) for number in range(max(count, 1))]
        return await self._work(name, (self._target.request("POST", path, body) for body in bodies))

    async def _work(self, name: str, requests: Iterator[bytes], unit: str = "/s", connections: int = 0) -> Rate:
        clients = Clients(self._target, connections or self._connections)
        with self._cost() as cost:
            took_s = await clients.run(lambda: next(requests, None))
        wrong = {status: many for status, many in clients.statuses.items() if not 200 <= status < 300}
        if wrong:
            raise SystemExit(f"bench: {name}: answered with {wrong} (status: how often) instead of success")
        done = len(clients.latencies_s)
        amount = clients.bytes / 1e6 if unit == "MB/s" else done
        return Rate(name, amount / took_s, unit, _p99_ms(clients.latencies_s), cost.each_us(done))

    def _cost(self) -> _Cost:
        return _Cost(self._pids)

    async def fan_out(self, watchers: int, events: int) -> Rate:
        """Send every event to every watcher. The delay is the time from the create's response to the receipt."""
        since = orjson.loads(await fetch(self._target, "GET", f"{_MAPS}?limit=1"))["metadata"]["resourceVersion"]
        audience = Audience(watchers, events)
        watch = self._target.request("GET", f"{_MAPS}?watch=1&resourceVersion={since}&timeoutSeconds=600")
        links = [await self._target.open(audience.watcher()) for _ in range(watchers)]
        for link in links:
            link.send(watch)
        await asyncio.sleep(1)  # wait until the watches are open
        bodies = [orjson.dumps(configmap(number)) for number in range(events)]
        requests = (self._target.request("POST", _MAPS, body) for body in bodies)
        creator = Clients(self._target, 1)

        def make() -> bytes | None:
            if creator.latencies_s:
                audience.responded_s.append(time.perf_counter())
            return next(requests, None)

        began_s = time.perf_counter()
        with self._cost() as cost:
            await creator.run(make)
            await asyncio.wait_for(audience.all_seen.wait(), 120)
        took_s = time.perf_counter() - began_s
        for link in links:
            link.transport.close()
        deliveries = watchers * events
        name, each_us = f"fan out to {watchers} watchers", cost.each_us(deliveries)
        return Rate(name, deliveries / took_s, "/s", _p99_ms(audience.delays_s), each_us)


async def held(target: Target, path: str) -> int:
    """The number of objects in a collection."""
    return size_of(orjson.loads(await fetch(target, "GET", f"{path}?limit=1")))


def size_of(page: Object) -> int:
    """The number of objects in the collection that begins with this page."""
    return len(page["items"]) + int(page["metadata"].get("remainingItemCount", 0))


class Audience:
    """Watchers that count the events that they receive."""

    def __init__(self, watchers: int, events: int) -> None:
        self._waiting = watchers
        self._events = events
        self.responded_s: list[float] = []
        self.delays_s: list[float] = []
        self.all_seen = asyncio.Event()

    def watcher(self) -> Connection:
        seen, last = 0, b""

        def piece(data: bytes) -> None:
            nonlocal seen, last
            now_s = time.perf_counter()
            for _ in range((last + data).count(b"}\n")):
                self.delays_s.append(max(0.0, now_s - self.responded_s[seen]) if seen < len(self.responded_s) else 0.0)
                seen += 1
            last = b"}" if data.endswith(b"}") else b""
            if seen >= self._events:
                self._waiting -= 1
                if not self._waiting:
                    self.all_seen.set()

        return Connection(lambda status, size: None, piece)


class _Cost:
    """The CPU time that the server's processes use while the block runs."""

    def __init__(self, pids: Sequence[int]) -> None:
        self._pids = pids
        self._spent_s = 0.0

    def __enter__(self) -> Self:
        self._spent_s = -sum(map(cpu_s, self._pids))
        return self

    def __exit__(self, *raised: object) -> None:
        self._spent_s += sum(map(cpu_s, self._pids))

    def each_us(self, count: int) -> float | None:
        return self._spent_s * 1e6 / count if self._pids else None


def _p99_ms(seconds: list[float]) -> float:
    return statistics.quantiles(seconds if len(seconds) > 1 else seconds * 2, n=100)[98] * 1e3
