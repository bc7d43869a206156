"""A write in a batch has the same outcome as one that is sent alone."""

import asyncio
from types import SimpleNamespace

import pytest

from kajitori.api.batches import PATH, WRITES_MAX, joined, separated
from kajitori.api.errors import Conflict, NotFound, ServiceUnavailable
from kajitori.api.kinds import core
from kajitori.apiserver.batches import with_batches
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.responses import json_response
from kajitori.apiserver.requests.types import Request
from kajitori.client.batching_wire import RETRY_S, BatchingWire
from kajitori.client.interface import Disconnected
from kajitori.client.transport import TransportSettings
from kajitori.client.verbs import WireClient
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.secured_server import Identity, SecuredCluster, secured_cluster

SETTINGS = TransportSettings(connections=64)


def binding(name: str) -> dict:
    return {"metadata": {"name": name}, "target": {"kind": "Node", "name": "node-2"}}


class Link:
    """A wire that records its targets."""

    address = "the server"

    def __init__(self, respond) -> None:
        self.respond, self.targets = respond, []

    async def request(self, method, target, body, headers) -> WireResponse:
        self.targets.append(target)
        return await self.respond(target, body)


def link_to(cluster: SecuredCluster, identity: str) -> Link:
    async def respond(target: str, body: bytes) -> WireResponse:
        request = cluster.request(identity, "POST", target, body)
        response = await cluster.server._http.application(request)
        return WireResponse(response.status, {}, response.body)

    return Link(respond)


def bind(client: WireClient, name: str, namespace: str = "team"):
    return client.create(core.POD, binding(name), namespace, name=name, subresource="binding")


def bind_all(client: WireClient, *names: str):
    return asyncio.gather(*(bind(client, name) for name in names), return_exceptions=True)


async def test_every_identity_gets_the_responses_of_single_requests(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        seen = set()
        for identity in cluster.identities:
            link = link_to(cluster, identity)
            batched = await bind_all(WireClient(BatchingWire(link, cluster.clock, SETTINGS)), "p", "none")
            assert link.targets == [PATH]
            assert list(map(repr, batched)) == list(map(repr, await bind_all(WireClient(link), "p", "none")))
            seen |= {each.status_code for each in batched}
        assert seen == {401, 403, 404, 409}

        client = WireClient(BatchingWire(link_to(cluster, "sched"), cluster.clock, SETTINGS))
        outcomes = await asyncio.gather(
            bind(client, "p"), bind(client, "p", "other"), bind(client, "none"), return_exceptions=True
        )
        assert [type(each) for each in outcomes] == [Conflict, dict, NotFound]
        assert (await cluster.server.objects.get(core.POD, "p", "other"))["spec"]["nodeName"] == "node-2"


LINE = b"POST /api/v1/namespaces/team/pods/p/binding {}"


@pytest.mark.parametrize(
    ("query", "body"),
    [
        ("", b""),
        ("", LINE + b"\nPOST /api/v1/namespaces/team/pods/p/eviction {}"),
        ("", b"POST /api/v1/namespaces/team/pods/p/exec/binding {}"),
        ("", b"POST /api/v1/namespaces/team/pods/../binding {}"),
        ("", LINE + b" " * 20_000),
        ("", b"\n".join([LINE] * (WRITES_MAX + 1))),
        ("dryRun=All", LINE),
        ("", LINE.replace(b"POST", b"DELETE")),
    ],
    ids=["empty", "eviction", "exec", "dots", "large", "many", "query", "method"],
)
async def test_a_batch_with_anything_else_is_rejected_whole(query, body):
    served = []

    async def application(request):
        served.append(request)
        return json_response({})

    response = await with_batches(application)(
        Request("POST", PATH, Query(query), body=body, connection=SimpleNamespace(is_local=True))
    )
    assert (response.status, served) == (400, [])


async def test_only_components_may_batch_other_writes(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        cluster.identities["simulator"] = Identity(cluster.certificate("system:kajitori:simulator"))
        line = b'PATCH /api/v1/namespaces/team/pods/p/status {"status":{"message":"batched"}}'
        outcomes = {}
        for name, identity, is_local in (
            ("administrator", "root", False),
            ("token", "sa", False),
            ("token on the socket", "sa", True),
            ("simulator", "simulator", False),
        ):
            request = cluster.request(identity, "POST", PATH, line, "application/merge-patch+json")
            request.connection.is_local = is_local
            response = await cluster.server._http.application(request)
            outcomes[name] = separated(response.body)[0][0] if response.status == 200 else response.status
        assert outcomes == {"administrator": 400, "token": 400, "token on the socket": 403, "simulator": 200}
        assert (await cluster.server.objects.get(core.POD, "p", "team"))["status"]["message"] == "batched"


def scripted(batch_response) -> Link:
    async def respond(target: str, body: bytes) -> WireResponse:
        return batch_response(body.count(b"\n") + 1) if target == PATH else WireResponse(201, {}, b"{}")

    return Link(respond)


def accepting(count: int) -> WireResponse:
    return WireResponse(200, {}, joined([(201, b"{}")] * count))


async def test_a_lone_binding_is_sent_as_usual_and_many_are_split():
    link = scripted(accepting)
    client = WireClient(BatchingWire(link, VirtualClock(), SETTINGS))
    await bind(client, "a")
    assert await bind_all(client, *(f"p{n}" for n in range(WRITES_MAX + 2))) == [{}] * (WRITES_MAX + 2)
    assert link.targets == ["/api/v1/namespaces/team/pods/a/binding", PATH, PATH]


@pytest.mark.parametrize("status", [403, 404])
async def test_a_server_without_batches_gets_single_requests(status):
    link, clock = scripted(lambda _: WireResponse(status, {}, b"no")), VirtualClock()
    client = WireClient(BatchingWire(link, clock, SETTINGS))
    for wait_s in (0, 0, RETRY_S):
        await clock.advance(wait_s)
        assert await bind_all(client, "a", "b") == [{}, {}]
    assert [target == PATH for target in link.targets] == [True, False, False, False, False, True, False, False]


def lost(count: int) -> WireResponse:
    raise Disconnected("the server closed the connection")


@pytest.mark.parametrize(
    ("batch_response", "error"),
    [
        (lost, Disconnected),
        (lambda _: WireResponse(503, {}, b""), ServiceUnavailable),
        (lambda _: WireResponse(200, {}, b"<html>"), Disconnected),
        (lambda count: accepting(count - 1), Disconnected),
    ],
)
async def test_bindings_that_may_have_been_written_are_not_repeated(batch_response, error):
    link = scripted(batch_response)
    outcomes, targets = await bind_all(WireClient(BatchingWire(link, VirtualClock(), SETTINGS)), "a", "b"), link.targets
    assert ([type(each) for each in outcomes], targets) == ([error, error], [PATH])


async def test_a_cancelled_binding_leaves_the_others_alone():
    client = WireClient(BatchingWire(scripted(accepting), VirtualClock(), SETTINGS))
    tasks = [asyncio.create_task(bind(client, name)) for name in "abcd"]
    for task in tasks[:2]:
        await asyncio.sleep(0)
        task.cancel()
    assert [type(each) for each in (await asyncio.gather(*tasks, return_exceptions=True))] == [
        asyncio.CancelledError
    ] * 2 + [dict] * 2


async def test_slow_namespace_does_not_delay_another_and_a_cancelled_batch_is_abandoned():
    abandoned = asyncio.Event()

    async def respond(target: str, body: bytes) -> WireResponse:
        if b"/slow/" in body:
            try:
                await asyncio.Future()
            finally:
                abandoned.set()
        return accepting(body.count(b"\n") + 1)

    link = Link(respond)
    client = WireClient(BatchingWire(link, VirtualClock(), SETTINGS, all_writes=True))
    slow, quick = (asyncio.gather(*(client.create(core.POD, {}, place) for _ in "ab")) for place in ("slow", "quick"))
    assert (await quick, link.targets, abandoned.is_set()) == ([{}, {}], [PATH, PATH], False)
    slow.cancel()
    await asyncio.gather(slow, abandoned.wait(), return_exceptions=True)


async def test_the_wait_for_a_slot_counts_against_the_timeout():
    clock, silent = VirtualClock(), Link(lambda target, body: asyncio.Future())
    outcomes = bind_all(WireClient(BatchingWire(silent, clock, TransportSettings(1, timeout_s=5))), *"abcdef")
    await clock.advance(5)
    assert [type(each) for each in outcomes.result()] == [Disconnected] * 6


async def test_a_minimal_response_has_only_the_bodies_of_failures():
    async def application(request):
        return json_response({"a": 1}, 409 if "/b/" in request.path else 201)

    body = b"\n".join(b"POST /api/v1/namespaces/team/pods/%b/binding {}" % name for name in (b"a", b"b"))
    for headers, first in (({"prefer": "return=minimal"}, b""), ({}, b'{"a":1}')):
        response = await with_batches(application)(Request("POST", PATH, Query(), headers, body))
        assert separated(response.body) == [(201, first), (409, b'{"a":1}')]
