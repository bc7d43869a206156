"""The decisions with which controllers delete pods or data, on both sides of each boundary."""

import pytest

from kajitori.api.objects import job_policies
from kajitori.api.objects.csi import VolumeId
from kajitori.api.patch.merge import apply as merge_patch
from kajitori.api.times import timestamp
from kajitori.controllers import device_taints, disruption
from kajitori.controllers.daemonset import plan as daemonsets
from kajitori.controllers.deployment import revisions, scaling
from kajitori.controllers.statefulset import identity
from kajitori.controllers.statefulset import plan as statefulsets
from kajitori.controllers.statefulset.members import Members
from kajitori.controllers.volumes import attach_plan, matching, protection
from tests.support.controllers.summaries import summarize, summarize_daemons

NOW_S = 1000


def make_pod(name, revision="old", ready_for_s=100):
    """It runs on the node of the same name."""
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(NOW_S - ready_for_s)}
    return {
        "metadata": {"name": name, "uid": name, "labels": {"controller-revision-hash": revision}},
        "spec": {"nodeName": name},
        "status": {"phase": "Running", "conditions": [ready]},
    }


def make_replica_set(name, replicas=0, available=0, revision=1):
    annotations = {"deployment.kubernetes.io/revision": str(revision)}
    return {
        "metadata": {"name": name, "generation": 1, "annotations": annotations},
        "spec": {"replicas": replicas},
        "status": {"replicas": replicas, "availableReplicas": available, "observedGeneration": 1},
    }


def list_names(objects):
    return [each["metadata"]["name"] for each in objects]


@pytest.mark.parametrize(("new_available", "old_kept"), [(0, 4), (1, 3), (2, 2)])
def test_a_rollout_keeps_replicas_minus_max_unavailable_pods_available(new_available, old_kept):
    """Two of six replicas may be unavailable, so the old set supplies what the new one lacks of four."""
    deployment = {"spec": {"replicas": 6, "strategy": {"rollingUpdate": {"maxSurge": 2, "maxUnavailable": 2}}}}
    new, old = make_replica_set("new", 2, new_available), make_replica_set("old", 6, 6)
    assert [each.replicas for each in scaling.shrink_old(deployment=deployment, new=new, old=[old])] == [old_kept]


@pytest.mark.parametrize(
    ("change", "deleted"),
    [
        pytest.param({}, ["first"], id="empty"),
        pytest.param({"spec": {"replicas": 1}}, [], id="wants a pod"),
        pytest.param({"status": {"replicas": 1}}, [], id="still has a pod"),
        pytest.param({"metadata": {"generation": 2}}, [], id="its status is outdated"),
    ],
)
def test_a_revision_beyond_the_history_limit_is_deleted_only_if_it_is_known_to_be_empty(change, deleted):
    old = [make_replica_set("second", revision=2), merge_patch(make_replica_set("first"), change)]
    assert list_names(revisions.expired({"spec": {"revisionHistoryLimit": 1}}, old)) == deleted


@pytest.mark.parametrize(
    ("unavailable", "ready_for_s", "deleted"),
    [
        pytest.param(1, 9, 0, id="the new pod is unavailable until minReadySeconds have passed"),
        pytest.param(1, 10, 1, id="then the next pod follows"),
        pytest.param("34%", 10, 2, id="a percentage of the nodes rounds up"),
    ],
)
def test_a_daemonset_update_stays_within_max_unavailable(unavailable, ready_for_s, deleted):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": unavailable}}
    daemonset = {"spec": {"minReadySeconds": 10, "template": {"spec": {}}, "updateStrategy": strategy}}
    nodes = [{"metadata": {"name": name}, "spec": {}} for name in "abc"]
    pods = [make_pod("a", "new", ready_for_s), make_pod("b"), make_pod("c")]
    found = daemonsets.plan(daemonset, summarize_daemons(daemonset, nodes, pods, "new", NOW_S), NOW_S)
    assert list_names(found.delete) == ["b", "c"][:deleted]


@pytest.mark.parametrize(
    ("change", "deleted"),
    [
        pytest.param({}, ["web-1"], id="the highest old ordinal is next"),
        pytest.param({"spec": {"minReadySeconds": 101}}, [], id="not before the others are available"),
        pytest.param({"spec": {"updateStrategy": {"rollingUpdate": {"partition": 2}}}}, [], id="below the partition"),
        pytest.param({"spec": {"updateStrategy": {"type": "OnDelete"}}}, [], id="left to the user"),
        pytest.param({"metadata": {"deletionTimestamp": timestamp(1)}}, [], id="left to the garbage collector"),
    ],
)
def test_a_statefulset_replaces_at_most_one_pod(change, deleted):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}
    statefulset = {"metadata": {"name": "web"}, "spec": {"replicas": 3, "updateStrategy": strategy}}
    pods = [make_pod("web-0"), make_pod("web-1"), make_pod("web-2", "new")]
    statefulset = merge_patch(statefulset, change)
    members = summarize(Members(statefulset), pods, NOW_S)
    actions = statefulsets.plan(statefulset, members, statefulsets.Revisions("old", "new"))
    assert list_names(each.pod for each in actions) == deleted


@pytest.mark.parametrize(
    ("owner_uid", "is_condemned", "owners"),
    [
        pytest.param("web-0", True, ["web-0"], id="scaled down: the claim goes with the pod"),
        pytest.param("web-0", False, [], id="scaled up again: the claim must outlive the pod"),
        pytest.param("earlier", True, ["earlier"], id="the claim of an earlier pod is not taken over"),
    ],
)
def test_only_a_pod_that_is_scaled_away_owns_its_claim(owner_uid, is_condemned, owners):
    spec = {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete", "whenDeleted": "Retain"}}
    statefulset = {"metadata": {"name": "web", "uid": "web"}, "spec": spec}
    claim = {"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "web-0", "uid": owner_uid}]}}
    found = identity.claim_owners(statefulset, claim, make_pod("web-0"), condemned=is_condemned)
    assert [each["uid"] for each in found] == owners


@pytest.mark.parametrize(
    ("spec", "evicted_ago_s", "allowed"),
    [
        pytest.param({"minAvailable": 2}, 119, 0, id="a granted eviction counts for two minutes"),
        pytest.param({"minAvailable": 2}, 121, 1, id="then its pod is healthy again"),
        pytest.param({"minAvailable": "34%"}, 121, 1, id="34% of three round up to two that stay"),
        pytest.param({"maxUnavailable": "34%"}, 121, 2, id="34% of three round up to two that may go"),
        pytest.param({"maxUnavailable": 5}, 121, 3, id="never more than there are pods"),
    ],
)
def test_evictions_that_a_budget_allows_among_three_ready_pods(spec, evicted_ago_s, allowed):
    evicted = {"a": timestamp(NOW_S - evicted_ago_s)}
    budget = {"metadata": {"generation": 1}, "spec": spec, "status": {"disruptedPods": evicted}}
    pods = summarize(disruption.CoveredPods(), [make_pod(name) for name in "abc"])
    status, _ = disruption.next_status(budget, pods, disruption.budget_status(budget, pods, 3), NOW_S)
    assert status["disruptionsAllowed"] == allowed
    assert status["conditions"][0]["reason"] == ("SufficientPods" if allowed else "InsufficientPods")


def test_a_budget_that_cannot_be_computed_allows_no_eviction():
    status = disruption.failed_status(budget={"status": {"disruptionsAllowed": 1}}, message="no owner", now_s=NOW_S)
    assert status["disruptionsAllowed"] == 0


def test_the_shortest_toleration_counts_from_the_time_of_a_device_taint():
    tolerations = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": each} for each in (30, 5)]
    taint = {"key": "hot", "effect": "NoExecute", "timeAdded": timestamp(900)}
    assert device_taints.eviction_time_s(tolerations=tolerations, taint=taint, seen_s=NOW_S) == 905


@pytest.mark.parametrize("statuses", ["containerStatuses", "initContainerStatuses"])
@pytest.mark.parametrize(
    ("name", "code", "fails"), [("main", 2, True), ("main", 1, False), ("main", 0, False), ("log", 2, False)]
)
def test_not_in_fails_a_job_only_for_another_error_of_the_named_container(statuses, name, code, fails):
    rule = {"action": "FailJob", "onExitCodes": {"containerName": "main", "operator": "NotIn", "values": [1]}}
    pod = make_pod("a") | {"status": {statuses: [{"name": name, "state": {"terminated": {"exitCode": code}}}]}}
    found = job_policies.match_failure_policy({"spec": {"podFailurePolicy": {"rules": [rule]}}}, pod)
    assert bool(found and found.action == "FailJob") == fails


@pytest.mark.parametrize(
    ("ready", "unwanted_s", "is_detached"), [("False", 359, False), ("False", 360, True), ("True", 9999, False)]
)
def test_a_mounted_volume_is_taken_only_from_an_unready_node_after_six_minutes(ready, unwanted_s, is_detached):
    """Two nodes that write to one disk destroy its file system, so the next node waits in any case."""
    status = {"volumesInUse": ["kubernetes.io/csi/disks^1"], "conditions": [{"type": "Ready", "status": ready}]}
    seen = attach_plan.Observed(
        VolumeId("disks", "1"),
        is_exclusive=True,
        pods={"next": [make_pod("next")]},
        attachments={"last": {"metadata": {"name": "attachment"}, "status": {"attached": True}}},
        nodes={"last": {"metadata": {"name": "last"}, "status": status}},
        unwanted_s={"last": unwanted_s},
    )
    found = attach_plan.plan(seen)
    assert found.detach == ({"last": True} if is_detached else {})
    assert (found.attach, found.blocked) == ([], ["next"])


@pytest.mark.parametrize("other", [{}, {"uid": "later"}, {"namespace": "other"}, {"name": "other"}])
def test_the_data_of_a_reserved_volume_goes_to_no_other_claim(other):
    owner, size = {"name": "data", "namespace": "team", "uid": "first"}, {"storage": "1Gi"}
    modes = {"accessModes": ["ReadWriteOnce"]}
    volume = {"metadata": {"name": "disk"}, "spec": modes | {"capacity": size, "claimRef": owner}}
    claim = {"metadata": owner | other, "spec": modes | {"resources": {"requests": size}}}
    assert matching.serves(volume=volume, claim=claim) == (not other)


def test_all_three_classes_of_a_claim_that_is_being_modified_are_protected():
    status = {"currentVolumeAttributesClassName": "b", "modifyVolumeStatus": {"targetVolumeAttributesClassName": "c"}}
    claim = {"spec": {"volumeAttributesClassName": "a"}, "status": status}
    assert set(protection.attributes_of(claim)) == {"a", "b", "c"}
