"""A pod's newest status reaches the API whatever happens to single writes."""

import asyncio

import pytest

from kajitori.api.errors import Conflict, NotFound
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.pods.status_writer import StatusWriter

POD = {"metadata": {"name": "web", "namespace": "shop", "uid": "1", "resourceVersion": "1"}}


class Pods:
    """Rejects the first writes with the given errors."""

    def __init__(self, errors, pod=POD):
        self.errors, self.pod, self.written = list(errors), pod, []

    async def patch(self, kind, name, patch, namespace, **options):
        await asyncio.sleep(0)
        if self.errors:
            raise self.errors.pop(0)
        self.written.append(patch["status"]["phase"])
        return {"metadata": {"resourceVersion": str(len(self.written) + 1)}}

    async def get(self, kind, name, namespace):
        if self.pod is None:
            raise NotFound("gone")
        return self.pod


def written(pods: Pods) -> list[str]:
    async def scenario() -> None:
        clock = VirtualClock()
        writer = StatusWriter(pods, clock, {})
        writer.write(POD, {"phase": "Pending"})
        await asyncio.sleep(0)
        writer.write(POD, {"phase": "Running"})
        await clock.advance(60)
        await writer.drained()

    asyncio.run(scenario())
    return pods.written


@pytest.mark.parametrize("error", [Conflict("busy"), NotFound("not yet"), Disconnected("cut"), KeyError("metadata")])
def test_newest_status_arrives_after_rejected_writes(error):
    assert written(Pods([error, error]))[-1] == "Running"


@pytest.mark.parametrize("pod", [None, {"metadata": {**POD["metadata"], "uid": "2"}}])
def test_status_of_a_deleted_pod_is_dropped(pod):
    assert written(Pods([Conflict("another pod"), Conflict("another pod")], pod)) == []
