"""A pod's newest status reaches the API whatever happens to single writes."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import Conflict, Invalid, NotFound
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.pods.status_writer import StatusWriter
from tests.support.doubles import SkippingClock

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


async def written(pods: Pods) -> list[str]:
    clock = VirtualClock()
    writer = StatusWriter(pods, clock, {})
    writer.write(POD, {"phase": "Pending"})
    await asyncio.sleep(0)
    writer.write(POD, {"phase": "Running"})
    await clock.advance(60)
    await writer.drained()
    return pods.written


@pytest.mark.parametrize("error", [Conflict("busy"), NotFound("not yet"), Disconnected("cut"), KeyError("metadata")])
async def test_newest_status_arrives_after_rejected_writes(error):
    assert (await written(Pods([error, error])))[-1] == "Running"


@pytest.mark.parametrize("pod", [None, {"metadata": {**POD["metadata"], "uid": "2"}}])
async def test_status_of_a_deleted_pod_is_dropped(pod):
    assert await written(Pods([Conflict("another pod"), Conflict("another pod")], pod)) == []


WEB = {"metadata": {"name": "web", "namespace": "default", "uid": "1", "resourceVersion": "5"}}


async def write_running(*errors, stored=WEB):
    client = Mock(patch=AsyncMock(side_effect=[*errors, WEB, WEB]), get=AsyncMock(side_effect=[stored]))
    writer = StatusWriter(client, SkippingClock(), {})
    writer.write(WEB, {"phase": "Running"})
    await writer.drained()
    return writer, client.patch


@pytest.mark.parametrize(
    ("error", "stored", "attempts"),
    [
        (Invalid("no"), WEB, 1),
        (Conflict("no"), WEB, 2),
        (Conflict("no"), Disconnected("lost"), 2),
        (Conflict("no"), {"metadata": {"uid": "2"}}, 1),
        (NotFound("no"), NotFound("no"), 1),
        (Disconnected("lost"), NotFound("no"), 2),
    ],
)
async def test_only_an_invalid_status_or_a_pod_that_is_gone_ends_the_attempts(error, stored, attempts):
    assert (await write_running(error, stored=stored))[1].await_count == attempts


@pytest.mark.parametrize(("failures", "warnings"), [(2, 0), (3, 1), (9, 1)])
async def test_a_lasting_failure_is_logged_once(failures, warnings, caplog):
    await write_running(*[Disconnected("lost")] * failures)
    assert len(caplog.records) == warnings


@pytest.mark.parametrize(
    ("version", "status", "overwritten"),
    [
        ("5", {}, False),
        ("6", {}, True),
        ("6", {"phase": "Running"}, False),
        ("6", {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}, True),
        ("6", {"phase": "Running", "conditions": [{"type": "example.com/gate", "status": "True"}]}, False),
    ],
)
async def test_only_later_changes_to_the_kubelets_fields_need_a_repair(version, status, overwritten):
    writer, patch = await write_running()
    writer.seen({"metadata": WEB["metadata"] | {"resourceVersion": version}, "status": status})
    await writer.drained()
    assert patch.await_count == 1 + overwritten
