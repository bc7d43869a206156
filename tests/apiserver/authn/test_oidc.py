"""ID tokens of an issuer in memory."""

import asyncio
from pathlib import Path
from typing import Any

import jwt
import orjson
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn.chain import Anonymous
from kajitori.apiserver.authn.keyring import FETCH_INTERVAL_S, VerifyingKey
from kajitori.apiserver.authn.oidc.keys import issuer_keys
from kajitori.apiserver.authn.oidc.tokens import IdTokens
from kajitori.apiserver.authn.settings import OidcFlags, issuer_of_flags, read_authentication
from kajitori.apiserver.external.expressions import compiled
from kajitori.apiserver.requests.interfaces import User
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock

URL = "https://issuer.example.org/realm"
RSA_KEY = rsa.generate_private_key(public_exponent=65537, key_size=2048)
EC_KEY = ec.generate_private_key(ec.SECP256R1())
P384_KEY = ec.generate_private_key(ec.SECP384R1())
FLAGS = OidcFlags(issuer_url=URL, client_id="kubernetes", groups_claim="groups")


class IssuerServer:
    """Serves discovery and keys through `fetch`; counts how often it is asked."""

    def __init__(self, *keys: Any) -> None:
        self.keys = list(keys)
        self.asked: list[str] = []
        self.works = True
        self.issuer = URL

    async def fetch(self, url: str) -> bytes:
        self.asked.append(url)
        if not self.works:
            raise OSError("down")
        if url.endswith("/.well-known/openid-configuration"):
            return orjson.dumps({"issuer": self.issuer, "jwks_uri": "https://issuer.example.org/keys"})
        listed = [VerifyingKey(key.public_key()).jwk() for key in self.keys]
        return orjson.dumps({"keys": [{"kty": "oct", "k": "c2VjcmV0"}, *listed]})


class OidcAuthentication:
    def __init__(self, issuer: Any = None, server: IssuerServer | None = None) -> None:
        self.clock = VirtualClock()
        self.pause_s = 0.0
        """The time before each request. After a bad token, the next one waits for a fetch."""
        self.server = server or IssuerServer(RSA_KEY, EC_KEY)
        chosen = issuer or issuer_of_flags(FLAGS)
        keys = issuer_keys(URL, "", self.server.fetch, self.clock)
        self.tokens = IdTokens(chosen, keys, ["this-server"], self.clock)

    def token(self, key: Any = RSA_KEY, algorithm: str = "RS256", **claims: Any) -> str:
        now = int(self.clock.now())
        usual = {"iss": URL, "aud": "kubernetes", "sub": "jane", "exp": now + 600, "iat": now}
        payload = {name: value for name, value in {**usual, **claims}.items() if value is not None}
        return jwt.encode(payload, jwt.Key.load(key, algorithm), headers={"kid": VerifyingKey(key.public_key()).id})

    def ask(self, token: str, audiences: tuple[str, ...] = ()) -> User | None:
        self.clock.jump_to(self.clock.monotonic() + self.pause_s)
        found = asyncio.run(self.tokens.authenticate(token, audiences))
        return found[0] if found else None

    def rejected(self, token: str) -> bool:
        try:
            return self.ask(token) is None
        except Unauthorized:
            return True


def test_a_token_makes_a_user_with_prefix_and_groups() -> None:
    authn = OidcAuthentication()
    user = authn.ask(authn.token(groups=["dev", "ops"], jti="7"))
    assert user == User(f"{URL}#jane", ("dev", "ops"), "", {"authentication.kubernetes.io/credential-id": ("JTI=7",)})
    assert authn.ask(authn.token(groups="one")).groups == ("one",)  # type: ignore[union-attr]
    assert authn.ask(authn.token(aud=["x", "kubernetes"])) is not None


def test_token_of_another_issuer_is_left_to_other_authenticators() -> None:
    authn = OidcAuthentication()
    assert authn.ask("opaque") is None
    assert authn.ask("a.b.c") is None
    assert authn.ask(authn.token(iss="https://other.example.org")) is None
    assert authn.server.asked == []


@pytest.mark.parametrize(
    "claims",
    [
        {"exp": 1},
        {"exp": None},
        {"exp": "never"},
        {"nbf": 2_000_000_000},
        {"aud": "other"},
        {"aud": None},
        {"aud": {"kubernetes": 1}},
        {"sub": None},
        {"sub": ""},
        {"sub": 7},
        {"groups": [1]},
        {"groups": {"a": "b"}},
    ],
)
def test_invalid_claims_are_rejected(claims: dict[str, Any]) -> None:
    authn = OidcAuthentication()
    assert authn.rejected(authn.token(**claims))


def test_an_issuers_clock_may_run_ahead_five_minutes() -> None:
    authn = OidcAuthentication()
    assert authn.ask(authn.token(nbf=authn.clock.now() + 299)) is not None
    assert authn.rejected(authn.token(nbf=authn.clock.now() + 301))


def test_a_signature_must_be_of_a_listed_key_and_an_accepted_algorithm(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "kajitori.apiserver.authn.oidc")
    authn = OidcAuthentication()
    authn.pause_s = FETCH_INTERVAL_S
    assert authn.rejected(authn.token(EC_KEY, "ES256"))  # the flags accept only RS256
    assert caplog.messages[-1] == f"rejected a token from {URL}: signed with ES256"
    stranger = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    assert authn.rejected(authn.token(stranger))
    head, payload, signature = authn.token().split(".")
    assert authn.rejected(f"{head}.{payload}.{signature[:-8]}AAAAAAAA")
    assert authn.rejected(f"{head}.{payload}.")
    now = int(authn.clock.now())
    claims = {"iss": URL, "aud": "kubernetes", "sub": "root", "exp": now + 600}
    assert authn.rejected(jwt.encode(claims, None, "none"))  # type: ignore[arg-type]
    assert authn.rejected(jwt.encode(claims, jwt.Key.load("public key as a password, long enough", "HS256")))


@pytest.mark.parametrize(
    ("key", "algorithm"), [(RSA_KEY, "RS512"), (RSA_KEY, "PS256"), (EC_KEY, "ES256"), (P384_KEY, "ES384")]
)
def test_algorithms(key: Any, algorithm: str) -> None:
    flags = OidcFlags(issuer_url=URL, client_id="kubernetes", algorithms=(algorithm,))
    # The key is listed for RS256 even if PS256 is tested: an RSA key can sign with both.
    authn = OidcAuthentication(issuer_of_flags(flags), IssuerServer(key))
    assert authn.ask(authn.token(key, algorithm)) is not None


def test_keys_are_cached_and_refetched_for_a_new_key_id() -> None:
    authn = OidcAuthentication(server=IssuerServer(RSA_KEY))
    authn.pause_s = FETCH_INTERVAL_S
    for _ in range(3):
        assert authn.ask(authn.token()) is not None
    assert len(authn.server.asked) == 2
    new = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    authn.server.keys = [new]
    assert authn.ask(authn.token(new)) is not None
    assert len(authn.server.asked) == 3
    assert authn.rejected(authn.token(RSA_KEY))  # this key was retired


def test_unreachable_or_mismatched_issuer_rejects_unknown_tokens() -> None:
    authn = OidcAuthentication()
    authn.server.works = False
    assert authn.rejected(authn.token())
    authn = OidcAuthentication()
    authn.server.issuer = "https://evil.example.org"
    assert authn.rejected(authn.token())


def test_required_claims_and_verified_email() -> None:
    flags = OidcFlags(issuer_url=URL, client_id="kubernetes", username_claim="email", required={"hd": "example.org"})
    authn = OidcAuthentication(issuer_of_flags(flags))
    good = {"email": "jane@example.org", "hd": "example.org"}
    user = authn.ask(authn.token(**good))
    assert user is not None
    assert user.name == "jane@example.org"
    assert authn.rejected(authn.token(**{**good, "hd": "evil.org"}))
    assert authn.rejected(authn.token(email="jane@example.org"))
    assert authn.rejected(authn.token(**good, email_verified=False))


STRUCTURED = f"""
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer:
    url: {URL}
    audiences: [kubernetes, other]
    audienceMatchPolicy: MatchAny
  claimValidationRules:
  - claim: hd
    requiredValue: example.org
  - expression: 'claims.exp - claims.iat <= 86400'
    message: tokens live a day at most
  claimMappings:
    username:
      expression: '"x:" + claims.sub'
    groups:
      expression: 'claims.roles.filter(r, r.startsWith("k8s-")).map(r, r.substring(4))'
    uid:
      claim: sub
    extra:
    - key: example.org/tenant
      valueExpression: claims.tenant
  userValidationRules:
  - expression: "!user.username.startsWith('x:system:')"
    message: reserved
anonymous:
  enabled: true
  conditions:
  - path: /livez
  - path: /readyz
"""


def structured(folder: Path, text: str = STRUCTURED) -> tuple[Any, Anonymous]:
    path = folder / "authentication.yaml"
    path.write_text(text)
    return read_authentication(path, compiled, ["https://kubernetes.default.svc"])


def test_mappings_and_rules_of_a_configuration(tmp_path: Path) -> None:
    issuers, anonymous = structured(tmp_path)
    assert anonymous == Anonymous(True, frozenset({"/livez", "/readyz"}))
    authn = OidcAuthentication(issuers[0])
    claims = {"hd": "example.org", "roles": ["k8s-dev", "hr"], "tenant": "blue"}
    assert authn.ask(authn.token(EC_KEY, "ES256", **claims)) == User(
        "x:jane", ("dev",), "jane", {"example.org/tenant": ("blue",)}
    )
    assert authn.rejected(authn.token(**{**claims, "hd": "evil.org"}))
    assert authn.rejected(authn.token(**claims, exp=int(authn.clock.now()) + 90_000))
    assert authn.rejected(authn.token(**claims, sub="system:admin"))
    assert authn.rejected(authn.token(**{**claims, "roles": None}))  # an expression fails on a missing key


@pytest.mark.parametrize(
    ("before", "after", "place"),
    [
        (URL, "http://plain", "jwt[0].issuer.url: 'http://plain': must begin with https://"),
        (URL, "https://kubernetes.default.svc", "jwt[0].issuer.url: 'https://kubernetes.default.svc': is this"),
        ("audiences: [kubernetes, other]", "audiences: []", "jwt[0].issuer.audiences: required"),
        ("    audienceMatchPolicy: MatchAny\n", "", "jwt[0].issuer.audienceMatchPolicy: must be MatchAny"),
        (
            "claims.exp - claims.iat",
            "claims.exp -",
            "jwt[0].claimValidationRules[1].expression: invalid expression: 1:",
        ),
        ("      claim: sub\n", "      claims: sub\n", "jwt[0].claimMappings.uid.claims: unknown field"),
        (
            "      expression: '\"x:\" + claims.sub'",
            "      claim: sub",
            "jwt[0].claimMappings.username.prefix: required",
        ),
        (
            "example.org/tenant",
            "kubernetes.io/tenant",
            "jwt[0].claimMappings.extra[0].key: 'kubernetes.io/tenant': that",
        ),
        ("  enabled: true", "  enabled: false", "anonymous.conditions: must be omitted"),
    ],
)
def test_configuration_error_has_its_position(tmp_path: Path, before: str, after: str, place: str) -> None:
    assert before in STRUCTURED
    with pytest.raises(BadConfiguration) as caught:
        structured(tmp_path, STRUCTURED.replace(before, after, 1))
    assert str(caught.value).startswith(f"{tmp_path}/authentication.yaml: {place}")
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"issuer_url": "http://a.test"}, "must begin with https://"),
        ({"client_id": ""}, "requires --oidc-client-id"),
        ({"algorithms": ("HS256",)}, "RS256, RS384"),
    ],
)
def test_unsafe_flags_are_rejected(wrong: dict[str, Any], message: str) -> None:
    with pytest.raises(BadConfiguration, match=message):
        issuer_of_flags(OidcFlags(**{"issuer_url": "https://a.test", "client_id": "c"} | wrong))


def test_a_token_id_that_is_no_string_is_ignored() -> None:
    authn = OidcAuthentication()
    assert authn.ask(authn.token(jti=7)) == User(f"{URL}#jane")
