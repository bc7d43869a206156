"""The history of one object, as the command prints it."""

import pytest

from kajitori.api.kinds import apps, core
from kajitori.history.objects import Selection, object_history, recent_changes
from kajitori.history.text import render
from kajitori.testing.simulated import simulated_cluster
from tests.support.apiserver.journal import config_map, journaled, set_data
from tests.support.why import grant, workload


async def printed(client, kind, name, **options):
    return render(await object_history(client, kind, name, "default", Selection(**options)))


async def test_it_shows_who_changed_what_and_when():
    async with journaled() as (server, alice):
        await alice.create(apps.DEPLOYMENT, workload("Deployment", "web", 1), "default")
        await alice.patch(apps.DEPLOYMENT, "web", {"status": {"replicas": 1}}, "default", subresource="status")
        await server.clock.advance(1.5)
        await alice.patch(apps.DEPLOYMENT, "web", {"spec": {"replicas": 2, "paused": True}}, "default")
        assert (await printed(alice, "deploy", "web")).splitlines() == [
            "Deployment default/web",
            "",
            "2027-01-15T08:00:00.000Z  created by alice with kubectl  (revision 2)",
            "",
            "2027-01-15T08:00:01.500Z  updated (patch) by alice with kubectl  (revision 4)",
            "  ~ spec.replicas: 1 -> 2",
            "  + spec.paused: true",
            "",
            "Note: status updates are not shown (1): add --status.",
        ]
        text = await printed(alice, "deployments.apps", "web", with_status=True, limit=1, before=4)
        assert "updated (patch/status)" in text
        assert "there are earlier changes" in text
        hidden = {"metadata": {"annotations": {"a": "b"}}, "status": {"replicas": 2}}
        await alice.patch(apps.DEPLOYMENT, "web", hidden, "default", subresource="status")
        assert '(revision 5)\n  + metadata.annotations: {"a":"b"}\n\n' in await printed(alice, "deploy", "web")
        assert await printed(alice, "node", "n") == "Node n has no changes in the journal."
        with pytest.raises(LookupError, match="no kind gadget"):
            await printed(alice, "gadget", "web")


async def test_values_cannot_control_the_terminal():
    async with journaled() as (_, alice):
        await alice.create(core.CONFIG_MAP, config_map("c", file="a\nb\nc\n", line="x"))
        await set_data(alice, "c", file="a\n\x1b[2Jb\rforged\nc\n", line="\x9b\u202e" + "y" * 500)
        text = await printed(alice, "cm", "c")
    assert "      -b\n      + [2Jb forged\n" in text
    assert all(line.isprintable() and len(line) < 300 for line in text.split("\n"))


async def test_it_shows_what_a_deleted_object_contained():
    async with journaled() as (_, alice):
        await alice.create(core.CONFIG_MAP, config_map("c", color="red"))
        await set_data(alice, "c", color="blue\x1b[2J")
        await alice.delete(core.CONFIG_MAP, "c", "default")
        await alice.create(core.SECRET, {"metadata": {"name": "s"}, "stringData": {"key": "hidden"}}, "default")
        await alice.delete(core.SECRET, "s", "default")
        found = await object_history(alice, "cm", "c", "default", Selection())
        secret = await object_history(alice, "secret", "s", "default", Selection())
    created, updated, deleted = found["items"]
    assert (created["after"]["data"], deleted["before"]["data"]) == ({"color": "red"}, {"color": "blue\x1b[2J"})
    assert not updated.keys() & {"before", "after"}
    assert "    color: red" not in render(found) and '    color: "blue\\e[2J"' in render(found)
    assert "    color: red" in render(found, with_content=True)
    assert "key" in str(secret) and "hidden" not in str(secret) and "aGlkZGVu" not in str(secret)


async def test_the_changes_of_a_namespace_are_selected_by_time_and_kind():
    async def names(*kinds, namespace="default", **options):
        found = await recent_changes(alice, kinds, namespace, Selection(**options))
        return [change["name"] for change in found["items"]], found["more"]

    async with journaled() as (server, alice):
        for name in ("early", "middle"):
            await alice.create(core.CONFIG_MAP, config_map(name))
            await server.clock.advance(600)
        await alice.create(apps.DEPLOYMENT, workload("Deployment", "web", 1), "default")
        await alice.create(core.CONFIG_MAP, config_map("elsewhere", "shop"))
        await alice.create(core.CONFIG_MAP, config_map("late"))
        assert await names(since_s=-900) == (["middle", "web", "late"], False)
        assert await names(since_s=-900, until_s=-300) == (["middle"], False)
        assert await names(until_s=server.clock.now() - 900) == (["early"], False)
        assert await names(until_s=-86400) == ([], False)
        assert await names("cm", namespace="", since_s=-60) == (["elsewhere", "late"], False)
        assert await names("cm", "deploy", "configmaps", limit=2) == (["web", "late"], True)
        assert await names(actor="controller") == ([], False)
        text = render(await recent_changes(alice, ["deploy"], "default", Selection()))
    assert text.splitlines()[::2] == [
        "Namespace default",
        "2027-01-15T08:20:00.000Z  Deployment web created by alice with kubectl  (revision 4)",
    ]


async def test_objects_of_a_deleted_crd_keep_their_history():
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"kind": "Widget", "plural": "widgets", "shortNames": ["wg"]}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    crd = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
    reader = grant("ann", ["list"], "widgets", "default")
    reader[0]["rules"][0]["apiGroups"] = ["example.com"]
    async with simulated_cluster(1, journal=True) as cluster:
        await cluster.apply([crd | {"metadata": {"name": "widgets.example.com"}}, *reader])
        await cluster.advance(5)
        await cluster.apply([{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}}])
        await cluster.client.raw(
            "DELETE", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com"
        )
        await cluster.advance(30)
        assert (await cluster.client.raw("GET", "/apis/example.com/v1"))[0] == 404
        for client, word in ((cluster.client, "wg"), (cluster.client_of("ann"), "widgets.example.com")):
            text = await printed(client, word, "w")
            assert text.startswith("Widget default/w\n") and "deleted" in text
        with pytest.raises(LookupError, match=r"give PLURAL\.GROUP"):
            await printed(cluster.client_of("ann"), "wg", "w")
