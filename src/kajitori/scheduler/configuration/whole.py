"""The document with all defaults filled in, as upstream writes and serves it (`--write-config-to`, `/configz`)."""

from collections.abc import Mapping
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns, duration_text
from kajitori.configuration.section import Section
from kajitori.scheduler.configuration.arguments import GROUP_VERSION
from kajitori.scheduler.configuration.plugin_sets import OTHER_POINTS, POINTS, merged, read_set
from kajitori.scheduler.model.pod_view import DEFAULT_SCHEDULER

PLUGINS = {
    "SchedulingGates": 0,
    "PrioritySort": 0,
    "NodeUnschedulable": 0,
    "NodeName": 0,
    "TaintToleration": 3,
    "NodeAffinity": 2,
    "NodePorts": 0,
    "NodeResourcesFit": 1,
    "VolumeRestrictions": 0,
    "NodeVolumeLimits": 0,
    "VolumeBinding": 0,
    "VolumeZone": 0,
    "PodTopologySpread": 2,
    "InterPodAffinity": 2,
    "DynamicResources": 2,
    "DefaultPreemption": 0,
    "NodeResourcesBalancedAllocation": 1,
    "ImageLocality": 1,
    "DefaultBinder": 0,
    "NodeDeclaredFeatures": 0,
}
"""The default plugins with their weights."""
_CPU_AND_MEMORY = [{"name": "cpu", "weight": 1}, {"name": "memory", "weight": 1}]
_ARGUMENTS: Mapping[str, Object] = {
    "DefaultPreemption": {"minCandidateNodesAbsolute": 100, "minCandidateNodesPercentage": 10},
    "DynamicResources": {"bindingTimeout": "10m0s", "filterTimeout": "10s"},
    "InterPodAffinity": {"hardPodAffinityWeight": 1, "ignorePreferredTermsOfExistingPods": False},
    "NodeAffinity": {},
    "NodeResourcesBalancedAllocation": {"resources": _CPU_AND_MEMORY},
    "NodeResourcesFit": {"scoringStrategy": {"type": "LeastAllocated", "resources": _CPU_AND_MEMORY}},
    "PodTopologySpread": {"defaultingType": "System"},
    "VolumeBinding": {"bindTimeoutSeconds": 600},
}
_LEADER_ELECTION = {
    "leaderElect": True,
    "leaseDuration": "15s",
    "renewDeadline": "10s",
    "resourceLock": "leases",
    "resourceName": "kube-scheduler",
    "resourceNamespace": "kube-system",
    "retryPeriod": "2s",
}
_CONNECTION = {
    "acceptContentTypes": "",
    "burst": 100,
    "contentType": "application/vnd.kubernetes.protobuf",
    "kubeconfig": "",
    "qps": 50,
}
_TOP = {
    "parallelism": 16,
    "percentageOfNodesToScore": 0,
    "podInitialBackoffSeconds": 1,
    "podMaxBackoffSeconds": 10,
    "enableProfiling": True,
}
_DURATIONS = ("leaseDuration", "renewDeadline", "retryPeriod", "httpTimeout", "bindingTimeout", "filterTimeout")


def whole(document: Section, election: Mapping[str, Any], kubeconfig: str) -> Object:
    """Fill in a document that `read_document` accepts. `election` and `kubeconfig` come from the command line."""
    top = _given(document.fields)
    found = {"apiVersion": GROUP_VERSION, "kind": "KubeSchedulerConfiguration", **_TOP, **top}
    found.setdefault("enableContentionProfiling", found["enableProfiling"])
    found["leaderElection"] = _LEADER_ELECTION | _section(top, "leaderElection") | dict(election)
    found["clientConnection"] = _CONNECTION | _section(top, "clientConnection")
    if kubeconfig:
        found["clientConnection"]["kubeconfig"] = kubeconfig
    profiles = list(document.sections("profiles")) or [Section(document.file, "profiles", {})]
    found["profiles"] = [_profile(profile) for profile in profiles]
    if "extenders" in top:
        found["extenders"] = [{"httpTimeout": "0s", **_given(each.fields)} for each in document.sections("extenders")]
    if not found.get("delayCacheUntilActive"):
        found.pop("delayCacheUntilActive", None)
    return found


def _given(fields: Mapping[str, Any]) -> Object:
    """The fields that have a value, with durations as Go prints them."""
    return {
        name: duration_text(duration_ns(value)) if name in _DURATIONS else value
        for name, value in fields.items()
        if value not in (None, "")
    }


def _section(fields: Mapping[str, Any], name: str) -> Object:
    return _given(fields.get(name) or {})


def _profile(profile: Section) -> Object:
    plugins = profile.section("plugins")
    points = {point: _set(plugins.section(point), {}) for point in (*POINTS, *OTHER_POINTS)}
    points["multiPoint"] = _set(plugins.section("multiPoint"), PLUGINS)
    enabled = {plugin["name"] for found in points.values() for plugin in found.get("enabled", ())}
    given = {each.text("name"): each.section("args") for each in profile.sections("pluginConfig")}
    configured = [name for name in sorted(enabled) if name in given or name in _ARGUMENTS]
    found: Object = {
        "schedulerName": profile.text("schedulerName", DEFAULT_SCHEDULER),
        "plugins": points,
        "pluginConfig": [{"name": name, "args": _arguments(name, given.get(name))} for name in configured],
    }
    if profile.has("percentageOfNodesToScore"):
        found["percentageOfNodesToScore"] = profile.number("percentageOfNodesToScore", 0)
    return found


def _set(section: Section, usual: Mapping[str, int]) -> Object:
    enabled = merged(usual, read_set(section))
    disabled = [plugin.text("name") for plugin in section.sections("disabled")]
    sides = {"enabled": enabled.items(), "disabled": [(name, 0) for name in disabled]}
    return {side: [{"name": n, "weight": w} for n, w in plugins] for side, plugins in sides.items() if plugins}


def _arguments(name: str, given: Section | None) -> Object:
    said = _given(given.fields) if given else {}
    if name not in _ARGUMENTS:
        return said
    found = {"apiVersion": GROUP_VERSION, "kind": f"{name}Args", **_ARGUMENTS[name], **said}
    if "scoringStrategy" in found:
        found["scoringStrategy"] = _weighed(_ARGUMENTS[name]["scoringStrategy"] | _given(found["scoringStrategy"]))
    return _weighed(found)


def _weighed(fields: Object) -> Object:
    """Resources without a weight get 1; an empty list stands for the usual resources."""
    if "resources" not in fields:
        return fields
    resources = fields["resources"] or _CPU_AND_MEMORY
    return {**fields, "resources": [{**each, "weight": each.get("weight") or 1} for each in resources]}
