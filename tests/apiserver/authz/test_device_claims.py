"""Permissions to allocate devices, to act for their drivers, and to use devices that others have allocated."""

import orjson
import pytest

from kajitori.apiserver.authn.service_accounts import NODE_NAME
from kajitori.apiserver.authz.device_claims import _is_on
from kajitori.apiserver.requests.interfaces import User
from tests.support.apiserver.secured_server import Identity, secured_cluster

GROUP, RBAC = "/apis/resource.k8s.io/v1/namespaces/team", "/apis/rbac.authorization.k8s.io/v1"
DEVICE = {"driver": "gpu.example.com", "pool": "p", "device": "d"}
NODE = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}]}
ALLOCATED = {"devices": {"results": [{"request": "r", **DEVICE}]}, "nodeSelector": NODE}


def claim(name, **request):
    exactly = {"deviceClassName": "gpu", **request}
    return {"metadata": {"name": name}, "spec": {"devices": {"requests": [{"name": "r", "exactly": exactly}]}}}


async def grant(cluster, user, *rules):
    """Grants permissions for resource.k8s.io, each written as `verbs plural[ name]`."""
    made = []
    for verbs, plural, *names in map(str.split, rules):
        rule = {"verbs": verbs.split(","), "apiGroups": ["resource.k8s.io"], "resources": [plural]}
        made.append(rule | ({"resourceNames": names} if names else {}))
    await cluster.make(f"{RBAC}/clusterroles", {"metadata": {"name": user}, "rules": made})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": user}
    subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}
    binding = {"metadata": {"name": user}, "roleRef": role, "subjects": [subject]}
    await cluster.make(f"{RBAC}/clusterrolebindings", binding)
    cluster.identities[user] = Identity(cluster.certificate(user))
    await cluster.clock.settle()


async def report(cluster, user, **status):
    response = await cluster.ask(user, "PATCH", f"{GROUP}/resourceclaims/c/status", {"status": status}, patch=True)
    return response.status, orjson.loads(response.body).get("message", "")


async def test_allocation_requires_the_binding_permission(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        await cluster.make(f"{GROUP}/resourceclaims", claim("c"))
        await grant(cluster, "low", "patch resourceclaims/status")
        await grant(cluster, "binder", "patch resourceclaims/status", "patch resourceclaims/binding")
        status, message = await report(cluster, "low", allocation=ALLOCATED)
        assert status == 422
        assert message == (
            'ResourceClaim.resource.k8s.io "c" is invalid: status.allocation: Forbidden: changing status.allocation or '
            'status.reservedFor requires resource="resourceclaims/binding", verb="patch" permission: '
            'resourceclaims.resource.k8s.io is forbidden: User "low" cannot patch resource "resourceclaims/binding" in '
            'API group "resource.k8s.io" at the cluster scope'
        )
        assert (await report(cluster, "binder", allocation=ALLOCATED))[0] == 200


async def test_driver_may_update_only_its_own_device_status(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        await cluster.make(f"{GROUP}/resourceclaims", claim("c"))
        assert (await report(cluster, "root", allocation=ALLOCATED))[0] == 200
        of_driver = "arbitrary-node:patch resourceclaims/driver"
        await grant(cluster, "low", "patch resourceclaims/status", f"{of_driver} other.example.com")
        await grant(cluster, "driver", "patch resourceclaims/status", f"{of_driver} gpu.example.com")
        status, message = await report(cluster, "low", devices=[DEVICE])
        assert status == 422
        assert 'status.devices: Forbidden: changing status.devices requires resource="resourceclaims/driver"' in message
        assert 'User "low" cannot arbitrary-node:patch resource "resourceclaims/driver"' in message
        assert (await report(cluster, "driver", devices=[DEVICE]))[0] == 200


@pytest.mark.parametrize(
    ("user", "expected"),
    [
        (User("system:serviceaccount:team:d", extra={NODE_NAME: ("n1",)}), True),
        (User("system:serviceaccount:team:d", extra={NODE_NAME: ("n2",)}), False),
        (User("jane", extra={NODE_NAME: ("n1",)}), False),
        (User("system:serviceaccount:team:d"), False),
    ],
)
def test_node_is_matched_against_the_allocation(user, expected):
    assert _is_on(user, ALLOCATED) is expected
    assert not _is_on(user, {"devices": {}})


async def test_admin_access_requires_the_namespace_label(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        wanted = claim("c", adminAccess=True)
        template = {"metadata": {"name": "t"}, "spec": {"spec": wanted["spec"]}}
        for plural, obj in (("resourceclaims", wanted), ("resourceclaimtemplates", template)):
            response = await cluster.ask("root", "POST", f"{GROUP}/{plural}", obj)
            assert response.status == 422
            assert b"spec.devices.requests[0].adminAccess: Forbidden: admin access to devices requires" in response.body
        labels = {"metadata": {"labels": {"resource.kubernetes.io/admin-access": "true"}}}
        assert (await cluster.ask("root", "PATCH", "/api/v1/namespaces/team", labels, patch=True)).status == 200
        await cluster.clock.settle()
        await cluster.make(f"{GROUP}/resourceclaims", wanted)
        await cluster.make(f"{GROUP}/resourceclaimtemplates", template)
