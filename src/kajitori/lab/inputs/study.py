"""The fields of an experiment about jobs and their measurement: `jobProgress`, `window` and `metrics`."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from kajitori.api.objects.gpus import GPU_MODEL
from kajitori.api.well_known import LABEL_ZONE
from kajitori.configuration.section import Section
from kajitori.lab.demand import tenant_of
from kajitori.lab.inputs import values
from kajitori.lab.inputs.arrivals import Source, Workload, on_tick
from kajitori.lab.inputs.code import Code
from kajitori.lab.inputs.manifests import ManifestSource, template_of
from kajitori.lab.inputs.nodes import NodeCost, read_node_cost
from kajitori.lab.inputs.policies import Policy
from kajitori.lab.jobs import Speed, SpeedTable, WorkModel
from kajitori.sim.groups import NodeShape, read_groups

STUDY_FIELDS = ("jobProgress", "window", "metrics")
LAST_ARRIVAL = "lastArrival"
SPEED_MIN, SPEED_MAX = 0.001, 1000.0
_SEEDS_SEARCHED = 10
"""A tenant that is drawn at random need not occur with every seed."""
_FAST = "works only in the fast mode, because {}: remove it, or set `mode: fast`"


class Window(NamedTuple):
    """The part of a run that is measured. `until_s` is infinite for the end of the run."""

    from_s: float = 0.0
    until_s: float = math.inf
    ends_at_last_arrival: bool = False


@dataclass(frozen=True, slots=True)
class Study:
    model: WorkModel | None
    window: Window
    metrics: Sequence[Callable[[Any], Any]]
    groups: Mapping[str, Sequence[NodeShape]]
    """The shapes of the nodes that a periodic step may add, by group: one for each of the group's zones."""
    costs: Mapping[str, NodeCost] = field(default_factory=dict)
    """The price and power of each node group."""

    @property
    def prices(self) -> dict[str, float]:
        return {group: cost.price for group, cost in self.costs.items() if cost.price}


def read_study(
    document: Section,
    code: Code,
    policies: Sequence[Policy],
    nodes: Sequence[NodeShape],
    sources: Sequence[Source],
    seeds: Sequence[int],
) -> Study:
    """Also rejects the policies that do not suit the mode or the workload. Raises BadConfiguration."""
    groups = {
        entry.text("name", "node"): read_groups(
            [replace(entry, fields={**entry.fields, "count": len(entry.texts("zones")) or 1})]
        )
        for entry in document.sections("nodes")
        if "file" not in entry.fields
    }
    possible = [*nodes, *(shape for shapes in groups.values() for shape in shapes)]
    model = _model(document.section("jobProgress"), code, possible) if document.has("jobProgress") else None
    _check_support(document, model, policies, [each for each in sources if isinstance(each, ManifestSource)])
    _check_tenants(policies, sources, seeds)
    listed = document.fields.get("metrics") or []
    metrics = [code.function(each, document, "metrics") for each in (listed if isinstance(listed, list) else [listed])]
    listed_groups = (entry for entry in document.sections("nodes") if "file" not in entry.fields)
    costs = {entry.text("name", "node"): read_node_cost(entry) for entry in listed_groups}
    return Study(model, _window(document), metrics, groups, costs)


def _window(document: Section) -> Window:
    section = document.section("window").only("from", "until")
    from_s = on_tick(values.field(section, "from", values.seconds, 0.0))
    at_last_arrival = section.fields.get("until") == LAST_ARRIVAL
    until_s = math.inf if at_last_arrival else on_tick(values.field(section, "until", values.seconds, math.inf))
    duration_s = on_tick(values.field(document, "duration", values.seconds_or_forever, math.inf))
    if duration_s < until_s < math.inf:
        raise section.error("until", "is after the end of the run: lower it, or raise the experiment's `duration`")
    if section.fields and from_s >= min(until_s, duration_s):
        raise section.error("from", "must be before `until` and the end of the run")
    return Window(from_s, until_s, at_last_arrival)


def _model(section: Section, code: Code, nodes: Sequence[NodeShape]) -> WorkModel:
    section.only("resume", "checkpointEvery", "restartCost", "speed")
    checkpoint_s = on_tick(values.field(section, "checkpointEvery", values.seconds, 0.0))
    resumes = section.flag("resume") if section.has("resume") else True if section.has("checkpointEvery") else None
    if section.has("checkpointEvery") and not resumes:
        raise section.error("checkpointEvery", "has no effect with `resume: false`: remove one of them")
    cost_s = on_tick(values.field(section, "restartCost", values.seconds, 0.0))
    return WorkModel(resumes, checkpoint_s, cost_s, _speed(section, code, nodes) if section.has("speed") else None)


def _speed(progress: Section, code: Code, nodes: Sequence[NodeShape]) -> Speed:
    if not isinstance(progress.fields["speed"], dict):
        function: Speed = code.function(progress.fields["speed"], progress, "speed")
        return function
    section = progress.section("speed").only("gpuModels", "acrossNodes", "acrossZones")
    models, known = section.section("gpuModels"), {node.labels.get(GPU_MODEL, "") for node in nodes} - {""}
    for name in models.fields:
        if name not in known:
            raise models.error(name, f"no node has this GPU model; they have: {', '.join(sorted(known)) or 'none'}")
    if section.has("acrossZones") and not any(LABEL_ZONE in node.labels for node in nodes):
        raise section.error("acrossZones", "no node has a zone: give the node groups `zones`, or remove this field")
    across_nodes = values.field(section, "acrossNodes", _factor, 1.0)
    by_model = {name: _factor(models, name, given) for name, given in models.fields.items()}
    return SpeedTable(by_model, across_nodes, values.field(section, "acrossZones", _factor, across_nodes))


def _factor(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not SPEED_MIN <= given <= SPEED_MAX:
        raise section.error(place, f"{given!r}: must be a number from {SPEED_MIN:g} to {SPEED_MAX:g}, such as 0.8")
    return float(given)


def _check_support(
    document: Section, model: WorkModel | None, policies: Sequence[Policy], sources: Sequence[ManifestSource]
) -> None:
    is_full = document.text("mode") == "full"
    has_groups = any(obj["kind"] == "PodGroup" for source in sources for obj, _ in source.manifests)
    gangs = "does not support the PodGroups of manifests: write the gang as a workload entry with `gang`"
    if model and has_groups:
        raise document.error("jobProgress", gangs)
    if model and is_full and sources:
        raise document.error("jobProgress", "with manifests " + _FAST.format("controllers start their pods from zero"))
    if model and is_full and model.speed is not None:
        raise document.section("jobProgress").error("speed", _FAST.format("simulated nodes have one speed"))
    for policy in policies:
        if policy.queue and has_groups:
            raise policy.entry.error("queue", f"the queue policy {policy.queue.name} {gangs}")
        if policy.queue and is_full:
            why = _FAST.format("it replaces the scheduler's queue")
            raise policy.entry.error("queue", f"the queue policy {policy.queue.name} {why}")
        if policy.step and is_full:
            raise policy.entry.error("step", _FAST.format("it acts without the API server"))


def _check_tenants(policies: Sequence[Policy], sources: Sequence[Source], seeds: Sequence[int]) -> None:
    unknown = {tenant: policy for policy in policies for tenant in policy.weighted_tenants()}
    if not unknown:
        return
    seen: set[str] = set()
    for tenant in _tenants(sources, seeds[:_SEEDS_SEARCHED]):
        seen.add(tenant)
        unknown.pop(tenant, None)
        if not unknown:
            return
    tenant, policy = next(iter(unknown.items()))
    known = ", ".join(map(repr, sorted(seen)[:20])) + (", ..." if len(seen) > 20 else "")
    raise policy.entry.error("args", f"weights: no pod has the tenant {tenant!r}: use those of the workload: {known}")


def _tenants(sources: Sequence[Source], seeds: Sequence[int]) -> Iterator[str]:
    for seed in seeds:
        workload = Workload()
        for source in sources:
            source.add_to(workload, seed)
        for obj in (obj for arrival in workload.arrivals for obj in arrival.objects()):
            if found := template_of(obj):
                namespace = {"namespace": obj["metadata"].get("namespace")}
                yield tenant_of({"metadata": (found[1].get("metadata") or {}) | namespace})
