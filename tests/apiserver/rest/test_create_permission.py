"""Permission to change an object does not include permission to create it."""

from pathlib import Path
from typing import Any

import orjson
import pytest

from tests.support.apiserver.secured_server import Identity, SecuredCluster, secured_cluster

RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/team"
HOME = "/api/v1/namespaces/team"
APPLY = "application/apply-patch+yaml"


async def _grant(cluster: SecuredCluster, user: str, *verbs: str, names: tuple[str, ...] = ()) -> None:
    """Grants permissions for ConfigMaps and Services in the namespace team."""
    rule = {"verbs": verbs, "apiGroups": [""], "resources": ["configmaps", "services"], "resourceNames": names}
    await cluster.make(f"{RBAC}/roles", {"metadata": {"name": user}, "rules": [rule]})
    subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": user}
    await cluster.make(f"{RBAC}/rolebindings", {"metadata": {"name": user}, "roleRef": role, "subjects": [subject]})
    cluster.identities[user] = Identity(cluster.certificate(user))
    await cluster.clock.settle()


async def _apply(cluster: SecuredCluster, user: str, name: str) -> tuple[int, dict[str, Any]]:
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": user}}
    path = f"{HOME}/configmaps/{name}?fieldManager={user}&force=true"
    response = await cluster.ask(user, "PATCH", path, body, content_type=APPLY)
    return response.status, orjson.loads(response.body)


async def test_apply_without_create_permission_updates_but_does_not_create(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await _grant(cluster, "low", "get", "patch")
        assert (await _apply(cluster, "low", "c"))[0] == 200
        status, rejection = await _apply(cluster, "low", "new")
        assert status == 403
        assert rejection["message"] == (
            'configmaps "new" is forbidden: User "low" cannot create resource "configmaps" in API group "" in the '
            'namespace "team"'
        )
        assert rejection["details"] == {"name": "new", "kind": "configmaps"}
        assert (await cluster.ask("root", "GET", f"{HOME}/configmaps/new")).status == 404


async def test_update_without_create_permission_does_not_create(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await _grant(cluster, "low", "get", "update")
        service = {"metadata": {"name": "new"}, "spec": {"ports": [{"port": 80}]}}
        assert (await cluster.ask("low", "PUT", f"{HOME}/services/new", service)).status == 403
        assert (await cluster.ask("root", "GET", f"{HOME}/services/new")).status == 404


@pytest.mark.parametrize(("verbs", "expected"), [(("patch",), 403), (("patch", "create"), 201)])
async def test_permission_on_one_name_creates_it_only_with_the_create_verb(
    tmp_path: Path, verbs: tuple[str, ...], expected: int
) -> None:
    """An apply has the object's name in its path, so a rule with resourceNames can apply to it."""
    async with secured_cluster(tmp_path) as cluster:
        await _grant(cluster, "low", *verbs, names=("mine",))
        assert (await _apply(cluster, "low", "mine"))[0] == expected
        assert (await _apply(cluster, "low", "other"))[0] == 403


async def test_validation_error_is_reported_before_the_missing_permission(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await _grant(cluster, "low", "patch")
        assert (await _apply(cluster, "low", "Not.A.Name!"))[0] == 422
