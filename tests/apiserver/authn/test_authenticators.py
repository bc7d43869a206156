import asyncio
import base64

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from kajitori.api.errors import Unauthorized
from kajitori.api.kinds import core
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.chain import Anonymous, AuthenticatorChain, OpaqueTokens
from kajitori.apiserver.authn.keyring import Keyring, SigningKey
from kajitori.apiserver.authn.service_accounts import ServiceAccountAuthenticator, TokenIssuer
from kajitori.apiserver.authn.tokens import BootstrapTokens
from kajitori.apiserver.authn.x509 import CertificateAuthenticator
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Credentials, User
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.tokens import issue_token
from tools.harness.fakes.objects import FakeObjects

ISSUER = "https://kubernetes.default.svc.cluster.local"
AUDIENCES = (ISSUER, "k3s")


class Authentication:
    """An authenticator chain over objects in memory, and one service account `default/app`."""

    def __init__(self, *, anonymous: bool = True) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects(self.clock.now())
        self.ca = pki.create_ca("kubernetes", self.clock.now())
        self.key = SigningKey(pki.create_signing_key())
        self.issuer = TokenIssuer(self.key, ISSUER)
        self.account = self.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
        accounts = ServiceAccountAuthenticator(Keyring([self.key]), [ISSUER], AUDIENCES, self.objects, self.clock)
        self.chain = AuthenticatorChain(
            CertificateAuthenticator(self.clock, Anchors(self.ca.certificate)),
            [accounts, OpaqueTokens(BootstrapTokens(self.objects, self.clock).authenticate, AUDIENCES)],
            Anonymous(anonymous),
            accounts.remembered,
        )

    def token(self, **bound: object) -> str:
        return issue_token(self.issuer, self.account, AUDIENCES[:1], 3600, self.clock.now(), **bound)  # type: ignore[arg-type]

    def ask(self, token: str = "", certificate: bytes | None = None, *, verified: bool = True) -> User:
        chain = (certificate, _der(self.ca.certificate)) if certificate is not None and verified else ()
        credentials = Credentials(certificate, token, chain)
        return self.chain.known(credentials) or asyncio.run(self.chain.authenticate(credentials))

    def rejected(self, token: str) -> bool:
        try:
            self.ask(token)
        except Unauthorized:
            return True
        return False


def test_request_without_credentials_is_anonymous_unless_disabled() -> None:
    assert Authentication().ask() == ANONYMOUS
    with pytest.raises(Unauthorized):
        Authentication(anonymous=False).ask()


def test_certificate_names_user_and_groups_until_it_expires() -> None:
    authn = Authentication()
    der = _der(pki.issue_client(authn.ca, "kubernetes-admin", ("system:masters", "ops"), authn.clock.now()).certificate)
    user = authn.ask(certificate=der)
    assert (user.name, user.groups) == ("kubernetes-admin", ("system:masters", "ops", "system:authenticated"))
    asyncio.run(authn.clock.advance(366 * 86400))
    with pytest.raises(Unauthorized):
        authn.ask(certificate=der)


def test_serving_certificate_does_not_authenticate() -> None:
    authn = Authentication()
    with pytest.raises(Unauthorized):
        authn.ask(certificate=_der(pki.issue_serving(authn.ca, "kube-apiserver", ["a"], authn.clock.now()).certificate))


def test_unverified_certificate_does_not_authenticate() -> None:
    authn = Authentication()
    ours = _der(pki.issue_client(authn.ca, "jane", (), authn.clock.now()).certificate)
    theirs = pki.create_ca("kubernetes", authn.clock.now())
    forged = _der(pki.issue_client(theirs, "kubernetes-admin", ("system:masters",), authn.clock.now()).certificate)
    for certificate, verified in ((ours, False), (forged, False), (forged, True)):
        with pytest.raises(Unauthorized):
            authn.ask(certificate=certificate, verified=verified)
        assert authn.ask(authn.token(), certificate, verified=verified).name == "system:serviceaccount:default:app"


def test_service_account_token() -> None:
    authn = Authentication()
    user = authn.ask(authn.token())
    assert user.name == "system:serviceaccount:default:app"
    assert user.groups == ("system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated")
    assert user.uid == authn.account["metadata"]["uid"]


def test_token_of_another_key_or_audience_is_rejected() -> None:
    authn, other = Authentication(), Authentication()
    assert authn.rejected(
        issue_token(TokenIssuer(other.key, ISSUER), authn.account, AUDIENCES, 3600, authn.clock.now())
    )
    assert authn.rejected(issue_token(authn.issuer, authn.account, ("vault",), 3600, authn.clock.now()))
    user, shared = asyncio.run(
        authn.chain.authenticate_token(
            issue_token(authn.issuer, authn.account, ("vault",), 3600, authn.clock.now()), ("vault", "x")
        )
    )
    assert shared == ("vault",)
    assert user.name == "system:serviceaccount:default:app"


def test_bootstrap_token_until_it_expires() -> None:
    authn = Authentication()
    values = {
        "token-id": "abcdef",
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-authentication": "true",
        "expiration": "2027-01-15T09:00:00Z",
        "auth-extra-groups": "system:bootstrappers:kajitori:join",
    }
    authn.objects.put(
        core.SECRET,
        {
            "metadata": {"name": "bootstrap-token-abcdef", "namespace": "kube-system"},
            "type": "bootstrap.kubernetes.io/token",
            "data": {k: base64.b64encode(v.encode()).decode() for k, v in values.items()},
        },
    )
    user = authn.ask("abcdef.0123456789abcdef")
    assert user.name == "system:bootstrap:abcdef"
    assert "system:bootstrappers:kajitori:join" in user.groups
    assert authn.rejected("abcdef.0123456789abcdee")
    asyncio.run(authn.clock.advance(7200))
    assert authn.rejected("abcdef.0123456789abcdef")


def _der(pem: bytes) -> bytes:
    return x509.load_pem_x509_certificate(pem).public_bytes(serialization.Encoding.DER)
