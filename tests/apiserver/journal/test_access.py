"""Nobody sees a change to an object that they may not read."""

import re
from contextlib import asynccontextmanager
from dataclasses import replace
from unittest import mock

import orjson
import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import apps, core, rbac
from kajitori.api.redaction import CHANGED, HIDDEN
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.journal.documents import mask_earlier_values
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.interfaces import ANONYMOUS, User, Verdict
from kajitori.apiserver.requests.types import Request
from kajitori.history.reading import NoJournal, changes, snapshot
from kajitori.testing.simulated import simulated_cluster
from kajitori.why.objects import explain
from tests.support.apiserver.journal import config_map, journaled, reasons, revision_of, set_data
from tests.support.why import grant, pod
from tests.why.catalogue.manifests import app, behave


@asynccontextmanager
async def two_teams():
    async with simulated_cluster(1, journal=True) as cluster:
        for namespace in ("a", "b"):
            await cluster.client.create(core.NAMESPACE, {"metadata": {"name": namespace}})
            await cluster.apply([config_map("open", namespace, k="1"), config_map("closed", namespace, k="1")])
        await cluster.advance(1)
        yield cluster


def objects(page):
    return {(each["resource"], each["namespace"], each["name"]) for each in page["items"]}


async def rejected(question, message):
    with pytest.raises(Forbidden, match=message):
        await question


async def test_list_shows_a_kind_in_its_namespace_since_that_was_created():
    async with two_teams() as cluster:
        admin, ann = cluster.client, cluster.client_of("ann")
        earlier = revision_of(await set_data(admin, "closed", "a", k="of the earlier team"))
        await admin.delete(core.NAMESPACE, "a")
        await cluster.advance(30)
        await admin.create(core.NAMESPACE, {"metadata": {"name": "a"}})
        await cluster.apply([config_map("open", "a"), *grant("ann", ["list"], "configmaps", "a")])
        await admin.delete(core.CONFIG_MAP, "open", "a")
        await cluster.advance(1)
        page = await changes(ann, "a")
        assert objects(page) == {("configmaps", "a", "open"), ("configmaps", "a", "kube-root-ca.crt")}
        assert reasons(page) == ["hidden"]
        assert (await changes(ann, "a", "configmaps", "closed"))["items"] == []
        then = await snapshot(ann, "a", revision=earlier)
        assert (then["items"], then["unknown"]) == ([], [])
        assert {each["kind"] for each in (await snapshot(ann, "a", revision=page["revision"]))["items"]} == {
            "ConfigMap"
        }
        assert [(await changes(ann, where))["items"] for where in ("b", "")] == [[], []]
        await rejected(changes(ann, "a", "secrets"), 'cannot list resource "secrets"')
        await rejected(changes(ann, "", "configmaps"), "at the cluster scope")
        await rejected(snapshot(ann, "b", revision=earlier, resource="configmaps"), 'in the namespace "b"')
        assert ("configmaps", "a", "closed") in objects(await changes(admin, "a"))


async def test_get_shows_one_named_object_since_it_was_created():
    async with two_teams() as cluster:
        admin, ann = cluster.client, cluster.client_of("ann")
        role, binding = grant("ann", ["get"], "configmaps", "a")
        role["rules"][0]["resourceNames"] = ["open"]
        await cluster.apply([role, binding])
        await cluster.advance()
        assert objects(await changes(ann, "a", "configmaps", "open")) == {("configmaps", "a", "open")}
        assert (await changes(ann, "a"))["items"] == []
        await rejected(changes(ann, "a", "configmaps"), "cannot list")
        for namespace, name in (("a", "closed"), ("a", "missing"), ("b", "open"), ("", "open")):
            await rejected(changes(ann, namespace, "configmaps", name), "cannot get")
        await admin.delete(core.CONFIG_MAP, "open", "a")
        await rejected(changes(ann, "a", "configmaps", "open"), "a deleted object")
        await cluster.apply([config_map("open", "a", k="2")])
        page = await changes(ann, "a", "configmaps", "open", detail="states")
        assert [each["after"]["data"] for each in page["items"]] == [{"k": "2"}]
        await admin.raw("DELETE", "/apis/rbac.authorization.k8s.io/v1/namespaces/a/rolebindings/ann-configmaps-role")
        await cluster.advance()
        await rejected(changes(ann, "a", "configmaps", "open"), "cannot get")


async def test_nodes_and_anonymous_users_read_nothing_and_impersonation_applies():
    async with two_teams() as cluster:
        user = pod("p", "a", nodeName="sim-1", volumes=[{"name": "v", "configMap": {"name": "open"}}])
        await cluster.apply([user, *grant("ann", ["list", "patch"], "configmaps", "a")])
        await cluster.advance()
        node = cluster.client_of("system:node:sim-1", "system:nodes")
        await node.get(core.CONFIG_MAP, "open", "a")
        await rejected(changes(node, "a", "configmaps", "open"), "cannot read the journal")

        server = cluster._server
        with pytest.raises(NoJournal, match="system:anonymous"):
            await changes(LocalClient(server, ANONYMOUS), "a")
        server.install(replace(server.extension, authenticator=Extension().authenticator))

        async def as_ann(method, path, body=b""):
            headers = {"impersonate-user": "ann", "content-type": "application/merge-patch+json"}
            return orjson.loads((await server.respond(Request(method, path, headers=headers, body=body), None)).body)

        await as_ann("PATCH", "/api/v1/namespaces/a/configmaps/open", b'{"data": {"k": "2"}}')
        page = await as_ann("GET", "/apis/journal.kajitori.io/v1/namespaces/a/changes")
        assert {each["resource"] for each in page["items"]} == {"configmaps"}
        assert (page["items"][0]["user"], page["items"][0]["impersonator"]) == ("ann", "kubernetes-admin")

        deputy = User("deputy", ("system:authenticated",))
        server.install(replace(server.extension, authenticator=mock.Mock(**{"known.return_value": deputy})))
        await cluster.apply(grant("ann", ["list"], "pods", "a") + grant("deputy", ["impersonate:user-info"], "users"))
        for resource in ("changes", "pods"):
            await cluster.apply(grant("deputy", ["impersonate-on:user-info:list"], resource))
        await cluster.advance()
        path = "/apis/journal.kajitori.io/v1/namespaces/a/changes"
        assert {each["resource"] for each in (await as_ann("GET", path))["items"]} == {"pods"}


async def test_a_webhook_authorizer_is_asked_for_each_kind_and_not_for_each_change():
    class Webhook:
        def __init__(self):
            self.asked = []

        def authorize(self, asked):
            return Verdict.ASK if asked.verb == "list" and asked.resource != "changes" else Verdict.ALLOW, ""

        async def ask(self, asked):
            self.asked.append((asked.version, asked.resource, asked.namespace))
            return Verdict.ALLOW if (asked.resource, asked.namespace) == ("configmaps", "a") else Verdict.DENY, ""

    async with journaled() as (server, alice):
        server.install(Extension(authorizer=(webhook := Webhook())))
        await alice.create(core.NAMESPACE, {"metadata": {"name": "a"}})
        for name in "xyz":
            await alice.create(core.CONFIG_MAP, config_map(name, "a"))
            await alice.create(core.SECRET, {"metadata": {"name": name}}, "a")
        assert objects(await changes(alice, "a")) == {("configmaps", "a", name) for name in "xyz"}
        of_kinds = [("v1", kind, where) for kind in ("configmaps", "secrets") for where in ("", "a")]
        assert webhook.asked == [*of_kinds, ("v1", "secrets", "a")]  # the last is for earlier values


def with_password(value):
    """A Deployment as `kubectl apply` leaves it."""
    env = [{"name": "PASSWORD", "value": value}, {"name": "MODE", "value": "plain"}]
    spec = {"containers": [{"name": "env", "image": value[:3], "env": env}]}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    found = {"spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": template}}
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": orjson.dumps(found).decode()}
    return {"metadata": {"name": "web", "namespace": "a", "annotations": annotations}, **found}


async def test_earlier_values_need_the_permission_for_secrets_in_their_namespace():
    async with two_teams() as cluster:
        admin, ann = cluster.client, cluster.client_of("ann")
        for namespace in ("a", "b"):
            await set_data(admin, "open", namespace, k="first-password", kept="same")
            await set_data(admin, "open", namespace, k="second-password", kept="same")
            await set_data(admin, "open", namespace, k="present", kept="same")
        await set_data(admin, "closed", "a", k="deleted-password")
        earlier = revision_of(await admin.create(apps.DEPLOYMENT, with_password("old-password")))
        await admin.patch(apps.DEPLOYMENT, "web", with_password("new"), namespace="a")
        await admin.delete(core.CONFIG_MAP, "closed", "a")
        subjects = [{"kind": "User", "name": "ann"}]
        view = {"roleRef": {"kind": "ClusterRole", "name": "view"}, "subjects": subjects}
        await admin.create(rbac.CLUSTER_ROLE_BINDING, {"metadata": {"name": "ann"}, **view})
        await cluster.apply(grant("ann", ["list"], "secrets", "b"))
        await cluster.advance(1)

        async def values(namespace):
            page = await changes(ann, "", "configmaps", "open", detail="states")
            return [each["after"]["data"] for each in page["items"] if each["namespace"] == namespace][:3]

        assert await values("a") == [{"k": each, "kept": "same"} for each in ("present", CHANGED, CHANGED)]
        assert [each["k"] for each in await values("b")] == ["present", "second-password", "first-password"]
        of_web = await changes(ann, "a", "deployments.apps", "web", detail="states")
        (container,) = of_web["items"][-1]["after"]["spec"]["template"]["spec"]["containers"]
        assert (container["image"], [each["value"] for each in container["env"]]) == ("old", [HIDDEN, "plain"])
        for client, is_shown in ((ann, False), (admin, True)):
            for resource in ("configmaps", "deployments.apps"):
                page = await changes(client, "a", resource, detail="states")
                then = await snapshot(client, "a", revision=earlier, resource=resource)
                assert ["-password" in str(each) for each in (page, then)] == [is_shown, is_shown]


@pytest.mark.parametrize(
    "place",
    [
        lambda value: {"containers": [{"name": "app", "args": ["serve", f"--password={value}"]}]},
        lambda value: {"lifecycle": {"postStart": {"exec": {"command": ["login", value]}}}},
        lambda value: {"command": f"login {value}"},
        lambda value: {"httpGet": {"httpHeaders": [{"name": "Authorization", "value": value}]}},
        lambda value: {"database": {"adminPassword": value}},
        lambda value: {"API_KEY": value},
        lambda value: {"url": f"postgres://app:{value}@db/shop"},
        lambda value: {"s3": {"secretKey": value}},
        lambda value: {"license": {"key": value}},
        lambda value: {"values": f"auth:\n  pw: {value}\n"},
        lambda value: {"users": [{"name": "labels", "pw": value}]},
        lambda value: {"status": f"postgres://app:{value}@db"},
        lambda value: {"matrix": [[value]]},
        lambda value: {"template": {"metadata": {"annotations": {"name": value}}}},
    ],
)
def test_only_a_password_that_the_object_no_longer_has_is_masked(place):
    def state(value):
        spec = {"image": f"web:{len(value)}", "secretName": f"tls-{len(value)}", **place(value)}
        metadata = {"annotations": {"copy": orjson.dumps(spec).decode()}}
        return {"apiVersion": "example.com/v1", "metadata": metadata, "spec": spec}

    first, second, present = state("first-hunter2"), state("second-hunter2"), state("present")
    mask_earlier_values(first, second, present)
    assert "hunter2" not in str((first, second))
    assert (HIDDEN in str(first["spec"]), CHANGED in str(second["spec"])) == (True, True)
    assert (first["spec"]["image"], first["spec"]["secretName"]) == ("web:13", "tls-13")
    mask_earlier_values(None, latest := state("present"), present)
    assert latest == present


def test_an_argument_that_has_only_moved_is_not_masked():
    old = {"args": ["--token=hunter2", "serve"]}
    mask_earlier_values(None, old, {"args": ["serve"]})
    assert old == {"args": [HIDDEN, "serve"]}


def test_a_change_shows_although_all_its_values_are_masked():
    custom = {"apiVersion": "example.com/v1"}
    old = {**custom, "args": ["a", "b"], "pin": 1234, "size": 3, "enabled": True}
    new = {**custom, "args": ["b", "a"], "pin": 5678, "size": 5, "enabled": False}
    mask_earlier_values(old, new, {})
    assert old == {**custom, "args": [HIDDEN, HIDDEN], "pin": HIDDEN, "size": 3, "enabled": True}
    assert new == {**custom, "args": [CHANGED, CHANGED], "pin": CHANGED, "size": 5, "enabled": False}


async def test_a_deleted_workload_keeps_all_values_but_its_free_text():
    async with simulated_cluster(1) as cluster:
        await cluster.client.create(core.NAMESPACE, {"metadata": {"name": "a"}})
        await cluster.client.create(apps.DEPLOYMENT, with_password("old-password"))
        await cluster.advance(30)
        masked = set()
        for resource in (apps.DEPLOYMENT, apps.REPLICA_SET, core.POD):
            (state,) = (await cluster.client.list(resource, "a")).items
            state = orjson.loads(orjson.dumps({"apiVersion": resource.api_version, **state}))
            del state["metadata"]["managedFields"]
            mask_earlier_values(state, None, None)
            masked |= set(re.findall(rf'"([^"]+)":"{HIDDEN}"', orjson.dumps(state).decode()))
        assert masked == {"kubectl.kubernetes.io/last-applied-configuration", "value", "message", "path"}


def test_the_keys_of_a_config_map_make_no_value_harmless():
    old = {"apiVersion": "v1", "data": {"image": "hunter2", "userName": "hunter2"}}
    mask_earlier_values(old, None, None)
    assert old["data"] == {"image": HIDDEN, "userName": HIDDEN}


async def test_why_reverts_no_change_to_a_masked_value():
    async with simulated_cluster(1, journal=True) as cluster:
        crash = behave("image: 'web:2', runsFor: 1s, exitCode: 1")
        reader = [*grant("ann", ["get", "list"], "deployments"), *grant("ann", ["get", "list"], "replicasets")]
        await cluster.apply([crash, app("args: [--mode=old]"), *reader, *grant("ann", ["get", "list"], "pods")])
        await cluster.advance(30)
        await cluster.apply(app("image: 'web:2', args: [--mode=new]"))
        await cluster.advance(30)
        for client, has_undo in ((cluster.client, True), (cluster.client_of("ann"), False)):
            (cause, *_) = (await explain(client, "deploy", "web", "default", cluster.clock)).root_causes()
            assert bool(cause.change.undo) == has_undo
