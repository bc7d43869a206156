"""How a pod differs from its template and from its siblings, and which of its settings are unusual.

These are shown with a failure that nothing explains. They are facts for the reader, and blame nothing."""

import json
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import containers_of, is_ready
from kajitori.api.values import quantity
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.mounts import TOKEN_DIRECTORY
from kajitori.why.facts.status import revision_of
from kajitori.why.kinds import is_a, owner_key
from kajitori.why.repairs import template_of
from kajitori.why.view import Unreadable, View

_OF_A_POD = ("securityContext", "dnsPolicy", "dnsConfig", "hostAliases", "hostNetwork", "runtimeClassName")
_OF_A_CONTAINER = (
    "image",
    "workingDir",
    "envFrom",
    "securityContext",
    "startupProbe",
    "livenessProbe",
    "readinessProbe",
)
_SMALL_LIMITS = {"memory": "32Mi", "cpu": "20m", "ephemeral-storage": "10Mi"}
"""Few programs work below these."""
_LINES_MAX, _COMPARED_MAX = 8, 200


async def compare_with_template(pod: Object, container: str, view: View) -> list[Evidence]:
    """Return what admission or a later edit has changed in the pod."""
    owners = await view.owners(pod)
    if len(owners) < 2 or _is_of_older_template(pod, owners[1]):
        return []
    # Admission adds many harmless settings. Those that it replaces, and limits, are what can break a program.
    own, other = _list_settings(pod["spec"], container), _list_settings(template_of(owners[1])["spec"], container)
    own = {name: value for name, value in own.items() if name in other or name.endswith(" limit")} if other else {}
    return await _quote(Message("its template"), own, other, owners[1], view)


def _is_of_older_template(pod: Object, owner: Object) -> bool:
    current = (owner.get("status") or {}).get("updateRevision")
    return bool(current) and labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH) != current


async def compare_with_siblings(pod: Object, container: str, view: View) -> list[Evidence]:
    """Return the differences from the previous revision or from a ready replica, and whether another workload has the
    same command."""
    found: list[Evidence] = []
    own = _list_settings(pod["spec"], container)
    with suppress(Unreadable):
        if previous := await _find_previous_revision(pod, view):
            mine = _list_settings(template_of((await view.owners(pod))[1])["spec"], container)
            theirs = _list_settings(template_of(previous)["spec"], container)
            found += await _quote(Message(t"the previous revision, {name_of(previous)}"), mine, theirs, previous, view)
        elif replica := await _find_ready_replica(pod, view):
            theirs = _list_settings(replica["spec"], container)
            found += await _quote(Message(t"the ready pod {name_of(replica)}"), own, theirs, replica, view)
        found += await _find_same_command(pod, own, view)
    return found


async def _find_previous_revision(pod: Object, view: View) -> Object | None:
    owners = await view.owners(pod)
    if len(owners) < 3 or not is_a(owners[2], apps.DEPLOYMENT):
        return None
    current = template_of(owners[1])["spec"]
    older = [
        each for each in await view.owned(apps.REPLICA_SET, owners[2]) if revision_of(each) < revision_of(owners[1])
    ]
    # `kubectl rollout restart` makes a revision with the same spec.
    return max((each for each in older if template_of(each)["spec"] != current), key=revision_of, default=None)


async def _find_ready_replica(pod: Object, view: View) -> Object | None:
    owners = await view.owners(pod)
    replicas = await view.owned(core.POD, owners[1]) if len(owners) > 1 else []
    return next((each for each in replicas if is_ready(each) and uid_of(each) != uid_of(pod)), None)


async def _find_same_command(pod: Object, own: Mapping[str, str], view: View) -> list[Evidence]:
    """Services that share one image differ in their commands, so the same command is probably a copying mistake."""
    if "command" not in own:
        return []
    top = await view.workload_of(pod)
    others = await view.index(core.POD, namespace_of(pod), _by_owner)
    for other, *_ in list(others.values())[:_COMPARED_MAX]:
        for each in other["spec"]["containers"]:
            if (each.get("image"), _join_command(each)) == (own.get("image"), own["command"]):
                workload = await view.workload_of(other)
                if uid_of(workload) != uid_of(top):
                    source = Message(t"the same image and command as {workload['kind']} {name_of(workload)}")
                    return [Evidence(source, own["command"])]
    return []


def _by_owner(pod: Object) -> list[str]:
    return [owner_key(pod)]


def list_unusual_settings(pod: Object, container: str) -> list[Evidence]:
    lines = list(_find_unusual(pod["spec"], container))
    return (
        [Evidence(Message(t"unusual settings of container {container}"), "\n".join(lines[:_LINES_MAX]))]
        if lines
        else []
    )


def _find_unusual(spec: Object, container: str) -> Iterator[str]:
    own: Object = next((each for each in containers_of(spec) if each["name"] == container), {})
    for resource, limit in ((own.get("resources") or {}).get("limits") or {}).items():
        if resource in _SMALL_LIMITS and quantity.compare(limit, _SMALL_LIMITS[resource]) < 0:
            yield f"{resource} limit: {limit}"
    for each in (spec.get("securityContext") or {}).get("sysctls") or ():
        yield f"sysctl {each['name']}: {each['value']}"
    if spec.get("dnsPolicy") in ("None", "Default"):
        yield f"dnsPolicy: {spec['dnsPolicy']}"
    for field in ("dnsConfig", "hostAliases", "hostNetwork", "runtimeClassName"):
        if spec.get(field):
            yield f"{field}: {_format(spec[field])}"


def _list_settings(spec: Object, container: str) -> dict[str, str]:
    """Return the settings that can make a container fail, as text by their names. Empty without that container."""
    own = next((each for each in containers_of(spec) if each["name"] == container), None)
    if own is None:
        return {}
    found = {field: _format(own[field]) for field in _OF_A_CONTAINER if own.get(field)}
    if command := _join_command(own):
        found["command"] = command
    for resource, limit in ((own.get("resources") or {}).get("limits") or {}).items():
        found[f"{resource} limit"] = str(limit)
    for each in own.get("env") or ():
        # In this form, a mask knows a password by the name of its variable.
        found[f"variable {each['name']}"] = f"{each['name']}={_format(each.get('valueFrom') or each.get('value', ''))}"
    volumes = {each["name"]: each for each in spec.get("volumes") or ()}
    for each in own.get("volumeMounts") or ():
        # The template of a StatefulSet lacks the volumes of its claim templates.
        if each["mountPath"] != TOKEN_DIRECTORY and each["name"] in volumes:
            found[f"mount {each['mountPath']}"] = _format(volumes[each["name"]])
    found |= {f"pod's {field}": _format(spec[field]) for field in _OF_A_POD if spec.get(field)}
    for each in containers_of(spec):
        if each["name"] != container:
            found[f"container {each['name']}"] = f"{each.get('image')} {_join_command(each)}".strip()
    return found


def _join_command(container: Object) -> str:
    return shlex.join([*(container.get("command") or ()), *(container.get("args") or ())])


def _format(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True)


async def _quote(
    what: str, own: Mapping[str, str], other: Mapping[str, str], holder: Object, view: View
) -> list[Evidence]:
    """`holder` has the `other` settings. Its credentials may be other ones than the pod's."""
    mask = await mask_for(holder, view)

    def show(settings: Mapping[str, str], name: str) -> str:
        return " ".join(mask.hide(settings.get(name, "not set")).split())

    if own and not other:
        return [Evidence(Message(t"differences from {what}"), "the container is new")]
    names = [name for name in {**own, **other} if own.get(name) != other.get(name)][:_LINES_MAX]
    lines = (f"{name}: {show(own, name)} (there: {show(other, name)})" for name in names)
    return [Evidence(Message(t"differences from {what}"), "\n".join(lines))] if names else []
