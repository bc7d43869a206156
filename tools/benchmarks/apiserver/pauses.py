"""Measures how long a large response delays other requests, and its costs: CPU, and the longest pause of the event
loop.

    ./run bench pauses [--definitions N] [--megabytes N] [--rounds N]

A whole server with TLS runs in this process, and curl sends requests from another. A pause is the delay of a timer of
one millisecond, minus the time that this process waited for a CPU. The best of several rounds counts.
"""

import argparse
import asyncio
import base64
import random
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path

import uvloop

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of
from kajitori.apiserver.customresources.definitions import CRD
from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.http.tls import server_context
from kajitori.apiserver.server import ApiServer
from kajitori.kit.clock import SystemClock
from kajitori.kit.gc_pauses import logged_collections
from tools.benchmarks.apiserver.reads import token_of_user
from tools.benchmarks.apiserver.writes import NAMESPACE, running

_TICK_S = 0.001
_PROTOBUF = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
_FIELDS = 150
"""Fields in a CRD's schema, each with a description: about 20 kB, as in widely used operators."""


def definition(number: int, revision: int = 0) -> Object:
    """The CRD with this number. Ten CRDs share a group."""
    group, plural = f"g{number // 10}.example.com", f"things{number}"
    text = f"What this field is for, told at some length, as people do; revision {revision}."
    field: Object = {"type": "object", "description": text, "properties": {"value": {"type": "string"}}}
    fields = {f"field{n}": field for n in range(_FIELDS)}
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    names = {"plural": plural, "singular": f"thing{number}", "kind": f"Thing{number}", "listKind": f"Thing{number}List"}
    return {
        "apiVersion": CRD.api_version,
        "kind": CRD.kind,
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {"group": group, "names": names, "scope": "Namespaced", "versions": [version]},
    }


def _waited_s() -> float:
    """The time that this process's threads waited for a CPU, because of other processes."""
    waits = (path.read_text().split()[1] for path in Path("/proc/self/task").glob("*/schedstat"))
    return sum(map(int, waits)) / 1e9


async def _late(worst: list[float]) -> None:
    """Keep the longest delay of a tick in `worst`."""
    while True:
        began_s, waited_s = time.perf_counter(), _waited_s()
        await asyncio.sleep(_TICK_S)
        late_s = time.perf_counter() - began_s - _TICK_S
        worst[0] = max(worst[0], late_s - (_waited_s() - waited_s))


async def _ask(port: int, token: str, path: str, *headers: str) -> tuple[float, float, float, int]:
    """The seconds until the response, the CPU seconds, the longest pause in seconds, and the response's size."""
    worst = [0.0]
    watching = asyncio.create_task(_late(worst))
    await asyncio.sleep(0.05)
    worst[0] = 0.0
    began_s, cpu_s = time.perf_counter(), time.process_time()
    command = ["curl", "-sk", "-o", "/dev/null", "-w", "%{http_code} %{size_download}"]
    for header in (f"Authorization: Bearer {token}", *headers):
        command += ["-H", header]
    curl = await asyncio.create_subprocess_exec(
        *command, f"https://127.0.0.1:{port}{path}", stdout=asyncio.subprocess.PIPE
    )
    said, _ = await curl.communicate()
    status, size = said.decode().split()
    assert status == "200", f"{path}: {status}"
    took_s, cpu_s = time.perf_counter() - began_s, time.process_time() - cpu_s
    watching.cancel()
    return took_s, cpu_s, worst[0], int(size)


def _report(what: str, found: list[tuple[float, float, float, int]]) -> None:
    took_s, cpu_s, pause_s, size = (min(column) for column in zip(*found, strict=True))
    print(f"  {what:44} {size / 1e6:6.1f} MB {took_s:7.2f} s {cpu_s:7.2f} s CPU {pause_s * 1e3:7.1f} ms longest pause")


async def _update(server: ApiServer, document: Object) -> None:
    await server.objects.update(CRD, name_of(document), "", lambda old: old | document)


async def _define(server: ApiServer, numbers: Iterable[int], revision: int = 0) -> None:
    """Create or update CRDs; returns when all are served."""
    for number in numbers:
        document = definition(number, revision)
        if revision:
            await _update(server, document)
        else:
            await server.objects.create(CRD, document)
    changes = -1
    while changes != server.registry.changes:
        changes = server.registry.changes
        await asyncio.sleep(1.0)


async def _fill(server: ApiServer, megabytes: int) -> None:
    rng = random.Random(1)
    for number in range(megabytes * 100):
        meta = {"name": f"large{number}", "namespace": NAMESPACE}
        document = {"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "metadata": meta}
        value = base64.b64encode(rng.randbytes(7350)).decode()
        await server.objects.create(core.SECRET, {**document, "data": {"k": value}})


async def _measure(definitions: int, megabytes: int, rounds: int) -> None:
    loop, clock = asyncio.get_running_loop(), SystemClock()
    with tempfile.TemporaryDirectory() as directory, logged_collections(loop.call_soon_threadsafe):
        async with running(Path(directory)) as server:
            keys = Path(directory) / "pki"
            http = HttpServer(server._pipeline, clock)
            port = await http.start("127.0.0.1", 0, server_context(keys / "apiserver.crt", keys / "apiserver.key"))
            token = await token_of_user(server)
            await _fill(server, megabytes)
            secrets = f"/api/v1/namespaces/{NAMESPACE}/secrets"
            for what, *headers in (("Secrets", ""), ("Secrets, compressed", "Accept-Encoding: gzip")):
                _report(what, [await _ask(port, token, secrets, *filter(None, headers)) for _ in range(rounds)])
            await _define(server, range(definitions))
            accept = f"Accept: {_PROTOBUF}"
            _report("OpenAPI, first", [await _ask(port, token, "/openapi/v2", accept)])
            changed = []
            for revision in range(1, rounds + 1):
                await _define(server, [0], revision)
                changed.append(await _ask(port, token, "/openapi/v2", accept))
            _report("OpenAPI, one definition changed", changed)
            _report("OpenAPI, again", [await _ask(port, token, "/openapi/v2", accept) for _ in range(rounds)])
            await http.drain(0.1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--definitions", type=int, default=500)
    parser.add_argument("--megabytes", type=int, default=45, help="megabytes of Secrets, 10 kB each")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    uvloop.run(_measure(options.definitions, options.megabytes, options.rounds))


if __name__ == "__main__":
    main()
