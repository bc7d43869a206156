"""Defaults of pods and pod templates."""

from collections.abc import Callable

from kajitori.api.defaults.filling import each, fill, fill_zero, part, round_amounts
from kajitori.api.defaults.pod_level import default_pod_level, defaults_after_admission
from kajitori.api.defaults.status import keep_status
from kajitori.api.defaults.volumes import default_field_reference, default_volume
from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of, profile_of_annotation, qos_class
from kajitori.api.values.images import default_pull_policy
from kajitori.api.well_known import ANNOTATION_APPARMOR_PREFIX

_CONTAINER_LISTS = ("initContainers", "containers")


def default_pod_spec(spec: Object) -> None:
    """Sets the defaults that pods and pod templates share."""
    fill_zero(spec, dnsPolicy="ClusterFirst", restartPolicy="Always", schedulerName="default-scheduler")
    fill(spec, securityContext={}, terminationGracePeriodSeconds=30)
    if account := spec.get("serviceAccountName") or spec.get("serviceAccount"):
        # serviceAccount is the older name of the same field
        spec["serviceAccountName"] = spec["serviceAccount"] = account
    round_amounts(spec, "overhead")
    round_amounts(spec.get("resources") or {}, "limits", "requests")
    for volume in each(spec, "volumes"):
        default_volume(volume)
    for container in containers_of(spec):
        _default_container(container)


def default_pod_template(template: Object) -> None:
    part(template, "metadata")
    default_pod_spec(part(template, "spec"))


def default_pod(pod: Object) -> None:
    """Sets the defaults of a pod, which gets more than a template: requests from limits, host ports, service links."""
    spec = part(pod, "spec")
    default_pod_spec(spec)
    if spec["terminationGracePeriodSeconds"] < 0:
        spec["terminationGracePeriodSeconds"] = 1
    for field in _CONTAINER_LISTS:
        for container in each(spec, field):
            _requests_from_limits(container["resources"])
            if spec.get("hostNetwork"):
                for port in each(container, "ports"):
                    fill_zero(port, hostPort=port.get("containerPort", 0))
    if "resources" in spec and not defaults_after_admission():
        default_pod_level(spec)
    fill(spec, enableServiceLinks=True)


def prepare_pod(pod: Object) -> None:
    """Resets the status: a new pod is pending, whatever the client sent."""
    _merge_match_label_keys(pod)
    _copy_app_armor_annotations(pod)
    _drop_empty_overhead(pod)
    if defaults_after_admission():
        default_pod_level(pod["spec"])
    status: Object = {"phase": "Pending", "qosClass": qos_class({"spec": pod["spec"]})}
    if pod["spec"].get("schedulingGates"):
        status["conditions"] = [
            {
                "type": "PodScheduled",
                "status": "False",
                "lastProbeTime": None,
                "lastTransitionTime": pod["metadata"].get("creationTimestamp"),
                "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
            }
        ]
    pod["status"] = status


def _copy_app_armor_annotations(pod: Object) -> None:
    """The kubelet reads only the field, so a profile in the deprecated annotation is copied there."""
    annotations, spec = pod["metadata"].get("annotations"), pod["spec"]
    if not annotations or (spec.get("os") or {}).get("name") == "windows":
        return
    for container in containers_of(spec):
        profile = profile_of_annotation(annotations.get(ANNOTATION_APPARMOR_PREFIX + container.get("name", ""), ""))
        if profile and profile != (spec.get("securityContext") or {}).get("appArmorProfile"):
            fill(part(container, "securityContext"), appArmorProfile=profile)


def prepare_pod_update(new: Object, old: Object) -> None:
    keep_status(new, old)
    _drop_empty_overhead(new)
    if "resources" in old["spec"] and defaults_after_admission():  # older clients drop the field
        new["spec"].setdefault("resources", old["spec"]["resources"])


def _drop_empty_overhead(pod: Object) -> None:
    """Only admission distinguishes it from none."""
    if pod["spec"].get("overhead") == {}:
        del pod["spec"]["overhead"]


def _default_container(container: Object) -> None:
    if lifecycle := container.get("lifecycle"):
        for hook in ("postStart", "preStop"):
            _default_http_action((lifecycle.get(hook) or {}).get("httpGet"))
    if not container.get("imagePullPolicy"):
        container["imagePullPolicy"] = default_pull_policy(container.get("image") or "")
    fill_zero(container, terminationMessagePath="/dev/termination-log", terminationMessagePolicy="File")
    fill(container, resources={})
    round_amounts(container["resources"], "limits", "requests")
    for port in each(container, "ports"):
        fill_zero(port, protocol="TCP")
    for variable in each(container, "env"):
        if source := variable.get("valueFrom"):
            _default_env_source(source)
    for name in ("livenessProbe", "readinessProbe", "startupProbe"):
        if (probe := container.get(name)) is not None:
            _default_probe(probe)


def _default_env_source(source: Object) -> None:
    if (reference := source.get("fieldRef")) is not None:
        default_field_reference(reference)
    if (reference := source.get("resourceFieldRef")) is not None:
        fill(reference, divisor="0")
    if (reference := source.get("fileKeyRef")) is not None:
        fill(reference, optional=False)


def _default_probe(probe: Object) -> None:
    fill_zero(probe, timeoutSeconds=1, periodSeconds=10, successThreshold=1, failureThreshold=3)
    _default_http_action(probe.get("httpGet"))
    if (grpc := probe.get("grpc")) is not None:
        fill(grpc, service="")


def _default_http_action(action: Object | None) -> None:
    if action is not None:
        fill_zero(action, path="/", scheme="HTTP")


def _requests_from_limits(resources: Object) -> None:
    limits = resources.get("limits") or {}
    if limits:
        resources["requests"] = {**limits, **(resources.get("requests") or {})}


def _merge_match_label_keys(pod: Object) -> None:
    """Turns `matchLabelKeys` into requirements of the neighbouring selector (KEP-3633, KEP-3243)."""
    labels = pod["metadata"].get("labels") or {}
    spec = pod["spec"]
    for constraint in each(spec, "topologySpreadConstraints"):
        _require_labels(constraint, "matchLabelKeys", "In", labels)
    affinity = spec.get("affinity") or {}
    for field in ("podAffinity", "podAntiAffinity"):
        _each_affinity_term(affinity.get(field) or {}, lambda term: _require_own_labels(term, labels))


def _each_affinity_term(affinity: Object, act: Callable[[Object], None]) -> None:
    for term in each(affinity, "requiredDuringSchedulingIgnoredDuringExecution"):
        act(term)
    for weighted in each(affinity, "preferredDuringSchedulingIgnoredDuringExecution"):
        act(part(weighted, "podAffinityTerm"))


def _require_own_labels(term: Object, labels: Object) -> None:
    _require_labels(term, "matchLabelKeys", "In", labels)
    _require_labels(term, "mismatchLabelKeys", "NotIn", labels)


def _require_labels(holder: Object, keys_field: str, operator: str, labels: Object) -> None:
    selector = holder.get("labelSelector")
    if selector is None:
        return
    for key in holder.get(keys_field) or ():
        if key in labels:
            requirement = {"key": key, "operator": operator, "values": [labels[key]]}
            selector["matchExpressions"] = [*(selector.get("matchExpressions") or ()), requirement]
