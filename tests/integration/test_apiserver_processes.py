"""An API server with two workers as real processes, on SQLite."""

import asyncio
import os
from contextlib import AsyncExitStack, suppress

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from kajitori.client.interface import Disconnected
from kajitori.cluster.host.processes import process_end, read_state
from tests.support.cluster.store_load import ApiProcess
from tools.chaos.processes import Load, kill, workers_up
from tools.harness.cluster import LIMIT_S

pytestmark = pytest.mark.slow

WORKERS = ("apiserver-1", "apiserver-2")


def document(resource, name, **more):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": resource.kind, "metadata": metadata, **more}


async def quotas_are_exact(clients):
    quota = document(core.RESOURCE_QUOTA, "few", spec={"hard": {"secrets": "17"}})
    await clients[0].create(core.RESOURCE_QUOTA, quota)
    for first in range(2):  # one worker has reservations before the other sees its first request
        await clients[0].create(core.SECRET, document(core.SECRET, f"first-{first}"))
    creates = (clients[n % len(clients)].create(core.SECRET, document(core.SECRET, f"s{n}")) for n in range(40))
    results = await asyncio.gather(*creates, return_exceptions=True)
    assert [sum(isinstance(each, kind) for each in results) for kind in (dict, Forbidden)] == [15, 25]
    await clients[0].delete(core.RESOURCE_QUOTA, "few", "default")


async def addresses_are_unique(clients):
    """The range has 24 node ports, so the workers often choose the same one."""
    spec = {"type": "NodePort", "ports": [{"port": 80}]}
    creates = (
        clients[n % len(clients)].create(core.SERVICE, document(core.SERVICE, f"s{n}", spec=spec)) for n in range(20)
    )
    specs = [each["spec"] for each in await asyncio.gather(*creates)]
    assert len({each["clusterIP"] for each in specs}) == len({each["ports"][0]["nodePort"] for each in specs}) == 20


async def history_is_linearizable(server, client, tokens):
    """The second worker restarts alone. Then the first one cannot, because a file has changed, and the server exits."""
    async with Load(server.client, seed=1) as load:
        await load.more(60)
        kill(server.layout, "apiserver-2")
        await load.more(60)
        await workers_up(client, 2)
        assert read_state(server.layout, "apiserver-2").restarts == 1
        await load.more(60)
        tokens.write_text("other,ann,1\n")
        kill(server.layout, "apiserver-1")
        assert await asyncio.to_thread(server.process.wait, LIMIT_S) == 1
        assert f"--token-auth-file {tokens} has changed" in server.errors.read_text()
        server.start()
        await load.more(60)
    assert load.faults() == []


async def health_fails_while_the_first_worker_cannot_start(server, client, tokens):
    async def becomes(status):
        async with asyncio.timeout(LIMIT_S):
            while True:
                with suppress(Disconnected):
                    if (await client.raw("GET", "/livez"))[0] == status:
                        return
                await asyncio.sleep(0.05)

    hidden = tokens.rename(tokens.with_suffix(".hidden"))
    kill(server.layout, "apiserver-1")
    await becomes(500)
    hidden.rename(tokens)
    await workers_up(client, 2)
    await becomes(200)


async def scenario(server, tokens):
    async with AsyncExitStack() as stack:
        clients = [server.client() for _ in range(4)]
        for client in clients:
            stack.push_async_callback(client.close)
        await server.ready(clients[0])
        # The beginning of a request's name is that of its process.
        assert len({(await client.raw("GET", "/version"))[1]["audit-id"][:24] for client in clients}) == 2
        await quotas_are_exact(clients)
        await addresses_are_unique(clients)
        await health_fails_while_the_first_worker_cannot_start(server, clients[0], tokens)
        await history_is_linearizable(server, clients[0], tokens)
    pids = [read_state(server.layout, name).pid for name in WORKERS]
    for pid in pids:
        os.kill(pid, 0)
    server.kill()
    assert [await process_end(pid, LIMIT_S) for pid in pids] == [True, True]


def test_two_workers_keep_the_guarantees_of_one_process(tmp_path):
    server, tokens = ApiProcess(tmp_path / "data", processes=2), tmp_path / "tokens.csv"
    tokens.write_text("secret,ann,1\n")
    server.start(f"--token-auth-file={tokens}", "--service-node-port-range=30000-30023")
    try:
        asyncio.run(scenario(server, tokens))
    finally:
        server.kill()
