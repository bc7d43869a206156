"""Finds everything that is broken in a namespace or in the cluster, grouped by root cause."""

from collections.abc import Hashable
from contextlib import suppress
from dataclasses import dataclass, field, replace

from kajitori.api.kinds import core, discovery, networking
from kajitori.api.meta import Object, controller_of, controller_uid_of, name_of, uid_of
from kajitori.api.objects.pods import is_ready, is_terminal
from kajitori.why.changes import add_changes
from kajitori.why.examination import Examination
from kajitori.why.explanation import STATES, Cause, Explanation, Ref, State, WhyError
from kajitori.why.facts.containers import containers, mark_node_restarts
from kajitori.why.facts.controllers import is_platform
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.rollouts import is_overdue
from kajitori.why.filters import Criteria, Matcher
from kajitori.why.kinds import WORKLOADS, is_a, workload_kind
from kajitori.why.view import Unreadable, View, read_each

_SKIPPED = frozenset(
    {"Event", "Lease", "Endpoints", "EndpointSlice", "ControllerRevision", "ComponentStatus", "IPAddress", "PodMetrics"}
    | {"NodeMetrics", "Secret", "ConfigMap", "ResourceSlice", "FlowSchema", "PriorityLevelConfiguration", "ClusterRole"}
)
"""Kinds that are derived from others, or that are read only when something refers to them."""
_ESSENTIAL = (core.POD, *WORKLOADS, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, networking.INGRESS)
"""A scan that may not list one of these is incomplete. Other kinds get a note."""
_NAMED_MAX = 20
_UNSPECIFIC = ("logged-errors", "unexplained", "service-traffic")
"""These checks say less about a fault than another one may."""
_SLOW = (("probe-failure", "timeout"), ("probe-failure", "grpc"))
"""These cases also occur in a correct workload on a busy node."""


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
    ignored: list[Group] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    """The reads that failed for another reason than a permission."""
    subject: str = ""
    """The words for what was examined, if that is no namespace or cluster."""
    invalid: list[Ref] = field(default_factory=list)
    """The objects of manifests that the API server rejects as invalid."""

    @property
    def ok(self) -> bool:
        return self.is_complete and not self.findings

    @property
    def state(self) -> State:
        states = [each.cause.state for each in (*self.findings, *self.progressing)]
        return max([*states, "healthy" if self.is_complete else "unknown"], key=STATES.index)

    @property
    def summary(self) -> str:
        where = self.subject or (f"the namespace {self.namespace}" if self.namespace else "the cluster")
        if count := len(self.findings):
            return f"{count} finding{'s' if count > 1 else ''} in {where}."
        return (
            f"No findings in {where}." if self.is_complete else f"The state of {where} is unknown: not all was checked."
        )

    def document(self) -> Object:
        groups = {name: [each.document() for each in getattr(self, name)] for name in ("findings", "progressing")}
        rest = {"ignored": len(self.ignored), "failures": self.failures, "notes": [*self.failures, *self.notes]}
        return {"namespace": self.namespace, "ok": self.ok, "state": self.state, **groups, **rest}


async def scan(view: View, namespace: str = "", select: Criteria | None = None, ignore: Criteria | None = None) -> Scan:
    """A finding must meet all sorts of criteria in `select`, and none in `ignore`.

    Raises BadArguments, WhyError, StatusError and Disconnected."""
    with suppress(Unreadable):
        if namespace and await view.get(core.NAMESPACE, namespace) is None:
            raise WhyError(f"the namespace {namespace!r} does not exist: see `kubectl get namespaces`")
    selecting = Matcher(select or Criteria(), await view.kinds())
    ignoring = Matcher(ignore or Criteria(), await view.kinds())
    found = await examine_all(view, namespace)
    await add_changes(found, view)
    return group_findings(found, view, namespace, selecting, ignoring)


def group_findings(found: list[Explanation], view: View, namespace: str, selecting: Matcher, ignoring: Matcher) -> Scan:
    groups: dict[Hashable, Group] = {}
    left_out: dict[Hashable, Group] = {}
    is_complete = not view.has_gaps and not view.failures
    # That a Service is down says nothing new while its pods are starting, or have their own findings.
    down = {Ref.to(core.SERVICE, e.name, e.namespace) for e in found if e.kind == "Service" and e.children}
    for top in found:
        causes = [e for e in top.root_causes() if not (e.is_symptom and e.reason == "NoEndpoints" and e.root in down)]
        is_complete &= top.state != "unknown" or any(each.state == "unknown" for each in top.root_causes())
        for each in top.walk():
            for note in each.notes:
                view.note(note)
            for cause in (cause for cause in each.causes if cause in causes and (cause.fix or not cause.is_symptom)):
                objects = [*top.objects, *each.objects]
                is_kept = all(selecting.match(cause, objects)) and not any(ignoring.match(cause, objects))
                key = (cause.check, cause.case, cause.root, cause.fix, cause.state, cause.location)
                group = (groups if is_kept else left_out).setdefault(key, Group(cause))
                group.affected[str(Ref("", top.kind, top.namespace, top.name))] = None
                group.pods |= {(each.namespace, each.name): each.similar + 1} if each.kind == "Pod" else {}
    ordered = _merge_repeated(sorted(groups.values(), key=_rank))
    findings = [each for each in ordered if each.cause.state != "progressing"]
    progressing = [each for each in ordered if each.cause.state == "progressing"]
    ignored = [each for key, each in left_out.items() if key not in groups and each.cause.state != "progressing"]
    notes = [each for each in view.notes if each not in view.failures]
    return Scan(namespace, findings, progressing, notes, is_complete, ignored, view.failures)


def _rank(group: Group) -> tuple[bool, bool, int, str]:
    """Certain findings come first, then causes before what may follow from one, and then the widest effect."""
    cause = group.cause
    may_follow = cause.is_symptom or cause.check in _UNSPECIFIC or (cause.check, cause.case) in _SLOW
    return cause.state != "broken", may_follow, -len(group.affected), str(cause.root)


def _merge_repeated(ranked: list[Group]) -> list[Group]:
    """Both a Service and its clients show a fault of that Service or its policy. The first finding stands for all."""
    first: dict[Ref, Group] = {}
    kept = []
    for group in ranked:
        cause = group.cause
        is_shared = cause.root and cause.root.kind in ("Service", "NetworkPolicy")
        main = first.setdefault(cause.root, group) if cause.root and is_shared else group
        # Two findings from the same side are two faults. Only that of a client has a host.
        is_same_side = ("host" in main.cause.parameters) == ("host" in cause.parameters)
        if main is group or (is_same_side and not cause.is_symptom and cause.fix != main.cause.fix):
            kept.append(group)
        else:
            main.affected |= group.affected
            main.cause = replace(main.cause, evidence=list(dict.fromkeys([*main.cause.evidence, *cause.evidence])))
    return kept


async def examine_all(view: View, namespace: str) -> list[Explanation]:
    """Explains the objects that no examined workload controls."""
    view.is_scan = True
    objects = await _list_objects(view, namespace)
    await _read_logs(view, namespace)
    workloads = {uid_of(each) for each in objects if workload_kind(each)}
    tops = (e for e in objects if controller_uid_of(e) not in workloads or is_overdue(e, view.now_s))
    examination = Examination(view)
    return [await examination.explain(each) for each in tops if uid_of(each) and not _is_record(each)]


async def _list_objects(view: View, namespace: str) -> list[Object]:
    for name, reason in (await view.undiscovered()).items():
        view.record_failure(f"the kinds of {name} could not be read: {reason}")
    listable = (each for each in await view.kinds() if "list" in each.verbs and each.kind not in _SKIPPED)
    kinds = {each.qualified_name: each for each in listable if each.namespaced or not namespace}
    supporting = {each.qualified_name: each for each in (core.NODE, discovery.ENDPOINT_SLICE)}
    await read_each((supporting | kinds).values(), lambda each: view.some(each, namespace))
    objects: list[Object] = []
    unlisted: list[str] = []
    for name, resource in kinds.items():
        try:
            objects += await view.all(resource, namespace)
        except Unreadable as error:
            is_essential = any(each.qualified_name == name for each in _ESSENTIAL)
            if is_essential and view.is_offline and str(error) not in view.failures:
                unlisted.insert(0, resource.plural)  # no dump has every kind
            elif is_essential:
                view.note_gap(error)
            elif str(error) not in view.failures:
                unlisted.append(resource.plural)
    if unlisted:
        view.note(f"these kinds could not be listed, and were not checked: {listed(unlisted)}")
    return objects


async def _read_logs(view: View, namespace: str) -> None:
    """Those of the first ready pod of each owner, which the checks would read one after the other."""
    ready = sorted(filter(is_ready, await view.some(core.POD, namespace)), key=name_of, reverse=True)
    first = {controller_uid_of(each) or uid_of(each): each for each in ready}
    pods = [await mark_node_restarts(each, view) for each in first.values()]
    await read_each((each for pod in pods for each in containers(pod)), lambda each: log_of(each, view))


def _is_record(obj: Object) -> bool:
    """An operator of the platform keeps the pods of its earlier attempts, and reports the result itself."""
    is_kept = obj["metadata"].get("ownerReferences") and not controller_of(obj)
    return bool(is_a(obj, core.POD) and is_kept and is_terminal(obj) and is_platform(obj))
