"""Objects that nobody deletes by hand: signing requests, bootstrap tokens, tokens of service accounts."""

import base64
import json
from typing import Any

import jwt
import pytest

from kajitori.api.kinds.certificates import CERTIFICATE_SIGNING_REQUEST
from kajitori.api.kinds.core import CONFIG_MAP, POD, SECRET, SERVICE_ACCOUNT
from kajitori.api.times import timestamp
from kajitori.api.well_known import LABEL_TOKEN_INVALID_SINCE, LABEL_TOKEN_LAST_USED
from kajitori.controllers.bootstrap_tokens import BootstrapSigner, BootstrapTokenCleaner, signature
from kajitori.controllers.certificates import SigningRequestCleaner, forgotten_at_s
from kajitori.controllers.legacy_tokens import TRACKING, LegacyTokenCleaner

NOW_S = 1_800_000_000.0
HOUR_S = 3600.0


def make_request(*conditions: str, signed: bool = False, **spec: Any) -> dict[str, Any]:
    status: dict[str, Any] = {
        "conditions": [{"type": kind, "status": "True", "lastUpdateTime": timestamp(NOW_S)} for kind in conditions]
    }
    if signed:
        status["certificate"] = "PEM"
    return {"metadata": {"name": "r", "creationTimestamp": timestamp(NOW_S)}, "spec": spec, "status": status}


@pytest.mark.parametrize(
    ("request_", "hours"),
    [
        (make_request(), 24),
        (make_request("Denied"), 1),
        (make_request("Approved", "Failed"), 1),
        (make_request("Approved", signed=True), 1),
        (make_request("Approved", signed=True, expirationSeconds=1800), 0.5),
        (make_request("Approved"), 24),
    ],
)
def test_finished_signing_request_expires(request_: dict[str, Any], hours: float) -> None:
    assert forgotten_at_s(request_) == NOW_S + hours * HOUR_S


async def test_signing_requests_are_deleted_in_time(loops: Any) -> None:
    async with loops.started([SigningRequestCleaner]):
        loops.api.put(CERTIFICATE_SIGNING_REQUEST, make_request("Denied"))
        await loops.settle(HOUR_S - 60)
        assert len(loops.api.all(CERTIFICATE_SIGNING_REQUEST)) == 1
        await loops.settle(120)
        assert loops.api.all(CERTIFICATE_SIGNING_REQUEST) == []


def make_token(expires_s: float | None = None, **fields: str) -> dict[str, Any]:
    values = {"token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-signing": "true", **fields}
    if expires_s is not None:
        values["expiration"] = timestamp(expires_s)
    data = {name: base64.b64encode(value.encode()).decode() for name, value in values.items()}
    meta = {"name": "bootstrap-token-abcdef", "namespace": "kube-system"}
    return {"metadata": meta, "type": "bootstrap.kubernetes.io/token", "data": data}


def test_signature_is_a_detached_jws() -> None:
    secret = "0123456789abcdef" * 2
    head, content, _ = signature("hello", "abcdef", secret).split(".")
    assert json.loads(base64.urlsafe_b64decode(head + "==")) == {"alg": "HS256", "kid": "abcdef"}
    assert content == ""
    middle = base64.urlsafe_b64encode(b"hello").rstrip(b"=").decode()
    whole = signature("hello", "abcdef", secret).replace("..", f".{middle}.")
    assert jwt.PyJWS().decode(whole, jwt.Key.load(secret, "HS256")) == b"hello"


async def test_cluster_info_is_signed_by_every_valid_token(loops: Any) -> None:
    def keys() -> list[str]:
        return sorted(loops.api.one(CONFIG_MAP, "cluster-info", "kube-public")["data"])

    async with loops.started([BootstrapSigner, BootstrapTokenCleaner]):
        meta = {"name": "cluster-info", "namespace": "kube-public"}
        loops.api.put(CONFIG_MAP, {"metadata": meta, "data": {"kubeconfig": "x", "jws-kubeconfig-gone": "y"}})
        loops.api.put(SECRET, make_token(NOW_S + 100))
        await loops.settle()
        assert keys() == ["jws-kubeconfig-abcdef", "kubeconfig"]
        await loops.settle(110)
        assert loops.api.all(SECRET) == []
        assert keys() == ["kubeconfig"]


async def test_an_unused_token_is_declared_invalid_and_a_year_later_deleted(loops: Any) -> None:
    day, year = 86400.0, 365 * 86400.0

    def put(name: str, **labels: str) -> None:
        annotations = {"kubernetes.io/service-account.name": "bot"}
        meta = {"name": name, "namespace": "default", "annotations": annotations, "labels": labels}
        meta["creationTimestamp"] = timestamp(NOW_S - 3 * year)
        loops.api.put(SECRET, {"metadata": meta, "type": "kubernetes.io/service-account-token"})

    def names() -> list[str]:
        return [secret["metadata"]["name"] for secret in loops.api.all(SECRET)]

    async with loops.started([LegacyTokenCleaner]):
        secrets = [{"name": name} for name in ("idle", "busy", "mounted")]
        loops.api.put(SERVICE_ACCOUNT, {"metadata": {"name": "bot", "namespace": "default"}, "secrets": secrets})
        volumes = [{"name": "v", "secret": {"secretName": "mounted"}}]
        loops.api.put(POD, {"metadata": {"name": "p", "namespace": "default"}, "spec": {"volumes": volumes}})
        put("idle")
        put("made-by-hand")
        put("mounted")
        put("busy", **{LABEL_TOKEN_LAST_USED: timestamp(NOW_S - day)[:10]})
        data = {"since": timestamp(NOW_S - 2 * year)[:10]}
        loops.api.put(CONFIG_MAP, {"metadata": {"name": TRACKING.name, "namespace": "kube-system"}, "data": data})
        await loops.settle()
        labels = loops.api.one(SECRET, "idle")["metadata"]["labels"]
        assert labels == {LABEL_TOKEN_INVALID_SINCE: timestamp(NOW_S)[:10]}
        assert (
            "labels" not in loops.api.one(SECRET, "mounted")["metadata"]
            or not loops.api.one(SECRET, "mounted")["metadata"]["labels"]
        )
        put("idle", **{LABEL_TOKEN_INVALID_SINCE: timestamp(NOW_S - year - 3 * day)[:10]})
        await loops.settle(day + 60)
        assert names() == ["busy", "made-by-hand", "mounted"]
