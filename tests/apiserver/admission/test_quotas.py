import asyncio
from random import Random
from typing import Any

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from kajitori.api.kinds.dynamic_resources import DEVICE_CLASS, RESOURCE_CLAIM
from kajitori.api.objects.resource_claims import EXTENDED_CLAIM_ANNOTATION
from kajitori.api.quota_usage import usage_of
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.apiserver.admission.quota_status import QuotaStatus
from kajitori.apiserver.admission.quotas import QuotaLedger, ResourceQuota
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.kit.clock import VirtualClock
from kajitori.upstream.features import Features, using
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN


class QuotaAdmission:
    def __init__(self, hard: dict[str, str], **spec: Any) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects(self.clock.now())
        self.ledger = QuotaLedger(self.objects, Registry(), self.clock)
        self.plugin = ResourceQuota(self.objects, self.ledger)
        quota = {"metadata": {"name": "q", "namespace": "default"}, "spec": {"hard": hard, **spec}}
        self.objects.put(core.RESOURCE_QUOTA, quota)

    def admit(self, resource: Resource, obj: dict[str, Any], old: dict[str, Any] | None = None) -> dict[str, Any]:
        obj["metadata"].setdefault("uid", f"uid-of-{obj['metadata']['name']}")
        operation = Operation.UPDATE if old else Operation.CREATE
        asked = AdmissionRequest(ADMIN, operation, resource, "default", obj["metadata"]["name"], obj, old)
        asyncio.run(self.plugin.validate(asked))
        return obj


def pod(name: str, cpu: str = "", **spec: Any) -> dict[str, Any]:
    resources = {"requests": {"cpu": cpu}} if cpu else {}
    containers = [{"name": "c", "resources": resources}]
    return {"metadata": {"name": name, "namespace": "default"}, "spec": {"containers": containers, **spec}}


def test_admitted_usage_counts_before_it_is_stored() -> None:
    admission = QuotaAdmission({"pods": "2"})
    admission.admit(core.POD, pod("a"))
    admission.objects.put(core.POD, admission.admit(core.POD, pod("b")))
    with pytest.raises(Forbidden) as rejected:
        admission.admit(core.POD, pod("c"))
    assert rejected.value.message == (
        'pods "c" is forbidden: exceeded quota: q, requested: pods=1, used: pods=2, limited: pods=2'
    )
    # The first object was never stored, so its place is free again.
    asyncio.run(admission.clock.advance(6))
    admission.admit(core.POD, pod("c"))


def claim(name: str, storage: str = "1Gi", **spec: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"resources": {"requests": {"storage": storage}}, **spec},
    }


GOLD = {"matchExpressions": [{"scopeName": "VolumeAttributesClass", "operator": "In", "values": ["gold"]}]}


def test_claims_of_a_volume_attributes_class_have_a_quota_of_their_own() -> None:
    admission = QuotaAdmission({"persistentvolumeclaims": "1"}, scopeSelector=GOLD)
    silver = admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("a", volumeAttributesClassName="silver"))
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("b"))
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("c", volumeAttributesClassName="gold"))
    with pytest.raises(Forbidden, match="exceeded quota: q, requested: persistentvolumeclaims=1"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("d", volumeAttributesClassName="gold"))
    turned = {**silver, "spec": {**silver["spec"], "volumeAttributesClassName": "gold"}}
    with pytest.raises(Forbidden, match="exceeded quota: q, requested: persistentvolumeclaims=1"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, turned, old=silver)


def test_a_claim_that_still_has_a_class_counts_for_it() -> None:
    admission = QuotaAdmission({"persistentvolumeclaims": "1"}, scopeSelector=GOLD)
    leaving = claim("a", volumeAttributesClassName="silver") | {"status": {"currentVolumeAttributesClassName": "gold"}}
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, leaving)
    with pytest.raises(Forbidden):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("b", volumeAttributesClassName="gold"))


def test_update_is_charged_only_its_increase() -> None:
    admission = QuotaAdmission({"requests.storage": "3Gi"})
    old = admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("a", "2Gi"))
    admission.objects.put(core.PERSISTENT_VOLUME_CLAIM, old)
    with pytest.raises(Forbidden) as rejected:
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, {**old, **{"spec": claim("a", "4Gi")["spec"]}}, old=old)
    assert rejected.value.message.endswith(
        "exceeded quota: q, requested: requests.storage=2Gi, used: requests.storage=2Gi, limited: requests.storage=3Gi"
    )
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, {**old, **{"spec": claim("a", "3Gi")["spec"]}}, old=old)


def test_devices_are_counted_by_their_class() -> None:
    name = "gold.deviceclass.resource.k8s.io/devices"
    exactly = {"deviceClassName": "gold", "allocationMode": "ExactCount", "count": 2}
    requests: list[dict[str, Any]] = [
        {"name": "a", "exactly": exactly},
        {"name": "b", "firstAvailable": [{**exactly, "name": "x"}, {**exactly, "name": "y", "count": 3}]},
    ]
    wanted = {"metadata": {"name": "c", "namespace": "default"}, "spec": {"devices": {"requests": requests}}}
    with pytest.raises(Forbidden) as rejected:
        QuotaAdmission({name: "4"}).admit(RESOURCE_CLAIM, wanted)
    assert f"requested: {name}=5" in rejected.value.message
    QuotaAdmission({name: "5"}).admit(RESOURCE_CLAIM, wanted)
    everything = {"deviceClassName": "gold", "allocationMode": "All"}
    requests[:] = [{"name": "a", "exactly": everything}]
    with pytest.raises(Forbidden, match=f"requested: {name}=32"):
        QuotaAdmission({name: "31"}).admit(RESOURCE_CLAIM, wanted)


def test_usage_is_released_when_an_object_is_deleted_or_finished() -> None:
    admission = QuotaAdmission({"pods": "1"})
    admission.objects.put(core.POD, admission.admit(core.POD, pod("a")))
    over = {**pod("a"), "status": {"phase": "Succeeded"}}
    admission.objects.put(core.POD, {**over, "metadata": {**over["metadata"], "uid": "uid-of-a"}})
    admission.objects.put(core.POD, admission.admit(core.POD, pod("b")))
    asyncio.run(admission.objects.delete(core.POD, "b", "default"))
    admission.admit(core.POD, pod("c"))


def test_compute_resources_are_summed_and_must_be_specified() -> None:
    admission = QuotaAdmission({"requests.cpu": "1"})
    admission.objects.put(core.POD, admission.admit(core.POD, pod("a", "600m")))
    with pytest.raises(
        Forbidden, match=r"requested: requests\.cpu=500m, used: requests\.cpu=600m, limited: requests\.cpu=1"
    ):
        admission.admit(core.POD, pod("b", "500m"))
    with pytest.raises(Forbidden, match=r"failed quota: q: must specify requests\.cpu for: c"):
        admission.admit(core.POD, pod("b"))


def test_counts_of_any_kind_and_growing_claims() -> None:
    admission = QuotaAdmission({"count/configmaps": "1", "requests.storage": "3Gi", "services.nodeports": "1"})
    admission.objects.put(
        core.CONFIG_MAP, admission.admit(core.CONFIG_MAP, {"metadata": {"name": "a", "namespace": "default"}})
    )
    with pytest.raises(Forbidden, match="used: count/configmaps=1"):
        admission.admit(core.CONFIG_MAP, {"metadata": {"name": "b"}})

    def claim(size: str) -> dict[str, Any]:
        meta = {"name": "data", "namespace": "default"}
        return {"metadata": meta, "spec": {"resources": {"requests": {"storage": size}}}}

    stored = admission.objects.put(
        core.PERSISTENT_VOLUME_CLAIM, admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("2Gi"))
    )
    grown = {**claim("3Gi"), "metadata": stored["metadata"]}
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, grown, stored)
    with pytest.raises(Forbidden, match="exceeded quota"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, {**claim("4Gi"), "metadata": stored["metadata"]}, stored)
    service = {"metadata": {"name": "s"}, "spec": {"type": "NodePort", "ports": [{"port": 1}, {"port": 2}]}}
    with pytest.raises(Forbidden, match=r"requested: services\.nodeports=2"):
        admission.admit(core.SERVICE, service)


def test_scopes_select_the_pods() -> None:
    admission = QuotaAdmission({"pods": "0"}, scopes=["BestEffort"])
    admission.admit(core.POD, pod("a", "1"))
    with pytest.raises(Forbidden):
        admission.admit(core.POD, pod("b"))
    expression = {"scopeName": "PriorityClass", "operator": "In", "values": ["high"]}
    admission = QuotaAdmission({"pods": "0"}, scopeSelector={"matchExpressions": [expression]})
    admission.admit(core.POD, pod("a"))
    with pytest.raises(Forbidden):
        admission.admit(core.POD, pod("b", priorityClassName="high"))


async def test_status_follows_what_is_stored() -> None:
    admission = QuotaAdmission({"pods": "2", "requests.cpu": "1"})

    hard = {"pods": "2", "requests.cpu": "1"}
    task = asyncio.ensure_future(QuotaStatus(admission.objects, admission.ledger, admission.clock).run())
    seen = []
    for name in ("", "a"):
        if name:
            admission.objects.put(core.POD, pod(name, "250m"))
        await admission.clock.advance(1)
        quota = admission.objects.cached(core.RESOURCE_QUOTA, "q", "default")
        assert quota is not None
        seen.append(quota["status"])
    writes = admission.objects.writes
    await admission.clock.advance(60)
    assert admission.objects.writes == writes
    task.cancel()
    assert seen == [
        {"hard": hard, "used": {"pods": "0", "requests.cpu": "0"}},
        {"hard": hard, "used": {"pods": "1", "requests.cpu": "250m"}},
    ]


def test_pod_level_resources_are_charged() -> None:
    admission = QuotaAdmission({"requests.cpu": "1", "limits.cpu": "2"})
    with pytest.raises(Forbidden, match=r"must specify limits\.cpu for: c; requests\.cpu for: c"):
        admission.admit(core.POD, pod("a"))
    admission.admit(core.POD, pod("a", "5", resources={"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}))
    with pytest.raises(Forbidden, match=r"requested: requests\.cpu=500m, used: requests\.cpu=1"):
        admission.admit(core.POD, pod("b", resources={"requests": {"cpu": "500m"}}))


def test_overhead_adds_no_limit_to_an_unlimited_resource() -> None:
    admission = QuotaAdmission({"limits.cpu": "2"})
    spec = {"resources": {"requests": {"cpu": "1"}}, "overhead": {"cpu": "5"}}
    admission.admit(core.POD, pod("a", **spec))


def test_pod_past_its_grace_period_is_not_charged() -> None:
    """Its node may be lost, and the quota must have capacity for a replacement."""
    admission = QuotaAdmission({"pods": "1"})
    began_s = admission.clock.now()

    async def scenario() -> list[str]:
        task = asyncio.ensure_future(QuotaStatus(admission.objects, admission.ledger, admission.clock).run())
        stuck = pod("a")
        stuck["metadata"] |= {"deletionTimestamp": timestamp(began_s + 30), "deletionGracePeriodSeconds": 30}
        admission.objects.put(core.POD, stuck)
        seen = []
        for _ in range(2):
            await admission.clock.advance(40)
            quota = admission.objects.cached(core.RESOURCE_QUOTA, "q", "default")
            assert quota is not None
            seen.append(quota["status"]["used"]["pods"])
        task.cancel()
        return seen

    assert asyncio.run(scenario()) == ["1", "0"]
    admission.admit(core.POD, pod("b"))


@pytest.mark.sweep
@pytest.mark.parametrize("seed", range(5))
async def test_usage_follows_every_change(seed: int) -> None:
    """The sums equal those of a server that starts now and counts everything."""
    random = Random(seed)
    admission = QuotaAdmission({"pods": "99", "requests.cpu": "99", "count/configmaps": "9"}, scopes=[])
    quota = admission.objects.cached(core.RESOURCE_QUOTA, "q", "default")
    assert quota is not None
    for _ in range(200):
        name = random.choice("abcdef")
        match random.randrange(5):
            case 0 if admission.objects.cached(core.POD, name, "default"):
                await admission.objects.delete(core.POD, name, "default")
            case 1:
                admission.objects.put(core.CONFIG_MAP, {"metadata": {"name": name, "namespace": "default"}})
            case _:
                changed = pod(name, f"{random.randrange(900)}m")
                found = admission.objects.cached(core.POD, name, "default")
                changed["metadata"]["uid"] = found["metadata"]["uid"] if found else f"uid-{name}-{random.random()}"
                changed["status"] = {"phase": random.choice(["Running", "Running", "Failed"])}
                admission.objects.put(core.POD, changed)
        fresh = QuotaLedger(admission.objects, Registry(), admission.clock)
        assert {n: a.nanos for n, a in admission.ledger.used(quota).items()} == {
            n: a.nanos for n, a in fresh.used(quota).items()
        }


def test_create_does_not_scan_other_objects(monkeypatch: pytest.MonkeyPatch) -> None:
    admission = QuotaAdmission({"pods": "100"})
    admission.objects.put(core.POD, admission.admit(core.POD, pod("first")))
    looked: list[str] = []
    listed = admission.objects.cached_list
    monkeypatch.setattr(
        admission.objects, "cached_list", lambda kind, *rest: [looked.append(kind.plural), *listed(kind, *rest)][1:]
    )
    for number in range(20):
        admission.objects.put(core.POD, admission.admit(core.POD, pod(f"p{number}")))
    assert "pods" not in looked


GPU, IMPLICIT = "requests.example.com/gpu", "requests.deviceclass.resource.kubernetes.io/gold"
GOLD_CLASS = {"metadata": {"name": "gold"}, "spec": {"extendedResourceName": "example.com/gpu"}}


def gpu_pod(name, count):
    found = pod(name)
    found["spec"]["containers"][0]["resources"] = {"requests": {"example.com/gpu": str(count)}}
    return found


def gpu_claim(name, count, owner=""):
    requests = [{"name": "a", "exactly": {"deviceClassName": "gold", "allocationMode": "ExactCount", "count": count}}]
    metadata = {"name": name, "namespace": "default"}
    if owner:
        reference = {"apiVersion": "v1", "kind": "Pod", "name": owner, "uid": f"uid-of-{owner}", "controller": True}
        metadata |= {"annotations": {EXTENDED_CLAIM_ANNOTATION: "true"}, "ownerReferences": [reference]}
    return {"metadata": metadata, "spec": {"devices": {"requests": requests}}}


def gpu_admission(count):
    admission = QuotaAdmission({GPU: str(count), IMPLICIT: "100"})
    admission.objects.put(DEVICE_CLASS, GOLD_CLASS)
    admission.objects.put(core.POD, admission.admit(core.POD, gpu_pod("p", 2)))
    return admission


def used_gpus(admission):
    used = admission.ledger.used(admission.objects.cached(core.RESOURCE_QUOTA, "q", "default"))
    return str(used[GPU]), str(used[IMPLICIT])


def test_claims_and_pods_share_the_quota_of_an_extended_resource():
    admission = gpu_admission(3)
    with pytest.raises(Forbidden, match=f"requested: {GPU}=2, used: {GPU}=2, limited: {GPU}=3"):
        admission.admit(RESOURCE_CLAIM, gpu_claim("c", 2))
    admission.objects.put(RESOURCE_CLAIM, admission.admit(RESOURCE_CLAIM, gpu_claim("c", 1)))
    assert used_gpus(admission) == ("3", "1")
    with pytest.raises(Forbidden, match="exceeded quota"):
        admission.admit(core.POD, gpu_pod("late", 1))


def test_claims_are_no_extended_resources_without_the_gate():
    with using(Features(35)):
        admission = gpu_admission(3)
        admission.objects.put(RESOURCE_CLAIM, admission.admit(RESOURCE_CLAIM, gpu_claim("c", 2)))
        assert used_gpus(admission) == ("2", "0")


def test_the_requests_of_a_pod_cover_one_claim_while_the_pod_counts():
    admission = gpu_admission(2)
    first = admission.admit(RESOURCE_CLAIM, gpu_claim("first", 2, "p"))
    with pytest.raises(Forbidden, match="exceeded quota"):
        admission.admit(RESOURCE_CLAIM, gpu_claim("at-the-same-time", 2, "p"))
    first = admission.objects.put(RESOURCE_CLAIM, first)
    assert used_gpus(admission) == ("2", "2")
    with pytest.raises(Forbidden, match="exceeded quota"):
        admission.admit(RESOURCE_CLAIM, gpu_claim("another", 2, "p"))
    with pytest.raises(Forbidden, match="exceeded quota"):
        admission.admit(RESOURCE_CLAIM, first | {"metadata": first["metadata"] | {"annotations": {}}}, old=first)
    asyncio.run(admission.objects.delete(RESOURCE_CLAIM, "first", "default"))
    admission.objects.put(RESOURCE_CLAIM, admission.admit(RESOURCE_CLAIM, gpu_claim("second-attempt", 2, "p")))
    asyncio.run(admission.objects.delete(core.POD, "p", "default"))
    assert used_gpus(admission) == ("2", "2")


async def test_the_status_follows_the_extended_resource_name_of_a_class():
    admission = QuotaAdmission({GPU: "5"})
    admission.objects.put(RESOURCE_CLAIM, gpu_claim("c", 2))

    task = asyncio.create_task(QuotaStatus(admission.objects, admission.ledger, admission.clock).run())
    seen = []
    for spec in ({}, GOLD_CLASS["spec"], {"extendedResourceName": "example.com/other"}):
        admission.objects.put(DEVICE_CLASS, GOLD_CLASS | {"spec": spec})
        await admission.clock.advance(1)
        seen.append(admission.objects.cached(core.RESOURCE_QUOTA, "q", "default")["status"]["used"][GPU])
    task.cancel()
    assert seen == ["0", "2", "0"]


def test_allocated_resources_count_even_if_the_spec_requests_less():
    lowered = claim("c") | {"status": {"allocatedResources": {"storage": "5Gi"}}}
    assert str(usage_of(("", "persistentvolumeclaims"), lowered)["requests.storage"]) == "5Gi"
    shrinking = pod("p", "1") | {
        "status": {"containerStatuses": [{"name": "c", "resources": {"requests": {"cpu": "3"}}}]}
    }
    assert str(usage_of(("", "pods"), shrinking)["requests.cpu"]) == "3"
    spec = {"type": "LoadBalancer", "allocateLoadBalancerNodePorts": False, "ports": [{"nodePort": 30001}, {"port": 2}]}
    assert str(usage_of(("", "services"), {"spec": spec})["services.nodeports"]) == "1"


def test_a_pod_that_gets_a_deadline_is_charged_to_its_new_scope() -> None:
    admission = QuotaAdmission({"pods": "1"}, scopes=["Terminating"])
    a, b = (admission.admit(core.POD, pod(name)) for name in "ab")
    a = admission.admit(core.POD, pod("a", activeDeadlineSeconds=60), a)
    with pytest.raises(Forbidden, match="exceeded quota: q, requested: pods=1, used: pods=1"):
        admission.admit(core.POD, pod("b", activeDeadlineSeconds=60), b)
    admission.admit(core.POD, pod("a", activeDeadlineSeconds=30), a)
