"""Users named by an authenticating proxy, and clients that only claim to be one."""

import asyncio
from dataclasses import dataclass
from functools import cache

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from hypothesis import given
from hypothesis import strategies as st

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.chain import Anonymous, AuthenticatorChain, OpaqueTokens
from kajitori.apiserver.authn.front_proxy import STANDARD, FrontProxies, HeaderNames
from kajitori.apiserver.authn.trust import Trust, TrustSettings
from kajitori.apiserver.authn.x509 import CertificateAuthenticator
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Credentials, User
from kajitori.apiserver.requests.types import Request
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock

NOW_S = VirtualClock().now()
OURS = pki.create_ca("kubernetes", NOW_S)
PROXIES = pki.create_ca("front-proxy-ca", NOW_S)
NAMES = ("front-proxy-client",)
JANE = {"x-remote-user": "jane", "x-remote-group": "devs\nops, too", "x-remote-uid": "u-1"}


@cache
def client(ca: pki.Pair, name: str, *groups: str) -> bytes:
    pem = pki.issue_client(ca, name, groups, NOW_S).certificate
    return x509.load_pem_x509_certificate(pem).public_bytes(Encoding.DER)


def der_of(pair: pki.Pair) -> bytes:
    return x509.load_pem_x509_certificate(pair.certificate).public_bytes(Encoding.DER)


def chain_of(certificate: bytes | None) -> tuple[bytes, ...]:
    """The certificate chain as TLS verifies it, if both CAs are trusted."""
    if certificate is None:
        return ()
    issuer = x509.load_der_x509_certificate(certificate).issuer
    cas = (der_of(OURS), der_of(PROXIES))
    return certificate, next(der for der in cas if x509.load_der_x509_certificate(der).subject == issuer)


@dataclass
class ProxyAuthentication:
    clock: VirtualClock
    chain: AuthenticatorChain
    certificates: CertificateAuthenticator
    proxies: FrontProxies

    def who(self, certificate: bytes | None, headers: dict[str, str] | None = None, token: str = "") -> User:
        credentials = Credentials(certificate, token, chain_of(certificate), headers or {})
        return self.chain.known(credentials) or asyncio.run(self.chain.authenticate(credentials))


def proxy_authentication(allowed: tuple[str, ...] = NAMES, names: HeaderNames = STANDARD) -> ProxyAuthentication:
    clock = VirtualClock()
    tokens = OpaqueTokens(lambda token: User("token-user", ()) if token == "good" else None, ("api",))
    certificates = CertificateAuthenticator(clock, Anchors(OURS.certificate))
    proxies = FrontProxies(Anchors(PROXIES.certificate), allowed, names, clock)
    chain = AuthenticatorChain(certificates, [tokens], Anonymous(), proxies=proxies)
    return ProxyAuthentication(clock, chain, certificates, proxies)


def test_a_proxy_names_user_groups_uid_and_extra() -> None:
    extra = {"x-remote-extra-scopes%2fx": "one\ntwo", "x-remote-extra-acme.com": "jan\u00c3\u00a9"}
    user = proxy_authentication().who(client(PROXIES, "front-proxy-client"), {**JANE, **extra})
    assert user == User(
        "jane",
        ("devs", "ops, too", "system:authenticated"),
        "u-1",
        {"scopes/x": ("one", "two"), "acme.com": ("jané",)},
    )


def test_proxy_without_a_user_header_authenticates_nobody() -> None:
    with pytest.raises(Unauthorized):
        proxy_authentication().who(
            client(PROXIES, "front-proxy-client"), {"x-remote-group": "system:masters", "x-remote-user": ""}
        )


def test_proxy_name_outside_the_allowed_names_is_rejected() -> None:
    with pytest.raises(Unauthorized):
        proxy_authentication().who(client(PROXIES, "other"), JANE)
    assert proxy_authentication(allowed=()).who(client(PROXIES, "other"), JANE).name == "jane"


def test_client_ca_certificate_is_never_a_proxy() -> None:
    ours = client(OURS, "front-proxy-client", "devs")
    assert proxy_authentication(allowed=()).who(ours, {**JANE, "x-remote-group": "system:masters"}).groups == (
        "devs",
        "system:authenticated",
    )


def test_proxy_certificate_does_not_authenticate_as_a_user() -> None:
    """The CA of proxies may sign certificates only for proxies."""
    with pytest.raises(Unauthorized):
        proxy_authentication().who(client(PROXIES, "kubernetes-admin", "system:masters"))


def test_token_is_used_if_the_certificate_is_not_accepted() -> None:
    known = proxy_authentication()
    assert known.who(client(PROXIES, "other"), JANE, token="good").name == "token-user"
    assert known.who(client(OURS, "joe"), None, token="good").name == "joe"
    with pytest.raises(Unauthorized):
        known.who(client(PROXIES, "other"), JANE, token="bad")


def test_proxy_may_forward_an_unauthenticated_user() -> None:
    headers = {"x-remote-user": ANONYMOUS.name, "x-remote-group": "system:unauthenticated"}
    assert proxy_authentication().who(client(PROXIES, "front-proxy-client"), headers) == ANONYMOUS


def test_an_expired_proxy_is_rejected() -> None:
    known = proxy_authentication()
    proxy = client(PROXIES, "front-proxy-client")
    assert known.who(proxy, JANE).name == "jane"
    asyncio.run(known.clock.advance(366 * 86400))
    with pytest.raises(Unauthorized):
        known.who(proxy, JANE)


def test_changed_cas_apply_from_the_next_request() -> None:
    known = proxy_authentication()
    proxy, joe = client(PROXIES, "front-proxy-client"), client(OURS, "joe")
    assert (known.who(proxy, JANE).name, known.who(joe).name) == ("jane", "joe")
    known.proxies.trust(Anchors(OURS.certificate))
    known.certificates.trust(Anchors(PROXIES.certificate))
    assert known.who(proxy, JANE).name == "front-proxy-client"
    with pytest.raises(Unauthorized):
        known.who(joe, JANE)


def test_only_the_configured_headers_are_read() -> None:
    names = HeaderNames(user=("X-A", "X-B"), uid=(), group=("X-G",), extra_prefixes=("X-E-",))
    known, proxy = proxy_authentication(names=names), client(PROXIES, "front-proxy-client")
    assert known.who(proxy, {"x-b": "jane", "x-g": "devs", "x-e-k": "v", **JANE}) == User(
        "jane", ("devs", "system:authenticated"), "", {"k": ("v",)}
    )
    with pytest.raises(Unauthorized):
        known.who(proxy, JANE)


HEADERS = st.dictionaries(
    st.sampled_from((*STANDARD.all, "x-remote-extra-a", "x-remote-user ", "x-remote-users", "authorization")),
    st.text(max_size=20),
)


@given(HEADERS, st.sampled_from(("front-proxy-client", "jane", "system:admin")), st.booleans())
def test_identity_headers_of_an_ordinary_client_are_ignored(headers: dict[str, str], name: str, named: bool) -> None:
    known = proxy_authentication(NAMES if named else ())
    ours = client(OURS, name)
    assert known.who(ours, headers) == known.who(ours)
    assert known.who(None, headers) == ANONYMOUS
    assert known.who(None, headers, token="good").name == "token-user"


@given(HEADERS)
def test_proxy_acts_only_as_the_user_that_it_names(headers: dict[str, str]) -> None:
    try:
        user = proxy_authentication().who(client(PROXIES, "front-proxy-client"), headers)
    except Unauthorized:
        assert not headers.get("x-remote-user", "").split("\n")[0]
    else:
        assert user.name
        assert "X509SHA256" not in repr(user.extra)


def test_request_header_configuration_is_published(tmp_path) -> None:
    bundle = tmp_path / "clients.pem"
    other = pki.create_ca("other", NOW_S)
    bundle.write_bytes(other.certificate + PROXIES.certificate)
    settings = TrustSettings(client_cas=bundle, proxy_names=("a", "b"), headers=HeaderNames(uid=()))
    own, proxies = tmp_path / "ca.crt", tmp_path / "front-proxy-ca.crt"
    own.write_bytes(OURS.certificate)
    proxies.write_bytes(PROXIES.certificate)
    trust = Trust(settings, own, proxies)
    published = trust.published
    assert published["client-ca-file"].count("BEGIN CERTIFICATE") == 3
    assert published["client-ca-file"].startswith(OURS.certificate.decode().strip())
    assert published["requestheader-client-ca-file"] == PROXIES.certificate.decode()
    assert published["requestheader-allowed-names"] == '["a","b"]'
    assert published["requestheader-username-headers"] == '["X-Remote-User"]'
    assert "requestheader-uid-headers" not in published
    assert PROXIES.certificate in trust.clients.pem
    bundle.write_text("nothing")
    with pytest.raises(BadConfiguration, match="clients\\.pem: contains no PEM certificate"):
        trust.reload()
    assert trust.published == published


async def test_identity_headers_are_removed_after_authentication(plane) -> None:
    request = Request("GET", "/api", headers={**JANE, "x-remote-extra-a": "b", "accept": "application/json"})
    await plane.server._pipeline(request)
    assert dict(request.headers) == {"accept": "application/json"}
