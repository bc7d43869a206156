"""`status` and `up` name the servers whose clocks differ."""

from email.utils import formatdate
from pathlib import Path

import pytest

from kajitori.client.interface import Disconnected
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.known_servers import KnownServers, write_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.clock_skew import skewed_clocks
from kajitori.kit.clock import VirtualClock
from kajitori.machines.survey import server_time_s


async def test_only_servers_with_clock_skew_are_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    layout, clock = Layout(tmp_path), VirtualClock()
    ahead_s = {"right:6443": 2, "ahead:6443": 7200, "behind:6443": -45}

    async def headers(_: KnownServers, server: str) -> dict[str, str]:
        if server not in ahead_s:
            raise Disconnected("down")
        return {"date": formatdate(clock.now() + ahead_s[server], usegmt=True)}

    monkeypatch.setattr(KnownServers, "headers", headers)
    prepare(layout, ClusterRecord(nodes=0), clock.now())
    write_servers(layout.servers, [*ahead_s, "down:6443"])
    found = await skewed_clocks(layout, clock)
    assert {server: skew.partition(" this")[0] for server, skew in found.items()} == {
        "ahead:6443": "clock is 120 minutes ahead of",
        "behind:6443": "clock is 45 seconds behind",
    }


async def test_without_a_date_or_a_kubeconfig_no_skew_is_claimed(tmp_path):
    assert [server_time_s(headers) for headers in ({}, {"date": "soon"})] == [None, None]
    assert await skewed_clocks(Layout(tmp_path), VirtualClock()) == {}
