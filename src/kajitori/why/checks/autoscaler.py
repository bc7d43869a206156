"""A HorizontalPodAutoscaler lacks its target or its metrics, or wants more replicas than it may have."""

import json
from functools import partial

from kajitori.api.kinds import apps, autoscaling
from kajitori.api.meta import Object, condition_of, name_of, namespace_of, status_of
from kajitori.api.values import quantity
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.names import closest, listed
from kajitori.why.facts.status import GRACE_S
from kajitori.why.kinds import WORKLOADS
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.repairs import edit_pods, patch, put, template_of
from kajitori.why.view import View


@check(autoscaling.HORIZONTAL_POD_AUTOSCALER)
async def find(scaler: Object, view: View) -> Observations:
    spec, namespace = scaler["spec"], namespace_of(scaler)
    wanted = spec["scaleTargetRef"]
    group = wanted.get("apiVersion", "").rpartition("/")[0]
    resource = await view.kind(group, wanted["kind"])
    if resource is None or (target := await view.get(resource, wanted["name"], namespace)) is None:
        kinds = (apps.DEPLOYMENT, apps.STATEFUL_SET)
        workloads = {name_of(each): each for kind in kinds for each in await view.some(kind, namespace)}
        meant = workloads.get(wanted["name"]) or workloads.get(closest(wanted["name"], workloads))
        right = {"apiVersion": "apps/v1", "kind": meant["kind"], "name": name_of(meant)} if meant else wanted
        about = {"kind": wanted["kind"], "name": wanted["name"], "version": wanted.get("apiVersion", "v1")}
        commands = patch(scaler, lambda each: put(each, "spec.scaleTargetRef", right))
        yield Observation(
            "no_target", about, commands=commands, missing=Ref(group, wanted["kind"], namespace, wanted["name"])
        )
        return
    if resource in WORKLOADS and "replicas" not in target["spec"]:
        yield Observation("not_scalable", {"kind": resource.kind})
        return
    for other in await view.some(autoscaling.HORIZONTAL_POD_AUTOSCALER, namespace):
        theirs = other["spec"]["scaleTargetRef"]
        if name_of(other) != name_of(scaler) and (theirs["kind"], theirs["name"]) == (wanted["kind"], wanted["name"]):
            yield Observation("ambiguous", {"other": name_of(other)}, root=Ref.of(target))
            return
    metrics = (each.get("resource") or {} for each in spec.get("metrics") or ())
    pod = template_of(target)["spec"]
    active, limited = condition_of(scaler, "ScalingActive") or {}, condition_of(scaler, "ScalingLimited") or {}
    if active.get("reason") == "ScalingDisabled":  # its target is at zero
        return
    for name in (each["name"] for each in metrics if (each.get("target") or {}).get("type") == "Utilization"):
        # A LimitRange may add what the template lacks.
        if active.get("status") != "True" and (lacking := _without(name, pod)):
            commands = await edit_pods(view, target, partial(_request, name))
            about = {"resource": name, "containers": listed(each["name"] for each in lacking)}
            yield Observation(
                "no_request",
                about,
                [Evidence(Message("condition ScalingActive"), active.get("message", ""))],
                commands,
                Ref.of(target),
            )
            return
    if active.get("status") == "False":
        period = since(active.get("lastTransitionTime"), 2 * GRACE_S)
        reason = active.get("reason", "")
        case = "no_adapter" if reason.endswith(("PodsMetric", "ObjectMetric", "ExternalMetric")) else "no_metrics"
        yield Observation(case, {"error": active.get("message", "")}, reason=reason, period=period)
    elif limited.get("status") == "True" and limited.get("reason") == "TooManyReplicas" and not _is_idle(scaler):
        is_fixed = spec.get("minReplicas", 1) == spec["maxReplicas"]
        yield Observation(
            "limited/fixed" if is_fixed else "limited", {"most": spec["maxReplicas"]}, [_quote_metrics(scaler)]
        )
    elif spec.get("minReplicas", 1) == spec["maxReplicas"]:
        yield Observation("fixed", {"most": spec["maxReplicas"]})


def _is_idle(scaler: Object) -> bool:
    """Whether all its metrics are within their targets. Its condition then only lasts until it may scale down."""
    wanted, current = scaler["spec"].get("metrics") or (), status_of(scaler).get("currentMetrics") or ()
    return len(wanted) == len(current) > 0 and all(map(_is_within_target, wanted, current, strict=True))


def _is_within_target(wanted: Object, current: Object) -> bool:
    source = next(name for name in wanted if name != "type")
    target, values = wanted[source]["target"], (current.get(source) or {}).get("current") or {}
    name = next(name for name in target if name != "type")
    return name in values and quantity.compare(str(values[name]), str(target[name])) <= 0


def _quote_metrics(scaler: Object) -> Evidence:
    sides = {"targets": scaler["spec"].get("metrics"), "current": status_of(scaler).get("currentMetrics")}
    return Evidence(Message("metrics"), "\n".join(f"{name}: {json.dumps(each)}" for name, each in sides.items()))


def _without(resource: str, spec: Object) -> list[Object]:
    def has(holder: Object) -> bool:
        return any(resource in ((holder.get("resources") or {}).get(side) or ()) for side in ("requests", "limits"))

    return [] if has(spec) else [each for each in spec["containers"] if not has(each)]


def _request(resource: str, spec: Object) -> None:
    for each in _without(resource, spec):
        put(each, f"resources.requests.{resource}", "100m" if resource == "cpu" else "128Mi")
