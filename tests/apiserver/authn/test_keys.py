"""The sources of the keys that verify tokens: PEM files and an issuer's documents."""

from unittest.mock import AsyncMock

import jwt
import orjson
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.keyring import SigningKey, VerifyingKey, read_signing_key, read_verifying_keys
from kajitori.apiserver.authn.oidc import keys
from kajitori.apiserver.authn.settings import OidcFlags, id_tokens, issuer_of_flags
from kajitori.client.fetch import Fetch
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock

URL = "https://issuer.test"
JWK = VerifyingKey(ec.generate_private_key(ec.SECP256R1()).public_key()).jwk()
DISCOVERY = {"issuer": URL, "jwks_uri": f"{URL}/keys?a=b"}


def to_pem(key):
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def test_file_may_have_certificates_and_private_and_public_keys(tmp_path):
    ca = pki.create_ca("ca", 0.0)
    public = SigningKey(ca.key).public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
    (tmp_path / "keys").write_bytes(b"comment\n".join((ca.certificate, ca.key, public)))
    assert [key.id for key in read_verifying_keys(tmp_path / "keys")] == [SigningKey(ca.key).id] * 3


@pytest.mark.parametrize(
    ("key", "reason"),
    [
        (ed25519.Ed25519PrivateKey.generate(), "a service account key must be an RSA or EC key"),
        (
            ec.generate_private_key(ec.SECP256K1()),
            "the curve secp256k1 is not supported for signing tokens; use P-256, P-384 or P-521",
        ),
    ],
)
def test_unsupported_key_is_rejected(tmp_path, key, reason):
    (file := tmp_path / "key").write_bytes(to_pem(key))
    for read, message in (
        (read_signing_key, f"no private key to sign tokens with ({reason}): specify a PEM file"),
        (read_verifying_keys, f"key 1: {reason}: use RSA or EC keys in PEM format"),
    ):
        with pytest.raises(BadConfiguration) as caught:
            read(file)
        assert str(caught.value) == f"{file}: {message}"


@pytest.fixture
def fetch(monkeypatch):
    monkeypatch.setattr(keys, "fetch_url", made := AsyncMock())
    return made


async def find_keys(fetch, *documents):
    fetch.side_effect = map(orjson.dumps, documents)
    return await keys.KeySource(URL, f"{URL}/d", keys.https_download(b"CA", VirtualClock())).fetch()


async def test_only_signing_keys_are_fetched_and_only_with_the_configured_ca(fetch):
    listed = [1, {"kty": "unknown"}, {"kty": "oct", "k": "c2VjcmV0"}, JWK | {"use": "enc", "kid": "other"}, JWK]
    assert [key.id for key in await find_keys(fetch, DISCOVERY, {"keys": listed})] == [JWK["kid"]]
    requests = [call.args[0] for call in fetch.await_args_list]
    assert requests == [Fetch(f"{URL}/d", cas=b"CA"), Fetch(f"{URL}/keys?a=b", cas=b"CA")]


@pytest.mark.parametrize(
    ("responses", "message"),
    [
        ([[]], "/d: .*object"),
        ([DISCOVERY | {"issuer": "other"}], "/d names another issuer: 'other'$"),
        ([DISCOVERY | {"jwks_uri": "http://issuer.test"}], "/d has no https jwks_uri$"),
        ([{"issuer": URL}], "/d has no https jwks_uri$"),
        ([DISCOVERY, {}], r"/keys\?a=b lists no usable key$"),
    ],
)
async def test_unusable_issuer_is_reported(fetch, responses, message):
    with pytest.raises(ValueError, match=f"^{URL}{message}"):
        await find_keys(fetch, *responses)


async def test_the_url_of_the_keys_is_discovered_again_only_when_it_fails():
    moved, listed = DISCOVERY | {"jwks_uri": f"{URL}/moved"}, orjson.dumps({"keys": [JWK]})
    download = AsyncMock(side_effect=[orjson.dumps(DISCOVERY), listed, listed, OSError(), orjson.dumps(moved), listed])
    source = keys.KeySource(URL, f"{URL}/d", download)
    for _ in range(3):
        assert await source.fetch()
    paths = [call.args[0].removeprefix(URL) for call in download.await_args_list]
    assert paths == ["/d", *["/keys?a=b"] * 3, "/d", "/moved"]


async def test_issuer_of_the_settings_verifies_its_tokens(fetch, tmp_path):
    clock, key = VirtualClock(), SigningKey(pki.create_signing_key())
    ca = pki.create_ca("ca", 0.0)
    (tmp_path / "ca").write_bytes(ca.certificate)
    flags = OidcFlags(issuer_url=URL, client_id="c", ca_file=tmp_path / "ca", algorithms=(key.algorithm,))
    documents = (DISCOVERY, {"keys": [key.jwk()]})
    fetch.side_effect = map(orjson.dumps, documents)
    (authenticator,) = id_tokens([issuer_of_flags(flags)], ["api"], clock)
    token = jwt.encode(
        {"iss": URL, "aud": "c", "sub": "jane", "exp": clock.now() + 60}, jwt.Key.load(key.private, key.algorithm)
    )
    assert (await authenticator.authenticate(token, ["api"]))[0].name == f"{URL}#jane"
    assert fetch.call_args.args[0].cas == ca.certificate
    with pytest.raises(Unauthorized):
        await authenticator.authenticate(token, ["vault"])
