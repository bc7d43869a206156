"""Automatic APIServices: one for each version that this server serves itself.

Built-in versions are registered once, when the server starts (label `onstart`). Those of custom resources are created
and deleted with their CRDs (label `true`), and created again when somebody deletes them. An APIService without
the label belongs to a user and is never touched.
"""

from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import NamedTuple

from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import Object, is_deleting, labels_of
from kajitori.apiserver.aggregation.priorities import (
    ALWAYS,
    MANAGED,
    METRICS_GROUP,
    ON_START,
    is_built_in,
    local_service,
    name_of_version,
)

GroupVersion = tuple[str, str]


class Action(StrEnum):
    CREATE = "create"
    UPDATE = "update"
    DELETE = "delete"


class Step(NamedTuple):
    action: Action
    service: Object


def built_in(versions: Iterable[GroupVersion]) -> dict[str, Object]:
    """The APIServices to create when the server starts. The group of APIServices itself has none: it is never
    aggregated.

    Metrics have none either: that name belongs to metrics-server, which takes over when it is installed.
    """
    return {
        name_of_version(group, version): local_service(group, version, ON_START)
        for group, version in versions
        if is_built_in(group) and group != API_SERVICE.group
    }


def retired(current: Mapping[str, Object]) -> list[Step]:
    """Delete a local APIService for the built-in metrics, which would block an installation of metrics-server."""
    return [
        Step(Action.DELETE, service)
        for service in current.values()
        if service["spec"].get("group") == METRICS_GROUP and not service["spec"].get("service")
    ]


def of_definitions(definitions: Iterable[Object]) -> dict[str, Object]:
    """The APIServices to keep for custom resources."""
    found = {}
    for definition in definitions:
        group = definition["spec"]["group"]
        for version in definition["spec"]["versions"]:
            if version.get("served") and not is_deleting(definition):
                found[name_of_version(group, version["name"])] = local_service(group, version["name"], ALWAYS)
    return found


def plan(wanted: Mapping[str, Object], current: Mapping[str, Object], managed: str) -> list[Step]:
    """Creates missing APIServices; updates or deletes those that this server created before (label `managed`)."""
    steps = [Step(Action.CREATE, service) for name, service in wanted.items() if name not in current]
    for name, service in current.items():
        if _label(service) != managed:
            continue
        if name not in wanted:
            steps.append(Step(Action.DELETE, service))
        elif service["spec"] != wanted[name]["spec"]:
            steps.append(Step(Action.UPDATE, wanted[name]))
    return steps


def _label(service: Object) -> str:
    return str(labels_of(service).get(MANAGED) or "")
