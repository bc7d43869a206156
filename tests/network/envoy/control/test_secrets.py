"""The Secrets that a joined machine watches one by one."""

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.client.cache import Cache
from kajitori.network.envoy.control.secrets import Secrets
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.ingresses import WEB, WEB_SLICE, ingress
from tools.harness.fakes.cluster import ControlPlane


async def test_secret_beyond_the_limit_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kajitori.network.sync.single_objects.OBJECTS_MAX", 1)
    names = ("a", "b")
    ingresses = [ingress(n, "/", host=f"{n}.test", tls=[{"hosts": [f"{n}.test"], "secretName": n}]) for n in names]

    async with ControlPlane() as plane:
        secrets = Secrets(Cache(plane.client, plane.clock), lambda *_: None, one_by_one=True)
        lookup = Lookup(lambda _: WEB, lambda _: [WEB_SLICE], secrets.get, secrets.why_missing)
        found = compile_ingress(ingresses, lookup, ListenConfig())
        assert found.secrets == {ObjectKey("shop", name) for name in names}
        secrets.want(found.secrets)
        missing, left_out = [notice.message for notice in compile_ingress(ingresses, lookup, ListenConfig()).notices]
    assert missing == "Secret shop/a cannot be served as a certificate: it does not exist"
    assert "this node watches at most" in left_out
