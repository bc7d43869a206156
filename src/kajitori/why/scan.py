"""Finds everything that is broken in a namespace or in the cluster, grouped by root cause."""

from collections.abc import Hashable
from contextlib import suppress
from dataclasses import dataclass, field, replace

from kajitori.api.kinds import core, discovery, networking
from kajitori.api.meta import Object, controller_of, controller_uid_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_ready, is_terminal
from kajitori.kit.translations import Message
from kajitori.why.changes import add_changes
from kajitori.why.decision import is_of_users
from kajitori.why.examination import examine
from kajitori.why.explanation import STATES, Ref, State, WhyError
from kajitori.why.facts.containers import containers
from kajitori.why.facts.controllers import is_platform
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.network_log import record_of
from kajitori.why.facts.recovery import mark_restarts
from kajitori.why.facts.rollouts import is_overdue
from kajitori.why.facts.writes import recent_writes
from kajitori.why.filters import Criteria, Matcher
from kajitori.why.findings import Cause, Explanation, Group
from kajitori.why.kinds import WORKLOADS, is_a, owner_key, workload_kind
from kajitori.why.merging import key_of_finding, merge
from kajitori.why.selection import listed_objects
from kajitori.why.translations import as_clause
from kajitori.why.view import Unreadable, View, read_each

_SKIPPED = frozenset(
    {"Event", "Lease", "Endpoints", "EndpointSlice", "ControllerRevision", "ComponentStatus", "IPAddress", "PodMetrics"}
    | {"NodeMetrics", "Secret", "ConfigMap", "ResourceSlice", "FlowSchema", "PriorityLevelConfiguration", "ClusterRole"}
)
"""Kinds that are derived from others, or that are read only when something refers to them."""
_ESSENTIAL = (core.POD, *WORKLOADS, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, networking.INGRESS)
"""A scan that may not list one of these is incomplete. Other kinds get a note."""
_EVIDENCE_MAX = 8
"""Hundreds of Ingresses may fail for one cause."""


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
        states: list[State] = [
            "broken" if each.fails_users else each.cause.state for each in (*self.findings, *self.progressing)
        ]
        return max([*states, "healthy" if self.is_complete else "unknown"], key=STATES.index)

    @property
    def summary(self) -> str:
        where: str = Message(t"the namespace {self.namespace}") if self.namespace else Message("the cluster")
        where = self.subject or where
        if len(self.findings) == 1:
            return Message(t"1 finding in {where}.")
        if self.findings:
            return Message(t"{len(self.findings)} findings in {where}.")
        if self.is_complete:
            return Message(t"No findings in {where}.")
        return Message(t"The state of {where} is unknown: not all was checked.")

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
    is_complete = not (view.has_gaps or view.lacks_logs or view.failures)
    for top in found:
        causes = top.root_causes()
        is_complete &= top.state != "unknown" or any(each.state == "unknown" for each in causes)
        for each in top.walk():
            for note in each.notes:
                view.note(note)
            for cause in (cause for cause in each.causes if cause.verdict.hides_error):
                view.note(f"{Ref.of(each.objects[-1])}: " + as_clause(cause.message))
            for cause in (cause for cause in each.causes if cause in causes and (cause.fix or not cause.is_symptom)):
                objects = [*top.objects, *each.objects]
                is_kept = all(selecting.match(cause, objects)) and not any(ignoring.match(cause, objects))
                group = (groups if is_kept else left_out).setdefault(key_of_finding(cause), Group(cause))
                group.affected[str(Ref("", top.kind, top.namespace, top.name))] = None
                group.pods |= _count_pods(top, cause)
                _add_requests(group, top)
    ordered = merge(groups.values())
    findings = [each for each in ordered if each.cause.state != "progressing"]
    progressing = [each for each in ordered if each.cause.state == "progressing"]
    ignored = [each for key, each in left_out.items() if key not in groups and each.cause.state != "progressing"]
    notes = [each for each in view.notes if each not in view.failures]
    return Scan(namespace, findings, progressing, notes, is_complete, ignored, view.failures)


def _add_requests(group: Group, front: Explanation) -> None:
    """Add what the users get from an Ingress or a route whose symptoms follow from this finding."""
    for symptom in (each for each in front.causes if each.verdict.follows and is_of_users(each.verdict.observation)):
        group.fails_users |= symptom.state == "broken" and group.cause.state != "progressing"
        evidence = group.cause.evidence
        if len(evidence) < _EVIDENCE_MAX:
            group.cause = replace(group.cause, evidence=list(dict.fromkeys([*evidence, *symptom.evidence[:1]])))


def _count_pods(found: Explanation, cause: Cause) -> dict[tuple[str, str], int]:
    """Count the pods that have a cause, and those that fail because they depend on one of these."""
    pods = (each for each in found.walk() if each.kind == "Pod" and each.causes)
    return {(each.namespace, each.name): each.similar + 1 for each in pods if cause in each.root_causes()}


async def examine_all(view: View, namespace: str) -> list[Explanation]:
    """Explains the objects that no examined workload controls."""
    objects = await _list_objects(view, namespace)
    workloads = {uid_of(each) for each in objects if workload_kind(each)}
    tops = (e for e in objects if controller_uid_of(e) not in workloads or is_overdue(e, view.now_s))
    selected = [each for each in tops if uid_of(each) and not _is_record(each)]
    view.subject_count = len(selected)
    if not view.is_past:
        await _read_logs(view, namespace)
    return await examine(listed_objects(selected), view)


async def _list_objects(view: View, namespace: str) -> list[Object]:
    for name, reason in (await view.undiscovered()).items():
        view.record_failure(Message(t"the kinds of {name} could not be read: {reason}"))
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
        view.note(Message(t"these kinds could not be listed, and were not checked: {listed(unlisted)}"))
    return objects


async def _read_logs(view: View, namespace: str) -> None:
    """Those of the first ready pod of each owner, and the histories. The checks would read one after the other."""
    ready = sorted(filter(is_ready, await view.some(core.POD, namespace)), key=name_of, reverse=True)
    first = {owner_key(each): each for each in ready}
    pods = [await mark_restarts(each, view) for each in first.values()]
    await read_each((each for pod in pods for each in containers(pod)), lambda each: log_of(each, view))
    await read_each(pods, lambda each: record_of(each, view))
    await read_each(set(map(namespace_of, pods)), lambda each: recent_writes(each, view))


def _is_record(obj: Object) -> bool:
    """An operator of the platform keeps the pods of its earlier attempts, and reports the result itself."""
    is_kept = obj["metadata"].get("ownerReferences") and not controller_of(obj)
    return bool(is_a(obj, core.POD) and is_kept and is_terminal(obj) and is_platform(obj))
