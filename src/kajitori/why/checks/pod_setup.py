"""The kubelet cannot prepare a pod's volumes, devices or network, has ended the pod, or cannot resize it."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, condition_of, status_of
from kajitori.api.objects.pods import phase
from kajitori.api.objects.withheld_volumes import CAUSE, Withheld
from kajitori.why.check import check
from kajitori.why.facts.errors import classify
from kajitori.why.facts.setup import STEPS, setup_failures
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_ENDS = {"Evicted": "evicted", "DeadlineExceeded": "deadline", "UnexpectedAdmissionError": "device"}
_ENDS |= {"SysctlForbidden": "sysctl"}
_VOLUME_ERRORS = {
    "unsupported": "no volume plugin matched",
    "multi_attach": "Multi-Attach",
    "host_path": "hostPath type check failed",
    "driver": "not found in the list of registered CSI drivers|does not contain driver",
    "bundle": "ClusterTrustBundle",
    "certificate": "credential bundle is not issued|PodCertificateRequest",
    "remote": r"mount\.(nfs|cifs)|bad option",
    "stuck": "operation with the given Volume.* already exists",
    "busy": "(?i)resource busy|mount point busy|apparently in use",
    "tool": "executable file not found",
    "attach": "(?s)rpc error(?!.*(not exist|not found))",
    "mount": "not found|not exist|non-existent|no such file",
}
_SANDBOX_ERRORS = {
    "cgroup": "(?i)cgroup",
    "runtime": "no runtime for|RuntimeHandler",
    "addresses": "no IP addresses available|failed to (allocate|assign) .{0,20}(IP|address)",
    "plugin_token": r"(\(add\)|network for).*Unauthorized",
    "plugin_agent": r"(\(add\)|network for).*(no such file|127\.0\.0\.1:\d+: connect)",
    "plugin": r"failed \(add\)|cni plugin not initialized|NetworkPluginNotReady|no CNI configuration",
}
_ERRORS = {"volume": _VOLUME_ERRORS, "attach": _VOLUME_ERRORS, "sandbox": _SANDBOX_ERRORS}


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    status = status_of(pod)
    if phase(pod) == "Failed" and (reason := status.get("reason")):
        yield Observation(_ENDS.get(reason, "rejected"), {"error": status.get("message") or reason}, reason=reason)
    elif failures := await setup_failures(pod, view):
        for reason, event in failures.items():
            error = event.get("message") or reason
            case = classify(error, _ERRORS.get(STEPS[reason], {}), STEPS[reason])
            withheld = annotations_of(event).get(CAUSE, "")
            yield Observation(withheld if withheld in Withheld else case, {"error": error}, reason=reason)
    elif (pending := condition_of(pod, "PodResizePending")) and pending.get("status") == "True":
        yield Observation(
            "resize", {"error": pending.get("message") or ""}, reason=pending.get("reason") or "PodResizePending"
        )
