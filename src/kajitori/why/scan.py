"""Finds everything that is broken in a namespace or in the cluster, grouped by root cause."""

from collections.abc import Hashable
from contextlib import suppress
from dataclasses import dataclass, field

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, controller_of, is_deleting, uid_of
from kajitori.why.changes import add_changes
from kajitori.why.examination import Examination
from kajitori.why.explanation import STATES, Cause, Explanation, Ref, State, WhyError
from kajitori.why.facts.names import listed
from kajitori.why.facts.status import state_since
from kajitori.why.kinds import WORKLOADS, workload_kind
from kajitori.why.view import Unreadable, View

_SKIPPED = frozenset(
    {"Event", "Lease", "Endpoints", "EndpointSlice", "ControllerRevision", "ComponentStatus", "IPAddress", "PodMetrics"}
    | {"NodeMetrics", "Secret", "ConfigMap", "ResourceSlice", "FlowSchema", "PriorityLevelConfiguration", "ClusterRole"}
)
"""Kinds that are derived from others, or that are read only when something refers to them."""
_ESSENTIAL = (core.POD, *WORKLOADS, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, networking.INGRESS)
"""A scan that may not list one of these is incomplete. Other kinds get a note."""
_NAMED_MAX = 20


@dataclass(slots=True)
class Group:
    """One root cause. `affected` are the topmost objects that suffer from it; `pods` counts the pods."""

    cause: Cause
    affected: dict[str, None] = field(default_factory=dict)
    pods: dict[tuple[str, str], int] = field(default_factory=dict)

    def document(self) -> Object:
        about = {"affected": list(self.affected)[:_NAMED_MAX], "affectedCount": len(self.affected)}
        return self.cause.document() | about | {"pods": sum(self.pods.values())}


@dataclass(slots=True)
class Scan:
    """`namespace` is empty for the cluster. `progressing` may end by itself, and is no finding."""

    namespace: str
    findings: list[Group]
    progressing: list[Group]
    notes: list[str]
    is_complete: bool

    @property
    def ok(self) -> bool:
        return self.is_complete and not self.findings

    @property
    def state(self) -> State:
        states = [each.cause.state for each in (*self.findings, *self.progressing)]
        return max([*states, "healthy" if self.is_complete else "unknown"], key=STATES.index)

    @property
    def summary(self) -> str:
        where = f"the namespace {self.namespace}" if self.namespace else "the cluster"
        if count := len(self.findings):
            return f"{count} finding{'s' if count > 1 else ''} in {where}."
        return (
            f"No findings in {where}." if self.is_complete else f"The state of {where} is unknown: not all was checked."
        )

    def document(self) -> Object:
        groups = {name: [each.document() for each in getattr(self, name)] for name in ("findings", "progressing")}
        return {"namespace": self.namespace, "ok": self.ok, "state": self.state, **groups, "notes": self.notes}


async def scan(view: View, namespace: str = "") -> Scan:
    """Raises WhyError, StatusError and Disconnected."""
    with suppress(Unreadable):
        if namespace and await view.get(core.NAMESPACE, namespace) is None:
            raise WhyError(f"the namespace {namespace!r} does not exist: see `kubectl get namespaces`")
    found = await examine_all(view, namespace)
    await add_changes(found, view)
    groups, is_complete = dict[Hashable, Group](), not view.has_gaps
    for top in found:
        causes = top.root_causes()
        is_complete &= top.state != "unknown" or any(each.state == "unknown" for each in causes)
        for each in top.walk():
            for note in each.notes:
                view.note(note)
            for cause in (cause for cause in each.causes if cause in causes and (cause.fix or not cause.is_symptom)):
                group = groups.setdefault((cause.check, cause.case, cause.root, cause.fix, cause.state), Group(cause))
                group.affected[str(Ref("", top.kind, top.namespace, top.name))] = None
                group.pods |= {(each.namespace, each.name): each.similar + 1} if each.kind == "Pod" else {}
    ordered = sorted(groups.values(), key=lambda e: (e.cause.state != "broken", -len(e.affected), str(e.cause.root)))
    findings = [each for each in ordered if each.cause.state != "progressing"]
    progressing = [each for each in ordered if each.cause.state == "progressing"]
    return Scan(namespace, findings, progressing, view.notes, is_complete)


async def examine_all(view: View, namespace: str) -> list[Explanation]:
    """Explains the objects that no examined workload controls."""
    view.is_scan = True
    objects, denied = list[Object](), []
    for resource in await view.kinds():
        if "list" in resource.verbs and resource.kind not in _SKIPPED and (resource.namespaced or not namespace):
            try:
                objects += await view.all(resource, namespace)
            except Unreadable:
                denied.append(resource.plural)
                view.has_gaps |= any(each.qualified_name == resource.qualified_name for each in _ESSENTIAL)
    if denied:
        view.note(f"these kinds could not be listed, and were not checked: {listed(denied)}")
    await view.some(core.NODE)
    workloads, examination = {uid_of(each) for each in objects if workload_kind(each)}, Examination(view)
    tops = (e for e in objects if (controller_of(e) or {}).get("uid") not in workloads or _is_overdue(e, view.now_s))
    return [await examination.explain(each) for each in tops if uid_of(each)]


def _is_overdue(obj: Object, now_s: float) -> bool:
    return is_deleting(obj) and state_since(obj["metadata"]["deletionTimestamp"], now_s) == "broken"
