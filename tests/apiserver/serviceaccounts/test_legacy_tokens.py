import asyncio

from kajitori.api.kinds import core
from kajitori.api.well_known import SECRET_SERVICE_ACCOUNT_TOKEN
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.keyring import SigningKey
from kajitori.apiserver.authn.service_accounts import TokenIssuer
from kajitori.apiserver.serviceaccounts.legacy_tokens import LegacyTokens
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects


async def test_token_secret_is_populated_and_deleted_with_its_account() -> None:
    clock = VirtualClock()
    objects = FakeObjects(clock.now())
    issuer = TokenIssuer(SigningKey(pki.create_signing_key()), "https://issuer")
    account = objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
    annotations = {"kubernetes.io/service-account.name": "app"}
    meta = {"name": "app-token", "namespace": "default", "annotations": annotations}
    objects.put(core.SECRET, {"metadata": meta, "type": SECRET_SERVICE_ACCOUNT_TOKEN})

    task = asyncio.ensure_future(LegacyTokens(objects, issuer, lambda: b"CA").run())
    await clock.settle()
    secret = objects.cached(core.SECRET, "app-token", "default")
    assert secret is not None
    assert set(secret["data"]) == {"token", "ca.crt", "namespace"}
    assert secret["metadata"]["annotations"]["kubernetes.io/service-account.uid"] == account["metadata"]["uid"]
    assert objects.writes == 1
    await objects.delete(core.SERVICE_ACCOUNT, "app", "default")
    await clock.settle()
    assert objects.cached(core.SECRET, "app-token", "default") is None
    task.cancel()
