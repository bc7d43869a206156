"""A server that joins while etcd is slow to add members."""

import asyncio

import pytest

from kajitori.cluster.etcd.membership import LOOK_S, _add_learner
from kajitori.kit.clock import VirtualClock
from kajitori.storage.etcd_cluster import Member
from kajitori.storage.interface import OutcomeUnknown

OWN = Member(2, "", ("https://192.0.2.7:2380",), ())


@pytest.mark.parametrize(("took_effect", "requests"), [(True, 1), (False, 2)])
async def test_a_learner_is_added_once_although_a_request_times_out(took_effect: bool, requests: int) -> None:
    asked: list[str] = []

    class Cluster:
        async def members(self) -> list[Member]:
            return [OWN] if took_effect else []

        async def add_learner(self, url: str) -> Member:
            asked.append(url)
            if len(asked) == 1:
                raise OutcomeUnknown("etcd 192.0.2.1:2379: no response")
            return OWN

    clock = VirtualClock()
    adding = asyncio.create_task(_add_learner(Cluster(), OWN.peer_urls[0], clock))
    await clock.advance(2 * LOOK_S)
    assert ((await adding), len(asked)) == (OWN, requests)
