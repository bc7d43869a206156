"""Which stopped component keeps a machine's API server from responding."""

import asyncio
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd import cluster
from kajitori.cluster.etcd.member import remember_members
from kajitori.cluster.etcd.stopped_api import find_stopped_api
from kajitori.cluster.host.stopped import Stoppable
from kajitori.kit.clock import VirtualClock
from kajitori.kit.files import replace_file

OTHERS = ["10.0.0.2:2379", "10.0.0.3:2379"]


@pytest.mark.parametrize(
    ("stopped", "others", "quorum_after_s", "expected"),
    [
        ([], [], 0, ""),
        (["etcd", "apiserver"], [], 0, "etcd"),
        (["etcd"], OTHERS, 0, ""),
        (["etcd"], OTHERS, 2, ""),  # after an election
        (["etcd"], OTHERS, 60, "etcd"),
        (["etcd", "apiserver"], OTHERS, 0, "apiserver"),
        (["etcd", "apiserver"], OTHERS, 60, "etcd"),
    ],
)
async def test_the_api_server_continues_only_with_a_quorum_of_other_members(
    tmp_path, monkeypatch, stopped, others, quorum_after_s, expected
):
    layout, clock = Layout(tmp_path), VirtualClock()
    quorum_at_s = clock.monotonic() + quorum_after_s

    async def serves_reads(address):
        return address == OTHERS[-1] and clock.monotonic() >= quorum_at_s

    @asynccontextmanager
    async def cluster_at(_layout, _clock, addresses):
        assert addresses == others
        yield SimpleNamespace(serves_reads=serves_reads)

    monkeypatch.setattr(cluster, "cluster_at", cluster_at)
    layout.etcd.members.parent.mkdir(parents=True, exist_ok=True)
    remember_members(layout, others)
    for name in stopped:
        request = layout.stop_request(Stoppable(name, name).key)
        request.parent.mkdir(parents=True, exist_ok=True)
        replace_file(request, b"")
    found = asyncio.create_task(find_stopped_api(layout, clock))
    await clock.advance(5)
    assert found.result() == expected
