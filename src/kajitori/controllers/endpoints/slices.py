"""Distributes endpoints over EndpointSlices so that a change rewrites as few slices as possible. Pure."""

import copy
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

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


def group(entries: Iterable[tuple[str, list[Object], Object]]) -> list[Group]:
    """Group triples of address type, ports and endpoint."""
    groups: dict[str, Group] = {}
    for address_type, ports, endpoint in entries:
        found = groups.setdefault(f"{address_type} {ports}", Group(address_type, ports))
        found.endpoints.append(endpoint)
    return list(groups.values())


def plan(
    groups: Sequence[Group], existing: Sequence[Object], template: SliceTemplate, most: int = ENDPOINTS_PER_SLICE_MAX
) -> Plan:
    """Keep every endpoint in its slice, add new ones up to `most` for each slice, and delete slices that become empty.

    Instead of deleting one slice and creating another, the old one gets the new content: a client that follows the
    slices never sees a moment with neither.
    """
    free = sorted(existing, key=name_of)
    result = Plan([], [], [])
    for wanted in groups:
        ports = _in_order(wanted.ports)
        mine = [s for s in free if s["addressType"] == wanted.address_type and _in_order(s.get("ports")) == ports]
        if not wanted.endpoints:
            # An empty slice distinguishes a Service without endpoints from one that is not known yet.
            mine = mine or [s for s in free if s["addressType"] == wanted.address_type]
            mine = mine[:1]
        free = [s for s in free if s not in mine]
        _fill(wanted, mine, template, most, result)
    result.delete.extend(free)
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
    return result


def _fill(wanted: Group, slices: list[Object], template: SliceTemplate, most: int, result: Plan) -> None:
    """Put new endpoints into slices that are written anyway, the fullest first.

    The rest goes into one more slice if it fits there, otherwise into new ones: an unchanged slice causes no traffic to
    the nodes.
    """
    missing = {_identity(endpoint): endpoint for endpoint in wanted.endpoints}
    written: list[Object] = []
    unchanged: list[Object] = []
    for present in slices:
        kept = [missing.pop(_identity(e)) for e in present.get("endpoints") or () if _identity(e) in missing]
        changed = _dressed(present, wanted, kept, template)
        if present.get("endpoints") and not kept and wanted.endpoints:
            result.delete.append(present)
        else:
            (unchanged if changed == present else written).append(changed)
    rest = list(missing.values())
    for piece in sorted(written, key=_size, reverse=True):
        room = max(0, most - _size(piece))
        piece["endpoints"] = piece["endpoints"] + rest[:room]
        rest = rest[room:]
    if not slices and not wanted.endpoints:
        result.create.append(_new(wanted, [], template))
    while rest:
        fitting = [piece for piece in unchanged if _size(piece) + len(rest) <= most]
        if fitting:
            fullest = max(fitting, key=_size)
            written.append({**fullest, "endpoints": [*(fullest.get("endpoints") or ()), *rest]})
        else:
            result.create.append(_new(wanted, rest[:most], template))
        rest = [] if fitting else rest[most:]
    result.update.extend(written)


def _size(piece: Object) -> int:
    return len(piece.get("endpoints") or ())


def _in_order(ports: Iterable[Object] | None) -> list[Object]:
    """Ports sorted by name: the order in which a Service lists them makes no difference to its slices."""
    return sorted(ports or (), key=lambda port: port.get("name") or "")


def _identity(endpoint: Object) -> str:
    target = endpoint.get("targetRef") or {}
    return f"{target.get('uid', '')} {endpoint['addresses'][0]}"


def _dressed(present: Object, wanted: Group, endpoints: list[Object], template: SliceTemplate) -> Object:
    meta = present["metadata"]
    worn = {key: value for key, value in annotations_of(present).items() if key != TRIGGER_TIME}
    if (
        (present.get("endpoints") or []) == endpoints
        and _in_order(present.get("ports")) == _in_order(wanted.ports)
        and labels_of(present) == template.labels
        and (template.annotations is None or worn == template.annotations)
    ):
        return present
    annotations = worn if template.annotations is None else dict(template.annotations)
    metadata = {**meta, "labels": dict(template.labels), "annotations": annotations}
    return {**present, "metadata": metadata, "endpoints": endpoints, "ports": wanted.ports}


def _new(wanted: Group, endpoints: list[Object], template: SliceTemplate) -> Object:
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
