"""Validates Workloads and PodGroups."""

from copy import deepcopy

from kajitori.api.field_errors import FieldError, first_errors, forbidden, invalid, required
from kajitori.api.formats import label_errors, path_segment_errors, subdomain_errors
from kajitori.api.meta import Object, spec_of, status_of
from kajitori.api.validation.checks import Errors, distinct, each, limited, must_be_given, same_as_before, when_given
from kajitori.api.validation.statuses import conditions

_TEMPLATES_MAX = 8


def validate_workload(workload: Object) -> list[FieldError]:
    return first_errors(_workload(spec_of(workload)))


def _workload(spec: Object) -> Errors:
    if (controller := spec.get("controllerRef")) is not None:
        yield from when_given("spec.controllerRef.apiGroup", controller.get("apiGroup"), subdomain_errors)
        for field in ("kind", "name"):
            yield from must_be_given(f"spec.controllerRef.{field}", controller.get(field), path_segment_errors)
    templates = list(each(spec, "podGroupTemplates", "spec"))
    if not templates:
        yield required("spec.podGroupTemplates")
    yield from limited("spec.podGroupTemplates", templates, _TEMPLATES_MAX)
    yield from distinct((path, template.get("name")) for template, path in templates)
    for template, path in templates:
        yield from must_be_given(f"{path}.name", template.get("name"), label_errors)
        yield from _group_spec(path, template)


def validate_pod_group(group: Object) -> list[FieldError]:
    spec = spec_of(group)
    return [
        *first_errors(_template_reference("spec.podGroupTemplateRef", spec.get("podGroupTemplateRef"))),
        *first_errors(_workload_reference("spec.workloadRef", spec.get("workloadRef"))),
        *first_errors(_group_spec("spec", spec)),
    ]


def _workload_reference(path: str, reference: Object | None) -> Errors:
    if reference is not None:
        yield from must_be_given(f"{path}.workloadName", reference.get("workloadName"), subdomain_errors)
        yield from must_be_given(f"{path}.templateName", reference.get("templateName"), label_errors)


def _template_reference(path: str, reference: Object | None) -> Errors:
    if reference is None:
        return
    if (workload := reference.get("workload")) is None:
        yield invalid(path, "", "must specify one of: `workload`")
        return
    for field, form in (("workloadName", subdomain_errors), ("podGroupTemplateName", label_errors)):
        yield from must_be_given(f"{path}.workload.{field}", workload.get(field), form)


def _group_spec(path: str, spec: Object) -> Errors:
    policy, at = spec.get("schedulingPolicy") or {}, f"{path}.schedulingPolicy"
    given = [name for name in ("basic", "gang") if policy.get(name) is not None]
    if not given:
        yield invalid(at, "", "must specify one of: `basic`, `gang`")
    elif len(given) > 1:
        yield invalid(at, "{basic, gang}", "must specify exactly one of: `basic`, `gang`")
    if "gang" in given:
        if not (count := policy["gang"].get("minCount")):
            yield required(f"{at}.gang.minCount")
        elif count < 1:
            yield invalid(f"{at}.gang.minCount", count, "must be greater than or equal to 1")
    # In v1alpha2, these fields have a gate, and are rejected before validation.
    for field in ("priority", "priorityClassName"):
        if spec.get(field):
            yield forbidden(f"{path}.{field}", "the priority of a group is not supported: set it in the group's pods")
    if spec.get("disruptionMode") not in (None, "", {"single": {}}):
        yield forbidden(f"{path}.disruptionMode", "only `single` is supported: pods are preempted one by one")


def validate_beta_update(new: Object, old: Object) -> list[FieldError]:
    """In v1beta1, the size of a gang may change."""
    return validate_unchanged_spec(_without_sizes(new), _without_sizes(old))


def _without_sizes(obj: Object) -> Object:
    spec = deepcopy(spec_of(obj))
    for holder in (spec, *(spec.get("podGroupTemplates") or ())):
        ((holder.get("schedulingPolicy") or {}).get("gang") or {}).pop("minCount", None)
    return {"spec": spec}


def validate_unchanged_spec(new: Object, old: Object) -> list[FieldError]:
    spec, before = spec_of(new), spec_of(old)
    fields = sorted(spec.keys() | before.keys())
    return [error for field in fields for error in same_as_before(f"spec.{field}", spec.get(field), before.get(field))]


def validate_pod_group_status(new: Object, _old: Object) -> list[FieldError]:
    return first_errors(conditions(status_of(new)))
