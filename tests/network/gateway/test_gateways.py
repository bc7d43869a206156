"""What Gateways and ListenerSets report about their listeners, addresses and conflicts."""

from ipaddress import IPv6Network
from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.gateway.gateways import GATEWAY
from kajitori.api.meta import Object, key_of
from kajitori.network.gateway.addresses import Pool, give
from kajitori.network.gateway.compiler import compile_gateways
from kajitori.network.gateway.statuses import GatewayAddresses, statuses
from tests.support.network.gateways import (
    NOW,
    POOL,
    compiled,
    conditions,
    gateway,
    listener,
    of_route,
    reported,
    route,
    world,
)
from tests.support.network.ingresses import key_pair

HTTP = listener("http", "HTTP", 80)


def test_a_gateway_gets_an_address_and_is_served() -> None:
    status = reported(world(gateway(HTTP), http=[route("web")]))["gate"]
    assert conditions(status) == {"Accepted": ("True", "Accepted"), "Programmed": ("True", "Programmed")}
    assert status["addresses"] == [{"type": "IPAddress", "value": "10.89.0.254"}]
    assert status["listeners"][0]["attachedRoutes"] == 1


def test_gateway_status_addresses_are_capped_at_the_api_limit() -> None:
    seen = world(gateway(HTTP), http=[route("web")])
    given = give(seen.gateways, [POOL])
    places = GatewayAddresses(given, tuple(f"192.0.2.{number}" for number in range(20)), given.keys())
    found = {wanted.resource.kind: wanted for wanted in statuses(seen, compile_gateways(seen, given), places, NOW)}
    addresses = [address["value"] for address in found["Gateway"].status["addresses"]]
    assert addresses[:2] == ["10.89.0.254", "192.0.2.0"]
    assert len(addresses) == GATEWAY["properties"]["status"]["properties"]["addresses"]["maxItems"]


def test_a_gateway_keeps_its_address() -> None:
    first, second = gateway(HTTP, name="a"), gateway(HTTP, name="b")
    second["status"] = {"addresses": [{"type": "IPAddress", "value": "10.89.0.254"}]}
    found = {key.name: given.addresses for key, given in give([first, second], [POOL]).items()}
    assert found == {"a": ("10.89.0.253",), "b": ("10.89.0.254",)}


def test_new_gateway_that_sorts_first_takes_no_assigned_address() -> None:
    first = give([gateway(HTTP, name="b")], [POOL])
    found = {
        key.name: given.addresses for key, given in give([gateway(HTTP, name=n) for n in "ab"], [POOL], first).items()
    }
    assert found == {"a": ("10.89.0.253",), "b": ("10.89.0.254",)}


def test_gateway_cannot_request_the_address_of_another() -> None:
    older, newer = gateway(HTTP, name="a"), gateway(HTTP, name="b")
    first = give([older, newer], [POOL])
    (address,) = first[key_of(newer)].addresses
    greedy = gateway(HTTP, name="a", addresses=[{"type": "IPAddress", "value": address}])
    newer["status"] = {"addresses": [{"type": "IPAddress", "value": address}]}
    for before in (first, None):
        found = give([greedy, newer], [POOL], before)
        assert found[key_of(newer)].addresses == (address,)
        assert not found[key_of(greedy)].addresses
    assert give([greedy], [POOL], first)[key_of(greedy)].addresses == (address,)


def test_gateway_can_request_an_address() -> None:
    def asking(kind: str, value: str) -> dict[str, tuple[str, str]]:
        return conditions(reported(world(gateway(HTTP, addresses=[{"type": kind, "value": value}])))["gate"])

    assert asking("IPAddress", "10.89.0.200")["Programmed"] == ("True", "Programmed")
    assert asking("IPAddress", "192.0.2.1")["Programmed"] == ("False", "AddressNotUsable")
    assert asking("Hostname", "a.test")["Accepted"] == ("False", "UnsupportedAddress")


def test_a_gateway_has_an_address_in_each_family_of_the_cluster() -> None:
    pools = [POOL, Pool(IPv6Network("fd00:89::/64"))]
    only = [{"type": "IPAddress", "value": "fd00:89::ffff:ffff:ffff:fff0"}]
    strange = [{"type": "IPAddress", "value": "fd00::1"}]
    wanted = [
        gateway(HTTP, name="a"),
        gateway(HTTP, name="b", addresses=only),
        gateway(HTTP, name="c", addresses=strange),
    ]
    found = {key.name: given for key, given in give(wanted, pools).items()}
    assert found["a"].addresses == ("10.89.0.254", "fd00:89::ffff:ffff:ffff:fffe")
    assert found["b"].addresses == ("fd00:89::ffff:ffff:ffff:fff0",)
    assert found["c"].why is not None
    (rejected,) = give(wanted[2:], pools[:1]).values()
    assert rejected.why is not None
    (gate,) = wanted[:1]
    (served,) = compile_gateways(world(gate), give([gate], pools)).listeners.values()
    assert [each["address"]["socket_address"]["address"] for each in served["additional_addresses"]] == [
        "fd00:89::ffff:ffff:ffff:fffe"
    ]


def test_invalid_selector_admits_no_routes() -> None:
    wrong = {"from": "Selector", "selector": {"matchExpressions": [{"key": "team", "operator": "Is"}]}}
    bad = gateway(listener("http", "HTTP", 80, allowedRoutes={"namespaces": wrong}))
    good = gateway(HTTP, name="good")
    to_good = route("of-good")
    to_good["spec"]["parentRefs"][0]["name"] = "good"
    found = reported(world(bad, good, http=[route("web"), to_good]))
    assert of_route(found["web"])["Accepted"] == ("False", "NotAllowedByListeners")
    assert of_route(found["of-good"])["Accepted"] == ("True", "Accepted")


def test_a_bad_listener_leaves_the_others_alone() -> None:
    missing = {"tls": {"mode": "Terminate", "certificateRefs": [{"name": "missing"}]}}
    gate = gateway(
        HTTP,
        listener("sctp", "SCTP", 81),
        {**listener("secure", "HTTPS", 443), **missing},
        listener("kinds", "HTTP", 82, allowedRoutes={"kinds": [{"kind": "TCPRoute"}]}),
    )
    status = reported(world(gate))["gate"]
    found = {each["name"]: conditions(each) for each in status["listeners"]}
    assert conditions(status)["Accepted"] == ("True", "ListenersNotValid")
    assert found["http"]["Programmed"] == ("True", "Programmed")
    assert found["sctp"]["Accepted"] == ("False", "UnsupportedProtocol")
    assert found["secure"]["ResolvedRefs"] == ("False", "InvalidCertificateRef")
    assert found["kinds"]["ResolvedRefs"] == ("False", "InvalidRouteKinds")


def test_a_gateway_without_its_certificate_is_accepted_but_not_served() -> None:
    reference = {"tls": {"mode": "Terminate", "certificateRefs": [{"name": "missing"}]}}
    found = conditions(reported(world(gateway({**listener("https", "HTTPS", 443), **reference})))["gate"])
    assert found == {"Accepted": ("True", "ListenersNotValid"), "Programmed": ("False", "ListenersNotValid")}


def test_protocols_of_one_port_exclude_each_other() -> None:
    status = reported(world(gateway(HTTP, listener("tcp", "TCP", 80), listener("udp", "UDP", 80))))["gate"]
    found = {each["name"]: conditions(each)["Accepted"] for each in status["listeners"]}
    conflict = ("False", "ProtocolConflict")
    assert found == {"http": conflict, "tcp": conflict, "udp": ("True", "Accepted")}


def test_a_listener_set_adds_listeners_where_it_may() -> None:
    meta = {"name": "set", "namespace": "shop", "generation": 1}
    spec = {"parentRef": {"name": "gate"}, "listeners": [listener("more", "HTTP", 81), listener("http", "HTTP", 80)]}
    document = {"metadata": meta, "spec": spec}
    closed = reported(world(gateway(HTTP)), listener_sets=[document])
    assert conditions(closed["set"])["Accepted"] == ("False", "NotAllowed")
    allowing = gateway(HTTP, allowedListeners={"namespaces": {"from": "Same"}})
    opened = reported(world(allowing), listener_sets=[document])
    more, http = (conditions(each)["Accepted"] for each in opened["set"]["listeners"])
    assert (more, http) == (("True", "Accepted"), ("False", "HostnameConflict"))
    assert opened["gate"]["attachedListenerSets"] == 1


def test_client_certificate_validation_without_a_ca_rejects_everyone() -> None:
    def asking(**config_map: Any) -> tuple[Object, list[Object]]:
        reference = {"group": "", "kind": "ConfigMap", "name": "authority"}
        tls = {"frontend": {"default": {"validation": {"caCertificateRefs": [reference]}}}}
        meta = {"name": "authority", "namespace": "shop"}
        seen = world(gateway(listener("https", "HTTPS", 443), tls=tls), others=[{"metadata": meta, **config_map}])
        return reported(seen)["gate"]["listeners"][0], list(compiled(seen).listeners.values())

    status, opened = asking(data={})
    assert conditions(status)["Accepted"] == ("False", "NoValidCACertificate")
    assert opened == []
    chain, _ = key_pair(ec.generate_private_key(ec.SECP256R1()), "authority")
    status, (opened_now,) = asking(data={"ca.crt": chain.decode()})
    assert conditions(status)["Programmed"] == ("True", "Programmed")
    context = opened_now["default_filter_chain"]["transport_socket"]["typed_config"]
    assert context["require_client_certificate"]
