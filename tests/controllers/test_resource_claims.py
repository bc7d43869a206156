from typing import Any

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kajitori.controllers.resource_claims import FINALIZER, ClaimReleaseController, PodClaimController, make_claim

LOOPS = [PodClaimController, ClaimReleaseController]
DEVICES = {"devices": {"requests": [{"name": "g", "exactly": {"deviceClassName": "gpu"}}]}}


def make(name: str, **fields: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, "namespace": "default"}, **fields}


TEMPLATE = make("gpu", spec={"metadata": {"labels": {"team": "blue"}}, "spec": DEVICES})


def make_pod(name: str = "train", **status: Any) -> dict[str, Any]:
    claims = [{"name": "card", "resourceClaimTemplateName": "gpu"}]
    return make(name, spec={"resourceClaims": claims}, status={"phase": "Pending", **status})


def claim_names(loops: Any) -> list[str]:
    return [claim["metadata"]["name"] for claim in loops.api.all(RESOURCE_CLAIM)]


async def test_pod_gets_a_claim_from_its_template_and_releases_it_when_finished(loops: Any) -> None:
    async with loops.started(LOOPS):
        pod = loops.api.put(POD, make_pod())
        await loops.settle()
        assert any(
            event.startswith("FailedResourceClaimCreation: PodResourceClaim card") for event in loops.api.events()
        )
        loops.api.put(RESOURCE_CLAIM_TEMPLATE, TEMPLATE)
        await loops.settle()
        (claim,) = loops.api.all(RESOURCE_CLAIM)
        assert claim["spec"] == DEVICES
        assert claim["metadata"]["labels"] == {"team": "blue"}
        assert claim["metadata"]["ownerReferences"][0]["uid"] == pod["metadata"]["uid"]
        noted = loops.api.one(POD, "train")["status"]["resourceClaimStatuses"]
        assert noted == [{"name": "card", "resourceClaimName": claim["metadata"]["name"]}]
        loops.api.edit(POD, "train", lambda p: p["status"].update(phase="Succeeded"))
        await loops.settle()
        assert claim_names(loops) == []


async def test_deleted_claim_is_recreated(loops: Any) -> None:
    async with loops.started(LOOPS):
        loops.api.put(RESOURCE_CLAIM_TEMPLATE, TEMPLATE)
        loops.api.put(POD, make_pod())
        await loops.settle()
        (first,) = claim_names(loops)
        loops.api.remove(RESOURCE_CLAIM, first)
        await loops.settle()
        (second,) = claim_names(loops)
        assert second != first
        assert loops.api.one(POD, "train")["status"]["resourceClaimStatuses"][0]["resourceClaimName"] == second


async def test_devices_are_free_when_the_last_pod_that_uses_them_is_gone(loops: Any) -> None:
    async with loops.started(LOOPS):
        pods = [loops.api.put(POD, make(name, spec={"nodeName": "n"}, status={"phase": "Running"})) for name in "ab"]
        consumers = [{"resource": "pods", "name": p["metadata"]["name"], "uid": p["metadata"]["uid"]} for p in pods]
        claim = make("shared", spec={}, status={"allocation": {"devices": {}}, "reservedFor": consumers})
        claim["metadata"]["finalizers"] = [FINALIZER]
        loops.api.put(RESOURCE_CLAIM, claim)
        loops.api.remove(POD, "a")
        loops.api.edit(RESOURCE_CLAIM, "shared", lambda c: c["metadata"].update(labels={"seen": "again"}))
        await loops.settle()
        left = loops.api.one(RESOURCE_CLAIM, "shared")
        assert [c["name"] for c in left["status"]["reservedFor"]] == ["b"]
        assert "allocation" in left["status"]
        loops.api.edit(POD, "b", lambda p: p["status"].update(phase="Failed"))
        loops.api.edit(RESOURCE_CLAIM, "shared", lambda c: c["metadata"].update(labels={}))
        await loops.settle()
        left = loops.api.one(RESOURCE_CLAIM, "shared")
        assert left["status"] == {}
        assert not left["metadata"].get("finalizers")


@pytest.mark.parametrize(("pod", "claim"), [("train", "card"), ("p" * 60, "c" * 40)])
def test_long_generated_name_keeps_parts_of_both_names(pod: str, claim: str) -> None:
    owner = make(pod, spec={})
    owner["metadata"]["uid"] = "u"
    base = make_claim(owner, claim, TEMPLATE)["metadata"]["generateName"]
    assert len(base) <= 57
    assert base.startswith(pod[0]) and f"-{claim[0]}" in base


async def test_a_pod_that_no_scheduler_placed_has_its_claim_reserved_for_it(loops: Any) -> None:
    def consumers(name: str) -> list[str]:
        return [c["name"] for c in loops.api.one(RESOURCE_CLAIM, name)["status"].get("reservedFor") or ()]

    async with loops.started(LOOPS):
        uses = {"resourceClaims": [{"name": "card", "resourceClaimName": "shared"}]}
        loops.api.put(POD, make("placed", spec=uses | {"nodeName": "n"}, status={"phase": "Pending"}))
        loops.api.put(POD, make("waiting", spec=uses, status={"phase": "Pending"}))
        loops.api.put(RESOURCE_CLAIM, make("shared", spec={}, status={}))
        await loops.settle()
        assert consumers("shared") == []
        loops.api.edit(RESOURCE_CLAIM, "shared", lambda c: c["status"].update(allocation={"devices": {}}))
        await loops.settle()
        assert consumers("shared") == ["placed"]


async def test_extended_resource_devices_are_released_when_the_pod_ends(loops: Any) -> None:
    async with loops.started(LOOPS):
        status = {"phase": "Running", "extendedResourceClaimStatus": {"resourceClaimName": "made"}}
        pod = loops.api.put(POD, make("p", spec={"nodeName": "n"}, status=status))
        consumer = {"resource": "pods", "name": "p", "uid": pod["metadata"]["uid"]}
        claim = make("made", spec={}, status={"allocation": {"devices": {}}, "reservedFor": [consumer]})
        claim["metadata"]["finalizers"] = [FINALIZER]
        loops.api.put(RESOURCE_CLAIM, claim)
        await loops.settle()
        loops.api.edit(POD, "p", lambda p: p["status"].update(phase="Succeeded"))
        await loops.settle()
        assert "allocation" not in loops.api.one(RESOURCE_CLAIM, "made")["status"]


async def test_a_replaced_claim_is_released_when_its_pod_is_gone(loops: Any) -> None:
    async with loops.started([ClaimReleaseController]):
        pod = loops.api.put(POD, make_pod(resourceClaimStatuses=[{"name": "card", "resourceClaimName": "new"}]))
        consumer = {"resource": "pods", "name": "train", "uid": pod["metadata"]["uid"]}
        claim = make("old", spec={}, status={"allocation": {"devices": {}}, "reservedFor": [consumer]})
        claim["metadata"]["finalizers"] = [FINALIZER]
        loops.api.put(RESOURCE_CLAIM, claim)
        await loops.settle()
        assert "allocation" in loops.api.one(RESOURCE_CLAIM, "old")["status"]
        loops.api.remove(POD, "train")
        await loops.settle()
        assert loops.api.one(RESOURCE_CLAIM, "old")["status"] == {}
