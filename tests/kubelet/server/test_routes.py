"""Whole requests to the kubelet API, on a node with a fake runtime."""

import asyncio
import json
import re
import socket
from pathlib import Path
from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.kit.http_messages import Failure, Request
from kajitori.kit.streams import copy_both_ways
from kajitori.kubelet.pods.component_pods import LogQuery, MirroredComponent, Run
from kajitori.kubelet.runtime.interface import RuntimeFailure
from kajitori.kubelet.runtime.log_lines import parse_line
from kajitori.kubelet.server import server as node_server
from kajitori.kubelet.server.loaded_images import LoadedImages
from kajitori.kubelet.server.passthrough import pass_through
from kajitori.kubelet.server.server import NodeServer, forwarded_ports
from kajitori.serving.reviews import Caller
from tests.support.doubles import running, stub, write_files
from tools.harness.fakes.node import fake_node, pod_object

API_SERVER = Caller("kube-apiserver-kubelet-client")
UPGRADE = "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"


async def get(node, path, headers="", certificate=API_SERVER):
    """Returns the status code, which is 0 for a stream, and the body."""
    reader, sent = asyncio.StreamReader(), bytearray()
    reader.feed_data(f"GET {path} HTTP/1.1\r\nHost: node\r\n{headers}\r\n".encode())
    writer = Mock(write=sent.extend, drain=AsyncMock())
    server = NodeServer(node.kubelet, node.clock)
    server._callers = Mock(identify=lambda _: certificate)
    await server._serve(reader, writer)
    return int(sent[9:12] or 0), sent.partition(b"\r\n\r\n")[2].decode()


async def test_no_path_responds_without_credentials(node):
    await node.create(pod_object())
    server = NodeServer(node.kubelet, node.clock)
    for first in (*server._plain, *server._streams, "containerLogs", "logs", "loadedImages"):
        assert await get(node, f"/{first}/default/web/main", UPGRADE, certificate=None) == (401, "Unauthorized")


@pytest.mark.parametrize("path", ["/pods", "/runningpods/"])
async def test_the_nodes_pods_are_a_pod_list(node, path):
    await node.create(pod_object())
    listed = json.loads((await get(node, path))[1])
    (pod,) = listed["items"]
    assert (listed["apiVersion"], listed["kind"]) == ("v1", "PodList")
    assert pod["metadata"]["uid"] == (await node.pod())["metadata"]["uid"]
    assert [each["name"] for each in pod["spec"]["containers"]] == ["main"]


async def test_slis_show_the_results_of_health_checks(node):
    server = NodeServer(node.kubelet, node.clock)
    await server._healthz(Request("GET", "/healthz", {}, ()), [])
    response = await server._metrics(Request("GET", "/metrics/slis", {}, ()), ["slis"])
    assert b'kubernetes_healthcheck{name="ping",type="healthz"} 1' in response.body


async def test_an_incomplete_or_unknown_path_is_not_found(node):
    await node.create(pod_object())
    for path in ("/exec/default/web", "/portForward/default", "/containerLogs/default/web"):
        assert (await get(node, path, UPGRADE))[0] == 404, path
    for first in ("other", "stats", "metrics", "debug", "healthz"):
        assert (await get(node, f"/{first}/other"))[0] == 404, first


@pytest.mark.parametrize(
    ("verb", "query", "streams"),
    [
        *(
            (verb, f"{name}=1", {stream})
            for verb in ("exec", "attach")
            for name, stream in (("input", "stdin"), ("output", "stdout"), ("error", "stderr"))
        ),
        pytest.param("exec", "output=1&error=1&tty=1", {"stdout", "tty"}, id="a terminal has one output"),
        pytest.param("attach", "error=1&tty=1", {"stderr"}, id="attach cannot add a terminal"),
    ],
)
async def test_a_stream_reaches_its_container_with_only_the_requested_channels(node, monkeypatch, verb, query, streams):
    await node.create(pod_object())
    monkeypatch.setattr(node.kubelet.runtime, f"{verb}_url", url := AsyncMock(return_value="of the runtime"))
    monkeypatch.setattr("kajitori.kubelet.server.server.pass_through", relay := AsyncMock())
    path = f"/{verb}/default/web/main?command=ls&command=-l&{query}"
    assert (await get(node, path))[0] == 400, "a stream needs an upgrade"
    await get(node, path, UPGRADE)
    command = [["ls", "-l"]] if verb == "exec" else []
    channels = {name: name in streams for name in ("stdin", "stdout", "stderr", "tty")}
    assert url.call_args_list == [call(node.runtime.running("main").id, *command, **channels)]
    assert relay.call_args.args[-2:] == ("of the runtime", copy_both_ways)


async def test_logs_are_those_of_the_current_or_the_previous_run(node):
    await node.create(pod_object())
    path = "/containerLogs/default/web/main"
    next(node.config.pod_logs_dir.glob("*/main/0.log")).unlink()
    assert (await get(node, path))[0] == 500, "the file is missing"
    assert await get(node, f"{path}?previous=true") == (
        400,
        'previous terminated container "main" in pod "web" not found',
    )
    logs = {f"main/{run}.log": f"2027-01-15T08:00:00.000000000Z stdout F run {run}\n" for run in (0, 1)}
    write_files(Path(node.runtime.sandbox_configs[0].log_directory), logs)
    for previous in (0, 1):  # during the back-off after the second crash, both are the last run
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(2)
        assert await get(node, path) == (200, "6\r\nrun 1\n\r\n0\r\n\r\n")
        assert f"run {previous}" in (await get(node, f"{path}?previous=true&follow=true"))[1]
    assert (await get(node, f"{path}?tailLines=x"))[0] == 400
    assert await get(node, f"{path}2") == (400, "container main2 is not valid for pod web")
    assert await get(node, "/containerLogs/other/web/main") == (404, 'pod "web" not found')


async def test_a_finished_pod_has_no_streams_and_no_previous_run(node):
    node.runtime.ends_at_once["main"] = 3
    await node.create(pod_object(restartPolicy="Never"))
    await node.advance(3)
    assert await get(node, "/exec/default/web/main", UPGRADE) == (
        404,
        'container not found ("main"): it exited with code 3',
    )
    assert await get(node, "/portForward/default/web", UPGRADE) == (404, 'pod "web" is not running')
    assert (await get(node, "/containerLogs/default/web/main?previous=true"))[0] == 400


@pytest.mark.parametrize(
    "path",
    ["/exec/default/web/{}/main?output=1", "/attach/default/web/{}/main?output=1", "/portForward/default/web/{}"],
)
async def test_a_stream_for_an_earlier_pod_of_the_name_does_not_reach_the_runtime(node, path):
    uid = (await node.create(pod_object()))["metadata"]["uid"]
    assert (await get(node, path.format("earlier"), UPGRADE))[0] == 404
    assert await get(node, path.format(uid), UPGRADE) == (500, "a fake container does not support streams")


async def test_the_plain_pages(tmp_path, monkeypatch):
    monkeypatch.setattr("kajitori.kubelet.server.server.SYSTEM_LOGS", write_files(tmp_path, {"syslog": "booted"}))
    pages = {
        "/healthz/": "ok",
        "/healthz/syncloop": "ok",
        "/configz": '"kubeletconfig"',
        "/statusz": "kubelet",
        "/flagz": "kubelet",
        "/stats/summary": '"nodeName"',
        "/metrics": "kubelet_running_pods",
        "/metrics/probes": "",
        "/debug/pprof/": "profile",
        "/logs/": "syslog",
        "/logs/syslog": "booted",
    }

    async with fake_node() as node:
        for path, text in pages.items():
            status, body = await get(node, path)
            assert status == 200 and text in body, path


async def test_the_runtime_gets_a_stream_without_the_clients_credentials():
    async def echo_head(reader, writer):
        writer.write(await reader.readuntil(b"\r\n\r\n"))
        writer.close()

    near, far = [await asyncio.open_connection(sock=each) for each in socket.socketpair()]
    request = Request("POST", "/exec", {}, (("Host", "node"), ("Authorization", "Bearer t"), ("Upgrade", "SPDY/3.1")))
    async with await asyncio.start_server(echo_head, "127.0.0.1", 0) as runtime:
        host = f"127.0.0.1:{runtime.sockets[0].getsockname()[1]}"
        async with running(pass_through(request, *far, f"http://{host}/once?a=1")):
            head = (await near[0].readuntil(b"\r\n\r\n")).decode()
    assert head == f"POST /once?a=1 HTTP/1.1\r\nHost: {host}\r\nUpgrade: SPDY/3.1\r\n\r\n"
    near[1].close()


@pytest.mark.parametrize(
    ("query", "restarts", "asked", "text"),
    [
        ("tailLines=3&follow=true&limitBytes=3", 0, LogQuery(3, True), "old"),
        ("previous=true&tailLines=3&sinceSeconds=60", 1, LogQuery(3, before_s=5), "new"),
        ("sinceTime=2027-01-15T08:00:00Z&stream=All", 0, LogQuery(), "new"),
        ("previous=true", 0, None, "not found"),
    ],
)
async def test_a_components_log_takes_kubectls_options(node, query, restarts, asked, text):
    async def read_log(given):
        assert given == asked
        for line in (b"2027-01-15T07:00:00Z stdout F old", b"2027-01-15T08:00:00Z stdout F new"):
            yield [parse_line(line)]

    components = {("kube-system", "etcd-a"): MirroredComponent("etcd", "etcd", lambda: Run(5, restarts), read_log)}
    node.kubelet.component_pods = Mock(find=lambda *key: components[key])
    status, body = await get(node, f"/containerLogs/kube-system/etcd-a/etcd?{query}")
    assert (status, re.findall("old|new|not found", body)) == (200 if asked else 400, [text])


@pytest.mark.parametrize("port", ["0", "65536", "http"])
def test_a_websocket_may_forward_only_valid_ports(port):
    def forward(*ports):
        return forwarded_ports(Mock(header={"upgrade": "WebSocket"}.get, query={"port": ports}))

    assert forward("1,80", "65535") == [1, 80, 65535]
    with pytest.raises(Failure, match=f'"(80,)?{port}"'):
        forward("80", port)


async def test_requests_that_have_no_meaning_are_rejected(node):
    assert (await get(node, "/flagz/more"))[0] == 404
    for attempt, status in (
        (lambda: NodeServer(node.kubelet, node.clock)._system_log(Request("POST", "/logs/", {}, ()), None), 405),
        (lambda: forwarded_ports(Request("GET", "/", {}, (("Upgrade", "websocket"),))), 400),
    ):
        with pytest.raises(Failure) as raised:
            await attempt()
        assert raised.value.status == status


async def test_a_summary_has_the_nodes_disk_even_if_that_of_images_cannot_be_measured(node):
    node.runtime.image_disk = AsyncMock(side_effect=RuntimeFailure("busy"))
    status, body = await get(node, "/stats/summary")
    assert status == 200 and "fs" in json.loads(body)["node"] and "imageFs" not in body


async def test_a_port_forward_and_an_image_request_reach_their_own_targets(node, monkeypatch):
    await node.create(pod_object())
    node.runtime.port_forward_url = AsyncMock(return_value="url")
    passed, images = stub(monkeypatch, node_server, "pass_through"), stub(monkeypatch, LoadedImages, "respond")
    await get(node, "/portForward/default/web", UPGRADE)
    await get(node, "/loadedImages?name=app")
    assert (node.runtime.port_forward_url.call_args.args, passed.call_args.args[3]) == (
        (*node.runtime.boxes, []),
        "url",
    )
    assert images.call_args.args[1].query == {"name": ["app"]} and images.call_args.args[2]
