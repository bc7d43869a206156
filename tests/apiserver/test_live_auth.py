"""Changing authorizers, issuers and CAs while the server runs."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.chain import Anonymous, OpaqueTokens
from kajitori.apiserver.authn.settings import AuthenticationSettings
from kajitori.apiserver.authn.trust import Trust, TrustSettings
from kajitori.apiserver.authz.settings import NO_RULES, AuthorizationSettings, Webhook
from kajitori.apiserver.authz.union import Always
from kajitori.apiserver.live_auth import Access
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Attributes, Credentials, User, Verdict
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock

ASKED = Attributes(User("jane"), "get", resource="pods")
KUBECONFIG = """apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "http://127.0.0.1:1"}}]
users: [{name: u, user: {}}]
contexts: [{name: x, context: {cluster: c, user: u}}]
current-context: x
"""


class ReloadingAuth:
    def __init__(self, folder: Path) -> None:
        self.clock = VirtualClock()
        now_s = self.clock.now()
        self.other = pki.create_ca("other", now_s)
        self.bundle = folder / "clients.pem"
        self.bundle.write_bytes(pki.create_ca("first", now_s).certificate)
        self.kubeconfig = folder / "webhook.kubeconfig"
        self.kubeconfig.write_text(KUBECONFIG)
        settings = AuthenticationSettings(trust=TrustSettings(client_cas=self.bundle))
        own, proxies = folder / "ca.crt", folder / "front-proxy-ca.crt"
        own.write_bytes(pki.create_ca("kubernetes", now_s).certificate)
        proxies.write_bytes(pki.create_ca("proxies", now_s).certificate)
        self.access = Access(
            settings,
            AuthorizationSettings(("AlwaysDeny",)),
            Trust(settings.trust, own, proxies),
            [OpaqueTokens(lambda token: User(token) if token == "static" else None, ("api",))],
            lambda token: None,
            ("api",),
            {"RBAC": Always(Verdict.ALLOW)},
            self.clock,
        )


@asynccontextmanager
async def live_auth(folder: Path) -> AsyncIterator[ReloadingAuth]:
    auth = ReloadingAuth(folder)
    yield auth
    await auth.access.close()


async def test_changed_authorizers_apply_from_the_next_request(tmp_path: Path) -> None:
    async with live_auth(tmp_path) as auth:
        authorizer = auth.access.authorizer
        assert authorizer.authorize(ASKED)[0] is Verdict.NO_OPINION
        auth.access.authorize_by(AuthorizationSettings(("RBAC",)))
        assert authorizer.authorize(ASKED)[0] is Verdict.ALLOW
        assert auth.access.incomplete(ASKED.user) == []
        webhook = Webhook(kubeconfig=auth.kubeconfig)
        auth.access.authorize_by(AuthorizationSettings((webhook,)))
        assert (authorizer.authorize(ASKED)[0], auth.access.incomplete(ASKED.user)) == (Verdict.ASK, [NO_RULES])
        with pytest.raises(BadConfiguration):
            auth.access.authorize_by(AuthorizationSettings((Webhook(kubeconfig=tmp_path / "none"),)))
        assert authorizer.authorize(ASKED)[0] is Verdict.ASK


async def test_replaced_webhook_is_closed_after_its_last_call(tmp_path: Path) -> None:
    async with live_auth(tmp_path) as auth:
        auth.access.authorize_by(AuthorizationSettings((Webhook(kubeconfig=auth.kubeconfig),)))
        (caller,) = auth.access._callers
        auth.access.authorize_by(AuthorizationSettings(("RBAC",)))
        await auth.clock.advance(59)
        assert not caller._transport._closed
        await auth.clock.advance(1)
        assert caller._transport._closed


async def test_closing_closes_the_callers_of_webhooks(tmp_path: Path) -> None:
    async with live_auth(tmp_path) as auth:
        auth.access.authorize_by(AuthorizationSettings((Webhook(kubeconfig=auth.kubeconfig),)))
        (caller,) = auth.access._callers
        await auth.access.close()
        assert caller._transport._closed


async def test_issuers_change_but_not_the_anonymous_or_the_static_tokens(tmp_path: Path) -> None:
    async with live_auth(tmp_path) as auth:
        authenticator = auth.access.authenticator
        auth.access.authenticate_by(AuthenticationSettings())
        assert (await authenticator.authenticate(Credentials(bearer_token="static"))).name == "static"
        with pytest.raises(BadConfiguration, match="anonymous: cannot change at run time"):
            auth.access.authenticate_by(AuthenticationSettings(anonymous=Anonymous(False)))
        assert await authenticator.authenticate(Credentials()) == ANONYMOUS


async def test_cas_are_reloaded_from_the_file(tmp_path: Path) -> None:
    async with live_auth(tmp_path) as auth:
        before = auth.access.trust.clients.pem
        auth.bundle.write_text("nothing")
        with pytest.raises(BadConfiguration):
            auth.access.reload_trust()
        assert auth.access.trust.clients.pem == before
        auth.bundle.write_bytes(auth.other.certificate)
        auth.access.reload_trust()
        assert Anchors(auth.other.certificate).pem in auth.access.trust.published["client-ca-file"].encode()
