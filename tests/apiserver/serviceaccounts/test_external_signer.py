"""Exactly the keys that an external signer lists are trusted."""

import asyncio

import orjson
import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from jwt import get_algorithm_by_name
from jwt.utils import base64url_encode

from kajitori.api.errors import InternalError, Unauthorized
from kajitori.api.kinds import core
from kajitori.apiserver.authn.keyring import FETCH_INTERVAL_S, Keyring, SigningKey
from kajitori.apiserver.authn.pki import create_signing_key
from kajitori.apiserver.authn.service_accounts import ServiceAccountAuthenticator, TokenIssuer
from kajitori.apiserver.serviceaccounts.external_signer import ExternalSigner
from kajitori.apiserver.serviceaccounts.signer_api import api_pb2 as api
from kajitori.apiserver.serviceaccounts.token_requests import TokenLifetimes
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from kajitori.kit.rpc import RpcError
from tools.harness.fakes.objects import FakeObjects


class Vault:
    """A signer's channel, and the server's parts that use it."""

    def __init__(self, most_s=None):
        self.clock, keys, objects = VirtualClock(), Keyring(()), FakeObjects()
        self.key, self.header = SigningKey(create_signing_key()), {}
        self.is_down, self.is_hidden, self.fetches = False, False, 0
        self.lifetimes = TokenLifetimes(most_s)
        self.signer = ExternalSigner(self, keys, self.lifetimes, self.clock)
        self.accounts = ServiceAccountAuthenticator(keys, ["me"], ["me"], objects, self.clock)
        account = objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "team"}})
        self.claims = TokenIssuer(self.key, "me").claims(account, ["me"], 3600, self.clock.now())

    async def __aenter__(self):
        await self.signer.start()
        return self

    async def __aexit__(self, *_):
        await self.signer.close()

    async def close(self):
        self.is_down = True

    async def call(self, method, request, timeout_s, wait):
        if self.is_down:
            raise RpcError("Unavailable", "sealed")
        if method.endswith("/Metadata"):
            return api.MetadataResponse(max_token_expiration_seconds=7200).SerializeToString()
        if method.endswith("/FetchKeys"):
            self.fetches += 1
            der = self.key.public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
            key = {"key_id": self.key.id, "key": der, "exclude_from_oidc_discovery": self.is_hidden}
            return api.FetchKeysResponse(keys=[key], refresh_hint_seconds=30).SerializeToString()
        header = base64url_encode(orjson.dumps({"alg": "ES256", "typ": "JWT", "kid": self.key.id} | self.header))
        signed = header + b"." + api.SignRequest.FromString(request).claims.encode()
        signature = get_algorithm_by_name("ES256").sign(signed, self.key.private)
        return api.SignResponse(header=header, signature=base64url_encode(signature)).SerializeToString()


async def test_a_token_outlives_an_outage_but_not_its_key():
    async with Vault() as vault:
        token, vault.is_down = await vault.signer.sign(vault.claims), True
        await vault.clock.advance(100)
        assert (await vault.accounts.authenticate(token))[0].name == "system:serviceaccount:team:app"
        with pytest.raises(InternalError, match="sealed"):
            await vault.signer.sign(vault.claims)
        vault.key, vault.is_down = SigningKey(create_signing_key()), False
        await vault.clock.advance(31)
        assert vault.accounts.remembered(token) is None
        with pytest.raises(Unauthorized):
            await vault.accounts.authenticate(token)


async def test_a_new_key_is_found_at_once_and_forged_ones_do_not_flood_the_signer():
    async with Vault() as vault:
        vault.key = SigningKey(create_signing_key())
        assert await vault.accounts.authenticate(TokenIssuer(vault.key, "me").sign(vault.claims))
        forged = [TokenIssuer(SigningKey(create_signing_key()), "me").sign(vault.claims) for _ in range(5)]
        verdicts = asyncio.gather(*map(vault.accounts.authenticate, forged), return_exceptions=True)
        await vault.clock.settle()
        assert vault.fetches == 2
        await vault.clock.advance(FETCH_INTERVAL_S)
        assert all(isinstance(each, Unauthorized) for each in await verdicts)
        assert vault.fetches == 3


@pytest.mark.parametrize("header", [{"alg": "none"}, {"typ": "JWS"}, {"kid": ""}, {"jku": "https://a"}])
async def test_no_token_is_issued_with_an_unexpected_header(header):
    async with Vault() as vault:
        vault.header = header
        with pytest.raises(InternalError, match="validating header"):
            await vault.signer.sign(vault.claims)


async def test_no_token_is_issued_that_others_could_not_verify():
    async with Vault() as vault:
        vault.key, vault.is_hidden = SigningKey(create_signing_key()), True
        with pytest.raises(InternalError, match="excluded from OIDC discovery"):
            await vault.signer.sign(vault.claims)


async def test_the_signer_limits_the_lifetime():
    async with Vault() as vault:
        assert vault.lifetimes.most_s == 7200
    with pytest.raises(BadConfiguration, match="at most 7200 s"):
        await Vault(most_s=7201).signer.start()
