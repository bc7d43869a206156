"""Certificates, backends and routes at their limits, with the semantics of ingress-nginx."""

import re
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.certificates import (
    ca_subjects,
    read_ca_bundle,
    read_certificate,
    read_crl,
    self_signed,
)
from kajitori.network.envoy.resources.clusters import Backend, find_upstream
from kajitori.network.envoy.resources.location import Location
from kajitori.network.envoy.resources.patterns import literal_start, path_pattern
from kajitori.network.envoy.resources.rate_limits import Buckets
from kajitori.network.envoy.resources.routes import Routes
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.envoy.resources.scripts import LOCATION
from kajitori.network.envoy.resources.settings import ClientAuth, ExternalAuth, RateLimit, Settings
from kajitori.network.envoy.resources.table import Table
from tests.support.network.ingresses import key_pair, tls_secret

KEY, OWNER = ec.generate_private_key(ec.SECP256R1()), ObjectKey("shop", "web")
CHAIN, PEM = key_pair(KEY)


def test_the_fallback_certificate_names_no_real_host_and_tolerates_a_slow_clock():
    chain, key = self_signed(1e9)
    found = x509.load_pem_x509_certificate(chain)
    assert found.not_valid_before_utc.timestamp() == 1e9 - 3600 and not found.extensions[0].critical
    assert (found.not_valid_after_utc - found.not_valid_before_utc).days == 3650
    assert read_certificate(tls_secret("t", chain, key)).names == {"kajitori.invalid"}


@pytest.mark.parametrize(
    ("names", "expected"), [([], {"somebody"}), (["A" * 253, "b" * 254, "_", "*.c"], {"a" * 253, "*.c"})]
)
def test_the_common_name_counts_only_without_alternative_names(names, expected):
    assert read_certificate(tls_secret("t", *key_pair(KEY, *names))).names == expected


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"tls.crt": "!"}, "base64"),
        ({"tls.crt": 1}, "not text"),
        ({"tls.crt": ""}, "tls.crt cannot"),
        ({"tls.key": ""}, "tls.key cannot"),
    ],
)
def test_an_unreadable_secret_says_which_part_is_wrong(change, reason):
    (secret := tls_secret("t", CHAIN, PEM))["data"] |= change
    assert reason in read_certificate(secret)


@pytest.mark.parametrize(
    ("read", "text", "reason"),
    [(read_ca_bundle, b"", "no ca.crt"), (read_ca_bundle, b"a", "ca.crt cannot"), (read_crl, b"a", "ca.crl cannot")],
)
def test_unreadable_trust_is_never_taken_for_none(read, text, reason):
    with pytest.raises(ValueError, match=reason):
        read(text)


def test_a_bundle_keeps_every_certificate_and_no_key():
    assert read_ca_bundle(CHAIN + PEM + CHAIN) == CHAIN.decode() * 2
    assert ca_subjects(CHAIN.decode()) == ("cn=somebody",)


def alias(name, **more):
    return {"type": "ExternalName", "externalName": name, **more}


def behind(**specs):
    services = {ObjectKey("shop", name): {"spec": spec} for name, spec in specs.items()}
    return find_upstream(Backend(*OWNER, "80"), services.get)


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        (alias("A.test."), ("a.test", ("", "a.test"), 81, "")),
        ({"clusterIP": "None"}, ("", ("shop", "b"), 81, "")),
        ({"ports": [{"port": 81, "name": "n"}]}, ("", ("shop", "b"), 0, "n")),
    ],
)
def test_an_external_name_is_followed_at_its_target_port(spec, expected):
    found = behind(web=alias("b.shop.svc", ports=[{"port": 80, "targetPort": 81, "appProtocol": "HTTPS"}]), b=spec)
    assert (found.external, found.key, found.fixed_port, found.port_name) == expected
    assert (found.name, found.number, found.protocol) == ("shop/web/80", 81, "HTTPS")


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        (alias("web.shop.svc"), "cycle"),
        (alias("c.shop.svc.cluster.local"), "shop/c, which does not"),
        ({}, "no TCP port 80"),
        *((alias(name), "node itself") for name in ("LOCALHOST.", "a.localhost", "::", "::ffff:127.0.0.1", "fe80::1")),
    ],
)
def test_an_external_name_without_a_permitted_target_has_no_upstream(spec, reason):
    found = behind(web=alias("b.shop.svc"), b=spec)
    assert reason in found and "shop/web" in found


@pytest.mark.parametrize(
    ("path", "start"),
    [("/a/b(c|d)", "/a/b"), ("/a((b)|c)", "/a"), ("/a|/b", "/"), (r"/a\|b", "/a"), ("/ab?", "/a"), ("(/a)", "/")],
)
def test_a_closed_prefix_covers_all_that_its_pattern_could_match(path, start):
    assert literal_start(path) == start


@pytest.mark.parametrize(
    ("path", "asked", "matches"),
    [
        ("/a b", "/A%20B", True),
        (r"/\?", "/%3F", True),
        ("/.b", "/%20b", True),
        ("/[^a]{2}b", "/%C3%A9b", True),
        ("/[é]+$", "/%C3%A9", True),
        ("/[a-z]", "/%20", False),
        ("/[a-z]", "/%C3", False),
        (r"/\s", "/%22", False),
    ],
)
def test_a_pattern_matches_the_decoded_path(path, asked, matches):
    assert bool(re.fullmatch(path_pattern(path), asked)) == matches


def rule(**settings):
    target = behind(web={"ports": [{"port": 80}]})
    return Rule(
        "a.test", "/a", False, Backend("shop", "api", "80"), OWNER, Settings(**settings), written="/a/", target=target
    )


def instructions(route):
    return route["metadata"]["filter_metadata"][LOCATION]["request"]


@pytest.mark.parametrize(
    ("changes", "expected"),
    [({}, "shop,web,api,80,/a/,a.test"), ({"backend": None, "written": "/é", "host": ""}, "shop,web,,,,_")],
)
def test_the_variables_of_a_rule(changes, expected):
    text = "${namespace},${ingress_name},${service_name},${service_port},${location_path},${server_name}"
    assert Location(replace(rule(), **changes)).text(text) == expected


@pytest.mark.parametrize(("silence_s", "timeout_ms"), [(0, "60000"), (7, "7000"), (9999, "3600000")])
@pytest.mark.parametrize(
    ("changes", "headers"),
    [
        ({}, {":method": "GET", ":authority": "auth", ":path": "/check"}),
        ({"host": "fd00::1"}, {":authority": "[fd00::1]"}),
        ({"host": ""}, {":authority": "${host}"}),
        ({"headers": (("host", "b"),)}, {":authority": "b"}),
        ({"request_redirect": "/b"}, {"x-auth-request-redirect": "/b"}),
        ({"method": "PUT"}, {":method": "PUT", "x-original-uri": "${request_uri}", "x-scheme": "${scheme}"}),
    ],
)
def test_the_request_to_an_authentication_service(silence_s, timeout_ms, changes, headers):
    auth = replace(ExternalAuth("http", "auth", 80, "/check"), **changes)
    found = instructions(Location(rule(external_auth=auth, silence_s=silence_s)).forward())["auth"]["service"]
    assert (
        found["timeout_ms"] == timeout_ms
        and dict(found["headers"]).items() >= (headers | {"x-real-ip": "${remote_addr}"}).items()
    )


@pytest.mark.parametrize(
    ("mode", "crl", "issuers", "expected"),
    [
        ("on", "", (), None),
        ("optional_no_ca", "list", None, None),
        ("optional_no_ca", "", None, {"known": {}, "crl": False}),
        ("optional_no_ca", "list", ("a",), {"known": {"a": True}, "crl": True}),
    ],
)
def test_an_unknown_ca_is_admitted_only_if_it_cannot_hide_a_revocation(mode, crl, issuers, expected):
    found = Location(rule(client_auth=ClientAuth("s", mode, crl=crl, issuers=issuers))).forward()
    assert instructions(found)["certificate"].get("unknown_ca") == expected


def routes_of(one, port=443):
    (found := Routes(port)).put("a.test", [one], has_certificate=False)
    return [
        each for each in found.configuration(Table())["virtual_hosts"][0]["routes"] if "prefix" not in each["match"]
    ]


@pytest.mark.parametrize(("port", "suffix"), [(443, ""), (8443, ":8443")])
def test_a_required_client_certificate_redirects_to_the_https_port(port, suffix):
    first = routes_of(rule(client_auth=ClientAuth("s"), strips_trailing_slash=True), port)[0]
    assert instructions(first)["redirect"] == {
        "code": "308",
        "https_port": suffix,
        "strips_slash": True,
    }


def test_a_body_one_byte_over_the_limit_gets_413():
    first, *_, last = routes_of(rule(body_bytes_max=10, silence_s=7))
    assert first["match"]["headers"] == [{"name": "content-length", "range_match": {"start": 11, "end": 2**63 - 1}}]
    assert first["direct_response"]["status"] == 413
    assert last["route"] == {"cluster": "shop/web/80", "timeout": "0s", "idle_timeout": "7s"}


def test_a_bucket_holds_nginxs_burst_and_one_request():
    (limits := Table())[OWNER] = RateLimit(2, 30, 3)
    found = [tuple(each["token_bucket"].values()) for each in Buckets().of(limits)["descriptors"]]
    assert found == [(91, 30, "60s"), (7, 2, "1s")]
