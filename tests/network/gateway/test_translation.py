"""Single rules of the Gateway API's reference."""

from ipaddress import ip_network
from unittest.mock import ANY

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.gateway.actions import Place, action_of
from kajitori.network.gateway.addresses import Allocation, Pool, give
from kajitori.network.gateway.client_certificates import read_own
from kajitori.network.gateway.grants import Grants
from tests.support.network.gateways import (
    TO_WEB,
    compiled,
    conditions,
    gateway,
    listener,
    match,
    of_route,
    reported,
    route,
    world,
)

MISSING = "False", "BackendNotFound", "absent"


def act(**rule):
    def find(reference):
        return MISSING if reference["name"] != "web" else Upstream("web", "", 80, "", "", ObjectKey("shop", "web"))

    return action_of({"backendRefs": TO_WEB, **rule}, find, Place("http", 80), "/")


@pytest.mark.parametrize(
    ("backend", "problem", "unsupported"),
    [
        ({"name": "b"}, MISSING, []),
        (
            {"name": "web", "filters": [{"type": "ExternalAuth"}]},
            ("False", "InvalidKind", "unsupported filter of kind ExternalAuth"),
            ["ExternalAuth for one backend"],
        ),
    ],
)
def test_the_share_of_an_unusable_backend_gets_500(backend, problem, unsupported):
    found = act(backendRefs=[backend, *TO_WEB])
    assert (found.problem, found.unsupported) == (problem, unsupported)
    assert found.resource["route"]["weighted_clusters"]["clusters"] == [
        {"name": name, "weight": 1} for name in ("nowhere", "web")
    ]
    assert found.resource["route"]["cluster_not_found_response_code"] == "INTERNAL_SERVER_ERROR"
    assert act(backendRefs=[backend]).resource == {
        "direct_response": {"status": 500, "body": {"inline_string": f"500: {problem[2]}\n"}}
    }


def test_a_missing_mirror_is_reported_and_the_request_is_served():
    found = act(filters=[{"type": "RequestMirror", "requestMirror": {"backendRef": {"name": "b"}}}])
    assert (found.resource, found.problem, found.unsupported) == (act().resource, MISSING, [])


@pytest.mark.parametrize(
    ("reference", "reason"),
    [
        ({"name": "t"}, "ResolvedRefs"),
        ({"name": "b"}, "InvalidClientCertificateRef"),
        ({"name": "t", "kind": "A"}, "InvalidClientCertificateRef"),
        ({"name": "t", "kind": "Secret", "group": "a"}, "InvalidClientCertificateRef"),
        ({"name": "t", "namespace": "b"}, "RefNotPermitted"),
    ],
)
def test_a_gateway_presents_only_a_permitted_secret(reference, reason):
    found, condition = read_own(gateway(tls={"backend": {"clientCertificateRef": reference}}), world(), Grants([]))
    assert condition[:2] == (str(bool(found)), reason) and condition[2] and bool(found) == (reason == "ResolvedRefs")


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({}, "InvalidCACertificateRef"),
        ({"kind": "Secret"}, "InvalidCACertificateKind"),
        ({"group": "a"}, "InvalidCACertificateKind"),
        ({"namespace": "b"}, "RefNotPermitted"),
    ],
)
def test_a_port_without_a_usable_ca_admits_nobody(change, reason):
    validation = {"caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "ca", **change}]}
    tls = {"frontend": {"default": {"validation": validation}, "perPort": [{"port": 444, "tls": {}}]}}
    seen = world(gateway(listener("a", "HTTPS", 443), listener("b", "HTTPS", 444), tls=tls))
    closed = reported(seen)["gate"]["listeners"][0]
    assert conditions(closed) == {
        "ResolvedRefs": ("False", reason),
        "Accepted": ("False", "NoValidCACertificate"),
        "Programmed": ("False", "Invalid"),
        "Conflicted": ("False", "NoConflicts"),
    }
    assert all(each["message"] for each in closed["conditions"])
    assert [each["address"]["socket_address"]["port_value"] for each in compiled(seen).listeners.values()] == [444]


@pytest.mark.parametrize(
    ("parent", "spec", "reason", "named"),
    [
        ({"port": 81}, {}, "NoMatchingParent", "with port 81"),
        ({"sectionName": "b"}, {}, "NoMatchingParent", "with name b"),
        ({"sectionName": "a", "port": 81}, {}, "NoMatchingParent", "name a and port 81"),
        ({}, {"hostnames": ["test", "b"]}, "NoMatchingListenerHostname", "test, b"),
        ({}, {"namespace": "b"}, "NotAllowedByListeners", "namespace b"),
        ({"sectionName": "", "port": 80}, {"hostnames": ["*.A.TEST"]}, "Accepted", "attached"),
    ],
)
def test_a_route_reports_only_our_parent_and_why_it_is_not_attached(parent, spec, reason, named):
    own = {"name": "gate", "namespace": "shop"}
    web = route("web", parentRefs=[own | {"group": ""}, own | {"kind": "A"}, own | parent], **spec)
    status = reported(world(gateway(listener("a", "HTTP", 80, "*.test")), http=[web]))["web"]
    assert of_route(status)["Accepted"] == (str(reason == "Accepted"), reason) and named in str(status)


def test_an_invalid_match_leaves_the_others_of_its_rule():
    web = route("web", {"matches": [match("(", "RegularExpression"), match("/kept")], "backendRefs": TO_WEB})
    seen = world(gateway(listener("a", "HTTP", 80)), http=[web])
    assert of_route(status := reported(seen)["web"])["PartiallyInvalid"] == ("True", "UnsupportedValue")
    assert "RE2" in str(status) and "/kept" in str(compiled(seen).route_configurations)


@pytest.mark.parametrize(
    ("protocol", "reason"), [("TCP", "ProtocolConflict"), ("HTTP", "HostnameConflict"), ("UDP", "NoConflicts")]
)
def test_a_listener_set_gives_way_to_its_gateway(protocol, reason):
    own = listener("x", "a/b", 1), listener("a", "HTTP", 80)
    seen = world(gateway(*own, allowedListeners={"namespaces": {"from": "All"}}))
    found = reported(seen, listener_sets=[gateway(listener("b", protocol, 80), name="set", parentRef={"name": "gate"})])
    assert conditions(found["set"]["listeners"][0])["Conflicted"] == (str(protocol != "UDP"), reason)
    assert found["gate"]["attachedListenerSets"] == (protocol == "UDP")
    assert conditions(found["gate"]["listeners"][1])["Programmed"] == ("True", "Programmed")


def test_a_listener_set_needs_the_gateways_permission():
    sets = [gateway(listener("b", "TCP", 1), name=f"of-{name}", parentRef={"name": name}) for name in ("other", "gate")]
    found = reported(world(gateway(listener("a", "HTTP", 80))), listener_sets=sets)
    assert conditions(found["of-gate"]) == dict.fromkeys(("Accepted", "Programmed"), ("False", "NotAllowed"))
    assert (
        found["of-gate"]["listeners"] == [] and "of-other" not in found and "allowedListeners" in str(found["of-gate"])
    )


@pytest.mark.parametrize(
    ("spec", "reason", "hint"),
    [
        ({}, "AddressNotAssigned", "all 1 "),
        ({"addresses": [{"value": "10.0.0.2"}]}, "AddressNotUsable", "from 10.0.0.2 to 10.0.0.2"),
        ({"addresses": [{"value": "fd00::1"}]}, "AddressNotUsable", "family"),
    ],
)
def test_no_gateway_takes_the_address_of_another(spec, reason, hint):
    holder = gateway(name="b") | {"status": {"addresses": [{"value": "10.0.0.2"}]}}
    new, old = give([gateway(name="a", **spec), holder], [Pool(ip_network("10.0.0.0/30"))]).values()
    assert (new, old) == (
        Allocation(why=("Programmed", ("False", reason, ANY))),
        Allocation(("10.0.0.2",)),
    ) and hint in new.why[1][2]


def test_a_request_for_another_https_listeners_host_is_misdirected():
    found = compiled(world(gateway(listener("a", "HTTPS", 443, "*.test"), listener("b", "HTTPS", 443, "b.test"))))
    codes = [
        {host["name"]: host["routes"][0]["direct_response"]["status"] for host in each["virtual_hosts"]}
        for each in found.route_configurations.values()
    ]
    assert codes == [{"*.test": 404, "b.test": 421}, {"*.test": 421, "b.test": 404}]
