"""Workload and PodGroup of scheduling.k8s.io/v1alpha2 (KEP-4671). They are served with the gate GenericWorkload."""

from kajitori.api.columns import cluster as cluster_columns
from kajitori.api.columns.cells import AGE, NAME
from kajitori.api.defaults.status import begin_with, keep_status
from kajitori.api.meta import Object, ObjectKey, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.subresource import METADATA, status
from kajitori.api.validation import pod_groups as validation

GROUP, VERSION = "scheduling.k8s.io", "v1alpha2"
FINALIZER = "scheduling.k8s.io/podgroup-protection"
SCHEDULED = "PodGroupScheduled"

WORKLOAD = Resource(
    group=GROUP,
    version=VERSION,
    kind="Workload",
    plural="workloads",
    definition="io.k8s.api.scheduling.v1alpha2.Workload",
    columns=(NAME, AGE),
    validate=validation.validate_workload,
    validate_update=validation.validate_unchanged_spec,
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
)
RESOURCES = (WORKLOAD, POD_GROUP)


def pod_group_of(pod: Object) -> ObjectKey | None:
    name = (pod["spec"].get("schedulingGroup") or {}).get("podGroupName")
    return ObjectKey(namespace_of(pod), name) if name else None


def min_count(group: Object) -> int:
    """The number of pods that must fit together; 0 for the basic policy."""
    return int((group["spec"]["schedulingPolicy"].get("gang") or {}).get("minCount") or 0)
