"""A token is valid only with all that it depends on, whether or not it was accepted before."""

import base64
import re
from unittest.mock import Mock

import pytest

from kajitori.api.errors import Unauthorized
from kajitori.api.kinds import core
from kajitori.api.times import timestamp
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.chain import OpaqueTokens
from kajitori.apiserver.authn.keyring import Keyring, SigningKey
from kajitori.apiserver.authn.service_accounts import ServiceAccountAuthenticator, TokenIssuer
from kajitori.apiserver.authn.tokens import BootstrapTokens
from kajitori.apiserver.authn.webhook import WebhookTokens
from kajitori.apiserver.requests.interfaces import User
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.tokens import issue_token
from tests.support.caches import assert_cache_agrees, vary
from tools.harness.fakes.objects import FakeObjects

KEY = SigningKey(pki.create_signing_key())
ISSUER = TokenIssuer(KEY, "issuer")
KINDS = {"account": core.SERVICE_ACCOUNT, "pod": core.POD, "secret": core.SECRET, "node": core.NODE}
DEPENDENCIES = [*((kind, kind) for kind in KINDS), ("pod", "account"), ("legacy", "account"), ("legacy", "secret")]


def encode(values):
    return {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}


class Server:
    def __init__(self):
        self.clock = VirtualClock()
        self.objects = FakeObjects()
        self.accounts = ServiceAccountAuthenticator(Keyring([KEY]), ["issuer"], ["api"], self.objects, self.clock)
        self.stored = {name: self.put(name) for name in KINDS}

    def put(self, name):
        return self.objects.put(
            KINDS[name], {"metadata": {"name": name, "namespace": "" if name == "node" else "team"}}
        )

    def issue(self, kind, audience="api"):
        stored = self.stored
        if kind != "legacy":
            bound = None if kind == "account" else stored[kind]
            node = stored["node"] if kind == "pod" else None
            return issue_token(ISSUER, stored["account"], [audience], 600, self.clock.now(), bound, node, token_id="id")
        token = ISSUER.issue_legacy(stored["account"], stored["secret"])
        stored["secret"] = self.objects.put(core.SECRET, stored["secret"] | {"data": encode({"token": token})})
        return token

    async def find_user(self, token):
        try:
            return self.accounts.remembered(token) or (await self.accounts.authenticate(token))[0]
        except Unauthorized:
            return None


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize("change", ["deleted", "recreated", "terminating"])
@pytest.mark.parametrize(("kind", "needed"), DEPENDENCIES)
async def test_token_is_invalid_without_its_object(kind, needed, change, is_cached):
    server = Server()
    token = server.issue(kind)
    assert not is_cached or await server.find_user(token)
    old = server.stored[needed]
    await server.objects.delete(KINDS[needed], needed, old["metadata"]["namespace"])
    if change == "recreated":
        server.put(needed)
    elif change == "terminating":
        old["metadata"]["deletionTimestamp"] = timestamp(server.clock.now() - 61)
        server.objects.put(KINDS[needed], old)
    assert await server.find_user(token) is None
    with pytest.raises(Unauthorized) as caught:
        await server.accounts.authenticate(token)
    assert re.search(r"has been invalidated|does not match|not found", caught.value.why)


@pytest.mark.parametrize("kind", [*KINDS, "legacy"])
async def test_new_token_is_valid_while_the_cache_lags(kind, monkeypatch):
    server = Server()
    token = server.issue(kind)
    lagging = Mock(get=server.objects.get, change=server.objects.change, **{"cached.return_value": None})
    monkeypatch.setattr(server.accounts, "_objects", lagging)
    assert await server.find_user(token)


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize(("step_s", "is_valid"), [(-61, False), (-60, True), (660, True), (661, False)])
async def test_times_have_a_leeway_of_one_minute(step_s, is_valid, is_cached):
    server = Server()
    token = server.issue("pod")
    assert not is_cached or await server.find_user(token)
    server.clock.step_wall_clock(step_s)
    assert bool(await server.find_user(token)) is is_valid


async def test_token_of_a_terminating_pod_names_the_node_and_outlasts_it():
    server = Server()
    token = server.issue("pod")
    await server.objects.delete(core.NODE, "node")
    server.stored["pod"]["metadata"]["deletionTimestamp"] = timestamp(server.clock.now() - 60)
    server.objects.put(core.POD, server.stored["pod"])
    facts = {"credential-id": "JTI=id", "pod-name": "pod", "pod-uid": "uid-2", "node-name": "node", "node-uid": "uid-4"}
    extra = {f"authentication.kubernetes.io/{key}": (value,) for key, value in facts.items()}
    groups = ("system:serviceaccounts", "system:serviceaccounts:team", "system:authenticated")
    assert await server.find_user(token) == User("system:serviceaccount:team:account", groups, "uid-1", extra)
    assert await server.find_user(server.issue("legacy")) == User("system:serviceaccount:team:account", groups, "uid-1")


@pytest.mark.parametrize("kind", [*KINDS, "legacy", "opaque"])
async def test_token_for_the_api_server_is_not_valid_for_another_audience(kind):
    server = Server()
    token = "opaque" if kind == "opaque" else server.issue(kind)
    authenticator = OpaqueTokens(User, ["api"]) if kind == "opaque" else server.accounts
    for audiences in ((), ("vault", "api")):
        assert (await authenticator.authenticate(token, audiences))[1] == ("api",)
    with pytest.raises(Unauthorized):
        await authenticator.authenticate(token, ["vault"])


async def test_review_for_another_audience_does_not_open_the_api_server():
    server = Server()
    token = server.issue("pod", "vault")
    assert await server.accounts.authenticate(token, ["vault"])
    assert await server.find_user(token) is None


async def test_cached_response_of_a_webhook_equals_a_new_one():
    class Echo:
        async def post(self, review):
            return {"status": {"authenticated": True, "user": {"username": repr(review)}}}

    def create():
        tokens = WebhookTokens(Echo(), ["api"], VirtualClock())
        return lambda arguments: tokens.authenticate(**arguments)

    arguments = {"token": "t" * 99, "audiences": ("api", "vault")}
    await assert_cache_agrees(create, arguments, vary(arguments))


def test_bootstrap_token_needs_every_field_of_its_secret():
    clock = VirtualClock()
    data = {"token-id": "abcdef", "token-secret": "s" * 16, "usage-bootstrap-authentication": "true"}
    data["expiration"] = timestamp(clock.now() + 1)
    metadata = {"name": "bootstrap-token-abcdef", "namespace": "kube-system"}
    right = {"metadata": metadata, "type": "bootstrap.kubernetes.io/token", "data": data}

    def authenticate(secret):
        objects = FakeObjects()
        objects.put(core.SECRET, secret | {"data": encode(secret["data"])})
        return BootstrapTokens(objects, clock).authenticate(f"abcdef.{'s' * 16}")

    assert authenticate(right) == User("system:bootstrap:abcdef", ("system:bootstrappers", "system:authenticated"))
    values = [{"token-secret": "é"}, {"auth-extra-groups": "system:masters"}, {"expiration": timestamp(clock.now())}]
    terminating = right | {"metadata": metadata | {"deletionTimestamp": data["expiration"]}}
    for wrong in (*vary(right), *(right | {"data": data | each} for each in values), terminating):
        assert authenticate(wrong) is None, wrong


async def test_signature_of_a_token_is_verified_once(monkeypatch):
    server = Server()
    token = server.issue("pod")
    monkeypatch.setattr(server.accounts, "_signed", verify := Mock(wraps=server.accounts._signed))
    assert await server.accounts.authenticate(token) == await server.accounts.authenticate(token)
    verify.assert_called_once_with(token)
    assert server.accounts.remembered(token).name == "system:serviceaccount:team:account"


async def test_a_legacy_token_records_its_use_once_a_day_and_is_rejected_when_marked_invalid():
    server = Server()
    token, writes = server.issue("legacy"), server.objects.writes
    assert await server.find_user(token)
    assert await server.find_user(token)
    assert server.objects.writes == writes + 1
    secret = await server.objects.get(core.SECRET, "secret", "team")
    assert secret["metadata"]["labels"] == {"kubernetes.io/legacy-token-last-used": "2027-01-15"}
    secret["metadata"]["labels"]["kubernetes.io/legacy-token-invalid-since"] = "2027-01-15"
    server.objects.put(core.SECRET, secret)
    assert await server.find_user(token) is None
