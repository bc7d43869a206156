"""`rotate-ca` on one server, while another follows. They share a Node and a Secret in memory."""

import asyncio
import re
import shutil
import signal
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock, call

import pytest

from kajitori.api.kinds.core import SECRET
from kajitori.client.interface import Disconnected
from kajitori.cluster.certificates import ca_rotation, ca_transfer
from kajitori.cluster.certificates.ca_followers import FOLLOWED, WANTED, fingerprints
from kajitori.cluster.certificates.ca_rotation import rotate_ca
from kajitori.cluster.certificates.ca_transfer import follow
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock, stub

FIRST = ClusterRecord(nodes=1, store="etcd")
SECOND = replace(FIRST, joined_as="second")


class Api:
    def __init__(self):
        self.objects = {name: {"metadata": {"name": name, "annotations": {}}} for name in ("node-1", "second")}

    async def get(self, resource, name, namespace=None):
        assert namespace == ("kube-system" if resource.namespaced else None)
        return self.objects[name]

    async def patch(self, resource, name, patch, namespace=None):
        if resource is SECRET:
            self.objects[name] = {"data": {key: value for key, value in patch["data"].items() if value}}
        else:
            self.objects[name]["metadata"]["annotations"] |= patch["metadata"]["annotations"]

    async def delete(self, resource, name, namespace):
        del self.objects[name]

    async def close(self):
        pass


@pytest.fixture
def world(tmp_path, monkeypatch):
    layout, clock, api = Layout(tmp_path / "first"), SkippingClock(), Api()
    write_record(layout, FIRST)
    prepare(layout, FIRST, clock.now())
    for module in (ca_rotation, ca_transfer):
        stub(monkeypatch, module, "SystemClock", clock)
        monkeypatch.setattr(module, "DirectClient", lambda access, clock, **_: access.client_key and clock and api)
        stub(monkeypatch, module, "until_trusted", effect=lambda layout, clock: (layout.root, clock.now()))
    for name, result in {
        "require_running": None,
        "supervisor_of": 7,
        "member_names": ["second"],
        "Followers": AsyncMock(),
    }.items():
        stub(monkeypatch, ca_rotation, name, result)
    monkeypatch.setattr(ca_rotation, "alone", lambda client, clock, server, work: {"node-1": work}[server]())
    monkeypatch.setattr(ca_rotation, "os", supervisor := Mock())
    return SimpleNamespace(layout=layout, clock=clock, api=api, signal=supervisor.kill)


def test_each_stage_reaches_the_other_server_before_the_next(world, tmp_path, capsys):
    second, old = (
        Layout(shutil.copytree(world.layout.root, tmp_path / "second")),
        (world.layout.pki / "ca.crt").read_text(),
    )
    notes, trusts_old = world.api.objects["second"]["metadata"]["annotations"], []

    async def let_follow(pki, servers):
        notes[WANTED] = fingerprints(pki)[0]
        assert servers == ["second"] and await asyncio.to_thread(follow, second, SECOND, Mock())
        assert notes[FOLLOWED] == notes[WANTED]
        trusts_old.append(old in (second.pki / "ca.crt").read_text())

    ca_rotation.Followers.return_value.follow = let_follow
    world.signal.side_effect = lambda *_: prepare(world.layout, FIRST, world.clock.now())
    rotate_ca(world.layout.root, ["lost"])
    assert (trusts_old, list(world.api.objects)) == ([True, True, False], ["node-1", "second"])
    assert world.signal.mock_calls == [call(7, signal.SIGUSR2)] * 3 and ca_rotation.until_trusted.call_count == 3
    ca_rotation.Followers.assert_called_once_with(world.api, world.clock, ("node-1", "lost"), ANY)
    assert re.findall(r"\d/3 \w+", capsys.readouterr().err) == ["1/3 trusting", "2/3 reissuing", "3/3 removing"]


def test_nothing_is_published_until_the_own_certificates_are_reissued(world, monkeypatch):
    monkeypatch.setattr(ca_rotation, "_POLL_S", 60)
    with pytest.raises(CommandError, match=r"not reissued: see .*/supervisor\.log"):
        rotate_ca(world.layout.root, [])
    assert (list(world.api.objects), world.clock.slept_s) == (["node-1", "second"], 120)


def test_without_an_api_server_a_follower_still_renews(world):
    world.api.get = AsyncMock(side_effect=Disconnected())
    renew = Mock()
    assert not follow(world.layout, FIRST, renew)
    assert (renew.call_count, world.clock.slept_s) == (1, 11)


def test_servers_on_an_external_etcd_cannot_rotate(world, monkeypatch):
    write_record(world.layout, replace(FIRST, store="etcd://192.0.2.1:2379"))
    stub(monkeypatch, ca_rotation, "ask", Mock(items=[1, 2]))
    with pytest.raises(CommandError, match="external etcd"):
        rotate_ca(world.layout.root, [])


async def test_an_outage_of_the_control_plane_is_reported_once_and_ends_the_rotation_at_its_limit(capsys):
    clock = SkippingClock()
    with pytest.raises(CommandError, match=r"has not responded .*\(down\)"):
        await ca_rotation._retrying(AsyncMock(side_effect=Disconnected("down")), clock)
    assert clock.slept_s == ca_rotation.CONTROL_PLANE_TIMEOUT_S
    assert capsys.readouterr().err.count("waiting for the control plane") == 1


def test_a_rotation_ends_if_the_cluster_has_stopped(world):
    ca_rotation.supervisor_of.side_effect = lambda layout: None
    with pytest.raises(CommandError, match="the cluster was stopped"):
        rotate_ca(world.layout.root, [])
    assert not world.signal.called


def test_a_rotation_ends_if_the_supervisor_leaves_no_valid_identity(world):
    world.signal.side_effect = lambda *_: world.layout.identity(ca_rotation.CONTROL_PLANE).unlink()
    with pytest.raises(CommandError, match="were not reissued"):
        rotate_ca(world.layout.root, [])


def test_without_a_kubeconfig_no_ca_is_changed(world):
    before = (world.layout.pki / "ca.crt").read_text()
    world.layout.kubeconfig.unlink()
    with pytest.raises(CommandError, match=str(world.layout.kubeconfig)):
        rotate_ca(world.layout.root, [])
    assert (world.layout.pki / "ca.crt").read_text() == before
    assert ca_transfer._asked(world.layout, AsyncMock()) is None


@pytest.mark.parametrize(("wanted", "reported"), [(0, 0), (1, 1), (2, 0)])
async def test_a_machine_reports_the_fingerprint_that_its_server_knows(world, wanted, reported):
    """Servers of older versions ask for the one without etcd's CA."""
    known, notes = (*fingerprints(world.layout.pki), "other"), world.api.objects["node-1"]["metadata"]["annotations"]
    notes[WANTED] = known[wanted]
    assert await ca_transfer._report(world.api, world.layout, FIRST)
    assert notes[FOLLOWED] == known[reported]
