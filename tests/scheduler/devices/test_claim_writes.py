"""A pod is not bound with a claim that somebody else changed in the meantime."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import Conflict, NotFound
from kajitori.api.objects.resource_claims import ClaimProblem
from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.devices.claim_writes import ClaimWriter
from kajitori.scheduler.model.pod_view import PodView
from tests.scheduler.conftest import make_pod

METADATA = {"name": "gpu", "namespace": "default", "uid": "c", "resourceVersion": "1"}
FREE, MINE = {"metadata": METADATA}, {"devices": "mine"}
TAKEN = FREE | {"status": {"allocation": {"devices": "other"}}}


@pytest.mark.parametrize(
    ("allocations", "responses", "message"),
    [
        ({"c": MINE}, [TAKEN], "got allocated elsewhere"),
        ({}, [TAKEN], "got allocated elsewhere"),
        ({"c": MINE}, [FREE, Conflict("old"), TAKEN], "got allocated elsewhere"),
        ({"c": MINE}, [{"metadata": METADATA | {"deletionTimestamp": "now"}}], "got deleted"),
        ({"c": MINE}, [FREE, Conflict("old")] * 5, "changed 5 times"),
    ],
)
async def test_an_allocation_never_overwrites_another(allocations, responses, message):
    handle = Mock(writes=nullcontext(), clock=VirtualClock(), client=Mock(patch=AsyncMock(side_effect=responses)))
    with pytest.raises(ClaimProblem, match=f"claim default/gpu {message}"):
        await ClaimWriter(PodView(make_pod()), handle).store(Mock(claims=[FREE], allocations=allocations))
    for patch in (each.args[2] for each in handle.client.patch.call_args_list):
        assert patch["metadata"]["uid"] == "c"
        assert ("resourceVersion" in patch["metadata"]) is ("allocation" in patch.get("status", ()))


def writer(**failures):
    client = Mock(patch=AsyncMock(side_effect=failures.get("patch"), return_value=FREE), delete=AsyncMock())
    return ClaimWriter(PodView(make_pod()), Mock(writes=nullcontext(), clock=VirtualClock(), client=client)), client


@pytest.mark.parametrize("created", [None, FREE])
async def test_an_undo_removes_the_pods_reservation_and_only_a_claim_that_it_has_created(created):
    own, client = writer()
    own._reserved, own._created = [TAKEN], created
    await own.undo()
    assert client.patch.call_args_list[0].args[2]["status"] == {
        "reservedFor": [{"$patch": "delete", "uid": own._pod.uid}]
    }
    assert [(*each.args[1:], each.kwargs) for each in client.delete.call_args_list] == (
        [("gpu", "default", {"uid": "c"})] if created else []
    )


async def test_a_deallocation_applies_only_to_the_version_that_was_unused_and_a_deleted_claim_is_no_error():
    own, client = writer(patch=NotFound("gone"))
    await own.deallocate(TAKEN)
    assert client.patch.call_args.args[2]["metadata"]["resourceVersion"] == "1"
    await own.delete(TAKEN)


@pytest.mark.parametrize("present", [None, FREE, TAKEN | {"metadata": METADATA | {"uid": "new"}}])
async def test_a_pod_is_not_bound_after_its_claim_has_lost_the_allocation(present):
    own, _ = writer()
    own._reserved, own._inventory = [TAKEN], Mock(claim=lambda _: present)
    with pytest.raises(ClaimProblem, match="default/gpu got deallocated elsewhere"):
        own._latest(0)
