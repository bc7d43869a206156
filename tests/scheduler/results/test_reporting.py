"""The conditions and events that the scheduler writes, as upstream's does."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from kajitori.api.errors import Conflict, NotFound
from kajitori.api.kinds.core import POD
from kajitori.api.kinds.pod_groups import POD_GROUP
from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.results.reporting import Reporter
from tests.scheduler.conftest import make_pod
from tests.support.doubles import RecordedEvents


@pytest.fixture
def api():
    client, events = AsyncMock(), RecordedEvents()
    return SimpleNamespace(client=client, events=events, reporter=Reporter(client, VirtualClock(), events, "mine"))


def pending(status="False"):
    condition = {
        "type": "PodScheduled",
        "status": status,
        "reason": "Unschedulable",
        "message": "full",
        "lastTransitionTime": "earlier",
    }
    pod = make_pod() | {"status": {"conditions": [condition], "nominatedNodeName": "a"}}
    pod["metadata"]["generation"] = 7
    return PodView(pod)


async def test_the_same_failure_is_an_event_but_no_write(api):
    await api.reporter.failed(pending(), "full", "Unschedulable", "a")
    await api.reporter.nominated(pending(), "a")
    assert api.events == [("p", "Warning", "FailedScheduling", "full")]
    assert api.client.mock_calls == []


async def test_a_new_message_is_no_transition_and_is_written_only_to_that_pod(api):
    pod = pending()
    await api.reporter.failed(pod, "tainted", "Unschedulable", "")
    condition = pod.document["status"]["conditions"][0] | {
        "message": "tainted",
        "lastProbeTime": None,
        "observedGeneration": 7,
    }
    assert api.client.patch.call_args.args[2] == {
        "metadata": {"uid": pod.uid},
        "status": {"conditions": [condition], "nominatedNodeName": None},
    }


@pytest.mark.parametrize(("length", "note"), [(1024, "x" * 1024), (1025, "x" * 1020 + " ...")], ids=["whole", "cut"])
async def test_an_event_stays_within_the_limit_of_the_api(api, length, note):
    await api.reporter.failed(pending(), "x" * length, "Unschedulable", "")
    assert api.events[0][3] == note


async def test_victims_are_deleted_by_uid_and_one_that_is_gone_is_skipped(api):
    gone, victim, pod = (PodView(make_pod(name)) for name in ("gone", "victim", "p"))
    api.client.patch.side_effect = [NotFound("gone"), {}]
    await api.reporter.preempted([gone, victim], pod, "a")
    api.client.delete.assert_called_once_with(POD, "victim", "default", uid=victim.uid)
    assert api.events == [("victim", "Normal", "Preempted", f"Preempted by pod {pod.uid} on node a")]


async def test_a_groups_condition_is_retried_after_a_conflict_and_stays_true(api):
    group = {"apiVersion": POD_GROUP.api_version, "metadata": {"name": "g", "namespace": "default"}}
    api.client.get.return_value = group | {"spec": "newer"}
    api.client.update.side_effect = [Conflict("old"), Conflict("old"), {}]
    await api.reporter.group_attempted(group, "Scheduled", "")
    written = api.client.update.call_args.args[1]
    assert (written["spec"], written["status"]["conditions"][0]["status"]) == ("newer", "True")
    api.client.update.side_effect = Conflict("old")
    await api.reporter.group_attempted(written, "Unschedulable", "full")
    with pytest.raises(Conflict):
        await api.reporter.group_attempted(group, "Unschedulable", "full")
