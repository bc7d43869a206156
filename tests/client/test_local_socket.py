"""A client prefers the Unix socket of the API server on its machine, and reaches other servers without it."""

import asyncio

import pytest

from kajitori.api.kinds.core import POD
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.clock import SystemClock
from tests.support.client.scripted_server import Server, replying, respond


@pytest.mark.parametrize("listens", [True, False])
async def test_the_port_is_used_while_nobody_listens_on_the_socket(tmp_path, listens):
    by_port, by_socket = (Server(replying(respond({"kind": "Pod", "from": name}))) for name in ("port", "socket"))
    listening = [await asyncio.start_server(by_port.serve, "127.0.0.1", 0)]
    if listens:
        listening.append(await asyncio.start_unix_server(by_socket.serve, tmp_path / "api.sock"))
    port = listening[0].sockets[0].getsockname()[1]
    access = ClusterAccess(server=f"http://127.0.0.1:{port}", token="t", socket=str(tmp_path / "api.sock"))
    client = HttpClient(access, SystemClock())
    found = await client.get(POD, "a", "default")
    await client.close()
    for each in listening:
        each.close()
    assert found["from"] == ("socket" if listens else "port")
