"""Would the workloads in a manifest fit? Admission is checked with dry runs and placement with a trial in the
scheduler, so nothing is created."""

import copy
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from kajitori.api.errors import AlreadyExists, Forbidden, StatusError
from kajitori.api.kinds import apps, batch, core
from kajitori.api.kinds.scheduler_queries import TRIAL_WORKLOADS_MAX
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.node_fit import daemon_spec
from kajitori.api.resource import Resource
from kajitori.client.interface import Client
from kajitori.kit.translations import Message
from kajitori.why.admission import MANIFEST_FIT, QuotaBudget, classify_rejection, is_unauthorized
from kajitori.why.examination import explain_observation
from kajitori.why.explanation import WhyError
from kajitori.why.facts.scheduling import smallest_change
from kajitori.why.findings import Explanation
from kajitori.why.kinds import CHILDREN
from kajitori.why.masking import Mask
from kajitori.why.observations import Observation
from kajitori.why.queries import query_scheduler, try_creating, without_scheduler
from kajitori.why.view import Noted, Unreadable, View

_STRICT = "&fieldValidation=Strict"
_KINDS = {(resource.api_version, resource.kind): resource for resource in (core.POD, *CHILDREN)}
Bundled = dict[tuple[str, str], Object]
"""The other objects of the manifest by kind and name. They may not exist yet."""


@dataclass(slots=True)
class _Workload:
    explanation: Explanation
    pod: Object | None = None
    """The admitted pod; None if it was rejected."""
    replicas: int | None = None
    """None for a DaemonSet."""
    admitted: int | None = None
    """The replicas that the quotas allow."""
    observations: list[Observation] = field(default_factory=list)

    def charge(self, budgets: Mapping[str, QuotaBudget], replicas: int) -> int:
        """Returns the number of pods that the quotas admit."""
        assert self.pod is not None
        admitted, exceeded = budgets[self.explanation.namespace].charge(self.pod, replicas)
        self.observations += [exceeded] if exceeded else []
        return admitted


async def explain_manifests(client: Client, objects: Sequence[Object], namespace: str) -> list[Explanation]:
    """One explanation per workload. `namespace` is for objects without one. Raises WhyError and StatusError."""
    kinds = [_KINDS.get((obj["apiVersion"], obj["kind"])) for obj in objects]
    found = [(resource, obj) for resource, obj in zip(kinds, objects, strict=True) if resource]
    bundled = {(obj["kind"], name_of(obj)): obj for kind, obj in zip(kinds, objects, strict=True) if not kind}
    if not 0 < len(found) <= TRIAL_WORKLOADS_MAX:
        names = ", ".join(f"{version} {kind}" for version, kind in _KINDS)
        raise WhyError(f"the manifest has {len(found)} workloads: give 1 to {TRIAL_WORKLOADS_MAX} of the kinds {names}")
    budgets: dict[str, QuotaBudget] = {}
    workloads = []
    view = View(client)
    for resource, obj in found:
        result = Explanation(resource.kind, obj["metadata"].get("namespace") or namespace, name_of(obj))
        with view.noting(Noted(result.notes)):
            workloads.append(workload := await _admit(resource, obj, bundled, view, result))
            if workload.pod and result.namespace not in budgets:
                budgets[result.namespace] = QuotaBudget(
                    await view.if_allowed(core.RESOURCE_QUOTA, result.namespace) or ()
                )
        if workload.pod and workload.replicas is not None:
            workload.admitted = workload.charge(budgets, workload.replicas)
    for scheduler in dict.fromkeys(each.pod["spec"].get("schedulerName") for each in workloads if each.pod):
        own = [each for each in workloads if each.pod and each.pod["spec"].get("schedulerName") == scheduler]
        await _place(client, own, budgets)
    for workload in workloads:
        for each in workload.observations:
            workload.explanation.causes.append(await explain_observation(replace(each, check=MANIFEST_FIT), view))
    return [workload.explanation for workload in workloads]


async def _admit(resource: Resource, obj: Object, bundled: Bundled, view: View, result: Explanation) -> _Workload:
    obj = copy.deepcopy(obj)
    for key in ("uid", "resourceVersion", "managedFields"):
        obj["metadata"].pop(key, None)
    namespace = await _namespace_for_admission(result.namespace, bundled, view)
    obj["metadata"]["namespace"] = namespace
    try:
        if resource is not core.POD:
            await _validate(resource, obj, view)
        template, replicas = _template(resource, obj)
        metadata = template.get("metadata") or {}
        own = {"generateName": f"{result.name[:50]}-", "namespace": namespace}
        kept = {key: metadata[key] for key in ("labels", "annotations") if key in metadata}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": kept | own, "spec": template.get("spec")}
        priority = _without_missing(resource, obj, pod, bundled, view)
        pod = await try_creating(view.client, core.POD, pod, _STRICT)
    except StatusError as error:
        if is_unauthorized(error) or (error.status_code >= 500 and "webhook" not in error.message):
            raise
        result.summary = Message("would be rejected")
        message = Mask().with_values_of(obj).hide(error.message)
        category, advice = classify_rejection(message)
        rejection = Observation(
            "rejected", {"error": message, "advice": advice}, reason=error.status_reason, category=category
        )
        return _Workload(result, observations=[rejection])
    pod["metadata"] = {"name": result.name, "namespace": result.namespace, "labels": pod["metadata"].get("labels")}
    pod["spec"] |= priority
    if resource is apps.DAEMON_SET:
        pod["spec"] = daemon_spec(pod)
    return _Workload(result, pod, replicas, replicas)


async def _namespace_for_admission(name: str, bundled: Bundled, view: View) -> str:
    try:
        if ("Namespace", name) not in bundled or await view.get(core.NAMESPACE, name):
            return name
    except Unreadable as error:
        view.note_denial(error)
        return name
    view.note(Message(t"the namespace {name} does not exist yet, so admission was checked in the namespace default"))
    return "default"


async def _validate(resource: Resource, obj: Object, view: View) -> None:
    try:
        await try_creating(view.client, resource, obj, _STRICT)
    except AlreadyExists:
        view.note(Message(t"the {resource.kind} already exists; these replicas are counted in addition to its pods"))


def _template(resource: Resource, obj: Object) -> tuple[Object, int | None]:
    """The pod template of a validated workload, and the number of pods that run at once."""
    if resource is core.POD:
        return obj, 1
    spec = obj["spec"]["jobTemplate"]["spec"] if resource is batch.CRON_JOB else obj["spec"]
    counts = [1 if spec.get("replicas") is None else spec["replicas"]]
    if resource in (batch.JOB, batch.CRON_JOB):
        counts = [1 if spec.get("parallelism") is None else spec["parallelism"], spec.get("completions")]
    replicas = min(count for count in counts if count is not None)
    return spec["template"], None if resource is apps.DAEMON_SET else replicas


def _without_missing(resource: Resource, obj: Object, pod: Object, bundled: Bundled, view: View) -> Object:
    """Remove references to objects that would be created with the pod. Returns a bundled class's priority."""
    spec = pod["spec"]
    if not isinstance(spec, dict):
        return {}
    try:
        templates = obj["spec"].get("volumeClaimTemplates") if resource is apps.STATEFUL_SET else None
        volumes: list[Object] = [
            *(spec.get("volumes") or ()),
            *({"name": name_of(each), "ephemeral": {}} for each in templates or ()),
        ]
        new = [each["name"] for each in volumes if "ephemeral" in each or _claim_key(each) in bundled]
        if new:
            view.note(Message(t"volumes whose claims would be created later were not checked: {', '.join(new)}"))
            spec["volumes"] = [each for each in volumes if each["name"] not in new]
            spec["volumes"] += [{"name": name, "emptyDir": {}} for name in dict.fromkeys(new)]
        if ("ServiceAccount", spec.get("serviceAccountName") or spec.get("serviceAccount")) in bundled:
            spec.pop("serviceAccountName", None)
            spec.pop("serviceAccount", None)
        if priority_class := bundled.get(("PriorityClass", spec.get("priorityClassName", ""))):
            del spec["priorityClassName"]
            return {
                "priority": priority_class.get("value", 0),
                "preemptionPolicy": priority_class.get("preemptionPolicy"),
            }
    except KeyError, TypeError, AttributeError:
        pass  # The dry run reports what is malformed.
    return {}


def _claim_key(volume: Object) -> tuple[str, str]:
    return "PersistentVolumeClaim", (volume.get("persistentVolumeClaim") or {}).get("claimName", "")


async def _place(client: Client, workloads: Sequence[_Workload], budgets: Mapping[str, QuotaBudget]) -> None:
    asked = [{"pod": _for_trial(each), "replicas": each.admitted} for each in workloads]
    try:
        response = await query_scheduler(client, workloads[0].explanation.namespace, {"workloads": asked})
    except Forbidden:
        raise
    except StatusError as error:
        raise WhyError(f"the scheduler could not be asked: {without_scheduler(error)}") from error
    for workload, placed in zip(workloads, response["workloads"], strict=True):
        result, fitting = workload.explanation, placed["fitting"]
        wanted = placed["replicas"] if workload.replicas is None else workload.replicas
        if workload.replicas is None:  # only the trial knows a DaemonSet's number of pods
            fitting = min(fitting, workload.charge(budgets, wanted))
        result.fit = {
            "replicas": wanted,
            "fitting": fitting,
            "nodes": placed["nodes"],
            "nodeCount": placed["nodeCount"],
        }
        result.is_settled, result.has_gap = fitting == wanted, not placed["complete"]
        verdict = Message("would fit in part") if fitting else Message("would not fit")
        if result.is_settled and placed["complete"]:
            verdict = Message("would fit")
        elif not placed["complete"]:
            verdict = Message("was checked in part")
            result.notes.append(Message("the trial reached its limit of pods or time; more replicas may fit"))
        result.summary = verdict + Message(t": {fitting} of {wanted} pods")
        if decision := placed["firstUnschedulable"]:
            result.decision = decision
            workload.observations += _observe_decision(decision)
        elif workload.replicas is None and not wanted and placed["complete"]:
            result.summary = Message("would run on no node")
            workload.observations.append(Observation("no_node"))


def _observe_decision(decision: Object) -> Iterator[Observation]:
    if decision["result"] == "error":
        yield Observation("scheduler_error", {"error": decision["message"]})
        return
    yield Observation("unschedulable", {"error": decision["message"], "change": smallest_change(decision)})
    if node := decision["node"]:
        victims = f" ({', '.join(decision['victims'])})" if decision["victims"] else ""
        yield Observation("preempting", {"node": node, "victims": victims})


def _for_trial(workload: _Workload) -> Object:
    assert workload.pod is not None
    spec, notes = workload.pod["spec"], workload.explanation.notes
    if claims := [each["name"] for each in spec.get("resourceClaims") or ()]:
        notes.append(
            Message(t"devices were not checked, because claims are allocated only for real pods: {', '.join(claims)}")
        )
    if spec.get("schedulingGates"):
        notes.append(Message("the pods would stay pending until their scheduling gates are removed"))
    if spec.get("schedulingGroup"):
        notes.append(Message("the pods were checked one by one; a gang starts only if minCount of its pods fit"))
    return {**workload.pod, "spec": {**spec, "resourceClaims": None}}
