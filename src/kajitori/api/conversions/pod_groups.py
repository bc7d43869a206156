"""Converts Workloads and PodGroups between v1beta1 and the stored v1alpha2. The functions leave their argument alone.

The only disruption mode that Kajitori accepts is `single`, which is the default of a PodGroup, and is not stored.
"""

from kajitori.api.meta import Object

_MODE = "disruptionMode"


def group_from_beta(group: Object) -> Object:
    spec = _without(group["spec"], _MODE, "workloadRef")
    if reference := group["spec"].get("workloadRef"):
        workload = {"workloadName": reference["workloadName"], "podGroupTemplateName": reference["templateName"]}
        spec["podGroupTemplateRef"] = {"workload": workload}
    return group | {"spec": spec}


def group_to_beta(group: Object) -> Object:
    spec: Object = _without(group["spec"], "podGroupTemplateRef") | {_MODE: {"single": {}}}
    if workload := (group["spec"].get("podGroupTemplateRef") or {}).get("workload"):
        name, template = workload["workloadName"], workload["podGroupTemplateName"]
        spec["workloadRef"] = {"workloadName": name, "templateName": template}
    return group | {"spec": spec}


def workload_from_beta(workload: Object) -> Object:
    return _with_modes(workload, {"single": {}}, "Pod")


def workload_to_beta(workload: Object) -> Object:
    return _with_modes(workload, "Pod", {"single": {}})


def _with_modes(workload: Object, before: object, after: object) -> Object:
    """A template has no default, so its mode is stored."""
    templates = [each | {_MODE: after} if each.get(_MODE) == before else each for each in _templates(workload)]
    return workload | {"spec": workload["spec"] | {"podGroupTemplates": templates}}


def _templates(workload: Object) -> list[Object]:
    return list(workload["spec"].get("podGroupTemplates") or ())


def _without(spec: Object, *names: str) -> Object:
    return {name: value for name, value in spec.items() if name not in names}
