"""A create that equals an earlier one is answered with a copy, and nobody can tell."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import orjson
import pytest

from kajitori.apiserver.rest.copies import Copies
from tests.support.apiserver.secured_server import SecuredCluster, secured_cluster

_HOME = "/api/v1/namespaces/other"
_PODS = f"{_HOME}/pods"
_CONTAINER = {"name": "c", "image": "i"}


def _pod(metadata: dict[str, Any] | None = None, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"generateName": "p-", **(metadata or {})}, "spec": {"containers": [_CONTAINER], **spec}}


async def _create(cluster: SecuredCluster, body: Any, who: str = "root") -> tuple[int, dict[str, Any]]:
    await cluster.clock.settle()  # so that memory has all earlier writes
    response = await cluster.ask(who, "POST", _PODS, body)
    return response.status, orjson.loads(response.body)


def _without_identity(pod: dict[str, Any]) -> dict[str, Any]:
    own = ("name", "uid", "resourceVersion")
    return {**pod, "metadata": {key: value for key, value in pod["metadata"].items() if key not in own}}


@pytest.mark.parametrize(
    "body",
    [
        _pod(),
        _pod({"labels": {"app": "a"}, "annotations": {"made": "2027-01-15T08:00:00Z"}}),
        _pod(schedulingGates=[{"name": "wait"}]),
        _pod(nodeName="node-1", priorityClassName="system-node-critical"),
        _pod(containers=[{**_CONTAINER, "resources": {"limits": {"cpu": "1"}}}]),
    ],
)
async def test_cached_create_equals_an_uncached_one(tmp_path: Path, body: dict[str, Any]) -> None:
    async with secured_cluster(tmp_path) as cluster:
        first = (await _create(cluster, body))[1]
        await cluster.clock.advance(2)
        copy = (await _create(cluster, body))[1]
        cluster.server.backend.copies = Copies()
        long = (await _create(cluster, body))[1]
        assert list(copy["metadata"]) == list(long["metadata"])
        assert _without_identity(copy) == _without_identity(long)
        assert copy["metadata"]["creationTimestamp"] != first["metadata"]["creationTimestamp"]
        for part in ("name", "uid"):
            assert len({pod["metadata"][part] for pod in (first, copy, long)}) == 3
        stored = await cluster.ask("root", "GET", f"{_PODS}/{copy['metadata']['name']}")
        assert orjson.loads(stored.body) == copy


async def test_equal_creates_hit_the_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await _create(cluster, _pod())
        monkeypatch.setattr("kajitori.apiserver.rest.creating.check", None)  # only the long way validates
        assert (await _create(cluster, _pod()))[0] == 201


async def _limit(cluster: SecuredCluster) -> None:
    item = {"type": "Container", "default": {"cpu": "2"}}
    await cluster.make(f"{_HOME}/limitranges", {"metadata": {"name": "l"}, "spec": {"limits": [item]}})


async def _prefer(cluster: SecuredCluster) -> None:
    body = {"metadata": {"name": "usual"}, "value": 7, "globalDefault": True}
    await cluster.make("/apis/scheduling.k8s.io/v1/priorityclasses", body)


async def _stop_mounting(cluster: SecuredCluster) -> None:
    change = {"automountServiceAccountToken": False}
    assert (await cluster.ask("root", "PATCH", f"{_HOME}/serviceaccounts/default", change, patch=True)).status == 200


@pytest.mark.parametrize(
    ("change", "effect"),
    [
        (_limit, lambda spec: spec["containers"][0]["resources"].get("limits") == {"cpu": "2"}),
        (_prefer, lambda spec: spec["priority"] == 7),
        (_stop_mounting, lambda spec: "volumes" not in spec),
    ],
)
async def test_a_changed_setting_applies_to_the_next_create(
    tmp_path: Path, change: Callable[[SecuredCluster], Awaitable[None]], effect: Callable[[dict[str, Any]], bool]
) -> None:
    async with secured_cluster(tmp_path) as cluster:
        for _ in range(2):
            assert not effect((await _create(cluster, _pod()))[1]["spec"])
        await change(cluster)
        for _ in range(2):
            assert effect((await _create(cluster, _pod()))[1]["spec"])


async def test_new_policy_applies_to_the_next_create(tmp_path: Path) -> None:
    group = "/apis/admissionregistration.k8s.io/v1"
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]}

    async with secured_cluster(tmp_path) as cluster:
        assert [(await _create(cluster, _pod()))[0] for _ in range(2)] == [201, 201]
        await cluster.make(f"{group}/validatingadmissionpolicies", {"metadata": {"name": "no"}, "spec": policy})
        bound = {"policyName": "no", "validationActions": ["Deny"]}
        await cluster.make(f"{group}/validatingadmissionpolicybindings", {"metadata": {"name": "no"}, "spec": bound})
        assert [(await _create(cluster, _pod()))[0] for _ in range(2)] == [422, 422]


async def test_cached_creates_count_against_a_quota(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await cluster.make(f"{_HOME}/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "4"}}})
        # one pod is there from the beginning
        assert [(await _create(cluster, _pod()))[0] for _ in range(4)] == [201, 201, 201, 403]


async def test_terminating_namespace_rejects_cached_creates(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert [(await _create(cluster, _pod()))[0] for _ in range(2)] == [201, 201]
        assert (await cluster.ask("root", "DELETE", _HOME)).status == 200
        status, rejection = await _create(cluster, _pod())
        assert status == 403 and "it is being terminated" in rejection["message"]


async def test_cached_create_is_per_user(tmp_path: Path) -> None:
    """A node may create mirror pods only, whatever others have created with the same body."""
    async with secured_cluster(tmp_path) as cluster:
        assert [(await _create(cluster, _pod()))[0] for _ in range(2)] == [201, 201]
        assert (await _create(cluster, _pod(), "node-1"))[0] == 403


async def test_dry_run_is_not_cached(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        for _ in range(2):
            assert (await cluster.ask("root", "POST", f"{_PODS}?dryRun=All", _pod())).status == 201
        listed = orjson.loads((await cluster.ask("root", "GET", _PODS)).body)
        assert [pod["metadata"]["name"] for pod in listed["items"]] == ["p"]
