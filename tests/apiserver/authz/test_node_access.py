"""All that the node authorizer allows. Every other verb, subresource, name, namespace and selector is rejected."""

from collections import defaultdict
from itertools import product
from pathlib import Path

import pytest

from kajitori.api.kinds import core
from kajitori.api.resource import ALL_VERBS
from kajitori.apiserver.authz import node, node_graph
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict
from tests.support.caches import vary
from tests.support.transcripts import check_transcript
from tools.harness.fakes.objects import FakeObjects

NODE = User("system:node:own", ("system:nodes",))
READ, STATUS = "get list watch", "update/status patch/status"
ALLOWED = {
    # resource: its namespace; the verbs for the node's own object, for any object, and with a selector for the node
    "secrets": ("team", READ, "", ""),
    "configmaps": ("team", READ, "", ""),
    "persistentvolumeclaims": ("team", f"{READ} {STATUS}", "", ""),
    "persistentvolumes": ("", "get", "", ""),
    "serviceaccounts": ("team", "get create/token", "", ""),
    "nodes": ("", f"{READ} delete", f"create update patch {STATUS}", ""),
    "pods": ("team", READ, f"create delete create/eviction {STATUS}", "list watch"),
    "resourceclaims": ("team", "get", "", ""),
    "resourceslices": ("", "get update patch delete", "create", "list watch deletecollection"),
    "volumeattachments": ("", "get", "", ""),
    "leases": ("kube-node-lease", "get update patch delete", "create", ""),
    "csinodes": ("", "get update patch delete", "create", ""),
    "podcertificaterequests": ("team", "get", "create", "list watch"),
}
CSI_SECRETS = ("nodePublishSecretRef", "nodeStageSecretRef", "nodeExpandSecretRef", "controllerPublishSecretRef")


def put_pod(objects, name, owner):
    sources = {"secret": "secretName", "configMap": "name", "persistentVolumeClaim": "claimName"}
    spec = {
        "nodeName": owner,
        "serviceAccountName": owner,
        "containers": [],
        "volumes": [{"name": kind, kind: {key: owner}} for kind, key in sources.items()],
        "resourceClaims": [{"name": "c", "resourceClaimName": owner}],
    }
    objects.put(core.POD, {"metadata": {"name": name, "namespace": "team"}, "spec": spec})


@pytest.fixture
def objects():
    """Two nodes, each with objects of its own name."""
    made = FakeObjects()
    for name in ("own", "other"):
        put_pod(made, name, name)
        csi = {field: {"namespace": "storage", "name": f"{name}-{field}"} for field in CSI_SECRETS}
        spec = {"claimRef": {"namespace": "team", "name": name}, "csi": csi}
        made.put(core.PERSISTENT_VOLUME, {"metadata": {"name": name}, "spec": spec})
        for kind in (node_graph.VOLUME_ATTACHMENT, node_graph.RESOURCE_SLICE, node_graph.POD_CERTIFICATE_REQUEST):
            made.put(
                kind, {"metadata": {"name": name, "namespace": ALLOWED[kind.plural][0]}, "spec": {"nodeName": name}}
            )
    return made


@pytest.fixture
def authorizer(objects, monkeypatch):
    monkeypatch.setattr(node_graph, "is_served", lambda _: True)
    monkeypatch.setattr(node.features, "enabled", lambda _: True)
    return node.NodeAuthorizer(node_graph.NodeGraph(objects), ())


def list_allowed(authorizer, resource, namespace, name, selector="", user=NODE):
    (group,) = (group for group, plural in authorizer._special if plural == resource)
    parts = ("",) if resource == "leases" else ("", "status", "token", "eviction", "exec", "log", "proxy")
    requests = (
        Attributes(user, verb, group, "v1", resource, part, namespace, name, field_selector=selector)
        for verb, part in product(ALL_VERBS, parts)
    )
    return {
        f"{each.verb}/{each.subresource}".rstrip("/")
        for each in requests
        if authorizer.authorize(each)[0] is Verdict.ALLOW
    }


def test_table_has_every_kind(authorizer):
    assert {plural for _, plural in authorizer._special} == set(ALLOWED)


@pytest.mark.parametrize("resource", ALLOWED)
def test_node_may_do_exactly_this(authorizer, resource):
    namespace = ALLOWED[resource][0]
    own, always, selected = (set(verbs.split()) for verbs in ALLOWED[resource][1:])
    assert list_allowed(authorizer, resource, namespace, "own") == own | always
    assert list_allowed(authorizer, resource, namespace, "other") == always
    assert list_allowed(authorizer, resource, namespace, "", "spec.nodeName=own") == selected | always
    for selector in ("", "spec.nodeName=other", "spec.nodeName!=own", "metadata.name=other", "malformed"):
        assert list_allowed(authorizer, resource, namespace, "", selector) == always
    for elsewhere in ("", "elsewhere") if namespace else ():
        assert list_allowed(authorizer, resource, elsewhere, "own") == (set() if resource == "leases" else always)
    for user in (
        User("own", NODE.groups),
        User("system:node:", NODE.groups),
        *(User(NODE.name, each) for each in vary(NODE.groups)),
    ):
        assert list_allowed(authorizer, resource, namespace, "own", user=user) == set()


@pytest.mark.parametrize("deleted", [core.POD, core.PERSISTENT_VOLUME])
async def test_node_reads_its_secrets_of_a_volume_while_it_uses_the_volume(objects, authorizer, deleted):
    def list_readable():
        names = (f"{owner}-{field}" for owner, field in product(("own", "other"), CSI_SECRETS))
        return [name for name in names if list_allowed(authorizer, "secrets", "storage", name)]

    put_pod(objects, "second", "own")
    put_pod(objects, "second", "own")
    await objects.delete(core.POD, "second", "team")
    assert list_readable() == [f"own-{field}" for field in CSI_SECRETS[:3]]
    await objects.delete(deleted, "own", ALLOWED[deleted.plural][0])
    assert list_readable() == []
    assert not list_allowed(authorizer, "persistentvolumes", "", "own")


@pytest.mark.parametrize("kind", [core.POD, node_graph.VOLUME_ATTACHMENT, node_graph.RESOURCE_SLICE])
async def test_access_ends_with_the_object(objects, authorizer, kind):
    namespace = ALLOWED[kind.plural][0]
    await objects.delete(kind, "own", namespace)
    assert "get" not in list_allowed(authorizer, kind.plural, namespace, "own")


def test_rejections_have_the_recorded_reasons(authorizer):
    lines = []
    for group, resource in authorizer._special:
        requests = defaultdict(list)
        for verb, part, name in product((*sorted(ALL_VERBS), "proxy"), ("", "status"), ("", "other")):
            asked = Attributes(NODE, verb, group, "v1", resource, part, ALLOWED[resource][0], name)
            verdict, reason = authorizer.authorize(asked)
            if verdict is not Verdict.ALLOW:
                requests[verdict.name, reason].append(f"{verb}/{part}".rstrip("/") + f"({name})")
        lines += [f"{resource}: {' '.join(key)}\n    {' '.join(each)}" for key, each in requests.items()]
    check_transcript(Path(__file__).with_name("node_rejections.txt"), lines)


def test_a_node_loses_its_access_when_a_pods_name_moves_to_another_node_in_one_event():
    objects = FakeObjects()
    graph = node_graph.NodeGraph(objects)
    for name in ("old", "new"):
        spec = {"nodeName": name, "containers": [], "volumes": [{"name": "v", "secret": {"secretName": "login"}}]}
        objects.put(core.POD, {"metadata": {"name": "db-0", "namespace": "team"}, "spec": spec})
    assert [name for name in ("old", "new") if graph.reaches(name, ("secrets", "team", "login"))] == ["new"]
