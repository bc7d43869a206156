"""The membership and the Raft state of a real etcd."""

from dataclasses import replace

import pytest

from kajitori.storage.etcd_cluster import EtcdCluster, MemberStatus
from kajitori.storage.etcd_raft import RaftState
from kajitori.storage.interface import StorageError
from tools.harness.ports import free_port


@pytest.mark.slow
async def test_each_change_reaches_only_its_member(etcd, connected):
    store = await connected(etcd.address)
    cluster = EtcdCluster(store.calls)
    raft = RaftState(store.calls.members)
    first, second = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    try:
        learner = await cluster.add_learner(first)
        own = await cluster.own()
        assert learner.is_unborn and not own.is_unborn
        await cluster.move(own, second)
        own = replace(own, peer_urls=(second,))
        with pytest.raises(StorageError, match="in sync with leader"):
            await cluster.promote(learner)
        assert set(await cluster.members()) == {own, learner}

        await cluster.defragment(own)
        assert not await cluster.disarm()
        leading, waiting = await cluster.statuses([own, learner])
        assert (leading.fault, leading.is_leader, leading.responds, leading.version[0]) == ("", True, True, "3")
        assert waiting == MemberStatus("has not started yet") and not waiting.responds
        state = await raft.read()
        assert (state["leader"], state["needed"], state["quorum"]) == ("default", 1, True)
        assert {
            each["name"]: (each["votes"], each["responds"], each["leader"], each["term"]) for each in state["members"]
        } == {
            "default": (True, True, "default", state["term"]),
            f"{learner.id:x}": (False, False, "", 0),
        }

        for _ in range(2):
            await cluster.remove(learner)
        assert await cluster.members() == (own,)
        etcd.stop()
        assert (await cluster.status(own)).fault.startswith("does not respond")
        state = await raft.read()
        assert (state["leader"], state["term"], state["quorum"]) == ("", 0, False)
    finally:
        await store.close()
