"""The HTTP client against a small server in the test, on the loopback, over plain TCP and TLS."""

import asyncio
import ssl
from collections.abc import Callable
from contextlib import asynccontextmanager
from pathlib import Path

import orjson
import pytest

from kajitori.api.errors import Conflict, Expired, Gone, NotFound, ServiceUnavailable
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import NODE, POD
from kajitori.client.http import HttpClient
from kajitori.client.interface import Disconnected, PatchType, WatchEventType
from kajitori.client.kubeconfig import ClusterAccess, Impersonation
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock, VirtualClock
from tests.support.client.scripted_server import Handler, Request, Server, replying, respond


def chunk(data: bytes) -> bytes:
    return f"{len(data):x}\r\n".encode() + data + b"\r\n"


STREAM = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


@asynccontextmanager
async def serving(handler: Handler, *, settings=None, clock=None, **access):
    server = Server(handler)
    listening = await asyncio.start_server(server.serve, "127.0.0.1", 0)
    port = listening.sockets[0].getsockname()[1]
    given = ClusterAccess(server=f"http://127.0.0.1:{port}", **access)
    client = HttpClient(given, clock or SystemClock(), "tests", settings)
    try:
        yield server, client
    finally:
        await client.close()
        listening.close()
        for writer in server.writers:
            writer.close()


async def ask(handler: Handler, call, **options) -> tuple[Server, object]:
    async with serving(handler, **options) as (server, client):
        return server, await call(client)


async def until(condition: Callable[[], object]) -> None:
    for _ in range(1_000_000):
        if condition():
            return
        await asyncio.sleep(0)
    raise AssertionError("it never came true")


POD_A = {"metadata": {"name": "a", "namespace": "web", "resourceVersion": "7"}}


async def test_get_asks_for_the_objects_path():
    server, got = await ask(replying(respond(POD_A)), lambda c: c.get(POD, "a", "web"), token="secret")
    assert got == POD_A
    request = server.requests[0]
    assert (request.method, request.target) == ("GET", "/api/v1/namespaces/web/pods/a")
    assert request.headers["authorization"] == "Bearer secret"
    assert request.headers["accept"] == "application/json"


async def test_list_fills_in_kind_and_keeps_the_continue_token():
    listing = {"kind": "PodList", "metadata": {"resourceVersion": "9", "continue": "next"}, "items": [POD_A]}
    call = lambda c: c.list(POD, label_selector="app=web,tier!=db", limit=1)  # noqa: E731
    server, page = await ask(replying(respond(listing)), call)
    assert page.items[0]["kind"] == "Pod" and page.items[0]["apiVersion"] == "v1"
    assert (page.resource_version, page.continue_token) == ("9", "next")
    assert server.requests[0].target == "/api/v1/pods?labelSelector=app%3Dweb%2Ctier%21%3Ddb&limit=1"


async def test_an_empty_list_may_leave_items_null():
    _, page = await ask(
        replying(respond({"metadata": {"resourceVersion": "3"}, "items": None})), lambda c: c.list(NODE)
    )
    assert page.items == []


async def test_create_goes_to_the_objects_own_namespace():
    server, _ = await ask(replying(respond(POD_A, "201 Created")), lambda c: c.create(POD, POD_A))
    assert server.requests[0].target == "/api/v1/namespaces/web/pods"
    assert orjson.loads(server.requests[0].body) == POD_A


async def test_create_of_a_subresource_names_its_parent():
    binding = {"metadata": {"name": "a"}, "target": {"name": "node-1"}}
    call = lambda c: c.create(POD, binding, "web", name="a", subresource="binding")  # noqa: E731
    server, _ = await ask(replying(respond({}, "201 Created")), call)
    assert server.requests[0].target == "/api/v1/namespaces/web/pods/a/binding"


async def test_update_of_a_status_is_a_put():
    server, _ = await ask(replying(respond(POD_A)), lambda c: c.update(POD, POD_A, subresource="status"))
    assert (server.requests[0].method, server.requests[0].target) == ("PUT", "/api/v1/namespaces/web/pods/a/status")


async def test_apply_sends_field_manager_and_force():
    call = lambda c: c.patch(  # noqa: E731
        DEPLOYMENT, "web", {"spec": {}}, "web", patch_type=PatchType.APPLY, field_manager="tests", force=True
    )
    server, _ = await ask(replying(respond({})), call)
    request = server.requests[0]
    assert request.target == "/apis/apps/v1/namespaces/web/deployments/web?fieldManager=tests&force=true"
    assert request.headers["content-type"] == "application/apply-patch+yaml"


async def test_delete_sends_its_options_as_a_body():
    call = lambda c: c.delete(POD, "a", "web", grace_period_s=0, propagation="Background", uid="u")  # noqa: E731
    server, _ = await ask(replying(respond({"kind": "Status"})), call)
    assert orjson.loads(server.requests[0].body) == {
        "kind": "DeleteOptions",
        "apiVersion": "v1",
        "gracePeriodSeconds": 0,
        "propagationPolicy": "Background",
        "preconditions": {"uid": "u"},
    }


async def test_a_status_becomes_its_exception():
    rejection = Conflict.modified("apps", "deployments", "web")
    with pytest.raises(Conflict, match="has been modified"):
        await ask(replying(respond(rejection.status(), "409 Conflict")), lambda c: c.update(DEPLOYMENT, POD_A))


async def test_non_status_error_includes_the_body():
    text = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 9\r\n\r\nno leader"
    with pytest.raises(ServiceUnavailable, match="no leader"):
        await ask(replying(text), lambda c: c.get(POD, "a", "web"))


async def test_a_custom_not_found_without_a_body():
    with pytest.raises(NotFound, match="responded with 404"):
        await ask(replying(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"), lambda c: c.get(POD, "a", "web"))


async def test_non_http_response_is_a_disconnection():
    with pytest.raises(Disconnected, match="not an HTTP response"):
        await ask(replying(b"SSH-2.0-OpenSSH_9.2\r\n"), lambda c: c.get(POD, "a", "web"))


async def test_a_rejected_connection_names_the_address():
    with pytest.raises(Disconnected, match=r"127\.0\.0\.1:1: cannot connect"):
        client = HttpClient(ClusterAccess(server="http://127.0.0.1:1"), SystemClock())
        await client.get(POD, "a", "web")


async def test_requests_in_a_row_share_a_connection():
    async def twice(client):
        await client.get(POD, "a", "web")
        await client.get(POD, "a", "web")

    server, _ = await ask(replying(respond(POD_A)), twice)
    assert server.connections == 1


async def test_connections_are_bounded():
    gate = asyncio.Event()

    async def handle(request, writer):
        await gate.wait()
        writer.write(respond(POD_A))

    async with serving(handler=handle, settings=TransportSettings(connections=2)) as (server, client):
        calls = [asyncio.ensure_future(client.get(POD, "a", "web")) for _ in range(6)]
        await until(lambda: len(server.requests) == 2)
        gate.set()
        await asyncio.gather(*calls)
        assert server.connections == 2


async def test_dead_keep_alive_connection_is_replaced_for_a_read():
    async with serving(replying(respond(POD_A))) as (server, client):
        await client.get(POD, "a", "web")
        server.writers[0].transport.abort()
        assert await client.get(POD, "a", "web") == POD_A
        assert server.connections == 2


async def test_unresponsive_server_times_out():
    async def silent(request, writer):
        await asyncio.get_running_loop().create_future()

    clock = VirtualClock()
    async with serving(silent, clock=clock, settings=TransportSettings(timeout_s=5)) as (server, client):
        call = asyncio.ensure_future(client.get(POD, "a", "web"))
        await until(lambda: server.requests)
        await clock.advance(5)
        with pytest.raises(Disconnected, match="no response within 5 s"):
            await call


async def test_truncated_response_is_a_disconnection():
    async def cut(request, writer):
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{")
        writer.close()

    with pytest.raises(Disconnected, match="closed the connection"):
        await ask(cut, lambda c: c.get(POD, "a", "web"))


def event(kind: str, obj: object) -> bytes:
    return orjson.dumps({"type": kind, "object": obj}) + b"\n"


async def watching(*pieces: bytes):
    async def handle(request, writer):
        writer.write(STREAM + b"".join(chunk(piece) for piece in pieces) + b"0\r\n\r\n")

    async def collect(client):
        return [e async for e in client.watch(POD, "web", resource_version="5", field_selector="spec.nodeName=n1")]

    return await ask(handle, collect)


async def test_watch_yields_events_regardless_of_chunk_boundaries():
    whole = event("ADDED", POD_A) + event("DELETED", POD_A) + event("BOOKMARK", {"metadata": {"resourceVersion": "9"}})
    server, events = await watching(whole[:10], whole[10:150], whole[150:])
    assert [e.type for e in events] == [WatchEventType.ADDED, WatchEventType.DELETED, WatchEventType.BOOKMARK]
    assert events[0].object["kind"] == "Pod"
    query = "watch=true&allowWatchBookmarks=true&resourceVersion=5&fieldSelector=spec.nodeName%3Dn1"
    assert server.requests[0].target == f"/api/v1/namespaces/web/pods?{query}"


async def test_an_error_event_is_raised():
    with pytest.raises(Expired, match="too old"):
        await watching(event("ERROR", Expired("too old resource version").status()))


async def test_a_rejected_watch_is_raised():
    with pytest.raises(Gone):
        await ask(replying(b"HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n"), lambda c: _first(c))


async def _first(client):
    async for found in client.watch(POD, resource_version="1"):
        return found


async def test_leaving_a_watch_closes_its_connection():
    async def endless(request, writer):
        writer.write(STREAM + chunk(event("ADDED", POD_A)))

    async with serving(endless) as (server, client):
        stream = client.watch(POD, resource_version="1")
        await anext(stream)
        await stream.aclose()
        await until(lambda: server.writers[0].is_closing())


async def test_slow_reader_applies_backpressure():
    sent = 0

    async def flood(request, writer):
        nonlocal sent
        writer.write(STREAM)
        line = chunk(event("ADDED", {"metadata": {"name": "x" * 60_000}}))
        for _ in range(2_000):
            writer.write(line)
            await writer.drain()
            sent += len(line)

    async with serving(flood) as (_, client):
        stream = client.watch(POD, resource_version="1")
        await anext(stream)
        before = -1
        while before != sent:
            before = sent
            for _ in range(200):
                await asyncio.sleep(0)
        assert sent < 60_000 * 2_000
        await stream.aclose()


async def test_requests_and_watches_use_the_kubeconfigs_impersonation():
    who = Impersonation("jané", "7", ("dev", "a, b"), (("example.com/scope", ("x",)),))

    async def handle(request, writer):
        writer.write(STREAM + b"0\r\n\r\n" if "watch" in request.target else respond(POD_A))

    async def call(client):
        await client.get(POD, "a", "web")
        return await _first(client)

    server, _ = await ask(handle, call, impersonated=who)
    assert len(server.requests) == 2
    for request in server.requests:
        sent = {name: value for name, value in request.headers.items() if name.startswith("impersonate-")}
        assert sent == {
            "impersonate-user": "jané",
            "impersonate-uid": "7",
            "impersonate-group": "dev\na, b",
            "impersonate-extra-example.com%2fscope": "x",
        }


async def test_a_token_file_is_read_again_as_it_rotates(tmp_path: Path):
    file = tmp_path / "token"
    file.write_text("one\n")
    clock = VirtualClock()
    async with serving(replying(respond(POD_A)), clock=clock, token_file=str(file)) as (server, client):
        await client.get(POD, "a", "web")
        file.write_text("two\n")
        await client.get(POD, "a", "web")
        await clock.advance(61)
        await client.get(POD, "a", "web")
        assert [r.headers["authorization"] for r in server.requests] == ["Bearer one", "Bearer one", "Bearer two"]


async def tls_call(ca, tmp_path: Path, **access):
    seen = []

    async def handle(request, writer):
        seen.append(writer.get_extra_info("peercert"))
        writer.write(respond(POD_A))

    certificate, key = ca.issue("server", ("127.0.0.1",))
    (tmp_path / "server.pem").write_bytes(certificate + key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_verify_locations(cadata=ca.certificate.decode())
    context.load_cert_chain(tmp_path / "server.pem")
    context.verify_mode = ssl.CERT_OPTIONAL
    listening = await asyncio.start_server(Server(handle).serve, "127.0.0.1", 0, ssl=context)
    port = listening.sockets[0].getsockname()[1]
    client = HttpClient(ClusterAccess(server=f"https://127.0.0.1:{port}", **access), SystemClock())
    try:
        await client.get(POD, "a", "web")
    finally:
        await client.close()
        listening.close()
    return seen[0]


async def test_tls_shows_the_client_certificate(tmp_path: Path, make_ca):
    ca = make_ca()
    certificate, key = ca.issue("kubernetes-admin")
    access = {"certificate_authority": ca.certificate, "client_certificate": certificate, "client_key": key}
    peer = await tls_call(ca, tmp_path, **access)
    assert peer["subject"] == ((("commonName", "kubernetes-admin"),),)


async def test_tls_rejects_a_server_of_another_ca(tmp_path: Path, make_ca):
    with pytest.raises(Disconnected, match="certificate is not trusted"):
        await tls_call(make_ca(), tmp_path, certificate_authority=make_ca().certificate)


async def test_tls_verification_can_be_disabled(tmp_path: Path, make_ca):
    assert await tls_call(make_ca(), tmp_path, insecure_skip_tls_verify=True) in (None, {})


async def test_idempotent_request_is_retried_once_after_a_disconnect():
    async def hang_up(request: Request, writer: asyncio.StreamWriter) -> None:
        writer.close()

    async with serving(hang_up) as (server, client):
        for method, times in (("GET", 2), ("POST", 1), ("PUT", 1), ("PATCH", 1), ("DELETE", 1)):
            server.requests.clear()
            with pytest.raises(Disconnected):
                await client.raw(method, "/api/v1/namespaces")
            assert [request.method for request in server.requests] == [method] * times


@pytest.mark.parametrize("server", ["ftp://api.test", "https://", "api.test:6443"])
def test_a_server_that_is_no_http_url_is_rejected(server):
    with pytest.raises(ValueError, match="is not an http or https URL"):
        HttpClient(ClusterAccess(server=server), VirtualClock())


async def test_a_closed_client_sends_nothing():
    async with serving(replying(respond({}))) as (server, client):
        await client.close()
        with pytest.raises(Disconnected, match="this client is closed"):
            await client.get(NODE, "a")
        assert server.connections == 0


async def test_a_watch_without_a_response_ends_at_the_timeout_with_its_request_in_the_error():
    async def ignore(request, writer):
        pass

    clock = VirtualClock()
    async with serving(ignore, clock=clock, settings=TransportSettings(timeout_s=5)) as (server, client):
        first = asyncio.ensure_future(anext(client.watch(NODE, resource_version="1")))
        await until(lambda: server.requests)
        await clock.advance(10)
        with pytest.raises(Disconnected, match="GET /api/v1/nodes"):
            await first


async def test_a_missing_token_file_is_reported_and_no_anonymous_request_is_sent(tmp_path):
    async with serving(replying(respond({})), token_file=str(tmp_path / "token")) as (server, client):
        with pytest.raises(Disconnected, match=r"cannot read the token file .*No such file"):
            await client.get(NODE, "a")
        assert server.requests == []
