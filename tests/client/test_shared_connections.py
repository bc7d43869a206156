"""Requests that hang in one namespace leave connections to the others."""

import asyncio

import pytest

from kajitori.client.batching_wire import BatchingWire
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.transport import Transport, TransportSettings
from kajitori.kit.clock import VirtualClock
from kajitori.sim.virtual_cluster import cancel_all
from tests.support.client.scripted_server import Server, respond

SILENT = "/api/v1/namespaces/a/pods"


async def handle(request, writer):
    if SILENT not in request.target + request.body.decode():
        writer.write(respond({}))


@pytest.mark.parametrize("method", ["DELETE", "PUT"], ids=["single", "batched"])
async def test_other_namespaces_nodes_and_events_are_served(method):
    async with await asyncio.start_server(Server(handle).serve, "127.0.0.1", 0) as listener:
        access = ClusterAccess(server=f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}")
        clock, settings = VirtualClock(), TransportSettings(connections=4, spare_connections=1)
        wire = BatchingWire(Transport(access, clock, "test", settings), clock, settings, all_writes=True)
        flood = []
        for _ in range(10):
            flood += [asyncio.create_task(wire.request(method, f"{SILENT}/x", b"{}", {})) for _ in range(2)]
            await clock.settle()
        for path in ("namespaces/b/pods/x", "nodes/x", "namespaces/a/events/x"):
            assert (await asyncio.wait_for(wire.request(method, f"/api/v1/{path}", b"{}", {}), 60)).status == 200
        assert not any(each.done() for each in flood)
        await cancel_all(flood)
        await wire.close()
