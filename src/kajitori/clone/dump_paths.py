"""Infers the content of a file from its path, in the layouts of these collectors. Pure.

| collector | objects | logs |
|---|---|---|
| support bundle | `cluster-resources/KIND[/NAMESPACE].json` | `cluster-resources/pods/logs/NAMESPACE/POD/NAME.log` |
| must-gather | `namespaces/NAMESPACE/GROUP/KIND.yaml` | `namespaces/NAMESPACE/pods/POD/NAME/NAME/logs/current.log` |
| `cluster-info dump` | `NAMESPACE/KIND.json` | `NAMESPACE/POD/logs.txt`, with a section for each container |
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

from kajitori.api.registry import built_in
from kajitori.api.resource import Resource
from kajitori.clone.source import LogKey
from kajitori.upstream.features import per_features

_NAMESPACE, _KIND = r"(?P<namespace>[^/.]+)", r"(?P<kind>[^/.]+)"
_OF_CLUSTER_INFO = "events|replication-controllers|services|daemonsets|deployments|replicasets|pods"
_OBJECTS = (
    r"/cluster-resources/(?P<kind>[^/.]+?)(?P<errors>-errors)?\.\w+$",
    rf"/cluster-resources/{_KIND}/{_NAMESPACE}\.\w+$",
    rf"/cluster-resources/custom-resources/[^/]+/{_NAMESPACE}\.\w+$",
    rf"/namespaces/{_NAMESPACE}/(?P<kind>pods)/[^/]+/[^/]+$",
    rf"/(namespaces/{_NAMESPACE}|cluster-scoped-resources)/(?P<group>[^/]+)/{_KIND}(/[^/]+)?\.\w+$",
    rf"/{_NAMESPACE}/(?P<kind>{_OF_CLUSTER_INFO})\.\w+$",
    r"/(?P<kind>nodes)\.\w+$",
)
_LOGS = (
    r"/cluster-resources/pods/logs/([^/]+)/([^/]+)/([^/]+?)(-previous)?(?<!-logs-errors)\.log$",
    r"/namespaces/([^/]+)/pods/([^/]+)/([^/]+)/\3/logs/(?:current|(previous))\.log$",
)
_OF_API = re.compile("/(cluster-resources|cluster-scoped-resources|namespaces)/")
_OF_COLLECTOR = re.compile(r"/cluster-resources/(groups|namespaces|nodes)\.json$|/cluster-scoped-resources/")


class Place(NamedTuple):
    """The built-in kind and the namespace that a file is for, as far as they are known."""

    resource: Resource | None = None
    namespace: str = ""
    lists_errors: bool = False


@per_features
def _kinds_by_name() -> Mapping[str, Resource]:
    """Support bundles also use singulars, and plurals of short names."""
    kinds = sorted((each for each in built_in() if "list" in each.verbs), key=lambda each: bool(each.group))
    return {
        name: each
        for each in reversed(kinds)
        for name in (each.plural, each.kind.lower(), *(f"{short}s" for short in each.short_names))
    }


def kind_named(name: str) -> Resource | None:
    return _kinds_by_name().get(name.lower().replace("-", ""))


def place_of(name: str) -> Place:
    match = _first_match(_OBJECTS, name)
    parts = match.groupdict("") if match else {}
    resource = kind_named(parts.get("kind", ""))
    if resource and parts.get("group") not in (None, resource.group or "core"):
        resource = None
    return Place(resource, parts.get("namespace", ""), bool(parts.get("errors")))


def log_key_of(name: str) -> LogKey | None:
    match = _first_match(_LOGS, name)
    return LogKey(match[1], match[2], match[3], bool(match[4])) if match else None


def is_of_collector(name: str) -> bool:
    """Whether the file shows that its dump is a support bundle or from must-gather."""
    return _OF_COLLECTOR.search(f"/{name}") is not None


def is_from_api(name: str) -> bool:
    """The other files of a collector are from hosts, and may be manifests or old copies of objects."""
    return _OF_API.search(f"/{name}") is not None


def _first_match(patterns: tuple[str, ...], name: str) -> re.Match[str] | None:
    return next(filter(None, (re.search(pattern, f"/{name}") for pattern in patterns)), None)
