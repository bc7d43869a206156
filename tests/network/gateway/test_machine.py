"""Gateways at the machine's own address, beside the Ingresses."""

from typing import Any

import pytest

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.misdirected import NOT_ON_SHARED_TLS
from kajitori.network.gateway.machine import Shared, share_ports
from kajitori.network.gateway.misdirected import closest_name
from tests.support.network.gateways import compiled, gateway, listener, route, world
from tests.support.network.ingresses import compiled as ingresses
from tests.support.network.ingresses import ingress, of_rules

HTTP, HTTPS = listener("http", "HTTP", 80), listener("https", "HTTPS", 443)


def shared(*gateways: Object, others: Any = (), **routes: Any) -> Shared:
    return share_ports(ingresses(*others), compiled(world(*gateways, **routes)), ListenConfig())


def sources(found: Shared) -> dict[str, int]:
    """The number of Envoy routes for plain HTTP by host."""
    hosts = found.resources.routes["virtual_hosts"]
    return {host["name"]: sum(one != NOT_ON_SHARED_TLS for one in of_rules(host["routes"])) for host in hosts}


def test_sole_gateway_serves_all_its_hosts_on_the_machines_ports() -> None:
    found = shared(gateway(HTTP), http=[route("web"), route("a", hostnames=["a.test"])])
    assert sources(found) == {"*": 3, "a.test": 3}
    assert found.whole == {ObjectKey("shop", "gate")}


def test_an_ingress_and_an_older_gateway_keep_their_hosts() -> None:
    older, newer = gateway(HTTP, name="a"), gateway(HTTP)
    newer["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    routes = [route("web", hostnames=["shop.test", "b.test"])]
    found = shared(older, newer, others=[ingress("shop", "/", "/a", host="shop.test")], http=routes)
    assert sources(found) == {"*": 1, "b.test": 3, "shop.test": 4}
    assert found.whole == {ObjectKey("shop", "a")}


@pytest.mark.parametrize(("value", "is_shared"), [("true", False), ("yes", False), ("", False), ("false", True)])
def test_an_internal_gateway_is_not_served_on_the_machines_ports(value: str, is_shared: bool) -> None:
    gate = gateway(HTTP, HTTPS)
    gate["metadata"]["annotations"] = {"kajitori.io/internal": value}
    found = shared(gate, http=[route("web", hostnames=["a.test"])])
    (secure,) = (each for each in found.resources.listeners if each["name"] == "https")
    assert ("a.test" in sources(found)) == is_shared
    assert bool(secure["filter_chains"]) == is_shared
    assert bool(found.whole) == is_shared


def test_tls_is_shared_by_server_name() -> None:
    found = shared(gateway(HTTPS), http=[route("web", hostnames=["a.test"])])
    (secure,) = (each for each in found.resources.listeners if each["name"] == "https")
    assert [chain["filter_chain_match"] for chain in secure["filter_chains"]] == [{"server_names": ["a.test"]}]


def test_a_wildcard_takes_no_host_of_an_ingress_by_tls() -> None:
    wild = listener("https", "HTTPS", 443, "*.test")
    own = [ingress(host, "/", host=host) for host in ("shop.test", "b.shop.test")]
    found = shared(gateway(wild), others=own, http=[route("web", hostnames=["shop.test", "a.test", "*.test"])])
    (secure,) = (each for each in found.resources.listeners if each["name"] == "https")
    by_name = {name: chain for chain in secure["filter_chains"] for name in chain["filter_chain_match"]["server_names"]}
    assert by_name.keys() == {"*.test", "shop.test", "b.shop.test"}
    for host in ("shop.test", "b.shop.test"):
        assert by_name[host]["transport_socket"] == secure["default_filter_chain"]["transport_socket"]
        assert by_name[host]["filters"] == secure["default_filter_chain"]["filters"]


def test_without_gateways_nothing_changes() -> None:
    assert shared().resources == ingresses()


@pytest.mark.parametrize(
    ("host", "name"),
    [
        ("a.b.test", "a.b.test"),
        ("c.b.test", "*.b.test"),
        ("*.b.test", "*.b.test"),
        ("b.test", "*.test"),
        ("other", "*"),
    ],
)
def test_an_exact_name_counts_before_the_longest_wildcard(host: str, name: str) -> None:
    assert closest_name(host, {"a.b.test", "*.b.test", "*.test"}) == name
