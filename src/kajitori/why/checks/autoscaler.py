"""A HorizontalPodAutoscaler lacks its target or its metrics, or wants more replicas than it may have."""

from functools import partial

from kajitori.api.kinds import apps, autoscaling
from kajitori.api.meta import Object, condition_of, name_of, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.names import closest, listed
from kajitori.why.facts.status import GRACE_S, state_since
from kajitori.why.repairs import edit_pods, patch, put, template_of
from kajitori.why.view import View


@check(
    "workload",
    autoscaling.HORIZONTAL_POD_AUTOSCALER,
    no_target=Text(
        "FailedGetScale", "its target, {kind} {name} in {version}, does not exist", "correct scaleTargetRef"
    ),
    no_request=Text(
        "FailedGetResourceMetric",
        "it scales by {resource} utilization, but these containers have no {resource} request: {containers}",
        "set their {resource} requests",
    ),
    no_metrics=Text(
        "", "{error}", "check that the metrics API is available (`kubectl top pods`), and the metric's name"
    ),
    limited=Text(
        "TooManyReplicas",
        "the load needs more than its maximum of {most} replicas",
        "raise maxReplicas, or the pods' requests",
    ),
)
async def find(scaler: Object, view: View) -> Findings:
    spec, namespace = scaler["spec"], namespace_of(scaler)
    wanted = spec["scaleTargetRef"]
    resource = await view.kind(wanted.get("apiVersion", "").rpartition("/")[0], wanted["kind"])
    if resource is None or (target := await view.get(resource, wanted["name"], namespace)) is None:
        kinds = (apps.DEPLOYMENT, apps.STATEFUL_SET)
        workloads = {name_of(each): each for kind in kinds for each in await view.some(kind, namespace)}
        meant = workloads.get(wanted["name"]) or workloads.get(closest(wanted["name"], workloads))
        right = {"apiVersion": "apps/v1", "kind": meant["kind"], "name": name_of(meant)} if meant else wanted
        about = {"kind": wanted["kind"], "name": wanted["name"], "version": wanted.get("apiVersion", "v1")}
        yield Finding("no_target", about, commands=patch(scaler, lambda each: put(each, "spec.scaleTargetRef", right)))
        return
    metrics = (each.get("resource") or {} for each in spec.get("metrics") or ())
    pod = template_of(target)["spec"]
    active, limited = condition_of(scaler, "ScalingActive") or {}, condition_of(scaler, "ScalingLimited") or {}
    for name in (each["name"] for each in metrics if (each.get("target") or {}).get("type") == "Utilization"):
        # A LimitRange may add what the template lacks.
        if active.get("status") != "True" and (lacking := _without(name, pod)):
            commands = await edit_pods(view, target, partial(_request, name))
            about = {"resource": name, "containers": listed(each["name"] for each in lacking)}
            yield Finding(
                "no_request",
                about,
                [Evidence("condition ScalingActive", active.get("message", ""))],
                commands,
                Ref.of(target),
            )
            return
    if active.get("status") == "False" and active.get("reason") != "ScalingDisabled":
        state = state_since(active.get("lastTransitionTime"), view.now_s, 2 * GRACE_S)
        yield Finding("no_metrics", {"error": active.get("message", "")}, reason=active.get("reason", ""), state=state)
    elif limited.get("status") == "True" and limited.get("reason") == "TooManyReplicas":
        yield Finding("limited", {"most": spec["maxReplicas"]})


def _without(resource: str, spec: Object) -> list[Object]:
    def has(holder: Object) -> bool:
        return any(resource in ((holder.get("resources") or {}).get(side) or ()) for side in ("requests", "limits"))

    return [] if has(spec) else [each for each in spec["containers"] if not has(each)]


def _request(resource: str, spec: Object) -> None:
    for each in _without(resource, spec):
        put(each, f"resources.requests.{resource}", "100m" if resource == "cpu" else "128Mi")
