"""The kubelet cannot prepare a pod's volumes, devices or network, has ended the pod, or cannot resize it."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_of, status_of
from kajitori.api.objects.pods import phase
from kajitori.why.check import Text, check, unrecognized
from kajitori.why.facts.setup import STEPS, setup_failures
from kajitori.why.observations import Failure, Observations
from kajitori.why.view import View

_ENDS = {"Evicted": "evicted", "DeadlineExceeded": "deadline", "UnexpectedAdmissionError": "device"}
_ENDS |= {"SysctlForbidden": "sysctl"}
_VOLUME_ERRORS = {
    "disk": "the disk of the volumes is|are not the expected copy",
    "newer_data": "is not bound to its newest data",
    "unsupported": "a rootless node cannot use|no volume plugin matched",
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


@check(
    "node",
    core.POD,
    mount=Text(
        "",
        "{error}",
        "create the ConfigMap, Secret, claim or path that the volume refers to, or check its driver",
        "volume",
    ),
    disk=Text("", "{error}", "mount or repair that disk; `kajitori status` on the node shows its state", "volume"),
    newer_data=Text("", "{error}", "choose one of the two copies, with its command on the pod's machine", "volume"),
    unsupported=Text("", "{error}", "use another type of volume, or do what the message says", "volume"),
    attach=Text("", "{error}", "check the CSI driver and its log", "volume"),
    multi_attach=Text(
        "",
        "{error}",
        "ReadWriteOnce serves one node: keep the pods on one node, with the strategy Recreate, or use ReadWriteMany",
        "volume",
    ),
    device=Text("", "{error}", "check the device's driver or plugin on the node", "device"),
    volume=unrecognized("{error}", "see the logs of the kubelet and of the volume's driver on the node", "volume"),
    sandbox=unrecognized("{error}", "see the logs of the node's runtime and network plugin", "network"),
    host_path=Text(
        "",
        "{error}",
        "create that path on the node, or correct the hostPath and its type (DirectoryOrCreate)",
        "volume",
    ),
    driver=Text(
        "", "{error}", "install the CSI driver, and make sure that its node plugin runs on this node", "volume"
    ),
    bundle=Text(
        "",
        "{error}",
        "create the ClusterTrustBundle, or correct the source; a signerName needs a labelSelector",
        "volume",
    ),
    certificate=Text(
        "", "{error}", "check the signer that the volume names; see `kubectl get podcertificaterequests`", "volume"
    ),
    remote=Text(
        "", "{error}", "check the server, its export and the mount options, and install the mount helper", "volume"
    ),
    runtime=Text("", "{error}", "configure that handler in the node's runtime, or remove runtimeClassName"),
    cgroup=Text(
        "", "{error}", "check the cgroup driver of the node's runtime; a rootless one needs a delegated cgroup"
    ),
    addresses=Text("", "{error}", "run fewer pods on the node, or enlarge its range of pod addresses", "network"),
    plugin=Text("", "{error}", "install or repair the network plugin on the node", "network"),
    stuck=Text(
        "",
        "{error}",
        "an earlier call of the CSI driver hangs: check that the node reaches the storage, and read the driver's log",
        "volume",
    ),
    busy=Text("", "{error}", "release the device on the node: an earlier mount or multipathd may hold it", "volume"),
    tool=Text("", "{error}", "install the programs that format and mount this volume on the node", "volume"),
    plugin_token=Text(
        "", "{error}", "restart the network plugin's pod on the node to renew its token, and check the clock", "network"
    ),
    plugin_agent=Text(
        "",
        "{error}",
        "start the network plugin's pod on the node, or remove a former plugin's file from /etc/cni/net.d "
        "(with Kajitori's own network, nodes/NODE/cni-plugins/net.d in the data directory)",
        "network",
    ),
    sysctl=Text("", "{error}", "remove that sysctl, or add it to the kubelet's allowedUnsafeSysctls", "config"),
    evicted=Text("", "{error}", "raise the request or limit that the message names, or free that resource on the node"),
    deadline=Text("", "{error}", "raise spec.activeDeadlineSeconds", "workload"),
    rejected=Text(
        "", "{error}", "correct what the message names, or remove nodeName so that the scheduler picks a node"
    ),
    resize=Text("", "the pod cannot be resized: {error}", "request less, or recreate the pod on a larger node"),
)
async def find(pod: Object, view: View) -> Observations:
    status = status_of(pod)
    if phase(pod) == "Failed" and (reason := status.get("reason")):
        yield Failure(_ENDS.get(reason, "rejected"), {"error": status.get("message") or reason}, reason=reason)
    elif failures := await setup_failures(pod, view):
        for reason, event in failures.items():
            error = event.get("message") or reason
            known = _ERRORS.get(STEPS[reason], {})
            case = next((name for name, words in known.items() if re.search(words, error)), STEPS[reason])
            yield Failure(case, {"error": error}, reason=reason)
    elif (pending := condition_of(pod, "PodResizePending")) and pending.get("status") == "True":
        yield Failure(
            "resize", {"error": pending.get("message") or ""}, reason=pending.get("reason") or "PodResizePending"
        )
