"""A server's care for its etcd member, after etcd's maintenance guide."""

from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.cluster.etcd.maintenance import Maintenance
from kajitori.cluster.etcd.member import known_members
from kajitori.kit.clock import VirtualClock
from kajitori.storage.etcd_cluster import MemberStatus
from kajitori.storage.interface import StorageError
from tests.support.doubles import running


@pytest.fixture
def store():
    return Mock(compact=AsyncMock(), revision=AsyncMock(return_value=5000))


async def test_a_learner_is_promoted_within_a_second_of_catching_up(etcd, layout, store):
    etcd.put(1, is_learner=True)
    etcd.stop(1)
    async with running(Maintenance(layout, store, clock := VirtualClock()).run()):
        await clock.advance(3)
        assert etcd.all[1].is_learner
        etcd.states.clear()
        await clock.advance(1)
        assert not etcd.all[1].is_learner
        assert clock.next_due_s() - clock.monotonic() == 15


async def test_failures_and_a_removal_do_not_end_or_hurry_the_maintenance(etcd, layout, store):
    etcd.own = AsyncMock(side_effect=[StorageError("no leader"), None, None])
    async with running(Maintenance(layout, store, clock := VirtualClock()).run()):
        await clock.advance(30)
    assert etcd.own.call_count == 3


async def test_voters_are_remembered_once_and_a_new_address_is_published(etcd, layout, store):
    etcd.put(1, peer_urls=("https://192.0.2.99:2380",))
    etcd.put(3, is_learner=True)
    maintenance = Maintenance(layout, store, VirtualClock())
    assert [await maintenance.run_once() for _ in range(2)] == [False, False]
    store.calls.members.know.assert_called_once_with(("192.0.2.2:2379",))
    assert known_members(layout)[1:] == ("192.0.2.2:2379",)
    assert etcd.all[1].peer_urls == ("https://192.0.2.1:2380",)


@pytest.mark.parametrize(
    ("size_mib", "used_mib", "now_s", "shrinks"),
    [(400, 199, 0, True), (400, 200, 0, False), (110, 10, 0, False), (400, 1, 601, False), (400, 1, 1800, True)],
)
async def test_a_mostly_free_database_is_defragmented_in_its_turn(
    etcd, layout, store, size_mib, used_mib, now_s, shrinks
):
    etcd.states[1] = MemberStatus("", size_mib << 20, used_mib << 20)
    await Maintenance(layout, store, VirtualClock(now_s)).run_once()
    assert etcd.actions == ["defragment node-1"] * shrinks


@pytest.mark.parametrize(("used", "revisions"), [(499, [4000]), (500, [4000, 5000])])
async def test_a_full_database_keeps_recent_revisions_if_half_becomes_free(etcd, layout, store, used, revisions):
    etcd.states[1] = MemberStatus("alarm:NOSPACE", 1000, used)
    await Maintenance(layout, store, VirtualClock()).run_once()
    assert store.compact.mock_calls == [call(each, physical=True) for each in revisions]
    assert etcd.actions == ["defragment node-1"] * len(revisions) + ["disarm"]
