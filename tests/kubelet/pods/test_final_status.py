"""A pod that ended before its containers ran shows them as failed, not as still waiting."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.kubelet.pods.final_status import _reached_main_containers
from tools.harness.fakes.node import fake_node, pod_object

LOST = {
    "terminated": {
        "exitCode": 137,
        "reason": "ContainerStatusUnknown",
        "message": "The container could not be located when the pod was terminated",
    }
}
INITIALIZING = {"waiting": {"reason": "PodInitializing"}}
HELD = {"name": "main", "image": "app:1", "envFrom": [{"configMapRef": {"name": "missing"}}]}


async def ended(*, deleted, **spec):
    """The status of a pod whose deadline has passed, or which was deleted while a finalizer keeps it."""
    async with fake_node() as node:
        pod = pod_object(activeDeadlineSeconds=None if deleted else 30, **spec)
        pod["metadata"]["finalizers"] = ["example.org/keep"]
        await node.create(pod)
        assert (await node.pod())["status"]["phase"] == "Pending"
        if deleted:
            await node.client.delete(POD, "web", "default")
        await node.advance(31)
        await node.settle()
        return (await node.pod())["status"]


@pytest.mark.parametrize("deleted", [True, False])
async def test_container_that_was_due_to_start_is_reported_failed(deleted):
    status = await ended(deleted=deleted, containers=[HELD])
    assert status["phase"] == "Failed"
    assert status["containerStatuses"][0]["state"] == LOST


async def test_container_that_was_not_due_to_start_stays_waiting():
    inits = [HELD | {"name": "first"}, {"name": "second", "image": "app:1"}]
    status = await ended(deleted=False, initContainers=inits)
    assert [init["state"] for init in status["initContainerStatuses"]] == [LOST, INITIALIZING]
    assert status["containerStatuses"][0]["state"] == INITIALIZING


@pytest.mark.parametrize(
    ("policy", "status", "expected"),
    [
        ("Always", {"state": {"running": {}}, "started": True}, True),
        ("Always", {"state": {"running": {}}, "started": False}, False),
        ("Always", {"state": {"terminated": {"exitCode": 0}}, "started": True}, False),
        (None, {"state": {"terminated": {"exitCode": 0}}}, True),
        (None, {"state": {"terminated": {"exitCode": 1}}}, False),
        (None, {"state": {"waiting": {}}, "lastState": {"terminated": {"exitCode": 0}}}, True),
    ],
)
def test_a_pod_has_initialized_when_its_last_init_container_has_succeeded_or_started_as_a_sidecar(
    policy, status, expected
):
    """Upstream's hasPodInitialized."""
    assert (
        _reached_main_containers({"initContainers": [{"name": "i", "restartPolicy": policy}]}, [status], []) is expected
    )
