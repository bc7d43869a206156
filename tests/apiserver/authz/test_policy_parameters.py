"""A user who writes a policy must be allowed to read its parameters."""

import orjson
import pytest

from tests.support.apiserver.secured_server import Identity, secured_cluster

GROUP, RBAC = "/apis/admissionregistration.k8s.io/v1", "/apis/rbac.authorization.k8s.io/v1"
PARAMETERS = {"apiVersion": "v1", "kind": "Secret"}


def policy(name, **spec):
    pods = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}
    return {
        "metadata": {"name": name},
        "spec": {
            "matchConstraints": {"resourceRules": [pods]},
            "validations": [{"expression": "false"}],
            **spec,
        },
    }


def binding(policy_name, **reference):
    spec = {"policyName": policy_name, "validationActions": ["Deny"]}
    if reference:
        spec["paramRef"] = {"parameterNotFoundAction": "Deny", **reference}
    return {"metadata": {"name": "b"}, "spec": spec}


async def grant(cluster, user, *rules):
    """Grants permissions for the whole cluster, each written as `verbs group plural[ name]`."""
    made = []
    for verbs, group, plural, *names in map(str.split, rules):
        rule = {"verbs": verbs.split(","), "apiGroups": [group.replace("core", "")], "resources": [plural]}
        made.append(rule | ({"resourceNames": names} if names else {}))
    await cluster.make(f"{RBAC}/clusterroles", {"metadata": {"name": user}, "rules": made})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": user}
    subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}
    await cluster.make(
        f"{RBAC}/clusterrolebindings", {"metadata": {"name": user}, "roleRef": role, "subjects": [subject]}
    )
    cluster.identities[user] = Identity(cluster.certificate(user))
    await cluster.clock.settle()


WRITES = "create,patch admissionregistration.k8s.io *"


async def post(cluster, user, plural, obj):
    response = await cluster.ask(user, "POST", f"{GROUP}/{plural}", obj)
    return response.status, orjson.loads(response.body).get("message", "")


async def test_policy_with_secret_params_requires_read_permission(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        await grant(cluster, "low", WRITES)
        await grant(cluster, "reader", WRITES, "get core secrets")
        assert (await post(cluster, "low", "validatingadmissionpolicies", policy("plain")))[0] == 201
        wanted = policy("p", paramKind=PARAMETERS)
        status, message = await post(cluster, "low", "validatingadmissionpolicies", wanted)
        assert status == 422
        assert "spec.paramKind: Forbidden: user &{low  [system:authenticated] map[" in message
        assert (
            'must have "get" permission on all objects of the referenced paramKind (kind=Secret, apiVersion=v1)'
            in message
        )
        changed = {"spec": {"paramKind": PARAMETERS}}
        path = f"{GROUP}/validatingadmissionpolicies/plain"
        assert (await cluster.ask("low", "PATCH", path, changed, patch=True)).status == 422
        assert (await post(cluster, "reader", "validatingadmissionpolicies", wanted))[0] == 201
        labels = {"metadata": {"labels": {"a": "b"}}}
        path = f"{GROUP}/validatingadmissionpolicies/p"
        assert (await cluster.ask("low", "PATCH", path, labels, patch=True)).status == 200


@pytest.mark.parametrize(
    ("rules", "reference", "expected"),
    [
        ((), {"name": "s", "namespace": "team"}, 422),
        (("get core secrets s",), {"name": "s", "namespace": "team"}, 201),
        (("get core secrets s",), {"name": "t", "namespace": "team"}, 422),
        (("get core secrets",), {"selector": {}, "namespace": "team"}, 422),
        (("list core secrets",), {"selector": {}, "namespace": "team"}, 201),
    ],
)
async def test_binding_requires_read_permission_on_its_params(tmp_path, rules, reference, expected):
    async with secured_cluster(tmp_path) as cluster:
        await grant(cluster, "low", WRITES, *rules)
        assert (await post(cluster, "root", "validatingadmissionpolicies", policy("p", paramKind=PARAMETERS)))[0] == 201
        await cluster.clock.settle()
        status, message = await post(cluster, "low", "validatingadmissionpolicybindings", binding("p", **reference))
        assert status == expected
        if expected == 422:
            assert "spec.paramRef: Forbidden: " in message
            assert "permission on the object referenced by paramRef" in message


async def test_binding_of_a_missing_policy_requires_read_permission_on_everything(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        await grant(cluster, "low", WRITES, "get core secrets")
        asked = binding("missing", name="s", namespace="team")
        status, message = await post(cluster, "low", "validatingadmissionpolicybindings", asked)
        assert status == 422
        assert "unable to get policy missing to determine minimum required permissions" in message
        assert (await post(cluster, "low", "validatingadmissionpolicybindings", binding("missing")))[0] == 201
