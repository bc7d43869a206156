"""Small clusters with Gateways for tests: everything is in namespace `shop`, with Service `web` and certificate `t`."""

from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache
from ipaddress import IPv4Network
from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.xds.encoding import encode_any
from kajitori.network.gateway.addresses import Pool, give
from kajitori.network.gateway.compiler import Compiled, compile_gateways
from kajitori.network.gateway.model import GatewayObjects
from kajitori.network.gateway.statuses import GatewayAddresses, statuses
from tests.support.network.ingresses import WEB, WEB_SLICE, key_pair, tls_secret

POOL = Pool(IPv4Network("10.89.0.0/24"))
TO_WEB = [{"name": "web", "port": 80, "weight": 1}]
NOW = "2026-01-01T00:00:00Z"


def listener(name: str, protocol: str, port: int, hostname: str = "", **more: Any) -> Object:
    found = {"name": name, "protocol": protocol, "port": port, "allowedRoutes": {"namespaces": {"from": "Same"}}}
    if protocol == "HTTPS":
        found["tls"] = {"mode": "Terminate", "certificateRefs": [{"name": "t"}]}
    return found | ({"hostname": hostname} if hostname else {}) | more


def _meta(name: str, namespace: str = "shop") -> Object:
    return {"name": name, "namespace": namespace, "generation": 1, "uid": name}


def gateway(*listeners: Object, name: str = "gate", **spec: Any) -> Object:
    return {"metadata": _meta(name), "spec": {"gatewayClassName": "kajitori", "listeners": list(listeners), **spec}}


def route(name: str, *rules: Object, namespace: str = "shop", section: str = "", **spec: Any) -> Object:
    parent = {"name": "gate", "namespace": "shop"} | ({"sectionName": section} if section else {})
    wanted = list(rules) or [{"backendRefs": TO_WEB}]
    return {"metadata": _meta(name, namespace), "spec": {"parentRefs": [parent], "rules": wanted, **spec}}


def match(value: str, kind: str = "PathPrefix", **more: Any) -> Object:
    return {"path": {"type": kind, "value": value}, **more}


def grant(source: str, target: str, namespace: str) -> Object:
    """Routes of namespace `shop` may refer to a kind of another namespace."""
    spec = {
        "from": [{"group": kinds.GROUP, "kind": source, "namespace": "shop"}],
        "to": [{"group": "", "kind": target}],
    }
    return {"metadata": _meta("grant", namespace), "spec": spec}


@lru_cache(maxsize=1)
def _secret() -> Object:
    return tls_secret("t", *key_pair(ec.generate_private_key(ec.SECP256R1()), "a.test"))


def world(*gateways: Object, others: Iterable[Object] = (), **routes: Iterable[Object]) -> GatewayObjects:
    """`routes` by the first part of their kind's name: `http`, `tls`; `others` are found by their key."""
    found = {key_of(each): each for each in (WEB, *others)}
    controller = {"metadata": {"name": "kajitori", "generation": 1}, "spec": {"controllerName": kinds.CONTROLLER}}
    return GatewayObjects(
        classes=[controller],
        gateways=gateways,
        listener_sets=[],
        routes={f"{kind.upper()}Route": list(each) for kind, each in routes.items()},
        grants=[],
        policies=[],
        namespace=lambda key: {"metadata": {"name": key.name, "labels": {"team": key.name}}},
        service=found.get,
        slices=lambda _: [WEB_SLICE],
        secret={ObjectKey("shop", "t"): _secret()}.get,
        config_map=found.get,
    )


def compiled(seen: GatewayObjects) -> Compiled:
    found = compile_gateways(seen, give(seen.gateways, [POOL]))
    for kind in (found.listeners, found.route_configurations, found.clusters, found.endpoints, found.certificates):
        for resource in kind.values():
            encode_any(resource)  # fails for a field that `types.json` lacks
    return found


def reported(seen: GatewayObjects, **changes: Any) -> dict[str, Object]:
    """The statuses that are written, by the names of the objects."""
    seen = replace(seen, **changes)
    given = give(seen.gateways, [POOL])
    found = statuses(seen, compile_gateways(seen, given), GatewayAddresses(given), NOW)
    return {wanted.document["metadata"]["name"]: wanted.status for wanted in found}


def conditions(status: Object) -> dict[str, tuple[str, str]]:
    return {found["type"]: (found["status"], found["reason"]) for found in status["conditions"]}


def of_route(status: Object) -> dict[str, tuple[str, str]]:
    (parent,) = status["parents"]
    return conditions(parent)
