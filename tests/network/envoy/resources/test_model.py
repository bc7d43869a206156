import base64
import datetime
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, rsa
from cryptography.x509.oid import NameOID

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.certificates import certificate_name, read_pair, self_signed
from kajitori.network.envoy.resources.listeners import FALLBACK_CERTIFICATE, ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.ingresses import of_rules

CHAIN, KEY = self_signed(1_800_000_000.0)


def tls_secret(chain: bytes = CHAIN, key: bytes = KEY) -> Object:
    data = {"tls.crt": base64.b64encode(chain).decode(), "tls.key": base64.b64encode(key).decode()}
    return {"metadata": {"namespace": "shop", "name": "cert"}, "data": data}


def service(**spec: Any) -> Object:
    ports = [{"name": "http", "port": 80, "targetPort": "web"}]
    return {"metadata": {"namespace": "shop", "name": "web"}, "spec": {"ports": ports, **spec}}


SLICE: Object = {
    "addressType": "IPv4",
    "ports": [{"name": "http", "port": 8080}, {"name": "other", "port": 9}],
    "endpoints": [
        {"addresses": ["10.244.0.3"], "conditions": {"ready": True}},
        {"addresses": ["10.244.0.2"], "conditions": {}},
        {"addresses": ["10.244.0.4"], "conditions": {"ready": False, "serving": True}},
    ],
}


def compiled(
    *, host: str = "shop.test", port: dict[str, Any] | None = None, found: Object | None = None, **more: Any
) -> EnvoyResources:
    backend = {"service": {"name": "web", "port": port or {"number": 80}}}
    rule = {"host": host, "http": {"paths": [{"path": "/api", "pathType": "Prefix", "backend": backend}]}}
    ingress = {"metadata": {"namespace": "shop", "name": "i"}, "spec": {"rules": [rule], "tls": more.get("tls", [])}}
    services = {ObjectKey("shop", "web"): found or service()}
    secrets = {ObjectKey("shop", "cert"): more.get("secret") or tls_secret()}
    return compile_ingress([ingress], Lookup(services.get, lambda _: [SLICE], secrets.get), ListenConfig())


def virtual_host(resources: EnvoyResources, name: str) -> dict[str, Any]:
    found = next(host for host in resources.routes["virtual_hosts"] if host["name"] == name)
    return {**found, "routes": of_rules(found["routes"])}


def messages(resources: EnvoyResources) -> list[str]:
    assert {notice.owner for notice in resources.notices} <= {ObjectKey("shop", "i")}
    return [notice.message for notice in resources.notices]


@pytest.mark.parametrize("port", [{"number": 80}, {"name": "http"}])
def test_a_service_port_becomes_a_cluster_with_its_ready_endpoints(port: dict[str, Any]) -> None:
    resources = compiled(port=port)
    assert list(resources.clusters) == ["shop/web/80"]
    (locality,) = resources.endpoints["shop/web/80"]["endpoints"]
    addresses = [e["endpoint"]["address"]["socket_address"] for e in locality["lb_endpoints"]]
    assert addresses == [
        {"address": "10.244.0.2", "port_value": 8080},
        {"address": "10.244.0.3", "port_value": 8080},
    ]


def test_missing_service_or_port_is_named_in_the_response_and_reported() -> None:
    resources = compiled(port={"number": 81})
    route = virtual_host(resources, "shop.test")["routes"][0]
    assert route["direct_response"]["status"] == 503
    assert route["direct_response"]["body"]["inline_string"] == "503: Service shop/web has no TCP port 81\n"
    assert messages(resources) == ["shop.test/api responds with 503: Service shop/web has no TCP port 81"]


def test_a_wildcard_host_covers_one_label() -> None:
    host = virtual_host(compiled(host="*.shop.test"), "*.shop.test")
    assert host["domains"] == ["*.shop.test"]
    pattern = host["routes"][1]["match"]["headers"][0]["string_match"]["safe_regex"]["regex"]
    assert pattern == r"(?i)[^.]+\.shop\.test(:\d*)?"


def test_a_certificate_is_chosen_by_server_name() -> None:
    resources = compiled(tls=[{"hosts": ["shop.test"], "secretName": "cert"}])
    secure = resources.listeners[1]
    name = certificate_name("shop", "cert")
    assert secure["filter_chains"][0]["filter_chain_match"] == {"server_names": ["shop.test"]}
    assert secure["filter_chains"][0]["name"] == name
    assert secure["default_filter_chain"]["name"] == FALLBACK_CERTIFICATE
    pair = resources.certificates[name]["tls_certificate"]
    assert base64.b64decode(pair["private_key"]["inline_bytes"]) == KEY


def test_an_unusable_secret_is_reported_and_the_fallback_serves() -> None:
    other_key = self_signed(1_800_000_000.0)[1]
    resources = compiled(tls=[{"hosts": ["shop.test"], "secretName": "cert"}], secret=tls_secret(key=other_key))
    assert resources.listeners[1]["filter_chains"] == []
    assert messages(resources) == ["Secret shop/cert cannot be served as a certificate: tls.key does not match tls.crt"]
    missing = compiled(tls=[{"hosts": ["shop.test"], "secretName": "gone"}])
    assert "does not exist" in messages(missing)[0]


@pytest.mark.parametrize(
    ("key", "passphrase", "reason"),
    [
        (ec.generate_private_key(ec.SECP256R1()), b"x", "tls.key is encrypted; store it without a passphrase"),
        (ec.generate_private_key(ec.SECP224R1()), None, "the curve secp224r1 is not supported; use P-256"),
        (rsa.generate_private_key(65537, 1024), None, "an RSA key needs at least 2048 bits, but this one has 1024"),
        (ed448.Ed448PrivateKey.generate(), None, "its key type is not supported; use RSA or ECDSA"),
    ],
)
def test_unusable_key_affects_only_its_secret(key: Any, passphrase: bytes | None, reason: str) -> None:
    secret = tls_secret(*pair_of(key, passphrase))
    resources = compiled(tls=[{"hosts": ["shop.test"], "secretName": "cert"}], secret=secret)
    assert resources.certificates == {}
    assert messages(resources) == [f"Secret shop/cert cannot be served as a certificate: {reason}"]


def pair_of(key: Any, passphrase: bytes | None = None) -> tuple[bytes, bytes]:
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "shop.test")])
    start = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
    builder = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
    builder = builder.serial_number(1).not_valid_before(start).not_valid_after(start + datetime.timedelta(days=9))
    signed = builder.sign(key, None if isinstance(key, ed448.Ed448PrivateKey) else hashes.SHA256())
    encryption = serialization.BestAvailableEncryption(passphrase) if passphrase else serialization.NoEncryption()
    pem = serialization.Encoding.PEM
    return signed.public_bytes(pem), key.private_bytes(pem, serialization.PrivateFormat.PKCS8, encryption)


def test_a_host_named_twice_is_served_once() -> None:
    resources = compiled(tls=[{"hosts": ["shop.test", "shop.test"], "secretName": "cert"}])
    (chain,) = resources.listeners[1]["filter_chains"]
    assert chain["filter_chain_match"] == {"server_names": ["shop.test"]}


@pytest.mark.parametrize(
    ("data", "reason"),
    [({}, "it has no tls.crt"), ({"tls.crt": "!", "tls.key": "!"}, "its data is not base64")],
)
def test_secret_errors_are_reported(data: dict[str, str], reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        read_pair({"data": data})


def test_http2_backends_use_http2() -> None:
    ports = [{"name": "http", "port": 80, "appProtocol": "kubernetes.io/h2c"}]
    options = compiled(found=service(ports=ports)).clusters["shop/web/80"]["typed_extension_protocol_options"]
    ((_, protocol),) = options.items()
    assert "http2_protocol_options" in protocol["explicit_http_config"]
