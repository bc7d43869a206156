"""The sources of the keys that verify tokens: PEM files and an issuer's documents."""

from unittest.mock import AsyncMock, Mock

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
from kajitori.apiserver.external.remote import RemoteError
from kajitori.client.interface import Disconnected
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
def transport(monkeypatch):
    monkeypatch.setattr(keys, "Transport", made := Mock(return_value=AsyncMock()))
    return made


async def find_keys(transport, *responses):
    """A response is a document, a status code or an error."""
    transport.return_value.request.side_effect = [
        each if isinstance(each, Exception) else Mock(status=each if each == 500 else 200, body=orjson.dumps(each))
        for each in responses
    ]
    clock = VirtualClock()
    return await keys.IssuerKeys(URL, f"{URL}/d", keys.https_fetch(b"CA", clock), clock).candidates(None)


@pytest.mark.anyio
async def test_only_signing_keys_are_fetched_and_only_with_the_configured_ca(transport):
    listed = [1, {"kty": "unknown"}, JWK | {"use": "enc", "kid": "other"}, JWK]
    assert [key.key_id for key in await find_keys(transport, DISCOVERY, {"keys": listed})] == [JWK["kid"]]
    assert {(call.args[0].server, call.args[0].certificate_authority) for call in transport.call_args_list} == {
        (URL, b"CA")
    }
    requests = [call.args for call in transport.return_value.request.await_args_list]
    assert requests == [("GET", "/d", b"", {}), ("GET", "/keys?a=b", b"", {})]
    assert transport.return_value.close.await_count == 2


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("responses", "message"),
    [
        ([Disconnected("closed")], "/d: closed$"),
        ([500], "/d responded with 500$"),
        ([[]], "/d: .*object"),
        ([DISCOVERY | {"issuer": "other"}], "/d names another issuer: 'other'$"),
        ([DISCOVERY | {"jwks_uri": "http://issuer.test"}], "/d has no https jwks_uri$"),
        ([{"issuer": URL}], "/d has no https jwks_uri$"),
        ([DISCOVERY, {}], r"/keys\?a=b lists no usable key$"),
    ],
)
async def test_unusable_issuer_is_reported(transport, responses, message):
    with pytest.raises(RemoteError, match=f"^{URL}{message}"):
        await find_keys(transport, *responses)


@pytest.mark.anyio
async def test_issuer_of_the_settings_verifies_its_tokens(transport, tmp_path):
    clock, key = VirtualClock(), SigningKey(pki.create_signing_key())
    (tmp_path / "ca").write_bytes(b"CA")
    flags = OidcFlags(issuer_url=URL, client_id="c", ca_file=tmp_path / "ca", algorithms=(key.algorithm,))
    documents = (DISCOVERY, {"keys": [key.jwk()]})
    transport.return_value.request.side_effect = [Mock(status=200, body=orjson.dumps(each)) for each in documents]
    (authenticator,) = id_tokens([issuer_of_flags(flags)], ["api"], clock)
    token = jwt.encode({"iss": URL, "aud": "c", "sub": "jane", "exp": clock.now() + 60}, key.private, key.algorithm)
    assert (await authenticator.authenticate(token, ["api"]))[0].name == f"{URL}#jane"
    assert transport.call_args.args[0].certificate_authority == b"CA"
    with pytest.raises(Unauthorized):
        await authenticator.authenticate(token, ["vault"])
