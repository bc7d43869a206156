"""Static tokens, webhook tokens, and service account keys that are added and removed."""

import asyncio
import contextlib
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from kajitori.api.errors import Unauthorized
from kajitori.api.kinds import core
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.chain import AuthenticatorChain, OpaqueTokens, TokenAuthenticator
from kajitori.apiserver.authn.keyring import Keyring, SigningKey, read_verifying_keys
from kajitori.apiserver.authn.service_accounts import ServiceAccountAuthenticator, TokenIssuer
from kajitori.apiserver.authn.static_tokens import StaticTokens
from kajitori.apiserver.authn.webhook import WebhookTokens
from kajitori.apiserver.authn.x509 import CertificateAuthenticator
from kajitori.apiserver.external.remote import RemoteError
from kajitori.apiserver.requests.interfaces import Credentials, User
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.tokens import issue_token
from tools.harness.fakes.objects import FakeObjects

CA = pki.create_ca("kubernetes", VirtualClock().now())


def chain(*tokens: TokenAuthenticator) -> AuthenticatorChain:
    return AuthenticatorChain(CertificateAuthenticator(VirtualClock(), Anchors(CA.certificate)), tokens)


def who(authenticators: AuthenticatorChain, token: str) -> User:
    return asyncio.run(authenticators.authenticate(Credentials(bearer_token=token)))


def static(folder: Path, text: str) -> StaticTokens:
    path = folder / "tokens.csv"
    path.write_text(text)
    return StaticTokens.read(path)


def test_static_tokens_name_user_uid_and_groups(tmp_path: Path) -> None:
    tokens = static(tmp_path, 'good,jane,7,"dev, ops"\n\nplain,jim,8\n')
    found = chain(OpaqueTokens(tokens.find, ["me"]))
    assert who(found, "good") == User("jane", ("dev", "ops", "system:authenticated"), "7")
    assert who(found, "plain").groups == ("system:authenticated",)
    for wrong in ("", "goo", "good ", "GOOD", "jane"):
        with pytest.raises(Unauthorized):
            asyncio.run(found.authenticate_token(wrong))
    with pytest.raises(Unauthorized):
        asyncio.run(found.authenticate_token("good", ["vault"]))
    assert "good" not in repr(vars(tokens))


def test_static_tokens_are_read_as_spreadsheets_save_them(tmp_path: Path) -> None:
    path = tmp_path / "tokens.csv"
    path.write_bytes('good,jane,7,"dev,ops"\r\n,,,\r\nagain,jim,8\r\nagain,joe,9\r\n'.encode("utf-8-sig"))
    tokens = StaticTokens.read(path)
    assert tokens.find("good") == User("jane", ("dev", "ops"), "7")
    assert tokens.find("") is None
    assert tokens.find("again") == User("joe", (), "9")


def test_a_line_break_between_quotes_is_part_of_a_value(tmp_path: Path) -> None:
    assert static(tmp_path, 'good,jane,7,"dev,o\nps"\n').find("good") == User("jane", ("dev", "o\nps"), "7")


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("token,jane\n", "line 1: 2 columns"),
        ("a,jane,1\nb,,2\n", "line 2: the user has no name"),
        ('a,jane,1, "dev,ops"\n', "line 1: unexpected quote after a space"),
        ('a,jane,1,"open\n', "not CSV"),
    ],
)
def test_token_file_error_has_the_line_but_not_the_token(tmp_path: Path, text: str, place: str) -> None:
    with pytest.raises(BadConfiguration) as caught:
        static(tmp_path, text)
    assert str(caught.value).startswith(f"{tmp_path}/tokens.csv: {place}")


class Reviews:
    """A webhook that knows the token `good`."""

    def __init__(self) -> None:
        self.asked: list[dict[str, Any]] = []
        self.response: dict[str, Any] | None = None

    async def post(self, document: dict[str, Any]) -> dict[str, Any]:
        self.asked.append(document)
        await asyncio.sleep(0)
        if self.response is not None:
            return self.response
        if document["spec"]["token"] == "down":
            raise RemoteError("down")
        if document["spec"]["token"] != "good":
            return {"status": {"authenticated": False}}
        user = {"username": "jane", "uid": "7", "groups": ["dev"], "extra": {"a": ["b"]}}
        return {"status": {"authenticated": True, "user": user}}


async def test_webhook_caches_positive_and_negative_results() -> None:
    clock, reviews = VirtualClock(), Reviews()
    tokens = WebhookTokens(reviews, ["me"], clock, cache_s=120)
    found = await asyncio.gather(*(tokens.authenticate("good") for _ in range(20)))
    assert all(each == found[0] for each in found)
    assert found[0] == (User("jane", ("dev",), "7", {"a": ("b",)}), ("me",))
    assert reviews.asked == [
        {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": {"token": "good", "audiences": ["me"]},
        }
    ]
    assert await tokens.authenticate("bad") is None
    assert await tokens.authenticate("bad") is None
    assert len(reviews.asked) == 2
    await clock.advance(121)
    await tokens.authenticate("good")
    assert len(reviews.asked) == 3


async def test_unreachable_webhook_rejects_and_is_retried() -> None:
    reviews = Reviews()
    tokens = WebhookTokens(reviews, ["me"], VirtualClock())
    for _ in range(2):
        with pytest.raises(Unauthorized):
            await tokens.authenticate("down")
    assert len(reviews.asked) == 2
    assert await tokens.authenticate("x" * (17 << 10)) is None
    assert len(reviews.asked) == 2


@pytest.mark.parametrize(
    "status",
    [None, {"authenticated": "true"}, {"authenticated": True}, {"authenticated": True, "user": {"username": ""}}],
)
async def test_incomplete_webhook_response_authenticates_nobody(status: Any) -> None:
    reviews = Reviews()
    reviews.response = {"status": status}
    tokens = WebhookTokens(reviews, ["me"], VirtualClock())
    found = None
    with contextlib.suppress(Unauthorized):
        found = await tokens.authenticate("good")
    assert found is None


async def test_audiences_of_a_webhook_response() -> None:
    reviews = Reviews()
    tokens = WebhookTokens(reviews, ["me"], VirtualClock())
    assert await tokens.authenticate("good", ["vault"]) is None  # it named no audiences, so they are ours
    user = {"username": "jane"}
    reviews.response = {"status": {"authenticated": True, "user": user, "audiences": ["vault", "x"]}}
    found = await tokens.authenticate("better", ["vault"])
    assert found is not None
    assert found[1] == ("vault",)


def test_a_new_key_signs_while_the_old_ones_still_verify(tmp_path: Path) -> None:
    clock = VirtualClock()
    objects = FakeObjects(clock.now())
    account = objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
    old = SigningKey(pki.create_signing_key())
    rsa_key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    new = SigningKey(
        rsa_key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
    )
    assert (old.algorithm, new.algorithm) == ("ES256", "RS256")
    file = tmp_path / "keys.pem"
    file.write_bytes(
        b"".join(
            key.public.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
            for key in (old, new)
        )
    )
    read = read_verifying_keys(file)
    assert [key.id for key in read] == [old.id, new.id]

    def accepts(keys: Keyring, token: str) -> bool:
        accounts = ServiceAccountAuthenticator(keys, ["https://new", "https://old"], ["me"], objects, clock)
        try:
            return asyncio.run(accounts.authenticate(token)) is not None
        except Unauthorized:
            return False

    by_old = issue_token(TokenIssuer(old, "https://old"), account, ["me"], 3600, clock.now())
    by_new = issue_token(TokenIssuer(new, "https://new"), account, ["me"], 3600, clock.now())
    assert accepts(Keyring(read), by_old)
    assert accepts(Keyring(read), by_new)
    assert not accepts(Keyring([new]), by_old)
    assert not accepts(
        Keyring(read), issue_token(TokenIssuer(new, "https://third"), account, ["me"], 3600, clock.now())
    )


def test_a_file_without_keys_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "k").write_text("nothing")
    with pytest.raises(BadConfiguration, match="contains no PEM block"):
        read_verifying_keys(tmp_path / "k")
    (tmp_path / "k").write_text("-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n")
    with pytest.raises(BadConfiguration, match="key 1: "):
        read_verifying_keys(tmp_path / "k")
