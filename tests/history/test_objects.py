"""The history of one object, as the command prints it."""

import pytest

from kajitori.api.kinds import apps, core
from kajitori.history.objects import object_history
from kajitori.history.text import render
from tests.support.apiserver.journal import asynchronous, config_map, journaled, set_data
from tests.support.why import workload


async def printed(client, kind, name, **options):
    defaults = {"after": 0, "before": 0, "limit": 50, "with_status": False}
    return render(await object_history(client, kind, name, "default", **defaults | options))


@asynchronous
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


@asynchronous
async def test_values_cannot_control_the_terminal():
    async with journaled() as (_, alice):
        await alice.create(core.CONFIG_MAP, config_map("c", file="a\nb\nc\n", line="x"))
        await set_data(alice, "c", file="a\n\x1b[2Jb\rforged\nc\n", line="\x9b\u202e" + "y" * 500)
        text = await printed(alice, "cm", "c")
    assert "      -b\n      + [2Jb forged\n" in text
    assert all(line.isprintable() and len(line) < 300 for line in text.split("\n"))
