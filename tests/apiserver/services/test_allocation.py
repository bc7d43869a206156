import asyncio
import random
from typing import Any

import pytest

from kajitori.api.errors import InternalError, Invalid
from kajitori.api.kinds import core, networking
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.services.allocation import ServiceHooks
from kajitori.apiserver.services.number_pool import Exhausted, NumberPool, Span
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

WRITE = WriteContext(ADMIN)


def service(name: str = "web", **spec: Any) -> dict[str, Any]:
    obj = {
        "metadata": {"name": name, "namespace": "default", "uid": f"uid-{name}"},
        "spec": {"type": "ClusterIP", "ports": [{"port": 80, "protocol": "TCP"}], "selector": {"a": "b"}, **spec},
    }
    assert core.SERVICE.default is not None
    core.SERVICE.default(obj)
    return obj


class ServiceAllocation:
    def __init__(self, *cidrs: str) -> None:
        self.objects = FakeObjects()
        self.hooks = ServiceHooks(self.objects, cidrs or ("10.96.0.0/16",), random.Random(1))

    def create(self, obj: dict[str, Any]) -> dict[str, Any]:
        asyncio.run(self.hooks.before_create(obj, WRITE))
        return self.objects.put(core.SERVICE, obj)

    def update(self, new: dict[str, Any], old: dict[str, Any]) -> dict[str, Any]:
        kind = core.SERVICE
        assert kind.prepare_update and kind.revalidate
        kind.prepare_update(new, old)
        self.hooks.prepare(new, old)
        assert [str(error) for error in kind.revalidate(new, old)] == []
        asyncio.run(self.hooks.before_update(new, old, WRITE))
        return self.objects.put(core.SERVICE, new)


def test_cluster_ip_comes_from_the_upper_band() -> None:
    spec = ServiceAllocation().create(service())["spec"]
    assert spec["clusterIPs"] == [spec["clusterIP"]]
    assert spec["clusterIP"].startswith("10.96.")
    assert not spec["clusterIP"].startswith("10.96.0.")
    assert (spec["ipFamilies"], spec["ipFamilyPolicy"]) == (["IPv4"], "SingleStack")


def test_a_service_may_have_an_ip_of_each_family() -> None:
    allocation = ServiceAllocation("10.96.0.0/16", "fd00:10:96::/112")
    old = allocation.create(service())
    assert old["spec"]["ipFamilies"] == ["IPv4"]
    dual = allocation.update({**service(), "spec": {**old["spec"], "ipFamilyPolicy": "RequireDualStack"}}, old)
    first, second = dual["spec"]["clusterIPs"]
    assert (first, dual["spec"]["clusterIP"]) == (old["spec"]["clusterIP"], first)
    assert second.startswith("fd00:10:96::")
    with pytest.raises(Invalid, match=f"failed to allocate IP {second}: provided IP is already allocated"):
        allocation.create(service("other", clusterIP=second, clusterIPs=[second]))
    single = allocation.update({**service(), "spec": {**dual["spec"], "ipFamilyPolicy": "SingleStack"}}, dual)
    assert (single["spec"]["clusterIPs"], single["spec"]["ipFamilies"]) == ([first], ["IPv4"])
    other = allocation.create(service("other", clusterIP=second, clusterIPs=[second]))
    assert other["spec"]["ipFamilies"] == ["IPv6"]


def test_additional_service_cidrs_may_be_of_either_family() -> None:
    allocation = ServiceAllocation("10.96.0.0/16", "fd00:10:96::/112")
    allocation.objects.put(networking.SERVICE_CIDR, service_cidr("more", "2001:db8::/64"))
    asked = {"ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv6"]}
    given = [allocation.create(service(f"s{n}", **asked))["spec"]["clusterIPs"] for n in range(20)]
    assert {ip.partition(":")[0] for ip, _ in given} == {"fd00", "2001"}
    assert all(ip.startswith("10.96.") for _, ip in given)


def test_requested_ip_is_allocated_once_and_released_with_its_service() -> None:
    allocation = ServiceAllocation()
    allocation.create(service("dns", clusterIP="10.96.0.10"))
    with pytest.raises(Invalid) as rejected:
        allocation.create(service("other", clusterIP="10.96.0.10"))
    assert rejected.value.message == (
        'Service "other" is invalid: spec.clusterIPs: Invalid value: ["10.96.0.10"]: '
        "failed to allocate IP 10.96.0.10: provided IP is already allocated"
    )
    with pytest.raises(Invalid, match="the provided network does not match the current range"):
        allocation.create(service("other", clusterIP="10.97.0.10"))
    asyncio.run(allocation.objects.delete(core.SERVICE, "dns", "default"))
    assert allocation.create(service("other", clusterIP="10.96.0.10"))["spec"]["clusterIP"] == "10.96.0.10"


def test_headless_and_external_name_services_allocate_nothing() -> None:
    allocation = ServiceAllocation()
    headless = allocation.create(service("h", clusterIP="None"))["spec"]
    assert (headless["clusterIPs"], headless["ipFamilyPolicy"]) == (["None"], "SingleStack")
    by_hand = allocation.create(service("m", clusterIP="None", selector=None))["spec"]
    assert by_hand["ipFamilyPolicy"] == "RequireDualStack"
    external = allocation.create(service("e", type="ExternalName", externalName="db.example.com"))["spec"]
    assert not {"clusterIP", "clusterIPs", "ipFamilies"} & set(external)


def test_node_ports_are_unique_and_shared_by_protocols_of_one_port() -> None:
    allocation = ServiceAllocation()
    ports = [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}, {"port": 80, "protocol": "TCP"}]
    given = [p["nodePort"] for p in allocation.create(service(type="NodePort", ports=ports))["spec"]["ports"]]
    assert given[0] == given[1] != given[2]
    assert all(30086 <= port <= 32767 for port in given)
    taken = [{"port": 80, "protocol": "TCP", "nodePort": given[0]}]
    with pytest.raises(
        Invalid, match=rf"spec.ports\[0\].nodePort: Invalid value: {given[0]}: provided port is already"
    ):
        allocation.create(service("other", type="NodePort", ports=taken))
    with pytest.raises(Invalid, match="The range of valid ports is 30000-32767"):
        allocation.create(service("other", type="NodePort", ports=[{"port": 80, "nodePort": 80}]))


def test_allocations_survive_updates_and_are_immutable() -> None:
    allocation = ServiceAllocation()
    old = allocation.create(service(type="NodePort", clusterIP="10.96.0.98"))
    same = allocation.update(service(type="NodePort"), old)
    assert same["spec"]["clusterIP"] == old["spec"]["clusterIP"]
    assert same["spec"]["ports"] == old["spec"]["ports"]
    with pytest.raises(AssertionError, match="may not change once set"):
        allocation.update(service(type="NodePort", clusterIP="10.96.0.99"), old)
    closed = allocation.update({**service(), "spec": {**same["spec"], "type": "ClusterIP"}}, same)
    assert "nodePort" not in closed["spec"]["ports"][0]


@pytest.mark.parametrize("kind", ["ClusterIP", "NodePort", "LoadBalancer"])
def test_change_to_external_name_releases_allocations(kind: str) -> None:
    allocation = ServiceAllocation()
    old = allocation.create(service(type=kind))
    external = {**old["spec"], "type": "ExternalName", "externalName": "db.example.com"}
    spec = allocation.update({**service(), "spec": external}, old)["spec"]
    assert {field for field in spec if field.startswith(("clusterIP", "ipFamil", "internal", "allocate"))} == set()
    assert "nodePort" not in spec["ports"][0]


def test_rejected_write_releases_its_allocations() -> None:
    allocation = ServiceAllocation()
    obj = service(clusterIP="10.96.0.20")
    asyncio.run(allocation.hooks.before_create(obj, WRITE))
    allocation.hooks.rollback(obj)
    allocation.create(service("other", clusterIP="10.96.0.20"))


def test_dry_run_checks_the_ip_range_but_not_ownership() -> None:
    allocation, dry = ServiceAllocation(), WriteContext(ADMIN, dry_run=True)
    allocation.create(service("dns", clusterIP="10.96.0.10"))
    asyncio.run(allocation.hooks.before_create(service("other", clusterIP="10.96.0.10"), dry))
    with pytest.raises(Invalid, match=r"not in the valid range. The range of valid IPs is 10\.96\.0\.0/16"):
        asyncio.run(allocation.hooks.before_create(service("other", clusterIP="10.97.0.10"), dry))
    with pytest.raises(Invalid, match="already allocated"):
        allocation.create(service("other", clusterIP="10.96.0.10"))


def test_dry_run_allocates_nothing() -> None:
    allocation = ServiceAllocation()
    obj = service(type="NodePort")
    asyncio.run(allocation.hooks.before_create(obj, WriteContext(ADMIN, dry_run=True)))
    assert obj["spec"]["clusterIP"] == "10.96.0.0"
    assert obj["spec"]["ports"][0]["nodePort"] == 32769
    asked = service(clusterIP="10.96.0.20")
    asyncio.run(allocation.hooks.before_create(asked, WriteContext(ADMIN, dry_run=True)))
    allocation.create(service("other", clusterIP="10.96.0.20"))


def test_allocations_are_restored_after_a_restart() -> None:
    allocation = ServiceAllocation()
    allocation.create(service("dns", clusterIP="10.96.0.10"))
    restarted = ServiceHooks(allocation.objects, ("10.96.0.0/16",), random.Random(2))
    with pytest.raises(Invalid):
        asyncio.run(restarted.before_create(service("b", clusterIP="10.96.0.10"), WRITE))


def service_cidr(name: str, *cidrs: str, ready: str = "True", **metadata: Any) -> dict[str, Any]:
    conditions = [{"type": "Ready", "status": ready}] if ready else []
    meta = {"name": name, **metadata}
    return {"metadata": meta, "spec": {"cidrs": list(cidrs)}, "status": {"conditions": conditions}}


def test_addresses_come_from_every_range_that_is_ready() -> None:
    allocation, cidr = ServiceAllocation(), networking.SERVICE_CIDR
    asked = {"clusterIP": "203.0.113.10"}
    allocation.objects.put(cidr, service_cidr("more", "203.0.113.0/24", "2001:db8::/64", ready="False"))
    with pytest.raises(Invalid, match="the provided network does not match the current range"):
        allocation.create(service("a", **asked))
    allocation.objects.put(cidr, service_cidr("more", "203.0.113.0/24", "2001:db8::/64"))
    held = allocation.create(service("a", **asked))
    with pytest.raises(Invalid, match="provided IP is already allocated"):
        allocation.create(service("b", **asked))
    with pytest.raises(Invalid, match="does not match"):
        allocation.create(service("b", clusterIP="203.0.113.255"))
    given = [allocation.create(service(f"s{n}"))["spec"]["clusterIP"] for n in range(40)]
    assert {ip.split(".")[0] for ip in given} == {"10", "203"}
    # A range that is being deleted gives out no more addresses, but Services keep theirs.
    allocation.objects.put(cidr, service_cidr("more", "203.0.113.0/24", deletionTimestamp="2027-01-01T00:00:00Z"))
    assert allocation.update(service("a", **asked), held)["spec"]["clusterIP"] == "203.0.113.10"
    with pytest.raises(Invalid, match="does not match"):
        allocation.create(service("b", clusterIP="203.0.113.11"))


def test_a_range_that_is_full_is_followed_by_another() -> None:
    allocation = ServiceAllocation()
    allocation.objects.put(networking.SERVICE_CIDR, service_cidr("kubernetes", "192.0.2.0/30"))
    assert {allocation.create(service(f"s{n}"))["spec"]["clusterIP"] for n in (1, 2)} == {"192.0.2.1", "192.0.2.2"}
    full = 'failed to allocate a serviceIP for Service "s3": range is full'
    with pytest.raises(InternalError, match=full):
        allocation.create(service("s3"))
    # This range has no Ready condition yet.
    allocation.objects.put(networking.SERVICE_CIDR, service_cidr("more", "198.51.100.0/24", ready=""))
    assert allocation.create(service("s3"))["spec"]["clusterIP"].startswith("198.51.100.")


def test_node_ports_may_come_from_another_range() -> None:
    allocation = ServiceAllocation()
    allocation.hooks = ServiceHooks(allocation.objects, ("10.96.0.0/16",), random.Random(1), ports=range(80, 90))
    assert allocation.create(service("a", type="NodePort"))["spec"]["ports"][0]["nodePort"] in range(80, 90)
    with pytest.raises(Invalid, match="The range of valid ports is 80-89"):
        allocation.create(service("b", type="NodePort", ports=[{"port": 80, "nodePort": 30080}]))


def test_a_pool_uses_the_static_band_last_and_then_is_exhausted() -> None:
    pool = NumberPool([Span(100, 8, 4)], random.Random(1))
    assert sorted(pool.take_any(str(n)) for n in range(4)) == [104, 105, 106, 107]
    assert pool.take_any("x") == 100
    for n in range(3):
        pool.take_any(f"y{n}")
    with pytest.raises(Exhausted):
        pool.take_any("z")
