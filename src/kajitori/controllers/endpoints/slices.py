"""Distributes endpoints over EndpointSlices so that a change rewrites as few slices as possible. Pure."""

import copy
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import orjson

from kajitori.api.meta import Object, annotations_of, labels_of, name_of, owner_reference
from kajitori.controllers.endpoints.trigger_times import ANNOTATION as TRIGGER_TIME

ENDPOINTS_PER_SLICE_MAX = 100


@dataclass(frozen=True, slots=True)
class Group:
    """Endpoints with equal ports and address type, which can therefore share slices."""

    address_type: str
    ports: list[Object]
    endpoints: list[Object] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Plan:
    create: list[Object]
    update: list[Object]
    delete: list[Object]


@dataclass(frozen=True, slots=True)
class SliceTemplate:
    """The parts of one owner's slices other than endpoints. `prefix` begins a generated name."""

    owner: Object
    prefix: str
    labels: dict[str, str]
    annotations: dict[str, str] | None = None
    """None keeps all annotations that others wrote on a slice."""


def merge(groups: Iterable[Group]) -> list[Group]:
    """Join the groups that have equal address types and ports, in any order. The results are new groups."""
    merged: dict[tuple[str, bytes], Group] = {}
    for each in groups:
        key = each.address_type, orjson.dumps(_in_order(each.ports), option=orjson.OPT_SORT_KEYS)
        merged.setdefault(key, Group(each.address_type, each.ports)).endpoints.extend(each.endpoints)
    return list(merged.values())


def plan(
    groups: Sequence[Group],
    existing: Sequence[Object],
    template: SliceTemplate,
    most: int = ENDPOINTS_PER_SLICE_MAX,
    settled: Sequence[Object] = (),
) -> Plan:
    """The writes after which the `existing` slices, and new ones, hold exactly the endpoints of the `groups`.

    Every endpoint stays in its slice, a slice is filled up to `most`, and one that becomes empty is deleted. `settled`
    are further slices, whose endpoints are right and not in the groups. They are written only to take new endpoints.
    """
    unassigned = sorted(existing, key=name_of)
    result = Plan([], [], [])
    for wanted in groups:
        matching = [each for each in unassigned if _fits(each, wanted)]
        if not wanted.endpoints:
            # An empty slice distinguishes a Service without endpoints from one that is not known yet.
            matching = matching or [each for each in unassigned if each["addressType"] == wanted.address_type]
            matching = matching[:1]
        unassigned = [each for each in unassigned if each not in matching]
        _fill(wanted, matching, settled, template, most, result)
    result.delete.extend(unassigned)
    _reuse_deleted(result, template)
    return result


def _fits(endpoint_slice: Object, group: Group) -> bool:
    """Whether the slice has the group's address type and ports."""
    has_type = endpoint_slice["addressType"] == group.address_type
    return has_type and _in_order(endpoint_slice.get("ports")) == _in_order(group.ports)


def _reuse_deleted(result: Plan, template: SliceTemplate) -> None:
    """Turn pairs of a creation and a deletion into updates, so that a client never sees a moment with neither slice."""
    for new in list(result.create):
        spare = next((old for old in result.delete if old["addressType"] == new["addressType"]), None)
        if spare is not None:
            result.create.remove(new)
            result.delete.remove(spare)
            metadata = {
                **spare["metadata"],
                "labels": dict(template.labels),
                "annotations": dict(template.annotations or {}),
            }
            result.update.append({**spare, "metadata": metadata, "endpoints": new["endpoints"], "ports": new["ports"]})


def _fill(
    wanted: Group, slices: list[Object], settled: Sequence[Object], template: SliceTemplate, most: int, result: Plan
) -> None:
    """Distribute the endpoints of the group `wanted` over its `slices`, and add the necessary writes to `result`.

    New endpoints first go into slices that are written anyway, the fullest first, because each further write is sent to
    every node. The rest goes into one unchanged or `settled` slice if it all fits there, and otherwise into new slices.
    A slice holds up to `most` endpoints.
    """
    if not slices and not wanted.endpoints:
        result.create.append(_new(wanted, [], template))
        return
    unplaced = {_identity(endpoint): endpoint for endpoint in wanted.endpoints}
    written: list[Object] = []
    unchanged: list[Object] = []
    for present in slices:
        identities = map(_identity, present.get("endpoints") or ())
        kept = [unplaced.pop(identity) for identity in identities if identity in unplaced]
        changed = _with_content(present, wanted, kept, template)
        # An emptied slice is deleted, unless the whole group is empty: it then stays as the placeholder.
        is_emptied = present.get("endpoints") and not kept
        if is_emptied and wanted.endpoints:
            result.delete.append(present)
        elif changed is present:
            unchanged.append(present)
        else:
            written.append(changed)
    rest = list(unplaced.values())
    for each in sorted(written, key=_size, reverse=True):
        room = max(0, most - _size(each))
        each["endpoints"] = each["endpoints"] + rest[:room]
        rest = rest[room:]
    result.update.extend(written)
    while rest:
        roomy = [each for each in [*unchanged, *settled] if _size(each) + len(rest) <= most and _fits(each, wanted)]
        if roomy:
            # Sorted by name, so that a tie is always decided the same way.
            fullest = max(sorted(roomy, key=name_of), key=_size)
            result.update.append({**fullest, "endpoints": [*(fullest.get("endpoints") or ()), *rest]})
            return
        result.create.append(_new(wanted, rest[:most], template))
        rest = rest[most:]


def _size(endpoint_slice: Object) -> int:
    return len(endpoint_slice.get("endpoints") or ())


def _in_order(ports: Iterable[Object] | None) -> list[Object]:
    """Ports sorted by name: the order in which a Service lists them makes no difference to its slices."""
    return sorted(ports or (), key=lambda port: port.get("name") or "")


def _identity(endpoint: Object) -> str:
    """Return the key by which an endpoint is recognised after a change: its pod's uid and its address."""
    target = endpoint.get("targetRef") or {}
    return f"{target.get('uid', '')} {endpoint['addresses'][0]}"


def _with_content(present: Object, wanted: Group, endpoints: list[Object], template: SliceTemplate) -> Object:
    """Return a copy of the slice `present` with these endpoints, the group's ports and the template's metadata.

    If that would change nothing, `present` itself is returned.
    """
    # A different trigger time alone is no reason to write the slice.
    own_annotations = {key: value for key, value in annotations_of(present).items() if key != TRIGGER_TIME}
    annotations = own_annotations if template.annotations is None else dict(template.annotations)
    has_content = (present.get("endpoints") or []) == endpoints and _fits(present, wanted)
    has_metadata = labels_of(present) == template.labels and own_annotations == annotations
    if has_content and has_metadata:
        return present
    metadata = {**present["metadata"], "labels": dict(template.labels), "annotations": annotations}
    return {**present, "metadata": metadata, "endpoints": endpoints, "ports": wanted.ports}


def _new(wanted: Group, endpoints: list[Object], template: SliceTemplate) -> Object:
    """A new slice with these endpoints of the group."""
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "generateName": f"{template.prefix}-",
            "namespace": template.owner["metadata"]["namespace"],
            "labels": dict(template.labels),
            "annotations": dict(template.annotations or {}),
            "ownerReferences": [owner_reference(template.owner)],
        },
        "addressType": wanted.address_type,
        "ports": copy.deepcopy(wanted.ports),
        "endpoints": endpoints,
    }
