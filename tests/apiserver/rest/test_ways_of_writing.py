"""Results that depend on how a client writes: its verb, its media types, and what it wrote before."""

import orjson
import pytest

from tests.support.apiserver.every_kind import WIDGETS
from tests.support.apiserver.secured_server import secured_cluster

TEAM, CRDS = "/api/v1/namespaces/team", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
CUSTOM, WIDGET = "/apis/example.com/v1/namespaces/team/widgets", {"apiVersion": "example.com/v1", "kind": "Widget"}
APPLY, MERGE = "application/apply-patch+yaml", "application/merge-patch+json"
PROTOBUF = "application/vnd.kubernetes.protobuf"


@pytest.fixture
async def send(tmp_path):
    async def send(method, path, body=None, media="application/json", *, status=200, accept=""):
        request = cluster.request("root", method, path, orjson.dumps(body) if body else b"", media)
        request.headers["accept"] = accept
        response = await cluster.server._pipeline(request)
        assert response.status == status, response.body[:500]
        await cluster.clock.advance(2)
        return orjson.loads(response.body) if response.content_type == "application/json" else response.body

    async with secured_cluster(tmp_path) as cluster:
        yield send


def crd(group, plural, kind):
    metadata = {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved"}}
    return {"metadata": metadata, "spec": WIDGETS["spec"] | {"group": group, "names": {"plural": plural, "kind": kind}}}


async def test_an_apply_keeps_duplicate_list_items_until_it_takes_over_their_key(send):
    def template(*env):
        container = {"name": "c", "image": "i", "env": [{"name": each[0], "value": each[1]} for each in env]}
        return {
            "apiVersion": "v1",
            "kind": "PodTemplate",
            "metadata": {"name": "t"},
            "template": {"spec": {"containers": [container]}},
        }

    def env_of(obj):
        return [each["name"] + each["value"] for each in obj["template"]["spec"]["containers"][0]["env"]]

    created = await send("POST", f"{TEAM}/podtemplates", template("A1", "A2"), status=201)
    assert """'k:{"name":"A"}': {}""" in str(created["metadata"]["managedFields"])
    path = f"{TEAM}/podtemplates/t?fieldManager=m"
    assert env_of(await send("PATCH", path, template("B1"), APPLY)) == ["A1", "A2", "B1"]
    await send("PATCH", path, template("A1"), APPLY, status=409)
    assert env_of(await send("PATCH", f"{path}&force=true", template("A1"), APPLY)) == ["A1"]


async def test_a_large_object_loses_its_managers_in_a_create_but_never_in_an_apply(send):
    large = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large"}}
    large["data"] = {f"{number:0200}": "" for number in range(4000)}
    path = f"{TEAM}/configmaps/large?fieldManager=m"
    await send("PATCH", path, large, APPLY, status=413)
    assert "managedFields" not in (await send("POST", f"{TEAM}/configmaps", large, status=201))["metadata"]
    await send("PATCH", path, large | {"data": {"a": "b"}}, APPLY, status=413)


async def test_no_verb_creates_a_custom_resource_while_its_crd_is_terminating(send):
    await send("POST", CRDS, WIDGETS, status=201)
    await send("POST", CUSTOM, WIDGET | {"metadata": {"name": "held", "finalizers": ["a.test/f"]}}, status=201)
    await send("DELETE", f"{CRDS}/widgets.example.com")
    new = WIDGET | {"metadata": {"name": "new"}}
    await send("POST", CUSTOM, new, status=403)
    for query in ("", "&dryRun=All"):
        await send("PATCH", f"{CUSTOM}/new?fieldManager=m{query}", new, APPLY, status=403)
    await send("PATCH", f"{CUSTOM}/held", {"metadata": {"finalizers": None}}, MERGE)


async def test_custom_resources_of_all_namespaces_can_only_be_read(send):
    await send("POST", CRDS, WIDGETS, status=201)
    await send("POST", CUSTOM, WIDGET | {"metadata": {"name": "w"}}, status=201)
    everywhere = "/apis/example.com/v1/widgets"
    await send("DELETE", everywhere, status=404)
    await send("POST", everywhere, WIDGET | {"metadata": {"name": "v"}}, status=404)
    assert len((await send("GET", everywhere))["items"]) == 1
    names = [each["name"] for each in (await send("GET", "/apis/example.com/v1"))["resources"]]
    assert names == ["widgets", "widgets/status", "widgets/scale"]


async def test_a_crd_neither_replaces_a_built_in_kind_nor_deletes_its_objects(send):
    group, policies = "networking.k8s.io", "/apis/networking.k8s.io/v1/namespaces/team/networkpolicies"
    policy = await send("POST", policies, {"metadata": {"name": "deny"}, "spec": {"podSelector": {}}}, status=201)
    discovery = await send("GET", f"/apis/{group}/v1")
    for plural, kind in (("networkpolicies", "NetworkPolicy"), ("others", "Other")):
        await send("POST", CRDS, crd(group, plural, kind), status=201)
        assert await send("GET", f"/apis/{group}/v1") == discovery
        await send("DELETE", f"{CRDS}/{plural}.{group}")
        await send("GET", f"{CRDS}/{plural}.{group}", status=404)
    assert await send("GET", f"{policies}/deny") == policy


async def test_a_placeholder_ca_bundle_delays_a_new_crd_and_cannot_break_an_established_one(send):
    def converting(bundle):
        webhook = {
            "conversionReviewVersions": ["v1"],
            "clientConfig": {"url": "https://127.0.0.1/", "caBundle": bundle},
        }
        return {"spec": WIDGETS["spec"] | {"conversion": {"strategy": "Webhook", "webhook": webhook}}}

    created = await send("POST", CRDS, WIDGETS | converting("Cg=="), status=201)
    assert created["status"]["conditions"][1]["reason"] == "InvalidCABundle"
    await send("GET", CUSTOM, status=404)
    await send("PATCH", f"{CRDS}/widgets.example.com", converting(None), MERGE)
    await send("GET", CUSTOM)
    await send("PATCH", f"{CRDS}/widgets.example.com", converting("Cg=="), MERGE, status=422)


async def test_media_types_that_cannot_be_served_are_rejected_and_a_delete_never_fails_after_its_effect(send):
    await send("POST", CRDS, WIDGETS, status=201)
    await send("GET", CUSTOM, accept=PROTOBUF, status=406)
    await send("GET", CUSTOM, accept=f"{PROTOBUF},application/json")
    path, meta = f"{TEAM}/configmaps/c", "g=meta.k8s.io;v=v1beta1"
    for accept in (f"{PROTOBUF};as=Table;{meta}", f"application/json;{meta}"):
        await send("DELETE", path, accept=accept, status=406)
    assert (await send("GET", path, accept=f"{PROTOBUF};as=PartialObjectMetadata;{meta}")).startswith(b"k8s\0")
    assert (await send("DELETE", path, accept=f"application/json;as=PartialObjectMetadata;{meta}"))["kind"] == "Status"


async def test_labels_are_a_new_generation_of_an_endpoint_slice(send):
    path = "/apis/discovery.k8s.io/v1/namespaces/team/endpointslices"
    await send("POST", path, {"metadata": {"name": "e"}, "addressType": "IPv4"}, status=201)
    for field, generation in (("annotations", 1), ("labels", 2)):
        patched = await send("PATCH", f"{path}/e", {"metadata": {field: {"a": "b"}}}, MERGE)
        assert patched["metadata"]["generation"] == generation


async def test_an_external_name_service_has_no_internal_traffic_policy(send):
    spec = {"type": "ExternalName", "externalName": "a.test", "internalTrafficPolicy": "Local"}
    created = await send(
        "POST", f"{TEAM}/services", {"apiVersion": "/v1", "metadata": {"name": "s"}, "spec": spec}, status=201
    )
    assert "internalTrafficPolicy" not in created["spec"]
    await send("PATCH", f"{TEAM}/services/s", {"spec": spec}, MERGE)
    assert "internalTrafficPolicy" not in (await send("GET", f"{TEAM}/services/s"))["spec"]


async def test_a_resize_of_the_whole_pod_needs_a_node_that_declares_it(send):
    spec = {"nodeName": "node-1", "containers": [{"name": "c", "image": "i"}], "resources": {"requests": {"cpu": "1"}}}
    await send("POST", f"{TEAM}/pods", {"metadata": {"name": "r"}, "spec": spec}, status=201)
    for features, status in (([], 403), (["InPlacePodLevelResourcesVerticalScaling"], 200)):
        node = {"status": {"allocatable": {"cpu": "4"}, "declaredFeatures": features}}
        await send("PATCH", "/api/v1/nodes/node-1/status", node, MERGE)
        await send(
            "PATCH", f"{TEAM}/pods/r/resize", {"spec": {"resources": {"requests": {"cpu": "2"}}}}, MERGE, status=status
        )


async def test_a_policy_may_test_for_a_field_of_missing_parameters(send):
    group, rule = (
        "/apis/admissionregistration.k8s.io/v1",
        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]},
    )
    spec = {"matchConstraints": {"resourceRules": [rule | {"resources": ["secrets"]}]}}
    spec |= {
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "validations": [{"expression": "!has(params.data) && !has(object.data)"}],
    }
    await send("POST", f"{group}/validatingadmissionpolicies", {"metadata": {"name": "p"}, "spec": spec}, status=201)
    binding = {"metadata": {"name": "b"}, "spec": {"policyName": "p", "validationActions": ["Deny"]}}
    await send("POST", f"{group}/validatingadmissionpolicybindings", binding, status=201)
    await send("POST", f"{TEAM}/secrets", {"metadata": {"name": "a"}, "stringData": {"a": "b"}}, status=422)
    await send("POST", f"{TEAM}/secrets", {"metadata": {"name": "a"}}, status=201)


@pytest.mark.parametrize(
    ("method", "plural", "part", "fields"),
    [
        ("PUT", "replicationcontrollers", "scale", {"spec": {"replicas": 5}}),
        ("PATCH", "replicationcontrollers", "scale", {"spec": {"replicas": 5}}),
        ("POST", "pods", "binding", {"target": {"name": "n"}}),
        ("POST", "pods", "eviction", {"apiVersion": "policy/v1", "kind": "Eviction"}),
    ],
)
async def test_a_subresource_that_responds_with_406_has_changed_nothing(send, method, plural, part, fields):
    named = {"metadata": {"name": "new", "labels": {"a": "b"}}}
    pod = named | {"spec": {"containers": [{"name": "c", "image": "i"}]}}
    before = await send(
        "POST", f"{TEAM}/{plural}", pod if plural == "pods" else named | {"spec": {"template": pod}}, status=201
    )
    media = MERGE if method == "PATCH" else "application/json"
    await send(method, f"{TEAM}/{plural}/new/{part}", named | fields, media, accept="text/html", status=406)
    assert await send("GET", f"{TEAM}/{plural}/new") == before
