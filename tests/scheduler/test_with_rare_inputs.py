"""Branches of the scheduler that ordinary pods do not reach."""

from dataclasses import replace
from pathlib import Path
from statistics import pstdev
from unittest.mock import ANY, Mock

import pytest

from kajitori.api.kinds import core, storage
from kajitori.api.meta import uid_of
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.scheduler.configuration.extenders import read_extenders
from kajitori.scheduler.explain.dump import dump
from kajitori.scheduler.feasibility.default_selectors import DefaultSelectors
from kajitori.scheduler.framework import Change, Decision
from kajitori.scheduler.model.cluster import Event
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.resources import BalancedAllocation
from kajitori.scheduler.pod_groups import try_gang
from kajitori.scheduler.queueing.storage_events import StorageEvents
from tests.scheduler.conftest import make_node, make_pod
from tests.support.scheduler.core import core_with, drain


def test_an_error_of_one_pod_takes_its_whole_gang_back():
    state, pods = core_with(), [PodView(make_pod(name)) for name in "abc"]

    def try_pod(pod):
        if pod.name == "b":
            state.placements.undo(found := state.try_pod(pod))
            return replace(found, decision=Decision(), error="odd")
        return state.try_pod(pod)

    attempts, why = try_gang(pods, 1, try_pod, state.placements, state.cluster)
    assert why == "failed to schedule other pod from a pod group: odd" and not any(state.cluster.nodes.pods)
    assert [(each.pod.name, each.error) for each in attempts] == [("b", "odd"), ("a", why), ("c", why)]


@pytest.mark.parametrize(
    ("kind", "old", "new", "helps"),
    [
        (storage.VOLUME_ATTACHMENT, {}, None, True),
        (storage.VOLUME_ATTACHMENT, None, {}, False),
        (storage.CSI_NODE, {}, None, False),
        (storage.CSI_NODE, None, {}, True),
        (storage.CSI_STORAGE_CAPACITY, None, {}, False),
        *((storage.CSI_STORAGE_CAPACITY, {"capacity": "2"}, {"capacity": size}, size == "3") for size in "123"),
    ],
)
def test_only_more_room_for_volumes_wakes_pods(placer, kind, old, new, helps):
    assert StorageEvents(placer.cluster).object_changed(kind, old, new) == (
        Event(Change.STORAGE, "StorageUpdate") if helps else None
    )


def test_a_dump_has_upstreams_format_also_for_deleted_nodes_and_nominations():
    state = core_with(nodes="a")
    pods = [
        make_pod("low", "4", nodeName="a"),
        make_pod("lost", "1", nodeName="gone"),
        make_pod("high", "1", priority=9),
        make_pod("gated", schedulingGates=[{"name": "a"}]),
    ]
    pods[0]["status"] = {"phase": "Running", "nominatedNodeName": "a"}
    drain(state, *pods)
    present, gone, summary, *_ = (
        each.splitlines()
        for each in dump(state, Mock(nodes=Mock(list=lambda: [make_node("a")]), pods=Mock(list=lambda: pods)))
    )
    assert present[1:] == [
        "Deleted: false",
        "Requested Resources: &{MilliCPU:4000 Memory:0 EphemeralStorage:0 AllowedPodNumber:1 ScalarResources:map[]}",
        ANY,
        "Scheduled Pods(number: 1):",
        f"name: low, namespace: default, uid: {uid_of(pods[0])}, phase: Running, nominated node: a",
        "Nominated Pods(number: 1):",
        f"name: high, namespace: default, uid: {uid_of(pods[2])}, phase: , nominated node: ",
    ]
    assert gone[1] == "Deleted: true" and "MilliCPU:0 " in gone[2] and gone[5].startswith("name: lost")
    assert summary == ["Dump of scheduling queue: activeQ:0; backoffQ:0; unschedulablePods:2"]


def test_a_deleted_service_no_longer_spreads_its_pods(placer):
    service = {"metadata": {"name": "a", "namespace": "default"}, "spec": {"selector": {"a": "b"}}}
    selectors, pod = DefaultSelectors(placer.cluster), PodView(make_pod(labels={"a": "b"}))
    for old, new in ((None, service), (service, None)):
        selectors.object_changed(core.SERVICE, old, new)
        assert (selectors.selector(pod) is None) == (new is None)


@pytest.mark.parametrize(
    ("memory", "shares"), [("8Gi", [3 / 4, 1 / 8, 1 / 10]), ("0", [3 / 4, 1 / 10]), ("512Mi", [3 / 4, 1, 1 / 10])]
)
def test_balance_is_the_standard_deviation_of_the_resources_that_a_node_has(placer, memory, shares):
    placer.node("a", memory=memory, pods="10")
    scores = BalancedAllocation((("cpu", 1), ("memory", 1), ("pods", 1))).score(
        PodView(make_pod("p", "3", "1Gi")), placer.cluster, placer.nodes.alive
    )
    assert scores[0] == 50 + (int(100 * (1 - pstdev(shares))) - 50) // 2


def extender(**fields):
    return read_extenders(Section(Path("file"), "", {"extenders": [{"urlPrefix": "https://a", **fields}]}))[0]


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"managedResources": [{"name": "a/b"}] * 2}, "extenders: .*a/b is listed twice"),
        *(({"managedResources": [{"name": name}]}, r"\.name: .*extended") for name in ("cpu", "a.kubernetes.io/b")),
        ({"tlsConfig": {"caData": "!"}}, "caData: must be base64"),
    ],
)
def test_an_invalid_extender_is_rejected(fields, reason):
    with pytest.raises(BadConfiguration, match=reason):
        extender(**fields)


def test_an_extender_with_a_ca_is_verified():
    found = extender(
        enableHTTPS=True, tlsConfig={"caData": "YQ\n==", "certData": "Yg==", "keyData": "Yw==", "serverName": "n"}
    )
    assert found.access == ClusterAccess(
        server="https://a", certificate_authority=b"a", client_certificate=b"b", client_key=b"c", tls_server_name="n"
    )


@pytest.mark.parametrize(("cpu", "uses_hints"), [("9", True), ("1", False)])
def test_one_pods_queueing_hints_stand_only_for_a_gang_of_equal_pods(cpu, uses_hints):
    state, pods = core_with(), [PodView(make_pod("a", "9")), PodView(make_pod("b", cpu))]
    attempts, _ = try_gang(pods, 2, state.try_pod, state.placements, state.cluster)
    assert bool(attempts[0].decision.rejected_by) == uses_hints
