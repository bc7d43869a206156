"""Ingress with a real Envoy: every change happens under load, in a network namespace of the test."""

import asyncio
import base64
import os
import subprocess
import sys
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.core import EVENT, SECRET, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.kit.clock import SystemClock
from kajitori.network.detached.processes import ServerFiles, stop_server
from kajitori.network.ingress.controller import IngressConfig
from tests.support.cluster.fixed_api import FixedApi, eventually, sh
from tests.support.cluster.ingress_controller import cancel, start_controller, until_ready
from tests.support.cluster.one_node import in_own_namespaces
from tools.harness.cluster import LIMIT_S, RESPONSE_S
from tools.harness.cluster import eventually as until

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

BACKEND = """
import asyncio, signal, sys, time
name, address, timeout_s = sys.argv[1].encode(), sys.argv[2], float(sys.argv[3])
async def serve(reader, writer):
    global asked_s
    # Keeps connections alive, and on SIGTERM finishes what it has begun, as a well-behaved server does.
    idle.add(writer)
    try:
        while True:
            head = await reader.readuntil(b"\\r\\n\\r\\n")
            idle.discard(writer)
            asked_s = time.monotonic()
            if b"upgrade: websocket" in head.lower():
                writer.write(b"HTTP/1.1 101 Switching Protocols\\r\\nUpgrade: websocket\\r\\n")
                writer.write(b"Connection: Upgrade\\r\\n\\r\\n")
                while data := await reader.read(100): writer.write(name + b":" + data)
                return
            for line in head.lower().split(b"\\r\\n"):
                if line.startswith(b"content-length:"): await reader.readexactly(int(line.split(b":")[1]))
            await asyncio.sleep(0.005)
            body = name if b"/headers" not in head else head
            last = b"Connection: close\\r\\n" if stopping else b""
            writer.write(b"HTTP/1.1 200 OK\\r\\n" + last + b"Content-Length: %d\\r\\n\\r\\n" % len(body) + body)
            await writer.drain()
            if stopping: return
            idle.add(writer)
    except (asyncio.IncompleteReadError, ConnectionError): pass
    finally: idle.discard(writer); writer.close()
idle, stopping, asked_s = set(), False, 0.0
async def main():
    global stopping
    done = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, done.set)
    server = await asyncio.start_server(serve, address, 8080)
    print("up", flush=True)
    await done.wait()
    stopping, told_s = True, time.monotonic()
    while (rest_s := max(asked_s, told_s) + timeout_s - time.monotonic()) > 0: await asyncio.sleep(rest_s)
    server.close()
    for writer in list(idle): writer.close()
    await asyncio.sleep(0.2)
asyncio.run(main())
"""


class Backends:
    """Servers on loopback addresses, behind one Service with an Ingress."""

    def __init__(self) -> None:
        self.api = FixedApi()
        self.running: dict[str, subprocess.Popen[str]] = {}

    def start(self, name: str, address: str, timeout_s: float = 0.0) -> None:
        """Start a server. After SIGTERM it serves until nothing has come for `timeout_s`, then closes connections."""
        command = [sys.executable, "-c", BACKEND, name, address, str(timeout_s)]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        assert process.stdout is not None
        assert process.stdout.readline() == "up\n"
        self.running[address] = process

    def stop(self, address: str) -> None:
        process = self.running.pop(address)
        process.terminate()
        process.wait()

    def publish(self) -> None:
        """Publish the running servers as ready endpoints."""
        meta = {"namespace": "shop", "name": "web", "labels": {"kubernetes.io/service-name": "web"}}
        endpoints = [{"addresses": [address], "conditions": {"ready": True}} for address in sorted(self.running)]
        ports = [{"name": "http", "port": 8080}]
        document = {"metadata": meta, "addressType": "IPv4", "ports": ports, "endpoints": endpoints}
        self.api.put(ENDPOINT_SLICE, document)

    def declare(self) -> None:
        self.api.put(INGRESS_CLASS, {"metadata": {"name": "kajitori"}, "spec": {"controller": "kajitori.io/ingress"}})
        self.api.put(
            SERVICE,
            {"metadata": {"namespace": "shop", "name": "web"}, "spec": {"ports": [{"name": "http", "port": 80}]}},
        )
        self.publish()
        self.add_ingress("web", "shop.test", tls=[{"hosts": ["shop.test"], "secretName": "cert"}])

    def add_ingress(
        self,
        name: str,
        host: str,
        path: str = "/",
        annotations: dict[str, str] | None = None,
        service: tuple[str, int] = ("web", 80),
        **spec: Any,
    ) -> None:
        """`annotations` are those of ingress-nginx, without their prefix."""
        backend = {"service": {"name": service[0], "port": {"number": service[1]}}}
        kind = "ImplementationSpecific" if "(" in path else "Prefix"
        rules = [{"host": host, "http": {"paths": [{"path": path, "pathType": kind, "backend": backend}]}}]
        named = {f"nginx.ingress.kubernetes.io/{key}": value for key, value in (annotations or {}).items()}
        document = {
            "metadata": {"namespace": "shop", "name": name, "annotations": named},
            "spec": {"ingressClassName": "kajitori", "rules": rules, **spec},
        }
        self.api.put(INGRESS, document)


class Load:
    """Clients with their own connections that send requests without pause; every response other than 200 is
    recorded."""

    def __init__(self, *methods: str) -> None:
        self.methods = methods
        self.served: dict[str, int] = {}
        self.failures: list[str] = []
        self._stopping = False

    async def client(self, method: str) -> None:
        request = f"{method} / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 2\r\n\r\nhi".encode()
        reader, writer = await asyncio.open_connection("127.0.0.1", 80)
        while not self._stopping:
            try:
                writer.write(request)
                head = (await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), RESPONSE_S)).decode()
                length = int(
                    next(x.split(":")[1] for x in head.lower().split("\r\n") if x.startswith("content-length"))
                )
                body = (await reader.readexactly(length)).decode()
            except (OSError, EOFError, TimeoutError) as error:
                self.failures.append(repr(error))
                reader, writer = await asyncio.open_connection("127.0.0.1", 80)
                continue
            if " 200 " in head:
                self.served[body] = self.served.get(body, 0) + 1
            else:
                self.failures.append(head.split("\r\n")[0] + " " + body)
        writer.close()

    async def reaches(self, name: str) -> None:
        await eventually(lambda: name in self.served, f"an answer from {name} under load", 5)

    async def during(self, change: Awaitable[None]) -> None:
        self._stopping = False
        clients = [asyncio.create_task(self.client(method)) for _ in range(4) for method in self.methods]
        await change
        self._stopping = True
        await asyncio.gather(*clients)


def test_ingress_serves_through_every_change_without_losing_a_request(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        backends, clock = Backends(), SystemClock()
        for name, address in (("a", "127.0.1.1"), ("b", "127.0.1.2")):
            backends.start(name, address)
        backends.declare()
        put_certificate(backends.api, "cert", "shop.test")
        passwords = ServerFiles(tmp_path / "passwords", tmp_path / "passwords.log")
        config = IngressConfig(tmp_path / "envoy", status_addresses=("10.89.0.1",), password_files=passwords)
        controller, tasks = start_controller(config, backends.api, clock)
        try:
            await until_ready(controller, tasks)
            await check_requests(backends)
            await check_rolling_update(backends)
            await check_hosts_come_and_go(backends)
            await check_websocket(backends)
            await check_settings(backends)
            await check_passthrough(backends)
            monkeypatch.setattr("kajitori.network.ingress.ingress_rules.reason_against", lambda *_, **__: None)
            await check_one_that_envoy_rejects(backends)
            first = controller.envoy.pid
            await cancel(tasks)
            assert fetch("http://shop.test/") in ("e", "f"), "Envoy serves without the agent"
            controller, tasks = start_controller(config, backends.api, clock)
            await until_ready(controller, tasks)
            assert controller.envoy.pid == first, "a new agent adopts the Envoy that runs"
            os.kill(first, 9)
            await eventually(lambda: controller.envoy.pid != first and controller.ready.is_set(), "a new Envoy", 20)
            assert fetch("http://shop.test/") in ("e", "f")
        finally:
            await cancel(tasks)
            await controller.envoy.stop()
            await stop_server(passwords.directory)
            for address in list(backends.running):
                backends.stop(address)

    in_own_namespaces(main)


def fetch(url: str, *options: str) -> str:
    to_here = ["--connect-to", "::127.0.0.1:"]
    asking = ["curl", "-sk", "-m", str(RESPONSE_S), *to_here, *options, url]
    return subprocess.run(asking, capture_output=True, text=True).stdout


def put_certificate(api: FixedApi, name: str, host: str) -> None:
    sh(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2"
        f" -keyout /run/netns/key -out /run/netns/crt -subj /CN={host} 2>/dev/null"
    )
    pair = {"tls.crt": "crt", "tls.key": "key"}
    data = {key: base64.b64encode(Path(f"/run/netns/{file}").read_bytes()).decode() for key, file in pair.items()}
    for file in pair.values():
        Path(f"/run/netns/{file}").unlink()
    meta = {"namespace": "shop", "name": name}
    api.put(SECRET, {"metadata": meta, "type": "kubernetes.io/tls", "data": data})


async def check_requests(backends: Backends) -> None:
    assert {fetch("http://shop.test/") for _ in range(8)} == {"a", "b"}
    assert {fetch("https://shop.test/") for _ in range(8)} == {"a", "b"}
    assert "CN = shop.test" in certificate_subject("shop.test")
    assert "no certificate for this name" in certificate_subject("other.test")
    assert fetch("http://shop.test/", "--http1.0") in ("a", "b")
    assert fetch("http://other.test/") == "404: no Ingress has a rule for this host and path\n"
    seen = fetch("https://shop.test/headers").lower()
    for header in (
        "host: shop.test",
        "x-forwarded-proto: https",
        "x-forwarded-host: shop.test",
        "x-forwarded-for: 127",
    ):
        assert header in seen, seen
    status = backends.api.objects[INGRESS.plural, "shop", "web"]["status"]
    assert status == {"loadBalancer": {"ingress": [{"ip": "10.89.0.1"}]}}


def certificate_subject(host: str) -> str:
    connect = f"openssl s_client -connect 127.0.0.1:443 -servername {host} </dev/null 2>/dev/null"
    return sh(f"{connect} | openssl x509 -noout -subject")


async def check_rolling_update(backends: Backends) -> None:
    """Replace each server: a new one is published, while the old one is unpublished and asked to stop.

    A request that may be repeated succeeds even if a server closes its connections at once. Any other request needs a
    server that continues to serve until it gets no more requests.
    """
    timeout_s = 1.0
    first = (("127.0.1.1", "127.0.1.3", "c", timeout_s), ("127.0.1.2", "127.0.1.4", "d", timeout_s))
    second = (("127.0.1.3", "127.0.1.5", "e", 0.0), ("127.0.1.4", "127.0.1.6", "f", 0.0))

    async def replace(load: Load, names: str, changes: tuple[tuple[str, str, str, float], ...]) -> None:
        for name in names[:2]:
            await load.reaches(name)
        for old, new, name, timeout_s in changes:
            await asyncio.to_thread(backends.start, name, new, timeout_s)
            backends.publish()
            await load.reaches(name)
            leaving = backends.running.pop(old)
            leaving.terminate()
            backends.publish()
            await asyncio.to_thread(leaving.wait)

    for methods, changes, names in ((("GET",), first, "abcd"), (("GET", "POST"), second, "cdef")):
        load = Load(*methods)
        await load.during(replace(load, names, changes))
        assert load.failures == []
        assert load.served.keys() == set(names)


async def check_hosts_come_and_go(backends: Backends) -> None:
    async def change() -> None:
        backends.add_ingress("more", "more.test", tls=[{"hosts": ["more.test"], "secretName": "more"}])
        put_certificate(backends.api, "more", "more.test")
        await eventually(lambda: fetch("http://more.test/") in ("e", "f"), "a new host")
        await eventually(lambda: "more.test" in certificate_subject("more.test"), "its certificate")
        backends.add_ingress("more", "less.test")
        await eventually(lambda: fetch("http://more.test/").startswith("404"), "the host is gone")

    load = Load("GET", "POST")
    await load.during(change())
    assert load.failures == [], "a change of one Ingress is not felt by another"


async def check_websocket(backends: Backends) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", 80)
    writer.write(b"GET /ws HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
    assert b" 101 " in await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), LIMIT_S)
    backends.add_ingress("late", "late.test")
    await eventually(lambda: fetch("http://late.test/") in ("e", "f"), "a change while a WebSocket is open")
    writer.write(b"hello")
    assert (await asyncio.wait_for(reader.read(100), LIMIT_S)).endswith(b":hello"), "a change drops no WebSocket"
    writer.close()


SETTINGS: dict[str, tuple[str, dict[str, str]]] = {
    "redirect": ("/", {"force-ssl-redirect": "true"}),
    "rewrite": ("/api(/|$)(.*)", {"rewrite-target": "/headers/$2"}),
    "moved": ("/", {"permanent-redirect": "https://new.test/home"}),
    "small": ("/", {"proxy-body-size": "1k"}),
    "closed": ("/", {"whitelist-source-range": "10.0.0.0/8"}),
    "cors": ("/", {"enable-cors": "true", "cors-allow-origin": "https://*.shop.test"}),
    "sticky": ("/", {"affinity": "cookie", "session-cookie-name": "sid"}),
    "secret": ("/", {"auth-type": "basic", "auth-secret": "users"}),
}


async def check_settings(backends: Backends) -> None:
    """Check each annotation with its own host."""
    users = sh("printf 'anna:%s\n' $(openssl passwd -apr1 -salt abcdefgh geheim)")
    data = {"auth": base64.b64encode(users.encode()).decode()}
    backends.api.put(SECRET, {"metadata": {"namespace": "shop", "name": "users"}, "type": "Opaque", "data": data})
    for name, (path, annotations) in SETTINGS.items():
        backends.add_ingress(name, f"{name}.test", path, annotations)
    # This runs in a thread, because Envoy asks this process whether passwords are right.
    await asyncio.to_thread(ask_each_host)


def ask_each_host() -> None:
    head = ["-D", "-", "-o", "/dev/null"]
    until(lambda: " 401 " in fetch("http://secret.test/", *head), "the last Ingress", 10)
    assert " 308 " in (found := fetch("http://redirect.test/a?b=c", *head))
    assert "location: https://redirect.test/a?b=c" in found
    assert fetch("https://redirect.test/") in ("e", "f")
    assert fetch("http://rewrite.test/API/more?x=1").startswith("GET /headers/more?x=1 ")
    assert "location: https://new.test/home" in fetch("http://moved.test/old", *head)
    assert fetch("http://small.test/", "-d", "x" * 1024) in ("e", "f")
    assert " 413 " in fetch("http://small.test/", "-d", "x" * 1025, *head)
    assert " 413 " in fetch("http://small.test/", "-H", "Transfer-Encoding: chunked", "-d", "x" * 1025, *head)
    assert " 403 " in fetch("http://closed.test/", *head)
    preflight = ["-X", "OPTIONS", "-H", "Access-Control-Request-Method: PUT", *head]
    assert "allow-origin: https://a.shop.test" in fetch(
        "http://cors.test/", "-H", "Origin: https://a.shop.test", *preflight
    )
    assert "allow-origin" not in fetch("http://cors.test/", "-H", "Origin: https://other.test", *preflight)
    cookie = next(
        line for line in fetch("http://sticky.test/", *head).splitlines() if line.startswith("set-cookie: sid=")
    )
    pair = cookie.removeprefix("set-cookie: ").partition(";")[0]
    assert len({fetch("http://sticky.test/", "-b", pair) for _ in range(8)}) == 1
    assert fetch("http://secret.test/", "-u", "anna:geheim") in ("e", "f")
    assert " 401 " in fetch("http://secret.test/", "-u", "anna:wrong", *head)
    seen = fetch("http://shop.test/headers", "-H", "X-Forwarded-For: 6.6.6.6", "-H", "X_Forwarded_For: 6.6.6.6")
    assert "6.6.6.6" not in seen
    assert "x-forwarded-for: 127.0.0.1" in seen.lower()
    assert fetch("http://shop.test//headers").startswith("GET //headers "), "the path is passed on as it came"


async def check_passthrough(backends: Backends) -> None:
    """The application presents its own certificate, which is in no Secret."""
    address = "127.0.1.9"
    put_certificate(backends.api, "own", "passed.test")
    data = backends.api.objects.pop((SECRET.plural, "shop", "own"))["data"]
    Path("/run/netns/pair").write_bytes(b"".join(base64.b64decode(data[key]) for key in ("tls.crt", "tls.key")))
    server = ["openssl", "s_server", "-accept", f"{address}:8443", "-cert", "/run/netns/pair", "-www", "-quiet"]
    process = subprocess.Popen(server)
    meta = {"namespace": "shop", "name": "own", "labels": {"kubernetes.io/service-name": "own"}}
    ports, endpoints = [{"name": "", "port": 8443}], [{"addresses": [address]}]
    piece = {"metadata": meta, "addressType": "IPv4", "ports": ports, "endpoints": endpoints}
    backends.api.put(ENDPOINT_SLICE, piece)
    backends.api.put(SERVICE, {"metadata": {"namespace": "shop", "name": "own"}, "spec": {"ports": [{"port": 443}]}})
    annotations = {"ssl-passthrough": "true", "backend-protocol": "HTTPS"}
    backends.add_ingress("passed", "passed.test", annotations=annotations, service=("own", 443))
    try:
        await eventually(lambda: "CN = passed.test" in certificate_subject("passed.test"), "the application's own TLS")
        assert "TLSv1" in fetch("https://passed.test/")
    finally:
        process.kill()
        process.wait()
        Path("/run/netns/pair").unlink()


async def check_one_that_envoy_rejects(backends: Backends) -> None:
    """An Ingress that our checks accept but Envoy rejects is found, and does not affect others."""
    backends.add_ingress("refused", "refused.test", "/a?b")
    backends.add_ingress("next", "next.test")
    await eventually(lambda: fetch("http://next.test/") in ("e", "f"), "the Ingress after a refused one")

    def reported() -> bool:
        events = [o for key, o in backends.api.objects.items() if key[0] == EVENT.plural]
        reasons = {event["reason"] for event in events if event["involvedObject"]["name"] == "refused"}
        return "IngressRefused" in reasons

    await eventually(reported, "an event for its owner")
    backends.add_ingress("refused", "refused.test")
    await eventually(lambda: fetch("http://refused.test/") in ("e", "f"), "the mended Ingress")
