"""Batches (decision 28) never lose a write, and never repeat one that may have been stored."""

import asyncio

import pytest

from kajitori.client.batching_wire import BatchingWire
from kajitori.client.interface import Disconnected
from kajitori.client.transport import TransportSettings
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import VirtualClock

PODS, BATCH = "/api/v1/namespaces/a/pods", "/kajitori/v1/batch"
BINDINGS = (f"{PODS}/x/binding", f"{PODS}/y/binding")


class Server:
    address = "api.test"

    def __init__(self, status=200, body=b"201 1\na409 1\nb", **options):
        self.response, self.requests, self.clock = WireResponse(status, {}, body), [], VirtualClock()
        self.wire = BatchingWire(self, self.clock, TransportSettings(connections=64, timeout_s=5), **options)

    async def request(self, method, target, body, headers):
        assert (method, headers) == ("POST", {"A": "1"})
        self.requests.append((target, body))
        if target != BATCH:
            return WireResponse(201, {}, b"single")
        return await self.response if asyncio.isfuture(self.response) else self.response

    def write(self, targets=BINDINGS, body=b"{}"):
        self.requests.clear()
        return asyncio.gather(
            *(self.wire.request("POST", each, body, {"A": "1"}) for each in targets), return_exceptions=True
        )


async def test_simultaneous_bindings_share_a_request_and_get_their_own_responses():
    server = Server()
    assert await server.write() == [WireResponse(201, {}, b"a"), WireResponse(409, {}, b"b")]
    assert server.requests == [(BATCH, f"POST {BINDINGS[0]} {{}}\nPOST {BINDINGS[1]} {{}}".encode())]


@pytest.mark.parametrize(
    ("targets", "body", "all_writes"),
    [
        (BINDINGS[:1], b"{}", False),
        (BINDINGS, b"{\n}", False),
        (BINDINGS, b"x" * 16385, False),
        ((PODS, PODS), b"{}", False),
        ((PODS, "/api/v1/namespaces/b/pods"), b"{}", True),
        ((BINDINGS[0], "/api/v1/namespaces/b/pods/y/binding"), b"{}", False),
    ],
    ids=["alone", "newline", "large", "no binding", "two collections", "two namespaces"],
)
async def test_other_writes_are_sent_singly(targets, body, all_writes):
    server = Server(all_writes=all_writes)
    await server.write(targets, body)
    assert server.requests == [(each, body) for each in targets]


async def test_a_batch_has_at_most_32_writes():
    server = Server(body=b"201 0\n" * 32, all_writes=True)
    await server.write([PODS] * 64)
    assert [len(body.splitlines()) for _, body in server.requests] == [32, 32]


@pytest.mark.parametrize("status", [300, 404])
async def test_a_server_without_batches_gets_single_writes_for_a_minute(status):
    server = Server(status)
    for after_s, targets in ((0, [BATCH, *BINDINGS]), (59, [*BINDINGS]), (1, [BATCH, *BINDINGS])):
        await server.clock.advance(after_s)
        assert [each.body for each in await server.write()] == [b"single"] * 2
        assert [target for target, _ in server.requests] == targets


@pytest.mark.parametrize(
    ("status", "body", "result"),
    [(500, b"", WireResponse), (200, b"<html>", Disconnected), (200, b"201 0\n", Disconnected)],
)
async def test_writes_with_an_unknown_outcome_are_not_repeated(status, body, result):
    server = Server(status, body)
    assert list(map(type, await server.write())) == [result] * 2
    assert len(server.requests) == 1


async def test_a_batch_for_which_nobody_waits_is_cancelled():
    server = Server()
    server.response = asyncio.Future()
    writes = server.write()
    await server.clock.advance(7)
    assert all(isinstance(each, Disconnected) and "api.test" in str(each) for each in writes.result())
    assert server.response.cancelled()
