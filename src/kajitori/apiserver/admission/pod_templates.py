"""The path of the pod template in each kind of workload."""

from kajitori.api.meta import Object, value_at
from kajitori.apiserver.admission.plugin import PODS, Kind

TEMPLATES: dict[Kind, tuple[str, ...]] = {
    ("", "replicationcontrollers"): ("spec", "template"),
    ("", "podtemplates"): ("template",),
    ("apps", "deployments"): ("spec", "template"),
    ("apps", "replicasets"): ("spec", "template"),
    ("apps", "statefulsets"): ("spec", "template"),
    ("apps", "daemonsets"): ("spec", "template"),
    ("batch", "jobs"): ("spec", "template"),
    ("batch", "cronjobs"): ("spec", "jobTemplate", "spec", "template"),
}
SPECS: dict[Kind, tuple[str, ...]] = {PODS: ("spec",)} | {kind: (*path, "spec") for kind, path in TEMPLATES.items()}
"""The path of the pod spec in pods and workloads."""


def spec_at(obj: Object, path: tuple[str, ...]) -> Object:
    """The pod spec at one of the paths in SPECS; empty if the object has none."""
    return value_at(obj, path) or {}
