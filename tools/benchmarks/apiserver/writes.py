"""Measures the cost of a create inside the API server, stage by stage, in microseconds of CPU; also that of a pod's
binding and status.

    ./run bench writes [--count N] [--kind configmaps|pods]

A whole server runs in this process (SQLite on disk, RBAC, every admission plugin), without HTTP. First the stages of a
create run one after the other on the same thread, so that the cost of each is visible. Then many creates run at once,
as from several connections, measured by the CPU time of all threads. CPU time is used because wall time depends more on
other processes than on the code.
"""

import argparse
import asyncio
import json
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import uvloop

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Attributes, Operation, User
from kajitori.apiserver.requests.types import Request, RequestContext
from kajitori.apiserver.rest import creating
from kajitori.apiserver.rest.admitting import admit_mutating, admit_validating
from kajitori.apiserver.rest.backend import shown_bytes, stored_bytes
from kajitori.apiserver.rest.decoding import decode_object
from kajitori.apiserver.rest.options import write_options
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.store.documents import key_in_store
from kajitori.apiserver.watch_cache.kind_cache import KindCache
from kajitori.kit.clock import SystemClock
from kajitori.storage.interface import ABSENT, Put, Record
from kajitori.storage.sqlite import SqliteStorage

NAMESPACE = "default"
CONNECTIONS = 32
ROUNDS = 8
USER = User(f"system:serviceaccount:{NAMESPACE}:bench", ("system:serviceaccounts", "system:authenticated"))
_HEADERS = {"content-type": "application/json", "accept": "application/json", "user-agent": "bench/1"}

_CONFIG_MAP: Object = {
    "apiVersion": "v1",
    "kind": "ConfigMap",
    "metadata": {"generateName": "cm-"},
    "data": {"k": "x" * 200},
}
_CONTAINER: Object = {
    "name": "pause",
    "image": "registry.k8s.io/pause:3.10",
    "ports": [{"containerPort": 80}],
    "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}},
}
_POD: Object = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"generateName": "pod-", "labels": {"app": "a0"}},
    "spec": {"containers": [_CONTAINER]},
}
_SINCE = "2027-01-01T00:00:00Z"
_CONDITIONS = ("Initialized", "Ready", "ContainersReady", "PodScheduled")
RUNNING: Object = {
    "phase": "Running",
    "hostIP": "10.89.0.1",
    "podIP": "10.244.0.7",
    "podIPs": [{"ip": "10.244.0.7"}],
    "startTime": _SINCE,
    "conditions": [{"type": each, "status": "True", "lastTransitionTime": _SINCE} for each in _CONDITIONS],
    "containerStatuses": [
        {
            "name": "pause",
            "image": "registry.k8s.io/pause:3.10",
            "imageID": "sha256:1",
            "ready": True,
            "restartCount": 0,
            "state": {"running": {"startedAt": _SINCE}},
        }
    ],
}
WORK: dict[str, tuple[Resource, Object]] = {
    "configmaps": (core.CONFIG_MAP, _CONFIG_MAP),
    "pods": (core.POD, _POD),
}


@asynccontextmanager
async def running(directory: Path) -> AsyncIterator[ApiServer]:
    """Run a complete server, but without HTTP."""
    storage = await SqliteStorage.open(directory / "store.db")
    async with secured_server(directory / "pki", SystemClock(), storage) as secured:
        await _account(secured.server)
        yield secured.server


async def _account(server: ApiServer) -> None:
    """Create the objects that the benchmark's user and its pods need."""
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": NAMESPACE}}
    await server.objects.create(core.SERVICE_ACCOUNT, account)
    binding = server.registry.by_kind("rbac.authorization.k8s.io/v1", "ClusterRoleBinding")
    assert binding is not None, "RBAC is built in"
    subject = {"kind": "User", "name": USER.name, "apiGroup": "rbac.authorization.k8s.io"}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    document = {"apiVersion": binding.api_version, "kind": binding.kind, "metadata": {"name": "bench"}}
    await server.objects.create(binding, {**document, "roleRef": role, "subjects": [subject]})
    await server.cache.caught_up()


def at_once(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """The result of a coroutine that never waits."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    raise RuntimeError(f"{coroutine!r} waits, so it cannot be measured as a stage")


class Stages:
    """The CPU time of each stage, in the order of their first calls. The best of several rounds counts, because other
    load on the machine can only add to it.
    """

    def __init__(self) -> None:
        self.best_us: dict[str, float] = {}
        self._spent_ns: dict[str, int] = {}

    def __call__[T](self, name: str, work: Callable[..., T], *arguments: Any) -> T:
        started_ns = time.thread_time_ns()
        result = work(*arguments)
        self._spent_ns[name] = self._spent_ns.get(name, 0) + time.thread_time_ns() - started_ns
        return result

    def end_round(self, count: int) -> None:
        for name, spent_ns in self._spent_ns.items():
            spent_us = spent_ns / count / 1e3
            self.best_us[name] = min(spent_us, self.best_us.get(name, spent_us))
        self._spent_ns.clear()


def one_by_one(server: ApiServer, resource: Resource, body: bytes, count: int, stages: Stages) -> None:
    """Run the steps of `rest.creating` one after the other, up to the data for the store and the cache."""
    backend = server.backend
    request = Request("POST", resource.path(NAMESPACE), headers=_HEADERS, body=body)
    attributes = Attributes(USER, "create", resource.group, resource.version, resource.plural, "", NAMESPACE)
    context = RequestContext(request, USER, attributes, resource)
    validation = write_options(context.query).field_validation
    cache = KindCache("/", 0, MemoryBudget(SystemClock()))
    cache.bind(resource)
    for number in range(1, count + 1):
        obj = stages("decode and conform", decode_object, resource, context, validation)
        if resource.default is not None:
            stages("defaults", resource.default, obj)
        stages("managed fields", creating._record_manager, backend, resource, obj, "bench")
        asked = AdmissionRequest(USER, Operation.CREATE, resource, NAMESPACE, "", obj)
        stages("admission, mutating", lambda request: at_once(admit_mutating(backend, request)), asked)
        stages("name, metadata, status", creating.prepare, backend, resource, obj, NAMESPACE)
        metadata = obj["metadata"]
        stages("validation", creating.check, resource, obj)
        stages("admission, validating", lambda request: at_once(admit_validating(backend, request)), asked)
        value = stages("encode", lambda new: at_once(stored_bytes(backend, resource, new)), obj)
        key = key_in_store(resource, NAMESPACE, metadata["name"])
        stages("watch cache", cache.apply, key, Record(key, value, number, number), number, 0.0)
        stages("the answer's bytes", shown_bytes, resource, value, number, obj)
    stages.end_round(count)


async def store_alone(storage: SqliteStorage, value: bytes, count: int, base: int) -> float:
    """Microseconds of CPU for one commit among many, on the threads of the loop and of the writer."""
    numbers = iter(range(count))

    async def worker() -> None:
        for number in numbers:
            await storage.commit(Put(f"/bench/configmaps/{base}/{number:08x}", value), ABSENT)

    return await _cpu_us(worker, count)


def _one_of_its_own(document: Object, number: int) -> bytes:
    """A body that equals no other, so that the server cannot copy the object of an earlier one."""
    return json.dumps({**document, "metadata": {**document["metadata"], "generateName": f"n-{number}-"}}).encode()


async def together(server: ApiServer, resource: Resource, bodies: list[bytes]) -> float:
    """Microseconds of CPU on all threads for one create among many, including authorization."""
    left, path = iter(bodies), resource.path(NAMESPACE)

    async def worker() -> None:
        for body in left:
            response = await server.respond(Request("POST", path, headers=_HEADERS, body=body), USER)
            assert response.status == 201, response.body

    return await _cpu_us(worker, len(bodies))


async def bound_and_running(server: ApiServer, count: int, base: int) -> tuple[float, float]:
    """The same for a binding, and for the status that a kubelet reports, with many pods."""
    root = core.POD.path(NAMESPACE)
    names = [f"life-{base}-{number}" for number in range(count)]
    for name in names:
        await server.objects.create(core.POD, {**_POD, "metadata": {"name": name, "namespace": NAMESPACE}})

    async def each(method: str, part: str, media: str, document: Object) -> float:
        left = iter(names)

        async def worker() -> None:
            for name in left:
                body = json.dumps({**document, "metadata": {"name": name}}).encode()
                headers = {**_HEADERS, "content-type": media}
                response = await server.respond(
                    Request(method, f"{root}/{name}/{part}", headers=headers, body=body), USER
                )
                assert response.status in (200, 201), response.body

        return await _cpu_us(worker, count)

    binding = {"apiVersion": "v1", "kind": "Binding", "target": {"kind": "Node", "name": "one"}}
    bound_us = await each("POST", "binding", "application/json", binding)
    return bound_us, await each("PATCH", "status", "application/strategic-merge-patch+json", {"status": RUNNING})


async def _cpu_us(worker: Callable[[], Coroutine[Any, Any, None]], count: int) -> float:
    started_s = time.process_time()
    await asyncio.gather(*(worker() for _ in range(CONNECTIONS)))
    return (time.process_time() - started_s) / count * 1e6


async def _measure(kinds: list[str], count: int) -> None:
    """Print the costs for each kind, with `count` objects in every round."""
    with tempfile.TemporaryDirectory() as directory:
        async with running(Path(directory)) as server:
            for kind in kinds:
                resource, document = WORK[kind]
                body = json.dumps(document).encode()  # with spaces, as most clients write it except those in Go
                stages = Stages()
                for _ in range(ROUNDS):
                    one_by_one(server, resource, body, count, stages)
                numbers = [range(start, start + count) for start in range(0, ROUNDS * count, count)]
                own = [[_one_of_its_own(document, number) for number in round] for round in numbers]
                whole_us = min([await together(server, resource, bodies) for bodies in own])
                alike_us = min([await together(server, resource, [body] * count) for _ in range(ROUNDS)])
                print(kind)
                for name, spent_us in stages.best_us.items():
                    print(f"  {name:32} {spent_us:8.1f} us")
                print(f"  {'together':32} {sum(stages.best_us.values()):8.1f} us")
                print(f"  {'a whole create, of many at once':32} {whole_us:8.1f} us")
                print(f"  {'the same with equal bodies':32} {alike_us:8.1f} us")
                if resource is core.POD:
                    rounds = [await bound_and_running(server, count, base) for base in range(ROUNDS)]
                    for name, found_us in zip(
                        ("binding", "status patch"), map(min, *rounds, strict=False), strict=True
                    ):
                        print(f"  {f'a whole {name}, of many at once':32} {found_us:8.1f} us")
        storage = await SqliteStorage.open(Path(directory) / "alone.db")
        alone_us = min([await store_alone(storage, b"x" * 700, count, base) for base in range(ROUNDS)])
        print(f"a commit alone, of many at once    {alone_us:8.1f} us")
        await storage.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=1000)
    parser.add_argument("--kind", choices=WORK, action="append")
    options = parser.parse_args()
    uvloop.run(_measure(options.kind or list(WORK), options.count))


if __name__ == "__main__":
    main()
