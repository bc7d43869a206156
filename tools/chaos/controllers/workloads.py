"""Facts about workloads that several invariants need."""

from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.objects.pods import is_active, is_ready, node_name
from tools.chaos.controllers.meaning import REQUIRED, at


def ordinals_of(statefulset: Object) -> range:
    start = (statefulset["spec"].get("ordinals") or {}).get("start", 0)
    return range(start, start + statefulset["spec"]["replicas"])


def is_serving(pod: Object) -> bool:
    return is_active(pod) and is_ready(pod)


def ordinal_of(pod: Object) -> int:
    return int(name_of(pod).rpartition("-")[2])


def is_finished(job: Object) -> bool:
    return condition_is(job, "Complete") or condition_is(job, "Failed")


def node_of_daemon(pod: Object) -> str:
    """The node that a DaemonSet's pod has, or is meant for."""
    terms = at(pod, "spec", "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms")
    return node_name(pod) or next((field["values"][0] for term in terms for field in at(term, "matchFields")), "")
