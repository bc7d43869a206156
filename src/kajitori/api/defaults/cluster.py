"""Defaults of namespaces, nodes, secrets, limits, events, RBAC, scaling and scheduling."""

import base64

from kajitori.api.defaults.filling import each, fill, fill_zero, null_if_empty, part, round_amounts
from kajitori.api.defaults.status import keep_status
from kajitori.api.meta import Object, spec_of, status_of
from kajitori.api.well_known import LABEL_NAMESPACE_NAME

RBAC_GROUP = "rbac.authorization.k8s.io"

_NODE_INFO = (
    "machineID",
    "systemUUID",
    "bootID",
    "kernelVersion",
    "osImage",
    "containerRuntimeVersion",
    "kubeletVersion",
    "kubeProxyVersion",
    "operatingSystem",
    "architecture",
)


def default_namespace(namespace: Object) -> None:
    """Adds the name as a label, so that selectors can match it."""
    metadata = part(namespace, "metadata")
    if name := metadata.get("name"):
        part(metadata, "labels")[LABEL_NAMESPACE_NAME] = name
    status = part(namespace, "status")
    if not status.get("phase"):
        status["phase"] = "Active"


def prepare_namespace(namespace: Object) -> None:
    namespace["status"] = {"phase": "Active"}
    default_namespace(namespace)  # a generated name is known only now
    finalizers = part(namespace, "spec").get("finalizers") or []
    if "kubernetes" not in finalizers:
        namespace["spec"]["finalizers"] = [*finalizers, "kubernetes"]


def prepare_namespace_update(new: Object, old: Object) -> None:
    """Keeps the finalizers: only the `finalize` subresource of a namespace can change them."""
    new["status"] = status_of(old)
    part(new, "spec")["finalizers"] = spec_of(old).get("finalizers") or []


def begin_namespace_deletion(namespace: Object, now: str) -> None:
    namespace["status"] = {**status_of(namespace), "phase": "Terminating"}


def _settle_pod_blocks(spec: Object) -> None:
    """Makes podCIDR and podCIDRs agree. If they differ, podCIDR wins; if it is missing, it becomes the first of
    podCIDRs."""
    one, several = spec.get("podCIDR"), spec.get("podCIDRs") or []
    if one and several[:1] != [one]:
        spec["podCIDRs"] = [one]
    elif not one and several and several[0]:
        spec["podCIDR"] = several[0]


def prepare_service_account(account: Object, _old: Object | None = None) -> None:
    """A reference to a Secret keeps only its name."""
    if secrets := account.get("secrets"):
        account["secrets"] = [{"name": secret["name"]} if secret.get("name") else {} for secret in secrets]


def prepare_node(node: Object) -> None:
    """Dynamic kubelet configuration was removed."""
    part(node, "spec").pop("configSource", None)
    part(node, "status").pop("config", None)


def prepare_node_update(new: Object, old: Object) -> None:
    part(new, "spec").pop("configSource", None)
    keep_status(new, old)


def default_node(node: Object) -> None:
    spec = part(node, "spec")
    _settle_pod_blocks(spec)
    status = part(node, "status")
    fill_zero(part(status, "daemonEndpoints", "kubeletEndpoint"), Port=0)
    fill(part(status, "nodeInfo"), **dict.fromkeys(_NODE_INFO, ""))
    round_amounts(status, "capacity", "allocatable")
    if status.get("capacity") and not status.get("allocatable"):
        status["allocatable"] = dict(status["capacity"])


def default_secret(secret: Object) -> None:
    """Moves `stringData` into `data`: it exists only for writing."""
    for key, text in (secret.pop("stringData", None) or {}).items():
        part(secret, "data")[key] = base64.b64encode(text.encode()).decode()
    fill_zero(secret, type="Opaque")


def default_limit_range(limit_range: Object) -> None:
    spec = part(limit_range, "spec")
    null_if_empty(spec, "limits")
    for item in each(spec, "limits"):
        if item.get("type") != "Container":
            continue
        default = {**(item.get("max") or {}), **(item.get("default") or {})}
        request = {**(item.get("min") or {}), **default, **(item.get("defaultRequest") or {})}
        if default:
            item["default"] = default
        if request:
            item["defaultRequest"] = request


def default_event(event: Object) -> None:
    fill(event, source={})
    for field in ("firstTimestamp", "lastTimestamp", "eventTime"):
        event.setdefault(field, None)
    fill(event, reportingComponent="", reportingInstance="")


def default_role(role: Object) -> None:
    null_if_empty(role, "rules")


def default_role_binding(binding: Object) -> None:
    fill_zero(part(binding, "roleRef"), apiGroup=RBAC_GROUP)
    for subject in each(binding, "subjects"):
        if subject.get("kind") in ("User", "Group"):
            fill_zero(subject, apiGroup=RBAC_GROUP)


def default_priority_class(priority_class: Object) -> None:
    fill(priority_class, preemptionPolicy="PreemptLowerPriority")


def default_resource_claim(claim: Object) -> None:
    default_resource_claim_spec(part(claim, "spec"))


def prepare_resource_slice(resource_slice: Object) -> None:
    """Dates the taints that have no time: they were added when the slice was created."""
    created = resource_slice["metadata"].get("creationTimestamp")
    for device in each(spec_of(resource_slice), "devices"):
        for taint in each(device, "taints"):
            fill(taint, timeAdded=created)


def default_pod_certificate_request(request: Object) -> None:
    part(request, "spec").setdefault("maxExpirationSeconds", 86400)


def default_resource_claim_template(template: Object) -> None:
    default_resource_claim_spec(part(template, "spec", "spec"))


def default_resource_claim_spec(spec: Object) -> None:
    devices = part(spec, "devices")
    null_if_empty(devices, "requests")
    for request in each(devices, "requests"):
        exactly = request.get("exactly")
        for asked in ([exactly] if exactly is not None else []) + list(each(request, "firstAvailable")):
            fill_zero(asked, allocationMode="ExactCount")
            if asked["allocationMode"] == "ExactCount":
                fill_zero(asked, count=1)
            for toleration in each(asked, "tolerations"):
                fill_zero(toleration, operator="Equal")
