"""Tokens are bound to their pod, and an object is watched only while a pod needs it."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.kinds.core import SECRET, SERVICE_ACCOUNT
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.object_source import Token
from kajitori.kubelet.pods.objects import WatchedObjects


@pytest.mark.parametrize(
    ("spec", "account", "audiences"), [({}, "default", []), ({"serviceAccountName": "app"}, "app", ["vault"])]
)
async def test_a_token_is_requested_for_the_pods_account_and_lifetime(spec, account, audiences):
    client, clock = AsyncMock(), VirtualClock()
    client.create.return_value = {"status": {"token": "t", "expirationTimestamp": "1970-01-01T00:10:00Z"}}
    pod = {"metadata": {"name": "web", "namespace": "shop", "uid": "1"}, "spec": spec}
    assert await WatchedObjects(client, Mock(), clock, Mock()).token(pod, "".join(audiences), 700) == Token(
        "t", 600, clock.now()
    )
    wanted = {
        "audiences": audiences,
        "expirationSeconds": 700,
        "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": "1"},
    }
    client.create.assert_called_once_with(
        SERVICE_ACCOUNT,
        {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": wanted},
        "shop",
        name=account,
        subresource="token",
    )


async def test_pods_share_a_watch_that_the_node_authorizer_allows():
    cache = Mock()
    objects = WatchedObjects(Mock(), cache, VirtualClock(), Mock())
    for uid in "12":
        await objects.get(uid, SECRET, "shop", "login")
    cache.informer.assert_called_once_with(SECRET, namespace="shop", field_selector="metadata.name=login")
    objects.release("1")
    cache.drop.assert_not_called()
    objects.release("2")
    cache.drop.assert_called_once_with([cache.informer.return_value])
