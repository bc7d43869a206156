"""Logs, exec, attach and port-forward, between a client and a kubelet."""

import asyncio
from pathlib import Path
from typing import Any

import orjson
import pytest

from kajitori.api.errors import BadRequest, Forbidden, StatusError
from kajitori.api.kinds import core
from kajitori.apiserver.requests.interfaces import Attributes, User
from kajitori.apiserver.requests.types import Request, RequestContext
from kajitori.apiserver.streams.kubelets import Kubelets
from kajitori.apiserver.streams.pods import container_of
from kajitori.apiserver.streams.resource_metrics import ResourceMetrics
from kajitori.kit.clock import SystemClock
from kajitori.kit.spdy import SpdyServerSession, SpdySession
from tests.support.apiserver.fake_node import POD, WEBSOCKET, ProxiedKubelet, body_of, responding, upgrade_to
from tools.harness.fakes.requests import ADMIN


async def test_logs_stream_from_the_kubelet(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    head = b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ntransfer-encoding: chunked\r\n\r\n"

    async with node.kubelet(responding(head + b"4\r\none\n\r\n4\r\ntwo\n\r\n0\r\n\r\n")):
        result = await body_of(await node.ask("log", "follow=true&tailLines=5&unknown=1"))
    assert result == b"one\ntwo\n"
    assert node.heads[0].startswith("GET /containerLogs/default/web/app?follow=true&tailLines=5 HTTP/1.1\r\n")


@pytest.mark.parametrize(
    ("protocols", "frames"),
    [
        ("", b"\x82\x00\x82\x04one\n\x82\x04two\n\x88\x02\x03\xe8"),
        ("v4.channel.k8s.io, base64.binary.k8s.io", b"\x81\x00\x81\x08b25lCg==\x81\x08dHdvCg==\x88\x02\x03\xe8"),
    ],
)
async def test_a_browser_reads_logs_over_a_websocket(tmp_path: Path, protocols: str, frames: bytes) -> None:
    node = ProxiedKubelet(tmp_path)

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ntransfer-encoding: chunked\r\n\r\n4\r\none\n\r\n")
        await writer.drain()
        await go_on.wait()
        writer.write(b"4\r\ntwo\n\r\n0\r\n\r\n")
        await writer.drain()

    go_on = asyncio.Event()
    headers = upgrade_to(protocols) if protocols else WEBSOCKET
    async with node.session(serve, "log", "", headers) as (reader, _):
        head = await reader.readuntil(b"\r\n\r\n")
        assert (b"Sec-WebSocket-Protocol: base64.binary.k8s.io" in head) is bool(protocols)
        first = await reader.readexactly(12 if protocols else 8)
        go_on.set()
        result = first + await reader.read()
    assert result == frames
    assert node.heads[0].startswith("GET /containerLogs/default/web/app HTTP/1.1\r\n")


async def test_followed_log_ends_when_the_client_disconnects(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    left = asyncio.Event()

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n")
        assert await reader.read() == b""
        left.set()

    async with node.session(serve, "log", "follow=1", WEBSOCKET) as (reader, writer):
        await reader.readuntil(b"\r\n\r\n\x82\x00")
        writer.write(b"\x88\x80\x00\x00\x00\x00")
        assert await reader.read() == b"\x88\x00"
        await left.wait()


async def test_a_websocket_of_an_unknown_protocol_is_rejected_before_the_kubelet_is_asked(tmp_path: Path) -> None:
    headers = upgrade_to("v4.channel.k8s.io")
    with pytest.raises(BadRequest, match=r"use binary\.k8s\.io, base64\.binary\.k8s\.io"):
        await ProxiedKubelet(tmp_path).ask("log", headers=headers)


async def test_a_rejected_log_becomes_a_status(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    message = b'container "app" in pod "web" is waiting to start: ContainerCreating'
    head = b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\ncontent-length: %d\r\n\r\n" % len(message)

    async with node.kubelet(responding(head + message)):
        with pytest.raises(BadRequest) as rejected:
            await node.ask("log")
        assert rejected.value.message == message.decode()


async def test_unscheduled_pod_has_an_empty_log(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    node.objects.put(core.POD, {**POD, "spec": {**POD["spec"], "nodeName": ""}})
    response = await node.ask("log")
    assert (response.status, response.body, response.content_type) == (204, b"", "")


async def test_an_upgrade_is_joined_both_ways_and_keeps_no_credentials(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nupgrade: SPDY/3.1\r\n\r\n")
        piece = await reader.readexactly(5)
        writer.write(piece.upper())
        await writer.drain()

    headers = {
        "connection": "Upgrade, X-Of-This-Hop",
        "upgrade": "SPDY/3.1",
        "authorization": "Bearer secret",
        "sec-websocket-protocol": "v4.channel.k8s.io, base64url.bearer.authorization.k8s.io.c2VjcmV0",
        "x-of-this-hop": "1",
    }
    query = "command=ls&command=-l&stdin=1&stdout=true&tty=0"
    async with node.session(serve, "exec", query, headers) as (reader, writer):
        writer.write(b"hello")
        received = await reader.read()
    assert received.startswith(b"HTTP/1.1 101 Switching Protocols\r\n")
    assert received.endswith(b"HELLO")
    head = node.heads[0]
    assert head.startswith("GET /exec/default/web/app?command=ls&command=-l&input=1&output=1 HTTP/1.1\r\n")
    assert "secret" not in head
    assert "c2VjcmV0" not in head
    assert "x-of-this-hop: " not in head and "upgrade: SPDY/3.1\r\n" in head
    assert "sec-websocket-protocol: v4.channel.k8s.io\r\n" in head


@pytest.mark.parametrize(
    ("query", "asked"), [("ports=80", "?port=80 "), ("ports=80&ports=443", "?port=80%2C443 "), ("ports=80,443", "443 ")]
)
async def test_each_forwarded_port_is_named_once(tmp_path: Path, query: str, asked: str) -> None:
    node = ProxiedKubelet(tmp_path)

    async with node.kubelet(responding(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n")):
        await node.ask("portforward", query, headers=WEBSOCKET)
        with pytest.raises(BadRequest, match="cannot convert"):
            await node.ask("portforward", "ports=http", headers=WEBSOCKET)
    line = node.heads[0].partition("\r\n")[0]
    assert asked in line
    assert line.count("80") == 1


async def test_rejected_upgrade_is_relayed(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    lines = "set-cookie: a=1, b\r\nset-cookie: c=2\r\nconnection: close\r\nx-why: it went\r\ncontent-type: text/x"

    reply = f"HTTP/1.1 404 Not Found\r\ncontent-length: 4\r\n{lines}\r\n\r\ngone"
    async with node.kubelet(responding(reply.encode())):
        response = await node.ask("portforward", "ports=80", headers=WEBSOCKET)
    assert (response.status, response.body, response.content_type) == (404, b"gone", "text/x")
    assert response.headers == (("set-cookie", "a=1, b"), ("set-cookie", "c=2"), ("x-why", "it went"))


@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 500 No\r\ntransfer-encoding: chunked\r\n\r\nxyz\r\n",
        b"HTTP/1.1 500 No\r\ntransfer-encoding: chunked\r\n\r\n-5\r\nab",
        b"HTTP/1.1 500 No\r\ncontent-length: \xb2\r\n\r\nab",
        b"HTTP/1.1 500 No\r\ncontent-length: 7\r\n\r\nab",
        b"no HTTP",
    ],
)
async def test_unparsable_rejection_becomes_a_status(tmp_path: Path, response: bytes) -> None:
    node = ProxiedKubelet(tmp_path)

    async with node.kubelet(responding(response)):
        with pytest.raises(StatusError, match="error dialing backend"):
            await node.ask("portforward", "ports=80", headers=WEBSOCKET)


async def test_unreachable_kubelet_is_reported(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    status = {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 1}},
    }
    node.objects.put(core.NODE, {"metadata": {"name": "n1"}, "status": status})
    headers = {"connection": "Upgrade", "upgrade": "websocket"}
    rejected = "dial tcp 127.0.0.1:1: connect: connection refused"
    for subresource, query, said in (
        ("exec", "command=ls&stdout=1", f"error dialing backend: {rejected}"),
        ("log", "tailLines=1", f'Get "https://127.0.0.1:1/containerLogs/default/web/app?tailLines=1": {rejected}'),
    ):
        with pytest.raises(StatusError) as failed:
            await node.ask(subresource, query, headers=headers if subresource == "exec" else {})
        assert (failed.value.message, failed.value.code, failed.value.reason) == (said, 500, "")


async def test_read_permission_does_not_allow_exec(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    headers = {"connection": "Upgrade", "upgrade": "websocket"}
    with pytest.raises(Forbidden, match="cannot create resource"):
        await node.ask("exec", "command=ls&stdout=1", headers=headers, user=User("jane"))
    with pytest.raises(BadRequest, match="Upgrade request required"):
        await node.ask("exec", "command=ls&stdout=1")


def test_container_selection() -> None:
    pod = {
        "metadata": {"name": "p"},
        "spec": {"containers": [{"name": "a"}, {"name": "b"}], "initContainers": [{"name": "i"}]},
    }
    assert container_of(pod, "i") == "i"
    with pytest.raises(BadRequest) as rejected:
        container_of(pod, "")
    assert rejected.value.message == ("a container name must be specified for pod p, choose one of: [i a b]")
    with pytest.raises(BadRequest, match="container x is not valid for pod p"):
        container_of(pod, "x")


@pytest.mark.parametrize(
    ("query", "code", "message"),
    [
        ("limitBytes=0", 422, 'PodLogOptions "web" is invalid: limitBytes: Invalid value: 0'),
        ("stream=Both", 422, 'stream: Unsupported value: "Both"'),
        ("sinceTime=yesterday", 400, 'cannot parse "yesterday"'),
    ],
)
async def test_invalid_log_options_are_rejected(tmp_path: Path, query: str, code: int, message: str) -> None:
    with pytest.raises(StatusError, match=message) as rejected:
        await ProxiedKubelet(tmp_path).ask("log", query)
    assert rejected.value.code == code


@pytest.mark.parametrize(
    ("verb", "asks_for_tty", "has_tty", "last"),
    [
        ("exec", 1, False, "resize"),
        ("exec", 0, True, "stderr"),
        ("attach", 1, False, "stderr"),
        ("attach", 0, True, "resize"),
    ],
)
async def test_only_the_streams_that_the_runtime_expects_are_opened(
    tmp_path: Path, verb: str, asks_for_tty: int, has_tty: bool, last: str
) -> None:
    node, session = ProxiedKubelet(tmp_path), SpdyServerSession()
    node.objects.put(core.POD, {**POD, "spec": {"nodeName": "n1", "containers": [{"name": "app", "tty": has_tty}]}})

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nupgrade: SPDY/3.1\r\n\r\n")
        list(session.receive(await reader.read(4096)))

    query = f"command=sh&stdin=1&stdout=1&stderr=1&tty={asks_for_tty}"
    async with node.session(serve, verb, query, upgrade_to("v5.channel.k8s.io")) as (reader, _):
        await reader.read()
    assert list(session.streams) == ["error", "stdin", "stdout", last]


async def test_metrics_come_from_the_kubelets(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)
    pod = node.objects.put(core.POD, {**POD, "metadata": {**POD["metadata"], "labels": {"app": "web"}}})  # type: ignore[dict-item]
    used = {"cpu": {"usageNanoCores": 5000000}, "memory": {"workingSetBytes": 4096}}
    reference = {"name": "web", "namespace": "default", "uid": pod["metadata"]["uid"]}
    summary = orjson.dumps({"node": used, "pods": [{"podRef": reference, "containers": [{"name": "app", **used}]}]})

    metrics = ResourceMetrics(node.objects, Kubelets(node.objects, node.directory), SystemClock()).handlers()

    async def ask(plural: str, **more: str) -> Any:
        attributes = Attributes(ADMIN, "list", "metrics.k8s.io", "v1beta1", plural, **more)
        context = RequestContext(Request("GET", "/"), ADMIN, attributes)
        return orjson.loads((await metrics["metrics.k8s.io", plural, ""](context)).body)

    async with node.kubelet(responding(b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%b" % (len(summary), summary))):
        none = await ask("pods", namespace="default", label_selector="app=other")
        for label, count in (("other", 1), ("web", 0)):
            node.objects.put(core.POD, {**pod, "metadata": {**pod["metadata"], "labels": {"app": label}}})
            assert len((await ask("pods", namespace="default", label_selector="app=other"))["items"]) == count
        nodes, pods, none = await ask("nodes"), await ask("pods", namespace="default", label_selector="app=web"), none
    assert nodes["items"][0]["usage"] == {"cpu": "5000000n", "memory": "4Ki"}
    assert pods["items"][0]["containers"] == [{"name": "app", "usage": {"cpu": "5000000n", "memory": "4Ki"}}]
    assert none["items"] == []


async def test_a_v5_client_is_understood_by_a_kubelet_that_speaks_spdy(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nupgrade: SPDY/3.1\r\n\r\n")
        stdin, ended = b"", False
        while not ended:
            first, second = [int.from_bytes(await reader.readexactly(4)) for _ in range(2)]
            payload = await reader.readexactly(second & 0xFFFFFF)
            if not first >> 31:
                assert first == 3
                stdin, ended = stdin + payload, bool(second >> 24)
        writer.write(SpdySession.data(5, stdin.upper() * 10_000, ended=True))
        writer.write(SpdySession.data(1, b'{"status":"Success"}', ended=True))
        await writer.drain()

    headers = upgrade_to("v5.channel.k8s.io", authorization="Bearer secret")
    async with node.session(serve, "exec", "command=tr&stdin=1&stdout=1", headers) as (reader, writer):
        for message in (b"\0hello", b"\xff\0"):
            writer.write(bytes((0x82, 0x80 | len(message))) + bytes(4) + message)
        received = await reader.read()
    head, _, frames = received.partition(b"\r\n\r\n")
    assert b"Sec-WebSocket-Protocol: v5.channel.k8s.io" in head
    socket_output = b""
    while frames:
        size, at = (frames[1], 2) if frames[1] < 126 else (int.from_bytes(frames[2:4]), 4)
        message, frames = frames[at : at + size], frames[at + size :]
        if message[:1] == b"\1":
            socket_output += message[1:]
        last = (message, socket_output)
    assert socket_output == b"HELLO" * 10_000
    assert last[0] == b"\x03\xe8" and b'\3{"status":"Success"}' in received
    assert node.heads[0].startswith("POST /exec/default/web/app?command=tr&input=1&output=1 HTTP/1.1\r\n")
    assert "x-stream-protocol-version: v4.channel.k8s.io\r\n" in node.heads[0] and "secret" not in node.heads[0]


@pytest.mark.parametrize(
    ("reachable", "said"),
    [
        (True, 'unable to upgrade connection: container not found ("app")'),
        (
            False,
            'error sending request: Post "https://127.0.0.1:1/exec/default/web/app?command=tr&error=1&output=1": '
            "dial tcp 127.0.0.1:1: connect: connection refused",
        ),
    ],
)
async def test_v5_client_gets_the_reason_for_a_failed_command_start(tmp_path: Path, reachable: bool, said: str) -> None:
    node = ProxiedKubelet(tmp_path)
    rejection = b'HTTP/1.1 404 Not Found\r\ncontent-length: 27\r\n\r\ncontainer not found ("app")'

    headers = upgrade_to("v5.channel.k8s.io")
    query = "command=tr&stdout=1&stderr=1"
    async with node.session(responding(rejection), "exec", query, headers, reachable) as (reader, _):
        result = await reader.read()
    head, _, frames = result.partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 101 ")
    assert frames[:3] == b"\x82\x01\x01" and frames[-4:] == b"\x88\x02\x03\xe8"
    message = frames[7:-4]
    assert message[:1] == b"\3"
    status = orjson.loads(message[1:])
    assert (status["status"], status["reason"], status["code"]) == ("Failure", "InternalError", 500)
    assert status["message"] == f"Internal error occurred: {said}"
    assert status["details"]["causes"] == [{"message": said}]


async def test_a_tunnelled_port_forward_reaches_the_kubelet_as_spdy(tmp_path: Path) -> None:
    node = ProxiedKubelet(tmp_path)

    async def serve(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nupgrade: SPDY/3.1\r\n\r\n")
        writer.write((await reader.readexactly(5)).upper())
        await writer.drain()

    headers = upgrade_to("SPDY/3.1+portforward.k8s.io")
    async with node.session(serve, "portforward", "", headers) as (reader, writer):
        writer.write(b"\x82\x83" + bytes(4) + b"abc" + b"\x82\x82" + bytes(4) + b"de")
        received = await reader.read()
    assert b"Sec-WebSocket-Protocol: SPDY/3.1+portforward.k8s.io\r\n" in received
    assert received.endswith(b"\x82\x05ABCDE\x88\x02\x03\xe8")
    assert "x-stream-protocol-version: portforward.k8s.io\r\n" in node.heads[0]
