"""A status update shares the stored spec. No client can tell."""

from copy import deepcopy

import orjson
import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.registry import BUILTIN
from kajitori.apiserver.requests.interfaces import ANONYMOUS, AdmissionRequest, Operation
from tests.support.apiserver.secured_server import DEPLOYMENT, secured_cluster

PODS = "/api/v1/namespaces/other/pods"
STATUS = f"{PODS}/p/status"
POLICIES = "/apis/admissionregistration.k8s.io/v1"
MERGE, STRATEGIC = "application/merge-patch+json", "application/strategic-merge-patch+json"
CONTAINERS = [{"name": "c", "image": "other"}]


async def stored(cluster, name="p"):
    await cluster.clock.settle()
    return orjson.loads((await cluster.ask("root", "GET", f"{PODS}/{name}")).body)


@pytest.mark.parametrize("resource", [each for each in BUILTIN if each.writes.ignores_status], ids=lambda r: r.kind)
def test_kinds_that_say_so_default_and_validate_without_their_status(resource):
    spec = DEPLOYMENT["spec"]["template"]["spec"] if resource is POD else DEPLOYMENT["spec"]
    obj = {"metadata": {"name": "a"}, "spec": deepcopy(spec), "status": (unreadable := object())}
    resource.default(obj)
    assert obj == {"metadata": {"name": "a"}, "spec": obj["spec"], "status": unreadable}
    assert resource.validate(obj) == []
    assert resource.revalidate(obj, {**obj, "spec": {}}) == []


async def test_a_status_update_keeps_the_stored_spec(tmp_path):
    ready = {"conditions": [{"type": "Ready", "status": "True"}], "podIPs": [{"ip": "10.0.0.1"}]}
    patches = [
        ({"status": ready}, 200),
        ({"metadata": {"labels": {"a": "b"}, "ownerReferences": None}}, 200),
        ({"spec": {"containers": CONTAINERS, "nodeName": "n"}, "status": ready}, 200),
        ({"spec": None}, 200),
        ({"status": {"phase": 1}}, 422),
        ({"status": {"podIPs": [{"ip": "x"}]}}, 422),
        ({"metadata": {"annotations": {"kubernetes.io/config.mirror": "x"}}}, 422),
    ]

    async with secured_cluster(tmp_path) as cluster:
        before = await stored(cluster)
        for media in (MERGE, STRATEGIC):
            for patch, code in patches:
                response = await cluster.ask("root", "PATCH", f"{STATUS}?dryRun=All", patch, content_type=media)
                assert response.status == code, (patch, response.body)
                assert code != 200 or orjson.loads(response.body)["spec"] == before["spec"]
                assert await stored(cluster) == before


async def mutate_statuses(cluster, mutation):
    rule = {"operations": ["UPDATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods/status"]}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "reinvocationPolicy": "Never", "mutations": [mutation]}
    named = {"metadata": {"name": "m"}}
    await cluster.make(f"{POLICIES}/mutatingadmissionpolicies", {**named, "spec": policy})
    await cluster.make(f"{POLICIES}/mutatingadmissionpolicybindings", {**named, "spec": {"policyName": "m"}})


async def test_a_policy_sees_the_spec_in_a_status_update_and_cannot_change_it(tmp_path):
    changed = "Object.spec{containers: [Object.spec.containers{name: 'c', image: 'other'}]}"
    expression = f"Object{{spec: {changed}, status: Object.status{{message: object.spec.containers[0].image}}}}"

    async with secured_cluster(tmp_path) as cluster:
        mutation = {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}
        await mutate_statuses(cluster, mutation)
        before = await stored(cluster)
        await cluster.ask("root", "PATCH", STATUS, {"status": {"reason": "r"}}, patch=True)
        after = await stored(cluster)
        assert (after["spec"], after["status"]["message"]) == (before["spec"], "i")


async def test_the_defaults_after_a_policy_leave_the_stored_spec_alone(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        expression = "[JSONPatch{op: 'test', path: '/status/phase', value: 'Failed'}]"
        await mutate_statuses(cluster, {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}})
        unrounded = {"metadata": {"name": "r"}, "handler": "r", "overhead": {"podFixed": {"cpu": "123u"}}}
        await cluster.make("/apis/node.k8s.io/v1/runtimeclasses", unrounded)
        await cluster.make(
            PODS, {"metadata": {"name": "q"}, "spec": {"containers": CONTAINERS, "runtimeClassName": "r"}}
        )
        await cluster.clock.settle()
        await cluster.ask("root", "PATCH", f"{PODS}/q/status", {"status": {"reason": "r"}}, patch=True)
        pod = await stored(cluster, "q")
        assert (pod["spec"]["overhead"], pod["status"]["reason"]) == ({"cpu": "123u"}, "r")


async def test_plugins_that_ignore_the_status_do_nothing_when_they_are_called_for_it(tmp_path):
    async with secured_cluster(tmp_path) as cluster:
        (chain,) = cluster.server.backend.admission
        for plugin in [each for each in chain._offered if each.ignores_status]:
            for resource in [each for each in BUILTIN if each.has_subresource("status")]:
                if plugin.kinds is None or (resource.group, resource.plural) in plugin.kinds:
                    old = {"metadata": {}}
                    request = AdmissionRequest(ANONYMOUS, Operation.UPDATE, resource, "gone", "a", {}, old, "status")
                    await plugin.mutate(request)
                    await plugin.validate(request)
                    assert (request.object, request.warnings) == ({}, [])
