"""kubectl, Argo CD and alerts act on the status and the reason of a condition, so these are upstream's."""

import pytest

from kajitori.api.times import timestamp
from kajitori.controllers import namespace
from kajitori.controllers.autoscaling import behavior
from kajitori.controllers.deployment import status as deployments
from kajitori.controllers.nodes import health


def read_conditions(conditions):
    return {each["type"]: (each["status"], each.get("reason")) for each in conditions}


def judge_rollout(available, now_s):
    """Three replicas, of which one may be unavailable. The first became available at 0 s; the deadline is 100 s."""
    progressing = {
        "type": "Progressing",
        "status": "True",
        "reason": "ReplicaSetUpdated",
        "lastUpdateTime": timestamp(0),
    }
    counts = {"replicas": 3, "updatedReplicas": 3, "readyReplicas": 1, "availableReplicas": 1}
    deployment = {
        "metadata": {"name": "web", "generation": 1},
        "spec": {"replicas": 3, "progressDeadlineSeconds": 100, "strategy": {"rollingUpdate": {"maxUnavailable": 1}}},
        "status": counts | {"conditions": [progressing]},
    }
    status = {"replicas": 3, "readyReplicas": available, "availableReplicas": available}
    rollout = deployments.Rollout({"metadata": {"name": "new"}, "spec": {"replicas": 3}, "status": status}, [], now_s)
    return read_conditions(deployments.next_status(deployment, rollout, judge_progress=True)["conditions"])


def test_a_rollout_fails_only_after_a_whole_deadline_without_progress():
    assert judge_rollout(available=1, now_s=100)["Progressing"] == ("True", "ReplicaSetUpdated")
    assert judge_rollout(available=1, now_s=101)["Progressing"] == ("False", "ProgressDeadlineExceeded")
    assert judge_rollout(available=2, now_s=101)["Progressing"] == ("True", "ReplicaSetUpdated")
    assert judge_rollout(available=3, now_s=101)["Progressing"] == ("True", "NewReplicaSetAvailable")


def test_a_deployment_is_available_within_max_unavailable():
    assert judge_rollout(available=1, now_s=1)["Available"] == ("False", "MinimumReplicasUnavailable")
    assert judge_rollout(available=2, now_s=1)["Available"] == ("True", "MinimumReplicasAvailable")


@pytest.mark.parametrize(
    ("paused", "before", "after"),
    [
        (True, "ReplicaSetUpdated", "DeploymentPaused"),
        (False, "DeploymentPaused", "DeploymentResumed"),
        (True, "ProgressDeadlineExceeded", "ProgressDeadlineExceeded"),
    ],
)
def test_a_pause_is_reported_but_hides_no_failure(paused, before, after):
    status = {"conditions": [{"type": "Progressing", "status": "Unknown", "reason": before}]}
    deployment = {"spec": {"paused": paused, "progressDeadlineSeconds": 100}, "status": status}
    assert deployments.pause_status(deployment, 1000)["conditions"][0]["reason"] == after


@pytest.mark.parametrize(
    ("select", "proposed", "replicas", "reason"),
    [
        pytest.param("Min", 12, 12, "DesiredWithinRange", id="exactly the allowed step"),
        pytest.param("Min", 99, 12, "ScaleUpLimit", id="two pods are the smaller step up"),
        pytest.param("Min", 1, 8, "ScaleDownLimit", id="and the smaller step down"),
        pytest.param("Max", 99, 14, "TooManyReplicas", id="50% more would exceed maxReplicas"),
        pytest.param("Max", 1, 6, "TooFewReplicas", id="50% fewer would be below minReplicas"),
        pytest.param("Disabled", 99, 10, "ScaleUpLimit", id="no step at all"),
    ],
)
def test_an_autoscaler_of_ten_pods_names_the_limit_that_applies(select, proposed, replicas, reason):
    policies = [{"type": kind, "value": value, "periodSeconds": 60} for kind, value in (("Pods", 2), ("Percent", 50))]
    rules = {"stabilizationWindowSeconds": 0, "selectPolicy": select, "policies": policies}
    autoscaler = {"spec": {"minReplicas": 6, "maxReplicas": 14, "behavior": {"scaleUp": rules, "scaleDown": rules}}}
    decision = behavior.limit(autoscaler, 10, proposed, behavior.ScalingHistory([], []), 1000)
    assert (decision.replicas, decision.limited[0]) == (replicas, reason)


@pytest.mark.parametrize(
    ("left", "condition", "reason"),
    [
        ({"kinds": {"pods.": 1}}, "NamespaceContentRemaining", "SomeResourcesRemain"),
        ({"finalizers": {"example.com/wait": 1}}, "NamespaceFinalizersRemaining", "SomeFinalizersRemain"),
        ({"failures": ["pods: timeout"]}, "NamespaceDeletionContentFailure", "ContentDeletionFailed"),
        ({"undiscovered": {"example.com/v1": "down"}}, "NamespaceDeletionDiscoveryFailure", "DiscoveryFailed"),
    ],
)
def test_a_terminating_namespace_reports_exactly_what_it_waits_for(left, condition, reason):
    conditions = read_conditions(namespace.conditions_of(namespace.Leftovers(**left)))
    assert conditions.pop(condition) == ("True", reason)
    assert {status for status, _ in conditions.values()} == {"False"}


def test_a_silent_node_distinguishes_lost_conditions_from_those_never_reported():
    metadata = {"name": "node-1", "creationTimestamp": timestamp(1)}
    node = {"metadata": metadata, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    never = dict.fromkeys(("MemoryPressure", "DiskPressure", "PIDPressure"), ("Unknown", "NodeStatusNeverUpdated"))
    conditions = read_conditions(health.silent_status(node, 1000)["conditions"])
    assert conditions == never | {"Ready": ("Unknown", "NodeStatusUnknown")}
