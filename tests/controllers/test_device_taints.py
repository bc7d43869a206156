"""Eviction of pods whose devices are tainted."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_SLICE
from kajitori.api.objects.resource_claims import as_consumer
from kajitori.controllers.device_taints import DeviceTaintEvictionController
from tests.support.devices import DRIVER, device, resource_claim, resource_slice, uses

HOT = {"key": "hot", "effect": "NoExecute"}
TOLERATION = HOT | {"operator": "Exists"}


def run_on(loops, name, tolerations=()):
    spec = {"nodeName": "a", **uses(name)}
    pod = loops.api.put(POD, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})
    result = {"request": "gpu", "driver": DRIVER, "pool": "a", "device": name, "tolerations": list(tolerations)}
    status = {"allocation": {"devices": {"results": [result]}}, "reservedFor": [as_consumer(pod)]}
    loops.api.put(RESOURCE_CLAIM, resource_claim(name) | {"status": status})


def staying(loops):
    return sorted(p["metadata"]["name"] for p in loops.api.all(POD) if not p["metadata"].get("deletionTimestamp"))


@pytest.mark.parametrize("is_repaired", [False, True])
async def test_a_pod_stays_as_long_as_its_claim_tolerates_the_taint(loops, is_repaired):
    async with loops.started([DeviceTaintEvictionController]):
        run_on(loops, "healthy")
        run_on(loops, "intolerant")
        run_on(loops, "patient", [TOLERATION | {"tolerationSeconds": 60}])
        run_on(loops, "tolerant", [TOLERATION])
        await loops.settle()
        tainted = [device(name, taints=[HOT]) for name in ("intolerant", "patient", "tolerant")]
        loops.api.put(RESOURCE_SLICE, resource_slice("a", "healthy", *tainted))
        await loops.settle(50)
        assert staying(loops) == ["healthy", "patient", "tolerant"]
        if is_repaired:
            loops.api.put(RESOURCE_SLICE, resource_slice("a", "healthy", "patient", name="new", generation=2))
        await loops.settle(20)
        assert ("patient" in staying(loops)) is is_repaired

    assert loops.api.list_disruptions() == {"DeletionByDeviceTaintManager"}
