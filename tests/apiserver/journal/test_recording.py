"""The entries of the journal, and the states that it restores from them."""

import base64
import random

import orjson
import pytest

from kajitori.api.kinds import apps, core
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.times import micro_timestamp
from kajitori.apiserver.journal import reader, recorder
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.interfaces import User
from kajitori.history.reading import NoJournal, changes, snapshot
from tests.support.apiserver.journal import config_map, journaled, reasons, revision_of, set_data
from tests.support.why import workload
from tools.harness.fakes.cluster import ControlPlane


async def test_a_change_has_its_user_verb_time_and_difference():
    async with journaled() as (server, alice):
        await alice.create(apps.DEPLOYMENT, workload("Deployment", "web", 1), "default")
        await server.clock.advance(0.25)
        bob = LocalClient(server, User("bob"))
        scaled = await bob.patch(apps.DEPLOYMENT, "web", {"spec": {"replicas": 3}}, "default", subresource="scale")
        await alice.delete_collection(apps.DEPLOYMENT, "default")
        page = await changes(alice, "default", "deployments.apps", "web", detail="states")
    deleted, updated, created = page["items"]
    assert [(c["type"], c["user"], c["verb"], c["subresource"]) for c in page["items"]] == [
        ("deleted", "alice", "deletecollection", ""),
        ("updated", "bob", "patch", "scale"),
        ("created", "alice", "create", ""),
    ]
    assert (updated["revision"], updated["time"]) == (revision_of(scaled), "2027-01-15T08:00:00.250000Z")
    assert {"path": "spec.replicas", "old": 1, "new": 3} in updated["changes"]
    assert (created["before"], created["after"], deleted["before"]) == (None, updated["before"], updated["after"])
    assert (deleted["after"], created["userAgent"], page["gaps"]) == (None, "kubectl/v1.36", [])
    assert "managedFields" not in created["after"]["metadata"]


async def test_the_journal_uses_no_revisions_and_omits_writes_that_change_nothing():
    async with journaled() as (server, alice):
        created = await alice.create(core.CONFIG_MAP, config_map("a", k="1"))
        await set_data(alice, "a", k="1")
        await alice.raw("DELETE", "/api/v1/namespaces/default/configmaps/a?dryRun=All")
        await server.clock.advance(3600)
        assert len((await changes(alice))["items"]) == 1
        assert revision_of(await set_data(alice, "a", k="2")) == revision_of(created) + 1


@pytest.mark.parametrize("size_bytes", [16 << 20, 96 << 10])
async def test_every_state_is_the_one_that_was_stored_or_is_reported_as_lost(size_bytes):
    rng, stored, moments = random.Random(1), {}, {}
    async with journaled(JournalConfig(size_bytes=size_bytes)) as (server, alice):
        for step in range(300):
            name, text = rng.choice("aaaabcde"), f"{step}" * 100
            if name not in stored or rng.random() < 0.8:
                write = (
                    set_data(alice, name, k=text)
                    if name in stored
                    else alice.create(core.CONFIG_MAP, config_map(name, k=text))
                )
                await write
                stored[name] = text
            else:
                await alice.delete(core.CONFIG_MAP, name, "default")
                del stored[name]
            moments[await server.backend.storage.revision()] = dict(stored), micro_timestamp(server.clock.now())
            await server.clock.advance(rng.choice((0.01, 0.01, 2)))
        is_complete = size_bytes > 1 << 20
        for oldest_first in (False, True):
            found, bound, more = [], {}, True
            while more:
                page = await changes(alice, limit=37, oldest_first=oldest_first, detail="states", **bound)
                found, more = found + page["items"], page["more"]
                bound = {"after" if oldest_first else "before": found[-1]["revision"]}
            revisions = [change["revision"] for change in found]
            assert revisions == sorted(set(revisions), reverse=not oldest_first)
            assert (len(found) == 300) == is_complete
        gaps = (await changes(alice))["gaps"]
        for missing in moments.keys() - set(revisions):
            assert any(gap["fromRevision"] <= missing <= gap["toRevision"] for gap in gaps)
        for change in found:
            if change["after"] or is_complete:
                after = change["after"] and change["after"]["data"]["k"]
                assert after == moments[change["revision"]][0].get(change["name"])
        for revision, (expected, time) in list(moments.items())[::7]:
            then = await snapshot(alice, "default", revision=revision)
            shown = {each["metadata"]["name"]: each["data"]["k"] for each in then["items"]}
            assert shown.items() <= expected.items()
            assert (shown == expected and not then["unknown"]) or (then["gaps"] and not is_complete)
            if is_complete:
                assert await snapshot(alice, "default", time=time) == then


async def test_heartbeats_and_events_are_not_recorded_but_real_changes_of_their_objects_are():
    async with journaled() as (server, alice):
        await alice.create(LEASE, {"metadata": {"name": "l"}, "spec": {"holderIdentity": "a"}}, "default")
        await alice.create(core.NODE, {"metadata": {"name": "n"}})
        for beat, (holder, ready) in enumerate([("a", "True")] * 5 + [("b", "False")] * 5):
            await server.clock.advance(10)
            spec = {"holderIdentity": holder, "renewTime": micro_timestamp(server.clock.now())}
            await alice.patch(LEASE, "l", {"spec": spec}, "default")
            conditions = [{"type": "Ready", "status": ready, "lastHeartbeatTime": f"2027-01-01T00:00:0{beat}Z"}]
            await alice.patch(core.NODE, "n", {"status": {"conditions": conditions}}, subresource="status")
            event = {"metadata": {"name": f"e{beat}"}, "involvedObject": {"namespace": "default"}}
            await alice.create(core.EVENT, event, "default")
        page = await changes(alice)
        assert [change["resource"] for change in page["items"]] == ["nodes", "leases.coordination.k8s.io"] * 3
        assert {"path": "status.conditions[type=Ready].status", "old": "True", "new": "False"} in page["items"][0][
            "changes"
        ]
        assert {"path": "spec.holderIdentity", "old": "a", "new": "b"} in page["items"][1]["changes"]
        assert reasons(await changes(alice, "default", "events")) == ["excluded"]


async def test_the_data_of_secrets_is_neither_stored_nor_shown(tmp_path):
    def secret(value):
        data = {"password": base64.b64encode(value.encode()).decode(), "same": "c2FtZXNhbWU="}
        plain = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "stringData": {"password": value}}
        annotations = {"kubectl.kubernetes.io/last-applied-configuration": orjson.dumps(plain).decode(), "copy": value}
        return {"metadata": {"name": "s", "namespace": "default", "annotations": annotations}, "data": data}

    async with journaled(JournalConfig(tmp_path / "journal")) as (_, alice):
        first = await alice.create(core.SECRET, secret("hunter1"))
        await alice.update(core.SECRET, secret("hunter2"))
        await alice.delete(core.SECRET, "s", "default")
        last = await alice.create(core.SECRET, secret("hunter3"))
        page = await changes(alice, detail="states")
        moments = [await snapshot(alice, "default", revision=revision_of(each)) for each in (first, last)]
    assert [list(each["items"][0]["data"]) for each in moments] == [["password", "same"]] * 2
    in_data = [each for each in page["items"][2]["changes"] if each["path"].startswith("data")]
    assert in_data == [{"path": "data.password", "old": "<redacted>", "new": "<redacted, changed>"}]
    for written in (orjson.dumps([page, moments]), *(file.read_bytes() for file in tmp_path.iterdir())):
        assert not any(value in written for value in (b"hunter", b"aHVudGVy", b"c2FtZXNhbWU", b"managedFields"))


@pytest.mark.sweep
@pytest.mark.parametrize("noise", ["object", "kind", "namespace", "deleted namespaces"])
async def test_noisy_writer_evicts_only_its_own_entries(noise, tmp_path):
    config = JournalConfig(tmp_path / "journal", size_bytes=2 << 20)
    async with journaled(config) as (_, alice):
        for namespace in ("default", "loud"):
            await alice.create(core.NAMESPACE, {"metadata": {"name": namespace}})
        quiet = core.SERVICE_ACCOUNT if noise == "kind" else core.CONFIG_MAP
        await alice.create(quiet, {"metadata": {"name": "quiet"}}, "default")
        for number in range(4):
            padded = {"metadata": {"annotations": {"a": f"{number}" * 2000}}}
            await alice.patch(quiet, "quiet", padded, "default")
        await alice.create(core.CONFIG_MAP, config_map("loud"))
        for number in range(1200):
            namespace = {"namespace": "loud", "deleted namespaces": f"gone-{number}"}.get(noise, "default")
            if noise == "object":
                await set_data(alice, "loud", k=f"{number:04}" * 1000)
            else:
                await alice.create(core.CONFIG_MAP, config_map(f"n{number}", namespace, k="x" * 4000))
                await alice.delete(core.CONFIG_MAP, f"n{number}", namespace)
        kept = await changes(alice, "default", quiet.plural, "quiet")
        assert [change["changes"] is not None for change in kept["items"]] == [True] * 5
        assert not kept["gaps"] or noise == "deleted namespaces"
        assert "evicted" in reasons(await changes(alice, detail="none"))
    assert (1 << 20) < config.path.stat().st_size < config.size_bytes * 1.1


async def test_entries_expire_while_nothing_is_written():
    async with journaled(JournalConfig(age_s=3600)) as (server, alice):
        await alice.create(core.CONFIG_MAP, config_map("a", k="1"))
        await server.clock.advance(3000)
        updated = await set_data(alice, "a", k="2")
        await server.clock.advance(1300)
        page = await changes(alice)
        assert [change["changes"] for change in page["items"]] == [[{"path": "data.k", "old": "1", "new": "2"}]]
        assert [(gap["reason"], gap["toRevision"]) for gap in page["gaps"]] == [("expired", revision_of(updated) - 1)]


async def test_writes_beyond_the_buffer_become_a_gap(monkeypatch):
    monkeypatch.setattr(recorder, "PENDING_BYTES_MAX", 100)
    async with journaled() as (server, alice):
        await server.clock.settle()
        made = [revision_of(await alice.create(core.CONFIG_MAP, config_map(name))) for name in "abc"]
        page = await changes(alice)
    assert [change["name"] for change in page["items"]] == ["a"]
    assert [(gap["reason"], gap["fromRevision"], gap["toRevision"]) for gap in page["gaps"]] == [("dropped", *made[1:])]


async def test_response_is_bounded_and_marked_as_truncated(monkeypatch):
    monkeypatch.setattr(reader, "RESPONSE_BYTES_MAX", 25_000)
    async with journaled() as (_, alice):
        for name in "abc":
            last = await alice.create(core.CONFIG_MAP, config_map(name, k="x" * 10_000))
        page, then = await changes(alice), await snapshot(alice, "default", revision=revision_of(last))
    assert (len(page["items"]), page["more"], len(then["items"]), then["truncated"]) == (2, True, 2, True)


async def test_bad_queries_are_rejected():
    queries = "changes?limit=0 changes?limit=1001 changes?after=-1 changes?before=99999999999999999999 changes?name=a"
    queries += " changes?resource=Pods/x changes?resource=pods&name=a/b changes?detail=all changes?labelSelector=a"
    queries += " changes?actor=robot snapshots snapshots?revision=9 snapshots?time=noon snapshots?revision=1&time=x"
    async with journaled() as (_, alice):
        root = "/apis/journal.kajitori.io/v1/namespaces/default"
        assert {(await alice.raw("GET", f"{root}/{query}"))[0] for query in queries.split()} == {400}
        for method, path in (("POST", "changes"), ("GET", "changes?watch=1"), ("GET", "changes/1")):
            assert (await alice.raw(method, f"{root}/{path}"))[0] == 405
        assert (await changes(alice, "default", "nothings.example.com", "x'\"\0"))["items"] == []


async def test_server_without_a_journal_reports_that():
    async with ControlPlane() as plane:
        with pytest.raises(NoJournal, match="--journal-size"):
            await changes(plane.client)
