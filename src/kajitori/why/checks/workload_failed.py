"""A Job has failed, a rollout has exceeded its deadline, no node can run a DaemonSet, or no controller acts."""

from kajitori.api.kinds import apps, batch
from kajitori.api.meta import Object, condition_is, condition_of, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.facts.names import pairs
from kajitori.why.facts.status import state_since, status_of
from kajitori.why.kinds import WORKLOADS, is_a
from kajitori.why.repairs import template_of
from kajitori.why.view import View


@check(
    "workload",
    *WORKLOADS,
    failed=Text("Failed", "{error}"),
    deadline=Text(
        "DeadlineExceeded",
        "{error}",
        "raise activeDeadlineSeconds, or find out why the Job is slow; then create it again",
    ),
    no_node=Text(
        "NoEligibleNode",
        "no node matches the pod template's nodeSelector ({selector}), node affinity and tolerations",
        "label a node, or add tolerations",
        "scheduling",
    ),
    unobserved=Text(
        "NotObserved", "no controller has acted on this {kind}", "check that the controller manager is running"
    ),
)
async def find(workload: Object, view: View) -> Findings:
    for kind, state in (("Progressing", "False"), ("Failed", "True")):
        if condition_is(workload, kind, state) and (condition := condition_of(workload, kind)):
            reason = condition.get("reason") or kind
            case = "deadline" if reason == "DeadlineExceeded" else "failed"
            yield Finding(case, {"error": condition.get("message") or ""}, reason=reason, is_symptom=case == "failed")
    status = status_of(workload)
    if not is_a(workload, batch.JOB, batch.CRON_JOB) and not status.get("observedGeneration"):
        yield Finding(
            "unobserved",
            {"kind": workload["kind"]},
            state=state_since(workload["metadata"]["creationTimestamp"], view.now_s),
        )
    elif is_a(workload, apps.DAEMON_SET) and not status.get("desiredNumberScheduled"):
        if view.is_scan and namespace_of(workload) == "kube-system":  # distributions ship some for optional hardware
            return
        yield Finding("no_node", {"selector": pairs(template_of(workload)["spec"].get("nodeSelector") or {}) or "none"})
