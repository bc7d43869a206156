"""An API server behind ours: a complete one in this process, over TLS, which trusts the front proxy's CA."""

import asyncio
import base64
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import orjson

from kajitori.api.kinds import core, discovery
from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import condition_of
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.aggregation.priorities import local_service
from kajitori.apiserver.aggregation.registration import retired
from kajitori.apiserver.authn import pki, pki_files
from kajitori.apiserver.http.limits import Limits
from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.http.tls import server_context
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.interfaces import User
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.store.documents import encode, key_in_store
from kajitori.kit.clock import SystemClock
from kajitori.storage.interface import ABSENT, Put
from kajitori.storage.memory import MemoryStorage

GROUP, VERSION, NAME = "wardle.example.com", "v1alpha1", "v1alpha1.wardle.example.com"
FLUNDER = Resource(
    group=GROUP,
    version=VERSION,
    kind="Flunder",
    plural="flunders",
    short_names=("fl",),
    definition="com.example.wardle.v1alpha1.Flunder",
    schema={"type": "object", "properties": {"spec": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}},
)
FLUNDERS = f"/apis/{GROUP}/{VERSION}/namespaces/default/flunders"
WHERE = {"name": "sample-api", "namespace": "wardle"}


class Behind:
    """The aggregated server. `requests` are those that it received; `reject` makes it respond with 500 to
    everything."""

    def __init__(self, keys: pki_files.Pki, folder: Path) -> None:
        clock = SystemClock()
        self.requests: list[Request] = []
        self.reject = False
        self.storage = MemoryStorage()
        self.server = ApiServer(self.storage, Registry((core.NAMESPACE, FLUNDER)), clock)
        self.http = HttpServer(self._respond, clock, Limits())
        ca = pki.create_ca("wardle-ca", time.time())
        name = f"{WHERE['name']}.{WHERE['namespace']}.svc"
        pair = pki.issue_serving(ca, name, [name], time.time())
        (folder / "wardle.crt").write_bytes(pair.certificate)
        (folder / "wardle.key").write_bytes(pair.key)
        self.context = server_context(
            folder / "wardle.crt", folder / "wardle.key", keys.directory / "front-proxy-ca.crt"
        )
        self.bundle = base64.b64encode(ca.certificate).decode()
        self.port = 0

    async def _respond(self, request: Request) -> Response:
        self.requests.append(replace(request))  # a copy, because the pipeline removes the identity headers
        if self.reject:
            return Response(500, b"{}")
        return await self.server._pipeline(request)

    async def start(self) -> None:
        await self.server.start()
        await self.server.objects.create(core.NAMESPACE, {"metadata": {"name": "default"}})
        self.port = await self.http.start("127.0.0.1", 0, self.context)

    async def stop(self) -> None:
        await self.http.drain(0)
        await self.server.stop()
        await self.storage.close()


async def _nothing() -> AsyncIterator[bytes]:
    for piece in ():
        yield piece


class AggregatedServers:
    def __init__(self, server: ApiServer, behind: Behind, keys: pki_files.Pki) -> None:
        self.server = server
        self.keys = keys
        self.behind = behind
        self.client = LocalClient(server)
        self.objects = server.objects

    async def ask(
        self, method: str, path: str, body: Any = None, user: User | None = None, **headers: str
    ) -> tuple[int, Any]:
        path, _, query = path.partition("?")
        sent = {"content-type": "application/json", **{k.replace("_", "-"): v for k, v in headers.items()}}
        content = orjson.dumps(body) if body is not None else b""
        request = Request(method, path, Query(query), sent, content, raw_path=path)
        response = await self.server.respond(request, user or User("jane", ("system:masters",)))
        whole = response.body or b"".join([piece async for piece in response.stream or _nothing()])
        return response.status, orjson.loads(whole) if whole.startswith(b"{") else whole

    async def service(self) -> None:
        labels = {"kubernetes.io/service-name": WHERE["name"]}
        ports = [{"name": "", "port": 7443, "protocol": "TCP", "targetPort": self.behind.port}]
        service = {"metadata": dict(WHERE), "spec": {"ports": ports, "type": "ClusterIP", "clusterIP": "None"}}
        await self.objects.create(core.NAMESPACE, {"metadata": {"name": WHERE["namespace"]}})
        await self.objects.create(core.SERVICE, service)
        meta = {"name": "sample-api-1", "namespace": WHERE["namespace"], "labels": labels, "uid": "1"}
        slice_ = {
            "metadata": meta,
            "addressType": "IPv4",
            "ports": [{"name": "", "port": self.behind.port, "protocol": "TCP"}],
            "endpoints": [{"addresses": ["127.0.0.1"], "conditions": {"ready": True}}],
        }
        # Clients may not write a loopback address, so this goes straight into the store.
        key = key_in_store(discovery.ENDPOINT_SLICE, WHERE["namespace"], "sample-api-1")
        value = encode(discovery.ENDPOINT_SLICE, slice_)
        await self.server.backend.storage.commit(Put(key, value), expect=ABSENT)

    async def register(self, **spec: Any) -> None:
        body = {
            "group": GROUP,
            "version": VERSION,
            "groupPriorityMinimum": 2000,
            "versionPriority": 200,
            "service": {**WHERE, "port": 7443},
            "caBundle": self.behind.bundle,
            **spec,
        }
        metadata = {"name": NAME}
        await self.client.create(
            API_SERVICE,
            {"kind": "APIService", "apiVersion": API_SERVICE.api_version, "metadata": metadata, "spec": body},
        )

    async def condition(self, name: str, reason: str) -> dict[str, Any]:
        """Waits until the condition has this reason."""
        news = asyncio.Event()
        stop = self.objects.subscribe(API_SERVICE, lambda event, obj: news.set())
        try:
            while True:
                news.clear()
                service = self.objects.cached(API_SERVICE, name)
                found = condition_of(service, "Available") if service is not None else None
                if found is not None and found["reason"] == reason:
                    return found
                await asyncio.wait_for(news.wait(), 60)
        finally:
            stop()


@asynccontextmanager
async def aggregated_servers(folder: Path) -> AsyncIterator[AggregatedServers]:
    async with secured_server(folder, SystemClock()) as secured:
        behind = Behind(secured.keys, folder)
        await behind.start()
        try:
            yield AggregatedServers(secured.server, behind, secured.keys)
        finally:
            await behind.stop()


def flunder(name: str) -> dict[str, Any]:
    return {"apiVersion": f"{GROUP}/{VERSION}", "kind": "Flunder", "metadata": {"name": name}, "spec": {}}


async def test_requests_are_proxied_with_the_users_identity(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        assert (await servers.condition(NAME, "Passed"))["message"] == "all checks passed"
        user = User("jané", ("system:masters", "a, b"), "u-1", {"Scopes/x": ("one", "two")})
        status, created = await servers.ask(
            "POST", FLUNDERS, flunder("f"), user, x_remote_user="root", authorization="Bearer secret"
        )
        assert (status, created["kind"]) == (201, "Flunder")
        request = servers.behind.requests[-1]
        assert request.certificate is not None
        headers = request.headers
        assert headers["x-remote-user"].encode("latin-1").decode() == "jané"
        assert headers["x-remote-group"] == "system:masters, a, b"
        assert headers["x-remote-uid"] == "u-1"
        assert headers["x-remote-extra-scopes%2fx"] == "one, two"
        assert "authorization" not in headers
        status, listed = await servers.ask("GET", FLUNDERS)
        assert [item["metadata"]["name"] for item in listed["items"]] == ["f"]
        status, missing = await servers.ask("GET", f"{FLUNDERS}/g")
        assert (status, missing["reason"]) == (404, "NotFound")


async def test_unauthorized_request_is_rejected_before_proxying(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        await servers.condition(NAME, "Passed")
        before = len(servers.behind.requests)
        status, response = await servers.ask("GET", FLUNDERS, None, User("jane", ("system:authenticated",)))
        assert status == 403
        assert response["message"].startswith('flunders.wardle.example.com is forbidden: User "jane" cannot list')
        assert len(servers.behind.requests) == before


async def test_a_watch_streams(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        await servers.condition(NAME, "Passed")
        await servers.ask("POST", FLUNDERS, flunder("f"))
        events = []
        async for event in servers.client.watch(FLUNDER, "default", resource_version="0"):
            events.append((event.type.value, event.object["metadata"]["name"]))
            if len(events) == 2:
                break
            await servers.ask("POST", FLUNDERS, flunder("g"))
        assert events == [("ADDED", "f"), ("ADDED", "g")]


async def test_unavailable_api_service_has_a_reason(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.register()
        found = await servers.condition(NAME, "ServiceNotFound")
        assert found["message"] == 'service/sample-api in "wardle" is not present'
        assert await servers.ask("GET", FLUNDERS) == (503, b"service unavailable\n")
        await servers.service()
        await servers.condition(NAME, "Passed")
        await servers.objects.delete(discovery.ENDPOINT_SLICE, "sample-api-1", "wardle")
        found = await servers.condition(NAME, "EndpointsNotFound")
        assert found["message"] == 'cannot find endpointslices for service/sample-api in "wardle"'


async def test_unavailable_api_services_have_upstreams_metrics(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        await servers.condition(NAME, "Passed")
        gauge, lost = f'aggregator_unavailable_apiservice{{name="{NAME}"}}', "aggregator_unavailable_apiservice_total{"
        text = servers.server.metrics.exposed()[0].decode()
        assert f"{gauge} 0\n" in text
        assert 'aggregator_unavailable_apiservice{name="v1."} 0\n' in text
        assert lost not in text
        await servers.objects.delete(discovery.ENDPOINT_SLICE, "sample-api-1", "wardle")
        await servers.condition(NAME, "EndpointsNotFound")
        text = servers.server.metrics.exposed()[0].decode()
        assert f"{gauge} 1\n" in text
        assert f'{lost}name="{NAME}",reason="EndpointsNotFound"}} 1\n' in text


async def test_a_server_that_fails_or_is_not_trusted_fails_the_discovery_check(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        servers.behind.reject = True
        await servers.service()
        await servers.register()
        found = await servers.condition(NAME, "FailedDiscoveryCheck")
        assert "bad status" in found["message"]
        servers.behind.reject = False
        await servers.client.patch(API_SERVICE, NAME, {"spec": {"versionPriority": 400}})
        await servers.condition(NAME, "Passed")
        other = base64.b64encode(pki.create_ca("other", time.time()).certificate).decode()
        await servers.client.patch(API_SERVICE, NAME, {"spec": {"caBundle": other}})
        assert "signed by unknown authority" in (await servers.condition(NAME, "FailedDiscoveryCheck"))["message"]
        await servers.client.patch(API_SERVICE, NAME, {"spec": {"caBundle": None, "insecureSkipTLSVerify": True}})
        await servers.condition(NAME, "Passed")


DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


async def test_discovery_and_openapi_are_merged(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        await servers.condition(NAME, "Passed")
        _, groups = await servers.ask("GET", "/apis", accept=DISCOVERY)
        names = [item["metadata"]["name"] for item in groups["items"]]
        assert names.index(GROUP) < names.index("metrics.k8s.io")  # which has a lower priority
        (version,) = next(item for item in groups["items"] if item["metadata"]["name"] == GROUP)["versions"]
        assert (version["freshness"], version["resources"][0]["resource"]) == ("Current", "flunders")
        _, listed = await servers.ask("GET", "/apis")
        assert GROUP in [group["name"] for group in listed["groups"]]
        assert (await servers.ask("GET", f"/apis/{GROUP}"))[1]["preferredVersion"]["version"] == VERSION
        assert (await servers.ask("GET", f"/apis/{GROUP}/{VERSION}"))[1]["resources"][0]["name"] == "flunders"
        _, index = await servers.ask("GET", "/openapi/v3")
        entry = index["paths"][f"apis/{GROUP}/{VERSION}"]
        _, document = await servers.ask("GET", entry["serverRelativeURL"])
        assert f"{FLUNDERS.replace('default', '{namespace}')}" in document["paths"]
        _, swagger = await servers.ask("GET", "/openapi/v2")
        assert f"{FLUNDERS.replace('default', '{namespace}')}" in swagger["paths"]
        assert "/api/v1/namespaces/{namespace}/pods" in swagger["paths"]
        assert FLUNDER.definition in swagger["definitions"]
        await servers.objects.delete(discovery.ENDPOINT_SLICE, "sample-api-1", "wardle")
        await servers.condition(NAME, "EndpointsNotFound")
        _, groups = await servers.ask("GET", "/apis", accept=DISCOVERY)
        (version,) = next(item for item in groups["items"] if item["metadata"]["name"] == GROUP)["versions"]
        assert (version["freshness"], version["resources"][0]["resource"]) == ("Stale", "flunders")
        await servers.client.delete(API_SERVICE, NAME)
        await servers.server.cache.caught_up()
        _, listed = await servers.ask("GET", "/apis")
        assert GROUP not in [group["name"] for group in listed["groups"]]
        assert (await servers.ask("GET", FLUNDERS))[0] == 404


DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [
            {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}},
        ],
    },
}


async def test_built_in_groups_have_local_api_services(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        assert (await servers.condition("v1.apps", "Local"))["message"] == "Local APIServices are always available"
        apps = await servers.objects.get(API_SERVICE, "v1.apps")
        assert apps["metadata"]["labels"] == {"kube-aggregator.kubernetes.io/automanaged": "onstart"}
        assert apps["spec"] == {"group": "apps", "version": "v1", "groupPriorityMinimum": 17800, "versionPriority": 15}
        await servers.condition("v1.", "Local")
        assert servers.objects.cached(API_SERVICE, "v1beta1.metrics.k8s.io") is None
        await servers.ask("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", DEFINITION)
        await servers.condition("v1.example.com", "Local")
        first = await servers.objects.get(API_SERVICE, "v1.example.com")
        assert first["metadata"]["labels"] == {"kube-aggregator.kubernetes.io/automanaged": "true"}
        await servers.client.delete(API_SERVICE, "v1.example.com")
        await servers.server.cache.caught_up()
        await servers.condition("v1.example.com", "Local")
        again = await servers.objects.get(API_SERVICE, "v1.example.com")
        assert again["metadata"]["uid"] != first["metadata"]["uid"]
        gone = asyncio.Event()
        servers.objects.subscribe(API_SERVICE, lambda event, obj: gone.set() if event == "DELETED" else None)
        await servers.client.delete(API_SERVICE, "v1.apps")  # it is not created again
        await servers.ask("DELETE", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com")
        while servers.objects.cached(API_SERVICE, "v1.example.com") is not None:
            gone.clear()
            await asyncio.wait_for(gone.wait(), 60)
        assert (await servers.ask("GET", "/apis/apps/v1/deployments"))[0] == 200


async def test_metrics_api_can_be_replaced_and_restored(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        name, path = "v1beta1.metrics.k8s.io", "/apis/metrics.k8s.io/v1beta1/nodes"
        assert (await servers.ask("GET", path))[1]["kind"] == "NodeMetricsList"
        spec = {"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100}
        theirs = {**spec, "service": WHERE, "insecureSkipTLSVerify": True}
        await servers.client.create(API_SERVICE, {"metadata": {"name": name}, "spec": theirs})
        await servers.condition(name, "ServiceNotFound")
        assert await servers.ask("GET", path) == (503, b"service unavailable\n")
        await servers.client.delete(API_SERVICE, name)
        await servers.server.cache.caught_up()
        assert (await servers.ask("GET", path))[1]["kind"] == "NodeMetricsList"


def test_legacy_metrics_api_service_is_removed() -> None:
    ours = local_service("metrics.k8s.io", "v1beta1", "")
    theirs = {**ours, "spec": {**ours["spec"], "service": WHERE}}
    assert [step.action for step in retired({"a": ours})] == ["delete"]
    assert retired({"a": theirs}) == []


async def test_an_upgrade_is_passed_through_with_the_identity(tmp_path: Path) -> None:
    async with aggregated_servers(tmp_path) as servers:
        await servers.service()
        await servers.register()
        await servers.condition(NAME, "Passed")
        heads: list[str] = []

        async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            heads.append((await reader.readuntil(b"\r\n\r\n")).decode("latin-1"))
            writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
            writer.write((await reader.readexactly(4)).upper())
            await writer.drain()
            writer.close()

        await servers.behind.http.drain(0)
        backend = await asyncio.start_server(echo, "127.0.0.1", servers.behind.port, ssl=servers.behind.context)
        admin = pki_files.ensure_client(tmp_path / "admin", servers.keys.ca, "jane", ("system:masters",), time.time())
        assert admin.certificate
        tls = server_context(tmp_path / "apiserver.crt", tmp_path / "apiserver.key", tmp_path / "ca.crt")
        port = await servers.server.serve("127.0.0.1", 0, tls)
        client = ssl.create_default_context(cafile=tmp_path / "ca.crt")
        client.load_cert_chain(tmp_path / "admin.crt", tmp_path / "admin.key")
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client)
        headers = "Host: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\nX-Remote-User: root\r\n"
        writer.write(f"GET {FLUNDERS}/f/attach HTTP/1.1\r\n{headers}\r\nping".encode())
        response = await asyncio.wait_for(reader.read(), 60)
        writer.close()
        backend.close()
        assert response.startswith(b"HTTP/1.1 101 ")
        assert response.endswith(b"PING")
        (head,) = heads
        assert "x-remote-user: jane\r\nx-remote-group: system:masters\r\n" in head
        assert "root" not in head
        assert head.startswith(f"GET {FLUNDERS}/f/attach HTTP/1.1\r\n")
