"""Ingresses on a real Envoy, in front of backends that respond with the request that they got."""

import base64
import contextlib
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.ingresses import ingress
from tools.compare.envoy import LocalEnvoy, local_envoy
from tools.harness.echo import LOOPBACK, Response, ask, echo_server


def site(
    *paths: str, name: str = "a", service: str = "web", kind: str = "", spec: Object | None = None, **notes: str
) -> Object:
    """An Ingress for shop.test; `notes` are annotations of ingress-nginx, with underscores and without the prefix."""
    annotations = {key.replace("_", "-"): value for key, value in notes.items()}
    kind = kind or ("ImplementationSpecific" if "(" in "".join(paths) else "Prefix")
    found = ingress(name, *paths or ("/",), kind=kind, annotations=annotations, **spec or {})
    for path in found["spec"]["rules"][0]["http"]["paths"]:
        path["backend"] = {"service": {"name": service, "port": {"number": 80}}}
    return found


def at_host(host: str, found: Object, namespace: str = "shop") -> Object:
    found["spec"]["rules"][0]["host"], found["metadata"]["namespace"] = host, namespace
    return found


def secret(name: str, data: dict[str, bytes], namespace: str = "shop") -> Object:
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return {"kind": "Secret", "metadata": {"namespace": namespace, "name": name}, "data": encoded}


def any_server() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


class Served:
    def __init__(self, envoy: LocalEnvoy, ports: dict[str, list[int]]) -> None:
        self.envoy, self.ports = envoy, ports
        self.notices: list[str] = []

    def lookup(self, *objects: Object) -> Lookup:
        def finder(kind: str) -> Any:
            return {key_of(found): found for found in objects if found.get("kind") == kind}.get

        def service(key: ObjectKey) -> Object | None:
            own = {"metadata": key._asdict(), "spec": {"ports": [{"port": 80}]}}
            return finder("Service")(key) or (own if key.name in self.ports else None)

        def slices(key: ObjectKey) -> list[Object]:
            return [
                {"ports": [{"port": port}], "endpoints": [{"addresses": [LOOPBACK]}]}
                for port in self.ports.get(key.name, ())
            ]

        return Lookup(service, slices, finder("Secret"), config_map=finder("ConfigMap"))

    def serve(self, *objects: Object) -> None:
        """Objects without a kind are Ingresses."""
        lookup = self.lookup(*objects)
        resources = compile_ingress([found for found in objects if "kind" not in found], lookup, self.envoy.listen)
        self.notices = [notice.message for notice in resources.notices]
        self.envoy.serve(resources, lookup)

    def ask(
        self, path: str = "/", headers: dict[str, str] | None = None, host: str = "shop.test", **more: Any
    ) -> Response:
        listen = self.envoy.listen
        return ask(listen.https_port if more.get("tls") else listen.http_port, host, path, headers, **more)

    def path_for(self, path: str) -> str | int:
        """The path that the backend gets, or the status if it gets none."""
        response = self.ask(path)
        return response.seen.get("path") or response.status

    def moved(self, path: str = "/", **more: Any) -> tuple[int, str | None]:
        response = self.ask(path, **more)
        return response.status, response.headers["location"]


@contextlib.contextmanager
def serving(directory: Path) -> Iterator[Served]:
    with echo_server() as first, echo_server() as second, local_envoy(directory) as envoy:
        yield Served(envoy, {"web": [first], "other": [second], "both": [first, second]})
