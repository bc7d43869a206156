"""What `kubectl logs` says about a container that has no log."""

import pytest

from kajitori.kit.http_messages import Failure
from kajitori.kubelet.server.log_runs import log_record
from tools.harness.fakes.node import fake_node, pod_object

HELD = {"name": "main", "image": "app:1", "envFrom": [{"configMapRef": {"name": "missing"}}]}


@pytest.mark.parametrize(
    ("spec", "pull", "after_s", "said"),
    [
        ({"initContainers": [HELD | {"name": "first"}]}, "", 0, "is waiting to start: PodInitializing"),
        ({"containers": [HELD]}, "", 0, "is waiting to start: CreateContainerConfigError"),
        ({"containers": [HELD], "activeDeadlineSeconds": 30}, "", 31, "is terminated"),
        ({}, "no such host", 0, "is waiting to start: image can't be pulled"),
        ({}, "no such host", 2, "is waiting to start: trying and failing to pull image"),
    ],
)
async def test_log_error_uses_the_reason_in_the_pod_status(spec, pull, after_s, said):
    async with fake_node() as node:
        if pull:
            node.runtime.reject["pull_image"] = pull
            spec["containers"] = [{"name": "main", "image": "other:1"}]
        await node.create(pod_object(**spec))
        await node.advance(after_s)
        await node.settle()
        (worker,) = node.kubelet.workers.values()
        with pytest.raises(Failure, match="main") as rejection:
            log_record(worker, "main", previous=False)
        assert rejection.value.message == f'container "main" in pod "web" {said}'
