"""The nodes of an experiment, and the events that make them fail and return."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np

from kajitori.api.formats import subdomain_errors
from kajitori.api.objects.gpus import GPU_MODEL, GPUS_MAX, WHOLE
from kajitori.api.well_known import LABEL_ZONE
from kajitori.configuration.section import Section
from kajitori.lab.inputs import values
from kajitori.lab.inputs.arrivals import generator, on_tick
from kajitori.lab.inputs.traces.options import FIELDS
from kajitori.lab.inputs.traces.reader import read_nodes
from kajitori.sim.groups import CAPACITY, GROUP, NODES_MAX, NodeShape, gpu_capacity


def read_node_file(entry: Section, path: Path) -> tuple[list[NodeShape], list[str]]:
    """The nodes, and notes on how the file was read."""
    entry.only("file", "pods", *FIELDS)
    table, fields, columns = read_nodes(entry, path)
    names, rows = {name: field.column for name, field in fields.items()}, np.flatnonzero(table.kept).tolist()
    if len(rows) > NODES_MAX:
        raise entry.error("file", f"{path} has {len(rows)} nodes: the limit is {NODES_MAX}")
    pods = values.field(entry, "pods", values.whole_number(0, 1_000_000), CAPACITY["pods"])
    found: dict[str, NodeShape] = {}
    for row in rows:
        cells = {name: column[row] for name, column in columns.items()}
        name = cells.get("name", f"node-{row + 1}").lower()
        if name in found:
            raise table.error(row, names["name"], "an earlier row has this name: give each node its own")
        if subdomain_errors(name) or len(name) > 63:
            raise table.error(row, names["name"], "must be a node name: at most 63 letters, digits, '-' and '.'")
        if cells.get("gpus", 0) > GPUS_MAX * WHOLE:
            raise table.error(row, names["gpus"], f"must be at most {GPUS_MAX}")
        capacity = CAPACITY | {"pods": str(pods)} | gpu_capacity(int(cells.get("gpus", 0)))
        capacity |= {name: f"{cells[name]}{unit}" for name, unit in (("cpu", "m"), ("memory", "")) if name in cells}
        labels: dict[str, str] = {}
        for field, label in (("gpuModel", GPU_MODEL), ("zone", LABEL_ZONE)):
            if "|" in cells.get(field, ""):
                raise table.error(row, names[field], "a node has only one value here")
            labels |= {label: cells[field]} if cells.get(field) else {}
        found[name] = NodeShape(name, capacity, labels)
    return list(found.values()), table.report()


class NodeCost(NamedTuple):
    """The price of a node hour, and the power of a node without and with full use of its CPUs."""

    price: float = 0.0
    idle_watts: float = 0.0
    busy_watts: float = 0.0


def read_node_cost(group: Section) -> NodeCost:
    """Raises BadConfiguration."""
    price = values.field(group, "price", values.non_negative, 0.0)
    if not isinstance(group.fields.get("watts"), dict):
        watts = values.field(group, "watts", values.non_negative, 0.0)
        return NodeCost(price, watts, watts)
    power = group.section("watts").only("idle", "busy")
    idle, busy = (values.field(power, name, values.non_negative, -1.0) for name in ("idle", "busy"))
    if not 0 <= idle <= busy:
        raise group.error("watts", "must be a number, or have `idle` and a `busy` that is not less")
    return NodeCost(price, idle, busy)


@dataclass(frozen=True, slots=True)
class Failure:
    """`count` of the candidates, chosen by the seed, are unreachable from `at_s` until `until_s`."""

    at_s: float
    until_s: float
    candidates: Sequence[str]
    count: int

    def nodes(self, seed: int, number: int) -> list[str]:
        chosen = generator(seed, "failure", str(number)).permutation(len(self.candidates))[: self.count]
        return [self.candidates[at] for at in sorted(chosen.tolist())]


def read_failures(events: Iterable[Section], nodes: Sequence[NodeShape]) -> list[Failure]:
    return [_failure(event.only("at", "fail", "count", "for", "rollout", "degrade"), nodes) for event in events]


def _failure(event: Section, nodes: Sequence[NodeShape]) -> Failure:
    for name, example in (("at", "1h"), ("fail", "the name of a node, a group or a zone, or labels")):
        if not event.has(name):
            raise event.error(name, f"required: {example}")
    target = event.fields["fail"]
    if isinstance(target, dict):
        candidates = [node.name for node in nodes if target.items() <= node.labels.items()]
    else:
        candidates = [
            n.name for n in nodes if target in (n.name, n.labels.get(GROUP, n.name), n.labels.get(LABEL_ZONE, n.name))
        ]
    if not candidates:
        known = sorted({node.labels[key] for node in nodes for key in (GROUP, LABEL_ZONE) if key in node.labels})
        raise event.error(
            "fail", f"{target!r} matches no node: name one, such as {', '.join([nodes[0].name, *known[:8]])}"
        )
    at_s = on_tick(values.field(event, "at", values.seconds, 0.0))
    for_s = on_tick(values.field(event, "for", values.seconds_or_forever, math.inf))
    count = values.field(event, "count", values.whole_number(1, len(candidates)), len(candidates))
    return Failure(at_s, at_s + for_s, candidates, count)
