"""A pod does not start unless its claims are allocated and prepared."""

import pytest

from kajitori.api.kinds.core import EVENT
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM
from kajitori.api.objects.resource_claims import FAILED_PREPARE, as_consumer
from tools.harness.fakes.node import pod_object

REQUESTS = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}}
RESULT = {"request": "gpu", "driver": "gpu.example.com", "pool": "a", "device": "gpu-0"}


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        ("missing", 'resourceclaims.resource.k8s.io "gpu" not found'),
        ("pending", "it is not allocated"),
        ("allocated", "DRA driver gpu.example.com is not registered"),
    ],
)
async def test_the_pod_waits_with_the_reason(node, state: str, reason: str) -> None:
    pod = await node.create(pod_object(resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}]))
    if state != "missing":
        await node.client.create(RESOURCE_CLAIM, {"metadata": {"name": "gpu"}, "spec": REQUESTS}, "default")
    if state == "allocated":
        status = {"allocation": {"devices": {"results": [RESULT]}}, "reservedFor": [as_consumer(pod)]}
        await node.client.patch(RESOURCE_CLAIM, "gpu", {"status": status}, "default", subresource="status")
    await node.advance(10)
    assert (await node.container())["state"] == {"waiting": {"reason": "ContainerCreating"}}
    assert set(await node.reasons()) == {FAILED_PREPARE}
    assert any(reason in event["message"] for event in (await node.client.list(EVENT, "default")).items)
