"""The stages of a rotation on the machine that runs it, and how it waits for the others."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object
from kajitori.apiserver.authn import pki_files
from kajitori.client.interface import Disconnected, ObjectList
from kajitori.cluster.certificates import ca_followers
from kajitori.cluster.certificates.ca_followers import (
    FOLLOWED,
    POLL_S,
    WANTED,
    Followers,
    annotate,
    fingerprints,
    wanted_of,
)
from kajitori.cluster.certificates.ca_rotation import CARotation, rotate_ca
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.clock import VirtualClock
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock
from tools.harness.fakes.cluster import ControlPlane


def test_interrupted_rotation_resumes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = VirtualClock()
    pki_files.ensure(tmp_path, (), clock.now())

    def left() -> int:
        return len(CARotation(tmp_path, clock).stages())

    def interrupted(step: str) -> None:
        """Only the first of the CAs takes this step."""
        with monkeypatch.context() as broken:
            broken.setattr("kajitori.apiserver.authn.rotation.CAS", ("ca",))
            getattr(CARotation(tmp_path, clock), step)()

    assert left() == 3
    interrupted("_begin")
    assert left() == 3
    CARotation(tmp_path, clock).stages()[0].act()
    assert left() == 3
    interrupted("_switch")
    assert left() == 2
    CARotation(tmp_path, clock).stages()[0].act()
    assert left() == 2, "not all machines may have followed"
    interrupted("_finish")
    assert left() == 2
    for stage in CARotation(tmp_path, clock).stages():
        stage.act()
    assert left() == 3
    assert not list(tmp_path.glob("*-next.*"))


async def test_rotation_waits_for_remote_nodes_and_names_them(tmp_path: Path) -> None:
    clock, reported = VirtualClock(), []
    for name in ("ca.crt", "etcd/ca.crt"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("new")
    of_server, wanted = fingerprints(tmp_path)

    async with ControlPlane(clock) as plane:
        for name in ("node-1", "worker", "lost", "given-up"):
            conditions = [{"type": "Ready", "status": "True" if name == "worker" else "Unknown"}]
            node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}}
            await plane.add({**node, "status": {"conditions": conditions}})
        followers = Followers(plane.client, clock, ("node-1", "given-up"), reported.append)
        waiting = asyncio.ensure_future(followers.follow(tmp_path))
        await clock.advance(POLL_S)
        worker: Object = await plane.client.get(NODE, "worker")
        assert worker["metadata"]["annotations"][WANTED] == wanted
        await annotate(plane.client, "worker", FOLLOWED, wanted)
        await clock.advance(POLL_S)
        assert not waiting.done()
        await plane.client.delete(NODE, "lost")
        await clock.advance(POLL_S)
        assert waiting.done()
    lost = "lost, which is not Ready: start it, or pass `--without lost` and join it again later"
    assert reported == [f"waiting for {lost}, worker", f"waiting for {lost}"]
    assert of_server != wanted


async def test_servers_rotate_the_etcd_ca_one_at_a_time(tmp_path: Path) -> None:
    """Their members of etcd start again. A server that has only the other CAs has not followed."""
    clock, reported = VirtualClock(), []
    for name in ("ca.crt", "etcd/ca.crt"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("new")
    wanted, common = fingerprints(tmp_path)

    async with ControlPlane(clock) as plane:
        for name in ("a2", "a3"):
            ready = {"conditions": [{"type": "Ready", "status": "True"}]}
            await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": ready})

        async def wanted_of_both() -> list[str]:
            return [await wanted_of(plane.client, name) for name in ("a2", "a3")]

        followers = Followers(plane.client, clock, (), reported.append)
        waiting = asyncio.ensure_future(followers.follow(tmp_path, ("a2", "a3")))
        await clock.advance(POLL_S)
        assert await wanted_of_both() == [wanted, ""]
        await annotate(plane.client, "a2", FOLLOWED, wanted)
        await clock.advance(POLL_S)
        assert await wanted_of_both() == [wanted, wanted]
        await annotate(plane.client, "a3", FOLLOWED, common)
        await clock.advance(POLL_S)
        assert not waiting.done()
        await annotate(plane.client, "a3", FOLLOWED, wanted)
        await clock.advance(POLL_S)
        assert waiting.done()
    assert reported[1:] == ["waiting for a3"]


def test_rotation_requires_a_server_of_a_running_cluster(tmp_path: Path) -> None:
    layout = Layout(tmp_path)
    write_record(layout, ClusterRecord(joined_as="worker", control_plane=False))
    with pytest.raises(CommandError, match="run this on a server"):
        rotate_ca(tmp_path, ())
    write_record(layout, ClusterRecord())
    with pytest.raises(CommandError, match="start it with `kajitori up --data-dir "):
        rotate_ca(tmp_path, ())


async def test_a_rotation_gives_up_when_no_node_has_followed_for_a_long_time(tmp_path, monkeypatch):
    monkeypatch.setattr(ca_followers, "POLL_S", 1000)
    pki_files.ensure(tmp_path, (), (clock := SkippingClock()).now())
    lists = [
        ObjectList([{"metadata": {"name": name}} for name in names], "1") for names in ["abc", "bc", "c", "c", "c"]
    ]
    followers = Followers(AsyncMock(list=AsyncMock(side_effect=lists)), clock, (), Mock())
    with pytest.raises(CommandError, match=r"1800 s of waiting for c, .*run this again"):
        await followers.follow(tmp_path)
    assert clock.slept_s == 4000


async def test_a_rotation_outlasts_an_outage_and_waits_for_no_simulated_or_deleted_node(tmp_path):
    pki_files.ensure(tmp_path, (), (clock := SkippingClock()).now())
    nodes = [
        {"name": f"{ca_followers.SIMULATED_PREFIX}1"},
        {"name": "labelled", "labels": {ca_followers.SIMULATED: "true"}},
        {"name": "deleted"},
        {"name": "slow"},
    ]
    lists = [Disconnected("down"), ObjectList([{"metadata": each} for each in nodes], "1"), ObjectList([], "2")]
    client, reports = Mock(list=AsyncMock(side_effect=lists), patch=AsyncMock(side_effect=[NotFound("gone"), {}])), []
    await Followers(client, clock, (), reports.append).follow(tmp_path)
    assert [report.split()[2].rstrip(",") for report in reports] == ["the", "slow"] and "down" in reports[0]
    assert [call.args[1] for call in client.patch.mock_calls] == ["deleted", "slow"]
    assert fingerprints(tmp_path) == (ca_followers.fingerprint(tmp_path),), "it has no CA for etcd"
