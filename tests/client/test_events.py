"""Events as a user reads them: repeats are counted, floods combined and cut, and the recorder never waits."""

from collections import Counter
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import Forbidden, ServiceUnavailable
from kajitori.client.event_series import BURST, Correlator, Occurrence
from kajitori.client.events import DROPPED, SENT_AT_ONCE, EventRecorder
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web-1", "namespace": "web", "uid": "u1"}}
NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "uid": "u2"}}


@asynccontextmanager
async def recording(server, busy=lambda: False):
    clock = VirtualClock()
    recorder = EventRecorder(server, clock, "kubelet", "node-1", busy)
    yield recorder, clock
    await clock.settle()
    await recorder.close()


async def test_event_has_object_reason_and_message(server):
    async with recording(server) as (recorder, _clock):
        recorder.event(POD, "Normal", "Pulled", "Image present", field_path="spec.containers{web}")
        await recorder.flush()

    (event,) = server.objects.values()
    name = event["metadata"].pop("name")
    assert name.startswith("web-1.") and int(name.removeprefix("web-1."), 16)
    event["metadata"] = {"namespace": event["metadata"]["namespace"]}
    assert event == {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": "web"},
        "involvedObject": {
            "apiVersion": "v1",
            "kind": "Pod",
            "name": "web-1",
            "namespace": "web",
            "uid": "u1",
            "fieldPath": "spec.containers{web}",
        },
        "type": "Normal",
        "reason": "Pulled",
        "message": "Image present",
        "source": {"component": "kubelet", "host": "node-1"},
        "firstTimestamp": "2027-01-15T08:00:00Z",
        "lastTimestamp": "2027-01-15T08:00:00Z",
        "count": 1,
        "eventTime": None,
        "reportingComponent": "kubelet",
        "reportingInstance": "node-1",
    }


async def test_events_of_cluster_scoped_objects_are_in_default(server):
    async with recording(server) as (recorder, _clock):
        recorder.event(NODE, "Normal", "NodeReady", "ready")

    (event,) = server.objects.values()
    assert event["metadata"]["namespace"] == "default"
    assert "namespace" not in event["involvedObject"]


async def test_repeated_event_increments_the_count(server):
    async with recording(server) as (recorder, clock):
        for _ in range(3):
            recorder.event(POD, "Warning", "BackOff", "restarting failed container")
            await clock.advance(30)

    (event,) = server.objects.values()
    assert event["count"] == 3
    assert (event["firstTimestamp"], event["lastTimestamp"]) == ("2027-01-15T08:00:00Z", "2027-01-15T08:01:00Z")
    assert server.calls == ["create", "patch", "patch"]


async def test_event_with_an_action_uses_the_events_api(server):
    async with recording(server) as (recorder, clock):
        for _ in range(2):
            recorder.event(POD, "Warning", "FailedScheduling", "0/1 nodes", action="Scheduling", related=NODE)
            await clock.advance(30)

    (event,) = server.objects.values()
    assert event["eventTime"] == "2027-01-15T08:00:00.000000Z"
    assert event["series"] == {"count": 2, "lastObservedTime": "2027-01-15T08:00:30.000000Z"}
    assert (event["action"], event["related"]["name"], event["source"]) == ("Scheduling", "n1", {})
    assert (event["reportingComponent"], event["reportingInstance"]) == ("kubelet", "kubelet-node-1")
    assert "count" not in event and event["firstTimestamp"] is None


async def test_event_series_is_written_at_its_start_and_its_end(server):
    """This is how upstream's scheduler does it; the message stays the first."""
    async with recording(server) as (recorder, clock):
        for number in range(10):
            recorder.event(POD, "Warning", "FailedScheduling", f"0/{number} nodes", action="Scheduling")
            await clock.advance(30)
        assert server.calls == ["create", "patch"]
        await clock.advance(720)
        assert server.calls == ["create", "patch", "patch"]
        recorder.event(POD, "Warning", "FailedScheduling", "0/99 nodes", action="Scheduling")
        await clock.advance(3600)

    first, second = server.objects.values()
    assert first["series"] == {"count": 10, "lastObservedTime": "2027-01-15T08:04:30.000000Z"}
    assert (first["message"], second["message"]) == ("0/0 nodes", "0/99 nodes")
    assert "series" not in second
    assert server.calls == ["create", "patch", "patch", "create"]


async def test_ongoing_series_is_refreshed_before_it_expires(server):
    async with recording(server) as (recorder, clock):
        for _ in range(65):
            recorder.event(POD, "Warning", "FailedScheduling", "0/1 nodes", action="Scheduling")
            await clock.advance(60)

    (event,) = server.objects.values()
    assert server.calls == ["create", "patch", "patch"]
    assert event["series"] == {"count": 36, "lastObservedTime": "2027-01-15T08:35:00.000000Z"}


async def test_repeats_that_wait_together_are_one_write(server):
    async with recording(server) as (recorder, _clock):
        for _ in range(5):
            recorder.event(POD, "Warning", "BackOff", "again")

    (event,) = server.objects.values()
    assert (event["count"], server.calls) == (5, ["create"])


async def test_a_burst_is_not_sent_one_by_one(server):
    """One by one, with half a second for each response, these would take eight minutes."""
    async with recording(server) as (recorder, clock):
        create = server.create

        async def slowly(*args, **options):
            await clock.sleep(0.5)
            return await create(*args, **options)

        server.create = slowly
        for number in range(1000):
            pod = {**POD, "metadata": {**POD["metadata"], "name": f"p{number}"}}
            recorder.event(pod, "Normal", "Scheduled", "x", action="Binding")
        await clock.advance(1000 * 0.5 / SENT_AT_ONCE)

    assert len(server.objects) == 1000


async def test_a_busy_component_pauses_between_batches_of_events(server):
    busy = True

    async with recording(server, lambda: busy) as (recorder, clock):
        create = server.create

        async def slowly(*args, **options):
            await clock.sleep(0.1)
            return await create(*args, **options)

        server.create = slowly
        for number in range(100):
            recorder.event({**POD, "metadata": {**POD["metadata"], "name": f"p{number}"}}, "Normal", "Pulled", "x")
        await clock.advance(1.45)
        assert len(server.objects) == 3 * SENT_AT_ONCE
        busy = False
        await clock.advance(1.1)

    assert len(server.objects) == 100


async def test_different_events_at_one_moment_are_all_kept(server):
    async with recording(server) as (recorder, _clock):
        for reason in ("Scheduled", "Pulled", "Created", "Started"):
            recorder.event(POD, "Normal", reason, "done")

    assert [e["reason"] for e in server.objects.values()] == ["Scheduled", "Pulled", "Created", "Started"]


async def test_series_continues_after_its_event_expired(server):
    async with recording(server) as (recorder, _clock):
        recorder.event(POD, "Warning", "BackOff", "again")
        await recorder.flush()
        server.objects.clear()
        recorder.event(POD, "Warning", "BackOff", "again")

    (event,) = server.objects.values()
    assert event["count"] == 2


async def test_transient_errors_are_retried(server):
    async with recording(server) as (recorder, clock):
        server.fail = [Disconnected("reset"), ServiceUnavailable("starting")]
        recorder.event(POD, "Normal", "Pulled", "x")
        await clock.advance(10)

    assert len(server.objects) == 1


async def test_rejected_event_is_not_retried(server):
    async with recording(server) as (recorder, clock):
        server.fail = [Forbidden("namespace web is being terminated")]
        recorder.event(POD, "Normal", "Killing", "x")
        recorder.event(POD, "Normal", "Killed", "y")
        await clock.advance(60)

    assert [e["reason"] for e in server.objects.values()] == ["Killed"]


async def test_lost_response_does_not_duplicate_an_event(server):
    async with recording(server) as (recorder, clock):
        create = server.create

        async def lose_the_response(*args, **options):
            await create(*args, **options)
            server.create = create
            raise Disconnected("reset")

        server.create = lose_the_response
        recorder.event(POD, "Normal", "Pulled", "x")
        await clock.advance(10)
        recorder.event(POD, "Normal", "Pulled", "x")

    (event,) = server.objects.values()
    assert event["count"] == 2


def pod_named(number):
    return {**POD, "metadata": {**POD["metadata"], "name": f"p{number}"}}


@pytest.mark.unsampled
async def test_no_event_of_10_000_pods_is_dropped_or_doubled_however_often_they_are_retried(server, caplog):
    async with recording(server) as (recorder, _clock):
        pods = [pod_named(number) for number in range(10_000)]
        for pod in pods * 5:
            recorder.event(pod, "Warning", "FailedScheduling", "no room", action="Scheduling")
        for pod in pods:
            recorder.event(pod, "Normal", "Scheduled", "x", action="Binding")
        await recorder.flush()

    kept = Counter((each["reason"], each.get("series", {}).get("count")) for each in server.objects.values())
    assert kept == {("FailedScheduling", 5): 10_000, ("Scheduled", None): 10_000}
    assert not caplog.text


def dropped(reason):
    return sum(count for labels, count in DROPPED.family.read() if labels == {"component": "kubelet", "reason": reason})


async def test_the_oldest_events_beyond_the_bound_are_dropped_counted_and_logged(server, caplog, monkeypatch):
    monkeypatch.setattr("kajitori.client.events.QUEUE_MAX", 10)
    before = dropped("queue_full")
    async with recording(server) as (recorder, _clock):
        for number in range(15):
            recorder.event(pod_named(number), "Normal", "Pulled", "x")
        await recorder.flush()

    assert [each["involvedObject"]["name"] for each in server.objects.values()] == [f"p{n}" for n in range(5, 15)]
    assert dropped("queue_full") - before == 5
    assert caplog.messages == [f"kubelet: more than 10 events were queued; dropped: {count}" for count in (1, 5)]


async def test_an_event_that_cannot_be_written_is_counted(server):
    before = dropped("api_unavailable")
    async with recording(server) as (recorder, clock):
        server.fail = [Disconnected("down")] * 12
        recorder.event(POD, "Normal", "Pulled", "x")
        await clock.advance(600)

    assert list(server.objects.values()) == []
    assert dropped("api_unavailable") - before == 1


def occurrence(message="m", at_s=0.0, reason="R", name="a"):
    return Occurrence({"kind": "Pod", "name": name, "uid": "u"}, "Normal", reason, message, at_s)


def test_events_that_differ_only_in_message_are_aggregated():
    correlator = Correlator()
    series = [correlator.take(occurrence(f"attempt {n}")) for n in range(15)]
    assert len({id(s) for s in series}) == 10
    assert series[-1].message == "(combined from similar events): attempt 14"
    assert series[-1].count == 6


def test_similar_events_far_apart_are_not_combined():
    correlator = Correlator()
    series = [correlator.take(occurrence(f"attempt {n}", at_s=n * 700.0)) for n in range(15)]
    assert len({id(s) for s in series}) == 15


def test_the_containers_of_a_pod_share_its_limit_and_warnings_have_their_own():
    correlator = Correlator()

    def said(type_, number):
        involved = {"kind": "Pod", "name": "a", "uid": "u", "fieldPath": f"spec.containers{{c{number}}}"}
        return correlator.take(Occurrence(involved, type_, f"R{number}", "m", 0.0)) is not None

    assert sum(said("Normal", number) for number in range(50)) == 25
    assert sum(said("Warning", number) for number in range(50)) == 25


@pytest.mark.parametrize(("pause_s", "expected"), [(0.0, int(BURST)), (300.0, 100)])
def test_spam_filter_drops_excess_events(pause_s, expected):
    correlator = Correlator()
    said = [correlator.take(occurrence(reason=f"R{n}", at_s=n * pause_s)) for n in range(100)]
    assert sum(s is not None for s in said) == expected
    assert correlator.take(occurrence(name="b")) is not None


async def test_a_namespace_whose_events_hang_neither_delays_nor_displaces_those_of_others(server, monkeypatch):
    monkeypatch.setattr("kajitori.client.events.QUEUE_MAX", 20)
    async with recording(server) as (recorder, clock):
        create = server.create

        async def hang_in_web(resource, event):
            if event["metadata"]["namespace"] == "web":
                await clock.sleep(30)
            return await create(resource, event)

        server.create = hang_in_web
        for number in range(100):
            recorder.event(pod_named(number), "Normal", "Pulled", "x")
            if number == 10:
                recorder.event(NODE, "Normal", "Starting", "x")
        await clock.advance(2)
        recorder.event(NODE, "Normal", "NodeReady", "x")
        await clock.advance(2)
        assert [each["reason"] for each in server.objects.values()] == ["Starting", "NodeReady"]
        await clock.advance(90)
        assert len(server.objects) == 21
