"""Defaults of the horizontal pod autoscaler."""

from kajitori.api.conversions.autoscaling import objects_in
from kajitori.api.defaults.filling import fill, part
from kajitori.api.defaults.status import keep_status
from kajitori.api.meta import Object, annotations_of
from kajitori.upstream.features import enabled

CPU_UTILIZATION_PERCENT = 80

_METRICS_ANNOTATION = "autoscaling.alpha.kubernetes.io/metrics"


def default_autoscaler(autoscaler: Object) -> None:
    spec = part(autoscaler, "spec")
    fill(spec, minReplicas=1)
    if not spec.get("metrics"):
        target = {"type": "Utilization", "averageUtilization": CPU_UTILIZATION_PERCENT}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    if (behavior := spec.get("behavior")) is not None:
        _default_rules(part(behavior, "scaleUp"), _up_policies())
        fill(behavior["scaleUp"], stabilizationWindowSeconds=0)
        _default_rules(part(behavior, "scaleDown"), [_policy("Percent", 100)])


def default_autoscaler_v1(autoscaler: Object) -> None:
    spec = part(autoscaler, "spec")
    fill(spec, minReplicas=1)
    if not objects_in(annotations_of(autoscaler).get(_METRICS_ANNOTATION)):
        fill(spec, targetCPUUtilizationPercentage=CPU_UTILIZATION_PERCENT)


def prepare_autoscaler(autoscaler: Object) -> None:
    autoscaler["status"] = {"desiredReplicas": 0, "currentMetrics": None}
    _begin_generation(autoscaler)


def _begin_generation(autoscaler: Object) -> None:
    if enabled("HPAGeneration"):
        autoscaler["metadata"]["generation"] = 1


def prepare_autoscaler_update(new: Object, old: Object) -> None:
    keep_status(new, old)
    if enabled("HPAGeneration") and new["spec"] != old["spec"]:
        new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1


def default_status_metrics(new: Object, old: Object, now: str) -> None:
    """Sets status fields of an autoscaler that upstream always writes, because a merge patch cannot set them to
    null."""
    fill(part(new, "status"), desiredReplicas=0)
    new["status"].setdefault("currentMetrics", None)


def prepare_autoscaler_v1(autoscaler: Object) -> None:
    autoscaler["status"] = {"currentReplicas": 0, "desiredReplicas": 0}
    _begin_generation(autoscaler)


def prepare_disruption_budget(budget: Object) -> None:
    budget["status"] = {"disruptionsAllowed": 0, "currentHealthy": 0, "desiredHealthy": 0, "expectedPods": 0}


def _default_rules(rules: Object, policies: list[Object]) -> None:
    fill(rules, selectPolicy="Max", policies=policies)


def _up_policies() -> list[Object]:
    return [_policy("Pods", 4), _policy("Percent", 100)]


def _policy(kind: str, value: int) -> Object:
    return {"type": kind, "value": value, "periodSeconds": 15}
