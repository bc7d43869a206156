"""Measures the cost of large custom objects and of many CRDs: a repeated list, and the controllers' memory."""

import asyncio
import base64
import ssl
import tempfile
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import orjson

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.authn import pki
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock
from tools.benchmarks.lib import custom_kinds
from tools.benchmarks.lib.custom_kinds import APPLICATION, NAMESPACE, wait_for_garbage_collector
from tools.harness import control_planes
from tools.harness.control_planes import ControlPlane
from tools.harness.measured_cluster import proportional_mb, spent_s

PAGE = 500
"""That of kubectl and of client-go's informers."""
_LISTED_MIN = 2000
"""A short list is repeated until this many objects have been read."""
_OTHER_VERSION = replace(APPLICATION, version="v1beta1")


class _Converter(BaseHTTPRequestHandler):
    """A conversion webhook for versions that differ only in their names."""

    def do_POST(self) -> None:
        review = orjson.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        objects = [{**obj, "apiVersion": request["desiredAPIVersion"]} for obj in request["objects"]]
        review["response"] = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": objects}
        body = orjson.dumps(review)
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def _webhook() -> Iterator[Object]:
    """Run the webhook, and yield the `conversion` of a CRD that uses it."""
    ca = pki.create_ca("bench", time.time())
    pair = pki.issue_serving(ca, "converter", ["127.0.0.1"], time.time())
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.TemporaryDirectory() as folder:
        (path := Path(folder) / "pair.pem").write_bytes(pair.certificate + pair.key)
        tls.load_cert_chain(path)
    with ThreadingHTTPServer(("127.0.0.1", 0), _Converter) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        address = {
            "url": f"https://127.0.0.1:{server.server_port}/",
            "caBundle": base64.b64encode(ca.certificate).decode(),
        }
        try:
            yield {"strategy": "Webhook", "webhook": {"clientConfig": address, "conversionReviewVersions": ["v1"]}}
        finally:
            server.shutdown()


@asynccontextmanager
async def _cluster() -> AsyncIterator[tuple[ControlPlane, Client]]:
    """A new control plane whose controllers already follow APPLICATION."""
    with control_planes.own(schedules=False) as plane:
        client = DirectClient(plane.target.access, SystemClock(), settings=TransportSettings(timeout_s=300))
        try:
            await client.create(CUSTOM_RESOURCE_DEFINITION, custom_kinds.application_crd())
            await wait_for_garbage_collector(client, APPLICATION)
            yield plane, client
        finally:
            await client.close()


async def _list(client: Client, kind: Resource, count: int) -> None:
    listed, token = 0, ""
    while token or not listed:
        page = await client.list(kind, NAMESPACE, limit=PAGE, continue_token=token)
        listed, token = listed + len(page.items), page.continue_token
        assert page.items[0]["apiVersion"] == kind.api_version
    assert listed == count


async def _repeated_list_ms(plane: ControlPlane, client: Client, kind: Resource, count: int) -> float:
    """The API server's CPU time for each object of a list that has been read before."""
    await _list(client, kind, count)
    lists, before_s = -(-_LISTED_MIN // count), spent_s(plane.pids["apiserver"])
    for _ in range(lists):
        await _list(client, kind, count)
    return (spent_s(plane.pids["apiserver"]) - before_s) / lists / count * 1e3


async def _objects(count: int) -> dict[str, float]:
    async with _cluster() as (plane, client):
        before_mb = proportional_mb(plane.pids["controllers"])
        for number in range(count):
            await client.create(APPLICATION, custom_kinds.application(number), NAMESPACE)
        await wait_for_garbage_collector(client, APPLICATION)
        figures = {"added to the controllers, MB": proportional_mb(plane.pids["controllers"]) - before_mb}

        async def measure_list(name: str, kind: Resource) -> None:
            figures[f"repeated list {name}, ms for each"] = await _repeated_list_ms(plane, client, kind, count)

        await measure_list("with a default", APPLICATION)
        (stored,) = custom_kinds.application_crd()["spec"]["versions"]
        versions = [stored, {**stored, "name": _OTHER_VERSION.version, "storage": False}]
        await client.patch(CUSTOM_RESOURCE_DEFINITION, APPLICATION.qualified_name, {"spec": {"versions": versions}})
        await measure_list("after an edit of the CRD", APPLICATION)
        await measure_list("in another version", _OTHER_VERSION)
        with _webhook() as conversion:
            change = {"spec": {"conversion": conversion}}
            await client.patch(CUSTOM_RESOURCE_DEFINITION, APPLICATION.qualified_name, change)
            await measure_list("through a conversion webhook", _OTHER_VERSION)
        return figures


async def _definitions(count: int) -> dict[str, float]:
    async with _cluster() as (plane, client):
        before_mb = proportional_mb(plane.pids["controllers"])
        before_s = sum(map(spent_s, plane.pids.values()))
        for number in range(count):
            await client.create(CUSTOM_RESOURCE_DEFINITION, custom_kinds.provider_crd(number))
        await wait_for_garbage_collector(client, custom_kinds.provider_kind(count - 1))
        return {
            "added to the controllers, MB": proportional_mb(plane.pids["controllers"]) - before_mb,
            "installation, ms for each": (sum(map(spent_s, plane.pids.values())) - before_s) / count * 1e3,
        }


CASES = {"large-objects": _objects, "large-crds": _definitions}
SIZE = 1000


def show(names: list[str], size: int) -> None:
    """Print the table. Times are CPU times."""
    print("| among | measurement | result | among a tenth |\n|---|---|--:|--:|", flush=True)
    for name in names:
        few, many = asyncio.run(CASES[name](size // 10)), asyncio.run(CASES[name](size))
        for measurement, value in many.items():
            print(f"| {size:,} {name} | {measurement} | {value:.2f} | {few[measurement]:.2f} |", flush=True)
    print()
