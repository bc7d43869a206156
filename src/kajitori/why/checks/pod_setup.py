"""The kubelet cannot prepare a pod's volumes, devices or network, has ended the pod, or cannot resize it."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_of
from kajitori.api.objects.pods import node_name, phase
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.facts.containers import containers
from kajitori.why.facts.status import status_of
from kajitori.why.view import View

_EVENTS = {
    "FailedMount": "mount",
    "FailedMapVolume": "mount",
    "FailedAttachVolume": "attach",
    "FailedPrepareDynamicResources": "device",
    "FailedCreatePodSandBox": "sandbox",
    "NetworkNotReady": "sandbox",
}
_ENDS = {"Evicted": "evicted", "DeadlineExceeded": "deadline", "UnexpectedAdmissionError": "device"}


@check(
    "node",
    core.POD,
    rank=Rank.GENERAL,
    mount=Text(
        "",
        "{error}",
        "create the ConfigMap, Secret, claim or path that the volume refers to, or check its driver",
        "volume",
    ),
    attach=Text(
        "",
        "{error}",
        "check the CSI driver; a ReadWriteOnce volume that another node uses needs the strategy Recreate",
        "volume",
    ),
    device=Text("", "{error}", "check the device's driver or plugin on the node", "device"),
    sandbox=Text(
        "", "{error}", "check the pod's runtimeClassName and sysctls, and the node's runtime and pod network", "network"
    ),
    evicted=Text("", "{error}", "raise the request or limit that the message names, or free that resource on the node"),
    deadline=Text("", "{error}", "raise spec.activeDeadlineSeconds", "workload"),
    rejected=Text(
        "", "{error}", "correct what the message names, or remove nodeName so that the scheduler picks a node"
    ),
    resize=Text("", "the pod cannot be resized: {error}", "request less, or recreate the pod on a larger node"),
)
async def find(pod: Object, view: View) -> Findings:
    status = status_of(pod)
    if phase(pod) == "Failed" and (reason := status.get("reason")):
        yield Finding(_ENDS.get(reason, "rejected"), {"error": status.get("message") or reason}, reason=reason)
    elif phase(pod) == "Pending" and node_name(pod):
        if all(
            each.waiting.get("reason") in (None, "ContainerCreating", "PodInitializing")
            and not each.is_running
            and not each.restarts
            for each in containers(pod)
        ):
            for reason, event in {each.get("reason", ""): each for each in reversed(await view.warnings(pod))}.items():
                if reason in _EVENTS:
                    yield Finding(_EVENTS[reason], {"error": event.get("message") or reason}, reason=reason)
    elif (pending := condition_of(pod, "PodResizePending")) and pending.get("status") == "True":
        yield Finding(
            "resize", {"error": pending.get("message") or ""}, reason=pending.get("reason") or "PodResizePending"
        )
