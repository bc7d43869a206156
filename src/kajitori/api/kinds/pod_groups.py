"""Workload and PodGroup (KEP-4671), which need the gate GenericWorkload. They are stored as v1alpha2."""

from dataclasses import replace

from kajitori.api.columns import cluster as cluster_columns
from kajitori.api.columns.cells import AGE, NAME
from kajitori.api.conversions import pod_groups as conversions
from kajitori.api.defaults.filling import fill, part
from kajitori.api.defaults.status import begin_with, keep_status
from kajitori.api.meta import Object, ObjectKey, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.subresource import METADATA, status
from kajitori.api.validation import pod_groups as validation

GROUP, VERSION = "scheduling.k8s.io", "v1alpha2"
FINALIZER = "scheduling.k8s.io/podgroup-protection"


def _beta_workload(workload: Resource) -> Resource:
    return replace(
        workload,
        validate_update=validation.validate_beta_update,
        to_stored=conversions.workload_from_beta,
        from_stored=conversions.workload_to_beta,
    )


def _beta_group(group: Resource) -> Resource:
    return replace(
        group,
        default=lambda obj: fill(part(obj, "spec"), disruptionMode={"single": {}}),
        validate_update=validation.validate_beta_update,
        to_stored=conversions.group_from_beta,
        from_stored=conversions.group_to_beta,
    )


WORKLOAD = Resource(
    group=GROUP,
    version=VERSION,
    kind="Workload",
    plural="workloads",
    definition="io.k8s.api.scheduling.v1alpha2.Workload",
    columns=(NAME, AGE),
    validate=validation.validate_workload,
    validate_update=validation.validate_unchanged_spec,
    adapt_version=_beta_workload,
)
POD_GROUP = Resource(
    group=GROUP,
    version=VERSION,
    kind="PodGroup",
    plural="podgroups",
    definition="io.k8s.api.scheduling.v1alpha2.PodGroup",
    subresources=(status(validation.validate_pod_group_status, keeps=METADATA),),
    columns=cluster_columns.POD_GROUP,
    validate=validation.validate_pod_group,
    validate_update=validation.validate_unchanged_spec,
    prepare_create=begin_with({}),
    prepare_update=keep_status,
    adapt_version=_beta_group,
)
RESOURCES = (WORKLOAD, POD_GROUP)


def scheduled_condition(group: Object) -> str:
    """The type of the condition that reports the scheduler's result, in the group's API version."""
    is_beta = group.get("apiVersion") == f"{GROUP}/v1beta1"
    return "PodGroupInitiallyScheduled" if is_beta else "PodGroupScheduled"


def pod_group_of(pod: Object) -> ObjectKey | None:
    name = (pod["spec"].get("schedulingGroup") or {}).get("podGroupName")
    return ObjectKey(namespace_of(pod), name) if name else None


def min_count(group: Object) -> int:
    """The number of pods that must fit together; 0 for the basic policy."""
    return int((group["spec"]["schedulingPolicy"].get("gang") or {}).get("minCount") or 0)
