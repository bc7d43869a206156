"""Two equal clusters: one behind a loopback port for the real kubectl, and one for the terminal's shell."""

import asyncio
import copy
import json
import os
import random
import re
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple
from unittest import mock

from kajitori.apiserver import wiring
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.client.discovery import served_kinds
from kajitori.client.wire import WireResponse
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.http_parser import encode_head, read_request_head
from kajitori.learn.shell.call import Output
from kajitori.learn.shell.session import Exit, Shell
from kajitori.testing.simulated import SimulatedCluster, simulated_cluster

STEP_S = 10
"""The virtual time between two commands. A watch lets most of it pass, and then ends."""
TIMEOUT_S = 60
_RESTARTED_AT = re.compile(rb'(?<=restartedAt":")[^"]*')


class Result(NamedTuple):
    out: str
    err: str
    code: int


class Side:
    """A `Connection` on which the controllers finish their work after each request, however fast the client is."""

    address = "the simulated cluster"

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster, self._wire = cluster, ServerWire(cluster._server, ADMIN, "kubectl")
        self._next_s = cluster.clock.now()
        self._paths: list[str] = []
        self.execute: Callable[[str], Awaitable[Result]] = partial(_in_shell, Shell(self, cluster.clock))

    def impersonate(self, name: str, groups: Sequence[str]) -> Side:
        other = copy.copy(self)
        other._wire = self._wire.impersonate(name, groups)
        return other

    async def run(self, command: str) -> Result:
        self._next_s += STEP_S
        result = await asyncio.wait_for(self.execute(command), TIMEOUT_S)
        await self._cluster.advance(self._next_s - self._cluster.clock.now())
        return result

    async def objects(self) -> dict[str, Any]:
        if not self._paths:
            kinds = [each for each in await served_kinds(self._cluster.client) if "watch" in each.verbs]
            wanted = ("", "apps", "autoscaling", "batch", "networking.k8s.io")
            self._paths = [each.path() for each in kinds if each.group in wanted and each.plural != "events"]
        found = {}
        for path in self._paths:
            body = (await self._wire.request("GET", path, b"", {})).body
            for each in json.loads(body)["items"] or ():
                if each["metadata"]["name"] not in ("kube-root-ca.crt", "extension-apiserver-authentication"):
                    del each["metadata"]["resourceVersion"]
                    found[f"{path} {each['metadata'].get('namespace')}/{each['metadata']['name']}"] = each
        return found

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        response = await self._wire.request(method, target, _RESTARTED_AT.sub(b"2027-01-01T00:00:00Z", body), headers)
        if method != "GET":
            await self._cluster.advance()
        return response

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        if "watch=true" in target and "timeoutSeconds" not in target:
            target += "&timeoutSeconds=300"  # the server would draw a random one, and later other names
        async with self._wire.stream(target, accept) as (status, pieces):
            seen: list[bytes] = []

            async def collect() -> None:
                async for piece in pieces:
                    seen.append(piece)

            reader = asyncio.create_task(collect())
            try:
                await self._cluster.advance(max(0, self._next_s - 1 - self._cluster.clock.now()))
            finally:
                reader.cancel()
                await asyncio.wait([reader])
        yield status, _each(seen)

    async def close(self) -> None:
        await self._wire.close()


async def _each(pieces: list[bytes]) -> AsyncIterator[bytes]:
    for piece in pieces:
        yield piece


async def _in_shell(shell: Shell, command: str) -> Result:
    events = [each async for each in shell.run(command)]
    outputs = [each for each in events if isinstance(each, Output)]
    out, err = ("".join(each.text for each in outputs if each.is_error == wanted) for wanted in (False, True))
    return Result(out, err, next(each.code for each in events if isinstance(each, Exit)))


async def _in_bash(home: Path, command: str) -> Result:
    environment = {"PATH": f"{kubectl_path().parent}{os.pathsep}{os.defpath}", "HOME": str(home), "TZ": "UTC"}
    # Without it, kubectl may merge the first state of an object with later ones.
    environment["KUBE_FEATURE_WatchListClient"] = "false"
    pipe, nothing = asyncio.subprocess.PIPE, asyncio.subprocess.DEVNULL
    process = await asyncio.create_subprocess_exec(
        "bash", "-c", command, cwd=home / "files", env=environment, stdin=nothing, stdout=pipe, stderr=pipe
    )
    out, err = await process.communicate()
    return Result(out.decode(), err.decode(), await process.wait())


async def _serve(side: Side, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(ConnectionError):
        if message := await read_request_head(reader):
            headers = {name.lower(): value for name, value in message.headers}
            body = bytes(message.body) + await reader.readexactly(
                int(headers.get("content-length", 0)) - len(message.body)
            )
            if user := headers.get("impersonate-user"):
                side = side.impersonate(user, ["system:authenticated"])
            headers = {name: headers[name] for name in ("accept", "content-type") if name in headers}
            if "watch=true" in message.target:
                accept = headers["accept"] if "Table" in headers["accept"] else ""
                async with side.stream(message.target, accept) as (status, pieces):
                    events = b"".join([piece async for piece in pieces])
                response = WireResponse(status, {"content-type": "application/json"}, events)
            else:
                response = await side.request(message.method, message.target, body, headers)
            sent = response.headers | {"content-length": str(len(response.body)), "connection": "close"}
            writer.write(encode_head(f"HTTP/1.1 {response.status} -", sent.items()) + response.body)
            await writer.drain()
    writer.close()


@asynccontextmanager
async def _side() -> AsyncGenerator[Side]:
    # Addresses, ports and the names of token volumes do not come from the cluster's seed.
    with mock.patch.object(wiring, "BlockRandom", partial(random.Random, 0)):
        async with simulated_cluster(heartbeat_s=600) as cluster:
            yield Side(cluster)


@asynccontextmanager
async def both_sides() -> AsyncGenerator[tuple[Side, Side]]:
    async with _side() as real, _side() as own:  # noqa: SIM117
        async with await asyncio.start_server(partial(_serve, real), "127.0.0.1", 0) as server:
            with TemporaryDirectory() as name:
                home, url = Path(name), f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
                for directory in ("files", ".kube"):
                    (home / directory).mkdir()
                config = {
                    "clusters": [{"name": "real", "cluster": {"server": url}}],
                    "contexts": [{"name": "real", "context": {"cluster": "real"}}],
                    "current-context": "real",
                }
                (home / ".kube" / "config").write_text(json.dumps(config))
                real.execute = partial(_in_bash, home)
                yield real, own
