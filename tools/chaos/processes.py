"""An API server with several workers, whose processes are killed while clients read, write and watch through the API.

Each client has its own connection, so the clients are spread over the workers.
"""

import asyncio
import itertools
import os
import random
import signal
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from kajitori.api.errors import AlreadyExists, Conflict, StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Disconnected, WatchEventType
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.processes import read_state, worker_name
from kajitori.kit.clock import SystemClock
from tools.chaos.history import Outcome, Read, Seen, Write, faults
from tools.harness.cluster import LIMIT_S, Cluster
from tools.harness.ports import free_port

WORKERS, KEYS, CLIENTS, WATCHERS = 3, 4, 7, 3
WRITES_PER_STEP = 150
_NAMESPACE, _LABELS, _SELECTOR = "default", {"history": "checked"}, "history=checked"
_RETRY_S = 0.05


class Load:
    """Use it with `async with`: clients run meanwhile. `faults` then lists the contradictions in what they saw."""

    def __init__(self, connect: Callable[[], HttpClient], seed: int) -> None:
        self._clients = [connect() for _ in range(CLIENTS + WATCHERS)]
        self._random = random.Random(seed)
        self._count = itertools.count(1)
        self._over, self._written = asyncio.Event(), asyncio.Event()
        self._done = 0
        self.writes: list[Write] = []
        self.reads: list[Read] = []
        self.watches: list[list[Seen]] = [[] for _ in range(WATCHERS)]

    async def __aenter__(self) -> Load:
        since = (await self._clients[0].list(core.CONFIG_MAP, _NAMESPACE)).resource_version
        watchers = zip(self._clients[CLIENTS:], self.watches, strict=True)
        self._watching = asyncio.gather(*(self._watch(client, since, seen) for client, seen in watchers))
        self._working = asyncio.gather(*(self._work(client) for client in self._clients[:CLIENTS]))
        return self

    async def __aexit__(self, *raised: object) -> None:
        self._over.set()
        try:
            async with asyncio.timeout(LIMIT_S if raised[0] is None else 0):
                await self._working
                while not await self._read(self._clients[0], "end"):
                    await self._write(self._clients[0], "end", 0)
                while not all(seen and seen[-1].key == "end" for seen in self.watches):
                    if self._watching.done():
                        self._watching.result()
                    await asyncio.sleep(_RETRY_S)
        finally:
            self._watching.cancel()
            await asyncio.gather(self._watching, return_exceptions=True)
            for client in self._clients:
                await client.close()

    def faults(self) -> list[str]:
        return faults(self.writes, self.reads, self.watches)

    async def more(self, writes: int) -> None:
        """Waits until this many more writes have been acknowledged."""
        enough = self._done + writes
        async with asyncio.timeout(LIMIT_S):
            while self._done < enough:
                self._written.clear()
                await self._written.wait()

    async def _work(self, client: HttpClient) -> None:
        while not self._over.is_set():
            key = f"key-{self._random.randrange(KEYS)}"
            await self._write(client, key, await self._read(client, key))

    async def _read(self, client: HttpClient, key: str) -> int:
        """Returns the key's revision, 0 if it is absent. Only a LIST names the revision whose state it shows."""
        while True:
            began_s = time.monotonic()
            try:
                found = await client.list(core.CONFIG_MAP, _NAMESPACE, field_selector=f"metadata.name={key}")
            except Disconnected, StatusError:
                await asyncio.sleep(_RETRY_S)
                continue
            value, modified = (found.items[0]["data"]["value"], _revision(found.items[0])) if found.items else (None, 0)
            self.reads.append(Read(key, int(found.resource_version), value, modified, began_s, time.monotonic()))
            return modified

    async def _write(self, client: HttpClient, key: str, expect: int) -> None:
        write = Write(key, f"v{next(self._count)}", expect, time.monotonic())
        self.writes.append(write)
        metadata = {"name": key, "namespace": _NAMESPACE, "labels": _LABELS, "resourceVersion": str(expect or "")}
        obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"value": write.value}}
        try:
            stored = await (client.update if expect else client.create)(core.CONFIG_MAP, obj)
        except Conflict, AlreadyExists:
            write.outcome = Outcome.REJECTED
        except Disconnected, StatusError:
            await asyncio.sleep(_RETRY_S)
        else:
            write.outcome, write.revision, write.ended_s = Outcome.DONE, _revision(stored), time.monotonic()
            self._done += 1
            self._written.set()

    async def _watch(self, client: HttpClient, since: str, seen: list[Seen]) -> None:
        """Resumes after each interruption. A 410 is a fault, because nothing is compacted."""
        while True:
            events = client.watch(core.CONFIG_MAP, _NAMESPACE, resource_version=since, label_selector=_SELECTOR)
            try:
                async for event in events:
                    since = str(_revision(event.object))
                    if event.type != WatchEventType.BOOKMARK:
                        seen.append(Seen(name_of(event.object), int(since), event.object["data"]["value"]))
            except Disconnected:
                await asyncio.sleep(_RETRY_S)
            except StatusError as error:
                if error.code not in (429, 503, 504):
                    raise
                await asyncio.sleep(_RETRY_S)


def _revision(obj: Object) -> int:
    return int(obj["metadata"]["resourceVersion"])


async def workers_up(client: HttpClient, count: int) -> None:
    """Waits until this many workers accept connections."""
    async with asyncio.timeout(LIMIT_S):
        while True:
            try:
                lines = (await client.raw("GET", "/metrics"))[2].splitlines()
            except Disconnected:
                lines = []
            if count == sum(line.startswith(b"kajitori_apiserver_worker_up") and line[-1:] == b"1" for line in lines):
                return
            await asyncio.sleep(0.2)


def kill(layout: Layout, name: str) -> None:
    state = read_state(layout, name)
    assert state is not None, f"{name} has never run"
    os.kill(state.pid, signal.SIGKILL)


async def _live(layout: Layout, steps: int, seed: int) -> list[str]:
    def connect() -> HttpClient:
        return DirectClient(read_kubeconfig(layout.kubeconfig), SystemClock())

    names = [*map(worker_name, range(1, WORKERS + 1)), "apiserver"]
    random.Random(seed).shuffle(names)
    observer = connect()
    async with Load(connect, seed) as load:
        for step, name in zip(range(steps), itertools.cycle(names)):
            await load.more(WRITES_PER_STEP)
            kill(layout, name)
            await load.more(WRITES_PER_STEP)
            await workers_up(observer, WORKERS)
            print(f"step {step}: {name} was killed, and serves again", flush=True)
    await observer.close()
    outcomes = [sum(write.outcome is outcome for write in load.writes) for outcome in Outcome]
    print(f"{outcomes[0]} writes, {outcomes[1]} rejected, {outcomes[2]} unsure; {len(load.reads)} reads")
    return load.faults()


def lose_processes(store: str, steps: int, seed: int) -> int:
    """Returns the exit code."""
    with tempfile.TemporaryDirectory(prefix="kajitori-chaos-") as folder:
        cluster = Cluster(Path(folder) / "data", free_port())
        cluster.up(
            "--nodes=0", "--disable=scheduler,controllers", f"--store={store}", f"--apiserver-processes={WORKERS}"
        )
        try:
            found = asyncio.run(_live(Layout(cluster.data_dir), steps, seed))
        finally:
            cluster.down("--purge")
    print("the history is", "not linearizable" if found else "linearizable", *found[:20], sep="\n" if found else " ")
    return 1 if found else 0
