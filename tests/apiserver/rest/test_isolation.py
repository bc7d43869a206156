"""No request of one namespace's user returns or changes another's objects, and no deletion takes a bystander.

The kinds, verbs, subresources and selectable fields come from the server's registry.
"""

from itertools import product

import orjson
import pytest

from kajitori.api.errors import Conflict
from kajitori.api.kinds import core, rbac
from kajitori.api.registry import BUILTIN, Registry
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.response import Sink
from tests.support.apiserver.every_kind import DOCUMENTS, NAMES, WIDGETS
from tests.support.apiserver.new_objects import VERBS
from tests.support.apiserver.secured_server import Identity, binding, secured_cluster

OWN, OTHER = "team", "team-2"
"""One name begins with the other, as their keys in the datastore do."""
MARK = "confidential"
STORED = [each for each in Registry(BUILTIN) if {"create", "list", "delete"} <= {*each.verbs}]
WIDGET = "example.com/v1/widgets"
KINDS = [*(f"{each.group}/{each.version}/{each.plural}" for each in STORED if each.namespaced), WIDGET]
CLUSTER_KINDS = [each for each in STORED if not each.namespaced]
BODIES = {
    "scale": {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 7}},
    "binding": {"apiVersion": "v1", "kind": "Binding", "target": {"kind": "Node", "name": "missing"}},
    "eviction": {"apiVersion": "policy/v1", "kind": "Eviction"},
    "token": {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}},
}


class Received(Sink):
    writable = True
    text = b""

    def write(self, chunk):
        self.text += chunk


@pytest.fixture(scope="module")
async def cluster(tmp_path_factory):
    async with secured_cluster(tmp_path_factory.mktemp("server")) as made:
        await made.make("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGETS)
        await made.make(core.NAMESPACE.path(), {"metadata": {"name": OTHER}})
        await made.make(core.SERVICE_ACCOUNT.path(OTHER), {"metadata": {"name": "default"}})
        await made.make(rbac.ROLE_BINDING.path(OWN), binding("everything", "user", "cluster-admin"))
        await made.clock.settle()
        yield made


@pytest.fixture(params=KINDS)
async def kind(request, cluster):
    """Both namespaces have an object `twin` of this kind, and the other one also has `private`."""
    resource = cluster.server.registry.by_path(*request.param.split("/"))
    for namespace, name in ((OWN, "twin"), (OTHER, "twin"), (OTHER, "private")):
        labels = {"test": "yes"} | ({"mark": MARK} if namespace == OTHER else {})
        await cluster.make(resource.path(namespace), build_object(resource, namespace, name, labels))
    await cluster.clock.settle()
    yield resource
    for namespace in (OWN, OTHER):
        for obj in await list_objects(cluster, resource, namespace):
            await remove(cluster, resource, namespace, obj["metadata"]["name"])


def build_object(resource, namespace, name, labels=(("test", "yes"),)):
    text = orjson.dumps(DOCUMENTS.get((resource.group, resource.plural), {}))
    body = orjson.loads(text.replace(b'"team"', orjson.dumps(namespace or OWN)))
    metadata = {"name": name, "namespace": namespace, "labels": dict(labels)}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, **body}


async def list_objects(cluster, resource, namespace):
    return (await LocalClient(cluster.server).list(resource, namespace, label_selector="test")).items


async def remove(cluster, resource, namespace, name):
    await cluster.ask("root", "DELETE", f"{resource.path(namespace, name)}?gracePeriodSeconds=0")
    await cluster.ask("root", "PATCH", resource.path(namespace, name), {"metadata": {"finalizers": None}}, patch=True)


def list_selectors(resource):
    fields = [f"metadata.namespace{test}" for test in (f"={OTHER}", f"!={OWN}", "=", f"={OTHER},metadata.name=twin")]
    fields += ["metadata.name=twin", "metadata.name=private"]
    for name in resource.stored_field_names or resource.selectable_fields:
        fields += [f"{name}=", f"{name}={OTHER}", f"{name}!=x"]
    return [*(f"fieldSelector={each}" for each in fields), f"labelSelector=mark={MARK}", "labelSelector=mark", ""]


async def test_lists_and_watches_show_only_the_own_namespace(cluster, kind):
    page = orjson.loads((await cluster.ask("root", "GET", f"{kind.path(OTHER)}?limit=1")).body)["metadata"]
    version = f"resourceVersion={page['resourceVersion']}"
    modes = [
        "",
        "resourceVersion=0",
        "limit=9",
        f"{version}&resourceVersionMatch=Exact",
        f"continue={page['continue']}",
    ]
    modes += ["watch=true", f"watch=true&{version}"]
    modes += ["watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"]
    responses = {}
    for selector, mode in product(list_selectors(kind), modes):
        response = await cluster.ask("user", "GET", f"{kind.path(OWN)}?{selector}&{mode}")
        responses[selector, mode] = response, (sink := Received())
        if response.source:
            response.source.start(sink)
    for namespace in (OTHER, OWN):
        await remove(cluster, kind, namespace, "twin")
    await cluster.clock.advance(0.1)
    for (selector, mode), (response, sink) in responses.items():
        if response.source:
            response.source.stop()
        text = response.body + sink.text
        assert response.status < 500 and MARK.encode() not in text, (selector, mode)
        assert b'"twin"' in text or selector or "continue" in mode, mode


async def test_requests_outside_the_own_namespace_are_forbidden(cluster, kind):
    paths = [kind.path(OTHER, "twin", part) for part in ("", *(each.name for each in kind.subresources))]
    for collection, watch in product((kind.path(), kind.path(OTHER)), ("false", "true")):
        paths += [f"{collection}?watch={watch}&fieldSelector=metadata.namespace={OWN}"]
    for path, method in product(paths, {method for method, _ in VERBS.values()}):
        response = await cluster.ask("user", method, path, build_object(kind, OWN, "twin"))
        assert response.status == 403, (method, path)


async def test_no_verb_follows_a_name_or_a_body_into_another_namespace(cluster, kind):
    before = await list_objects(cluster, kind, OTHER)
    secrets = [MARK, *(obj["metadata"]["uid"] for obj in before)]
    statuses = set()
    parts = [*(each.name for each in kind.subresources), ""]
    for part, name, claimed, verb in product(parts, ("private", "twin"), (OTHER, OWN), VERBS):
        method, content_type = VERBS[verb]
        body = build_object(kind, claimed, name, {"test": verb})
        if part in BODIES:
            body = BODIES[part] | {"metadata": body["metadata"]}
        if verb == "json":
            body = [{"op": "replace", "path": "/metadata/namespace", "value": claimed}]
        path = kind.path(OWN, "" if verb == "create" and not part else name, part) + "?fieldManager=test"
        response = await cluster.ask("user", method, path, body if content_type else None, content_type=content_type)
        statuses.add(response.status)
        assert not any(each.encode() in response.body for each in secrets), (verb, path)
        if part and name == "private":
            assert response.status >= 400, (verb, path)
    assert statuses >= {200, 201, 400, 404}
    assert await list_objects(cluster, kind, OTHER) == before
    assert {obj["metadata"]["namespace"] for obj in await list_objects(cluster, kind, OWN)} <= {OWN}


async def test_deletions_leave_similar_objects_alone(cluster, kind):
    similar = await cluster.make(kind.path(OWN), build_object(kind, OWN, "twin-2", {"test": "no"}))
    before = await list_objects(cluster, kind, OTHER)
    for selector in list_selectors(kind):
        query = selector if selector.startswith("label") else f"{selector}&labelSelector=test=yes"
        response = await cluster.ask("user", "DELETE", f"{kind.path(OWN)}?{query}")
        assert response.status < 500 and MARK.encode() not in response.body, selector
    left = [obj["metadata"] for obj in await list_objects(cluster, kind, OWN)]
    assert [each["uid"] for each in left if "deletionTimestamp" not in each] == [similar["metadata"]["uid"]]
    assert await list_objects(cluster, kind, OTHER) == before


async def assert_stale_deletions_fail(cluster, resource, obj, uid):
    name, namespace = obj["metadata"]["name"], obj["metadata"].get("namespace", "")
    for preconditions in ({"uid": uid}, {"resourceVersion": "1"}):
        response = await cluster.ask("root", "DELETE", resource.path(namespace, name), {"preconditions": preconditions})
        assert response.status == 409
    with pytest.raises(Conflict):
        await cluster.server.objects.delete(resource, name, namespace, uid=uid)
    assert (await cluster.ask("root", "DELETE", f"{resource.path(namespace, name)}?dryRun=All")).status == 200
    assert "deletionTimestamp" not in (await cluster.server.objects.get(resource, name, namespace))["metadata"]


async def test_deletion_leaves_a_recreated_object_alone(cluster, kind):
    (old,) = await list_objects(cluster, kind, OWN)
    await remove(cluster, kind, OWN, "twin")
    new = await cluster.make(kind.path(OWN), build_object(kind, OWN, "twin"))
    await assert_stale_deletions_fail(cluster, kind, new, old["metadata"]["uid"])


@pytest.mark.parametrize("resource", CLUSTER_KINDS, ids=lambda each: each.qualified_name)
async def test_cluster_scoped_object_is_out_of_reach(cluster, resource):
    name = NAMES.get(resource.plural, "twin")
    body = build_object(resource, "", name, {"mark": MARK})
    if resource.plural == "certificatesigningrequests":
        body["spec"] = cluster.signing_request()["spec"]
    obj = await cluster.make(resource.path(), body)
    inside = f"{resource.path().removesuffix(resource.plural)}namespaces/{OWN}/{resource.plural}"
    tails = [
        "",
        f"?fieldSelector=metadata.name={OWN}",
        f"/{name}",
        *(f"/{name}/{each.name}" for each in resource.subresources),
    ]
    for collection, tail, (method, media) in product((resource.path(), inside), tails, VERBS.values()):
        response = await cluster.ask("user", method, collection + tail, body if media else None, content_type=media)
        assert response.status in (403, 404), (method, collection + tail)
    await assert_stale_deletions_fail(cluster, resource, obj, "earlier")
    await remove(cluster, resource, "", name)


async def test_selector_that_a_verb_ignores_grants_nothing(cluster):
    """The Ingress controller may read certificates, and a node its own pods."""
    cluster.identities["ingress"] = Identity(cluster.certificate("system:kajitori:ingress"))
    for user, resource, name, selector in (
        ("ingress", core.SECRET, "s", "type=kubernetes.io/tls"),
        ("node-2", core.POD, "p", "spec.nodeName=node-2"),
    ):
        listed = await cluster.ask(user, "GET", f"{resource.path(OWN)}?fieldSelector={selector}")
        assert orjson.loads(listed.body)["items"] == []
        assert (await cluster.ask(user, "GET", f"{resource.path(OWN, name)}?fieldSelector={selector}")).status == 403


async def test_no_collection_of_the_cluster_is_served_inside_a_namespace(cluster):
    """Discovery also lists the kinds that are not stored, such as reviews and metrics."""
    groups = orjson.loads((await cluster.ask("user", "GET", "/apis")).body)["groups"]
    for root in ["/api/v1", *(f"/apis/{each['groupVersion']}" for group in groups for each in group["versions"])]:
        for resource in orjson.loads((await cluster.ask("user", "GET", root)).body).get("resources", ()):
            for method in () if resource["namespaced"] else ("GET", "POST"):
                path = f"{root}/namespaces/{OWN}/{resource['name'].replace('/', '/node-1/')}"
                assert (await cluster.ask("user", method, path, {})).status in (403, 404, 405), path


async def test_watch_of_metadata_shows_no_content(cluster):
    request = cluster.request("user", "GET", f"{core.SECRET.path(OWN)}?watch=true", b"")
    request.headers["accept"] = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    source = (await cluster.server._pipeline(request)).source
    source.start(sink := Received())
    await cluster.ask("root", "PATCH", core.SECRET.path(OWN, "s"), {"stringData": {"a": "b"}}, patch=True)
    await cluster.clock.advance(0.1)
    source.stop()
    assert [set(orjson.loads(line)["object"]) for line in sink.text.splitlines()] == [
        {"apiVersion", "kind", "metadata"}
    ] * 2
