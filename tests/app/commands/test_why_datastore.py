"""`why` says soon that the datastore is the reason for its silence."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.app.commands.why_datastore import watch_datastore
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ETCD, ClusterRecord, write_record
from kajitori.kit.clock import VirtualClock
from kajitori.why.questions import ReadFailed
from tests.support.doubles import running


@pytest.mark.parametrize("check_s", [3, 100])
async def test_a_local_etcd_without_a_quorum_ends_the_question_within_ten_seconds(tmp_path, monkeypatch, check_s):
    write_record(layout := Layout(tmp_path), ClusterRecord(store=ETCD))
    clock = VirtualClock()
    monkeypatch.setattr("kajitori.cluster.etcd.cluster.has_quorum", lambda *_: clock.sleep(check_s))
    watching = asyncio.ensure_future(watch_datastore(Mock(), layout, clock))
    await clock.advance(9)
    with pytest.raises(ReadFailed, match="etcd has no quorum"):
        watching.result()


async def test_a_slow_question_goes_on_while_there_is_a_quorum(tmp_path, monkeypatch):
    write_record(layout := Layout(tmp_path), ClusterRecord(store=ETCD))
    monkeypatch.setattr("kajitori.cluster.etcd.cluster.has_quorum", AsyncMock(return_value=True))
    async with running(watch_datastore(Mock(), layout, clock := VirtualClock())) as (task,):
        await clock.advance(100)
        assert not task.done()


@pytest.mark.parametrize(("checks", "warnings"), [(b"[+]ping ok\n[-]etcd failed", 1), (b"ok", 0)])
async def test_another_clusters_failing_etcd_is_a_warning(capsys, checks, warnings):
    client = Mock(raw=AsyncMock(return_value=(500, {}, checks)))
    async with running(watch_datastore(client, None, clock := VirtualClock())):
        await clock.advance(100)
    assert capsys.readouterr().err.count("may have no quorum") == warnings
