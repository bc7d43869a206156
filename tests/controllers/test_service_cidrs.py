from typing import Any

from kajitori.api.kinds.networking import IP_ADDRESS, SERVICE_CIDR
from kajitori.api.meta import condition_of
from kajitori.api.well_known import FINALIZER_SERVICE_CIDR
from kajitori.controllers.service_cidrs import LEAVING_S, MANAGED_BY, ServiceCidrController


def put_range(loops: Any, name: str, cidr: str) -> None:
    loops.api.put(SERVICE_CIDR, {"metadata": {"name": name}, "spec": {"cidrs": [cidr]}, "status": {}})


def put_address(loops: Any, ip: str, manager: str = MANAGED_BY[1]) -> None:
    loops.api.put(IP_ADDRESS, {"metadata": {"name": ip, "labels": {MANAGED_BY[0]: manager}}, "spec": {}})


def names(loops: Any) -> list[str]:
    return [cidr["metadata"]["name"] for cidr in loops.api.all(SERVICE_CIDR)]


async def test_a_new_range_is_ready_and_protected(loops: Any) -> None:
    async with loops.started([ServiceCidrController]):
        put_range(loops, "more", "10.97.0.0/24")
        await loops.settle()

    made = loops.api.one(SERVICE_CIDR, "more", "")
    assert made["metadata"]["finalizers"] == [FINALIZER_SERVICE_CIDR]
    ready = condition_of(made, "Ready")
    assert (ready["status"], ready["reason"]) == ("True", "")


async def test_a_range_stays_while_a_service_has_an_address_of_it(loops: Any) -> None:
    async with loops.started([ServiceCidrController]):
        put_range(loops, "more", "10.97.0.0/24")
        put_address(loops, "10.97.0.7")
        put_address(loops, "10.97.0.8", manager="somebody")
        await loops.settle()
        await loops.api.delete(SERVICE_CIDR, "more")
        await loops.settle(LEAVING_S * 2)
        ready = condition_of(loops.api.one(SERVICE_CIDR, "more", ""), "Ready")
        assert (ready["status"], ready["reason"]) == ("False", "Terminating")
        loops.api.remove(IP_ADDRESS, "10.97.0.7")
        await loops.settle()
        assert names(loops) == []


async def test_a_wider_range_frees_the_one_within_it_after_a_while(loops: Any) -> None:
    async with loops.started([ServiceCidrController]):
        put_range(loops, "more", "10.97.0.0/24")
        put_address(loops, "10.97.0.7")
        await loops.settle()
        await loops.api.delete(SERVICE_CIDR, "more")
        put_range(loops, "wide", "10.97.0.0/16")
        await loops.settle(LEAVING_S / 2)
        assert names(loops) == ["more", "wide"]
        await loops.settle(LEAVING_S)
        assert names(loops) == ["wide"]
