"""Another server takes over changed CAs and token keys."""

import asyncio
import fcntl
import threading
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest

from kajitori.api.kinds.core import SECRET
from kajitori.apiserver.authn import pki_files
from kajitori.apiserver.authn.rotation import CAS, Rotation
from kajitori.apiserver.authn.token_keys import TokenKeys
from kajitori.client.interface import Disconnected
from kajitori.cluster.certificates.ca_followers import WANTED, annotate, fingerprint, lead
from kajitori.cluster.certificates.ca_rotation import CONTROL_PLANE_TIMEOUT_S, CARotation, take_lead
from kajitori.cluster.certificates.ca_transfer import _take_over, install, publish, seal, withdraw
from kajitori.cluster.certificates.rotation_lock import changing_cas
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import VirtualClock
from kajitori.kit.errors import CommandError
from tools.harness.fakes.cluster import ControlPlane

NOW_S = 1_800_000_000.0


def _server(folder: Path, first: Path | None = None) -> Path:
    """The keys of a server; a further one got them from the first."""
    if first is None:
        pki_files.ensure(folder, (), NOW_S)
        (folder / "etcd").mkdir()
        pki_files.ensure_ca(folder / "etcd", "ca", "etcd-ca", NOW_S)
        return folder
    (folder / "etcd").mkdir(parents=True)
    for name in _shared(first):
        (folder / name).write_bytes((first / name).read_bytes())
    return folder


def _shared(folder: Path) -> dict[str, bytes]:
    names = [f"{name}{ending}" for name in CAS for ending in (".crt", ".key")]
    return {name: (folder / name).read_bytes() for name in (*names, "sa.key", "sa.pub")}


def test_a_server_has_the_same_keys_after_each_step(tmp_path: Path) -> None:
    first = _server(tmp_path / "first")
    second = _server(tmp_path / "second", first)
    rotations, keys = [Rotation(first, name) for name in CAS], TokenKeys(first)
    steps = (
        lambda: ([rotation.begin(NOW_S) for rotation in rotations], keys.begin()),
        lambda: ([rotation.switch(NOW_S) for rotation in rotations], keys.switch(NOW_S)),
        lambda: [rotation.finish() for rotation in rotations],
    )
    for step in steps:
        before = _shared(second)
        step()
        install(second, seal(first))
        assert _shared(second) == _shared(first) != before
        pki_files.ensure(second, (), NOW_S)
        assert not list(second.rglob("*-next.*"))
    assert not list(second.rglob("*-before.key")) + list(first.rglob("*-before.key"))
    assert (second / "ca-cross.crt").exists()
    assert (second / "ca.key").stat().st_mode & 0o077 == 0


def test_interrupted_transfer_writes_the_ca_bundle_last(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Others look at its `ca.crt` alone, so that all other files must be there first."""
    first = _server(tmp_path / "first")
    second = _server(tmp_path / "second", first)
    for rotation in (Rotation(first, name) for name in CAS):
        rotation.begin(NOW_S)
    TokenKeys(first).begin()

    def full(path: Path, content: bytes, mode: int) -> None:
        if path == second / "ca.crt":
            raise OSError("no space left")
        path.write_bytes(content)

    monkeypatch.setattr("kajitori.cluster.certificates.ca_transfer.write_secret", full)
    with pytest.raises(OSError, match="no space"):
        install(second, seal(first))
    assert {name for name, content in _shared(first).items() if content != _shared(second)[name]} == {"ca.crt"}


async def test_former_follower_can_lead_a_later_rotation(tmp_path: Path) -> None:
    """Its node still names the CAs that another server wanted then."""
    layout = Layout(_server(tmp_path / "pki").parent)
    record = ClusterRecord(store="etcd")

    async with ControlPlane() as plane:
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"}})
        await annotate(plane.client, "node-1", WANTED, fingerprint(layout.pki))
        await publish(plane.client, layout.pki)
        assert await _take_over(plane.client, layout, record)
        await lead(plane.client, record.node_names)
        Rotation(layout.pki, "ca").begin(NOW_S)
        changed = _shared(layout.pki)
        assert not await _take_over(plane.client, layout, record)
        assert _shared(layout.pki) == changed
        await withdraw(plane.client)
        await withdraw(plane.client)
        assert not (await plane.client.list(SECRET)).items


async def test_a_new_leader_continues_the_stage_that_its_supervisor_is_installing(tmp_path: Path, monkeypatch) -> None:
    first = _server(tmp_path / "first")
    layout = Layout(_server(tmp_path / "pki", first).parent)
    begin, switch, _ = CARotation(first, VirtualClock()).stages()
    begin.act()
    install(layout.pki, seal(first))
    switch.act()
    waits, flock = threading.Event(), fcntl.flock

    async with ControlPlane() as plane:
        with changing_cas(layout.pki):
            monkeypatch.setattr(fcntl, "flock", lambda *arguments: (waits.set(), flock(*arguments)))
            stages = asyncio.ensure_future(take_lead(plane.client, layout, ClusterRecord(), VirtualClock()))
            stages.add_done_callback(lambda _: waits.set())
            await asyncio.to_thread(waits.wait)
            install(layout.pki, seal(first))
        result = len(await stages)
    assert result == 2


async def test_a_rotation_gives_up_on_a_control_plane_that_stays_down(tmp_path: Path) -> None:
    client, clock = mock.Mock(get=mock.AsyncMock(side_effect=Disconnected("no route"))), VirtualClock()
    stages = asyncio.ensure_future(take_lead(client, Layout(tmp_path), ClusterRecord(nodes=1), clock))
    await clock.advance(CONTROL_PLANE_TIMEOUT_S - 1)
    assert not stages.done()
    await clock.advance(2)
    with pytest.raises(CommandError, match=r"no route.*run this again"):
        await stages


def test_another_server_resumes_an_interrupted_rotation(tmp_path: Path) -> None:
    """The Secret can be opened by servers with the old key of etcd's CA and by those with the new one."""
    first = _server(tmp_path / "first")
    second, third = _server(tmp_path / "second", first), _server(tmp_path / "third", first)

    def lead(folder: Path, step: Callable[[Rotation], None], *followers: Path) -> None:
        for name in CAS:
            step(Rotation(folder, name))
        for follower in followers:
            install(follower, seal(folder))

    lead(first, lambda rotation: rotation.begin(NOW_S), second, third)
    lead(first, lambda rotation: rotation.switch(NOW_S), second)  # and is interrupted
    lead(third, lambda rotation: rotation.begin(NOW_S + 1), first, second)
    lead(third, lambda rotation: rotation.switch(NOW_S + 1), first, second)
    lead(third, lambda rotation: rotation.finish(), first)  # and is interrupted
    lead(second, lambda rotation: rotation.finish(), first, third)
    assert _shared(first) == _shared(second) == _shared(third)
    assert (first / "etcd/ca.crt").read_bytes().count(b"BEGIN") == 1


def test_keys_sealed_by_another_cluster_are_rejected(tmp_path: Path) -> None:
    ours, theirs = _server(tmp_path / "ours"), _server(tmp_path / "theirs")
    before = _shared(ours)
    with pytest.raises(CommandError, match="not from a server of this cluster"):
        install(ours, seal(theirs))
    assert _shared(ours) == before
