"""Ingresses and Gateways together on a real Envoy, at the two ports that they share."""

import contextlib
import socket
import threading
from collections.abc import Iterator, Sequence
from dataclasses import replace

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.envoy.resources.proxies import ProxiedListeners, TrustedProxies
from kajitori.network.gateway.machine import share_ports
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.gateways import compiled, gateway, listener, route, world
from tests.support.network.served import Served
from tools.harness.echo import LOOPBACK

NOBODY = TrustedProxies()


def serve_both(
    served: Served,
    *objects: Object,
    gateways: Sequence[Object] = (),
    routes: Sequence[Object] = (),
    proxies: TrustedProxies = NOBODY,
    lookup: Lookup | None = None,
) -> EnvoyResources:
    """Objects without a kind are Ingresses. Without `gateways`, the routes attach to one with an HTTP listener."""
    listen, lookup = served.envoy.listen, lookup or served.lookup(*objects)
    if routes and not gateways:
        gateways = [gateway(listener("http", "HTTP", listen.http_port))]
    seen = world(*gateways, http=routes)
    found = compiled(replace(seen, service=lookup.service, slices=lookup.slices, config_map=lookup.config_map))
    own = compile_ingress([each for each in objects if "kind" not in each], lookup, listen)
    resources = replace(
        own,
        clusters={**own.clusters, **found.clusters},
        endpoints={**own.endpoints, **found.endpoints},
        certificates=own.certificates | found.certificates,
    )
    resources = ProxiedListeners().apply(share_ports(resources, found, listen).resources, proxies)
    served.envoy.serve(resources, lookup)
    return resources


def to(service: str, weight: int = 1) -> Object:
    return {"name": service, "port": 80, "weight": weight}


def shop_route(*rules: Object) -> Object:
    return route("a", *rules, hostnames=["shop.test"])


@contextlib.contextmanager
def broken_server(*, hangs: bool = False) -> Iterator[tuple[int, list[bytes]]]:
    """Yields the port and the requests of a server that reads each request, and then closes the connection as a
    stopping pod does, or never responds."""
    requests: list[bytes] = []

    def accept() -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as kept:
            while True:
                connection = kept.enter_context(server.accept()[0])
                requests.append(connection.recv(65536))
                if not hangs:
                    connection.close()

    with socket.create_server((LOOPBACK, 0)) as server:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield server.getsockname()[1], requests
        finally:
            server.shutdown(socket.SHUT_RDWR)
