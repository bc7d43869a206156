"""A namespace's quota, limits or policy change nothing for another namespace, and stop when they are deleted."""

import pytest

from tests.support.apiserver.every_kind import DOCUMENTS, POD
from tests.support.apiserver.secured_server import secured_cluster

GROUP = "admissionregistration.k8s.io"
TEAM = "/api/v1/namespaces/team"
SELECTED = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "team"}}}
CONDITIONAL = {"matchConditions": [{"name": "c", "expression": "request.namespace == 'team'"}]}
BROKEN = {"matchConditions": [{"name": "c", "expression": "request.namespace == 'team' && object.spec.nodeName == ''"}]}
MARKING = {
    "patchType": "JSONPatch",
    "jsonPatch": {"expression": "[JSONPatch{op: 'add', path: '/spec/hostname', value: 'marked'}]"},
}
EFFECTS = {"validating": {"validations": [{"expression": "false"}]}, "mutating": {"mutations": [MARKING]}}


def build_policy(kind, policy=(), binding=()):
    specs = {f"{kind}admissionpolicies": EFFECTS[kind] | dict(policy), f"{kind}admissionpolicybindings": dict(binding)}
    return [(f"/apis/{GROUP}/v1/{plural}", DOCUMENTS[GROUP, plural]["spec"] | spec) for plural, spec in specs.items()]


def build_with_params(kind, name, expression):
    policy = {"paramKind": {"apiVersion": "v1", "kind": kind}, "validations": [{"expression": expression}]}
    return build_policy("validating", policy, {"paramRef": {"name": name, "parameterNotFoundAction": "Deny"}})


POLICIES = {
    "quota": [(f"{TEAM}/resourcequotas", {"hard": {"pods": "1"}})],
    "limits": [(f"{TEAM}/limitranges", {"limits": [{"type": "Pod", "min": {"cpu": "1"}}]})],
    **{f"{kind} with a selector": build_policy(kind, binding={"matchResources": SELECTED}) for kind in EFFECTS},
    **{f"{kind} with a condition": build_policy(kind, CONDITIONAL) for kind in EFFECTS},
    **{f"{kind} with a failing condition": build_policy(kind, BROKEN) for kind in EFFECTS},
    "parameters of the namespace": build_with_params("ConfigMap", "c", "params.metadata.namespace != 'team'"),
    "parameters of the cluster": build_with_params("Namespace", "team", "params.metadata.name != request.namespace"),
    "permissions of an account": build_policy(
        "validating",
        {
            "validations": [
                {
                    "expression": "authorizer.serviceAccount('a', 'b')"
                    ".path(request.namespace == 'team' ? '/metrics' : '/api').check('get').allowed()"
                }
            ]
        },
    ),
}


@pytest.mark.parametrize("name", POLICIES)
async def test_policy_holds_in_its_namespace_while_it_exists(tmp_path, name):
    async def list_affected():
        await cluster.clock.advance(2)
        affected = []
        for namespace in ("team", "other"):
            response = await cluster.ask(
                "root", "POST", f"/api/v1/namespaces/{namespace}/pods", {"metadata": {"generateName": "p-"}, **POD}
            )
            if response.status != 201 or b"marked" in response.body:
                assert response.status < 500
                affected.append(namespace)
        return affected

    async with secured_cluster(tmp_path) as cluster:
        for path, spec in POLICIES[name]:
            await cluster.make(path, {"metadata": {"name": "p"}, "spec": spec})
        for path, spec in POLICIES[name]:
            assert await list_affected() == ["team"]
            await cluster.ask("root", "DELETE", f"{path}/p")
            assert await list_affected() == []
            await cluster.make(path, {"metadata": {"name": "p"}, "spec": spec})


async def test_failed_mutation_is_rejected_and_counted(tmp_path):
    broken = MARKING | {"jsonPatch": {"expression": "[JSONPatch{op: 'remove', path: '/spec/hostname'}]"}}
    async with secured_cluster(tmp_path) as cluster:
        for path, spec in build_policy("mutating", {"mutations": [broken]}):
            await cluster.make(path, {"metadata": {"name": "p"}, "spec": spec})
        await cluster.clock.settle()
        assert (await cluster.ask("root", "POST", f"{TEAM}/pods", {"metadata": {"name": "q"}, **POD})).status >= 400
        assert b'error_type="invalid_error"' in (await cluster.ask("root", "GET", "/metrics")).body
