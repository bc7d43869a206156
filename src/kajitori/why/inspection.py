"""Collects what the checks observe about an object, and about the objects on which it depends."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from kajitori.api.kinds import core
from kajitori.api.meta import (
    Object,
    condition_is,
    controller_uid_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
    status_of,
    uid_of,
)
from kajitori.api.objects.components import is_component_pod
from kajitori.api.objects.pods import node_name, phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.kit.translations import Message
from kajitori.why.check import Check, checks_for
from kajitori.why.decision import is_of_users, is_weak_sign, needs_complaint, points_elsewhere
from kajitori.why.explanation import Ref
from kajitori.why.facts.calls import find_reach, list_failing_calls
from kajitori.why.facts.claims import claim_names
from kajitori.why.facts.conduct import describe_containers
from kajitori.why.facts.containers import containers, has_restarted
from kajitori.why.facts.paths import path_behind
from kajitori.why.facts.recovery import mark_restarts
from kajitori.why.facts.scheduling import rejection_of
from kajitori.why.facts.services import may_be_unreachable, may_be_unused, pods_of, ports_of
from kajitori.why.facts.status import is_healthy, summary_of
from kajitori.why.kinds import is_a, owner_key, workload_kind
from kajitori.why.observations import Call, Observation, Witness
from kajitori.why.related import Lead, is_operator_of
from kajitori.why.selection import Selection
from kajitori.why.subjects import Containers, Subject, Usage
from kajitori.why.view import Noted, Unreadable, View

_DEPTH_MAX, _REPLICAS_MAX = 12, 4
MALFORMED = (LookupError, TypeError, AttributeError, ValueError)
"""What code raises for an object of an unexpected form. No server has validated a dump, or any status."""


@dataclass(eq=False, slots=True)
class Record:
    """One inspected object."""

    obj: Object
    subject: Subject
    children: list[tuple[Record, int]] = field(default_factory=list)
    """Its dependencies, each with the number of further pods in the same state."""
    noted: Noted = field(default_factory=Noted)
    deferred: Sequence[Check] = ()
    """The checks that have not run, because nobody is known to miss the object."""
    is_malformed: bool = False
    is_notable: bool = False
    """Something was observed in or below it, or it lacks what it wants."""


def describe_malformed(ref: Ref, error: Exception) -> str:
    return Message(t"{ref} could not be interpreted: {error!r}")


def _list_troubled(observations: Sequence[Observation]) -> list[Ref]:
    """Return the Services whose requests fail or are slow now, and the pods that get most of these requests."""
    return [part.object for each in filter(is_of_users, observations) for part in each.parts]


async def _list_replicas(service: Object, troubled: Sequence[Ref], view: View) -> list[Object]:
    """Return the ready pods that are examined one by one, because only one may fail its requests."""
    pods = await view.or_note(pods_of(service, view)) or []
    return sorted(filter(is_healthy, pods), key=lambda each: Ref.of(each) not in troubled)[:_REPLICAS_MAX]


class Inspection:
    """Inspects each object once."""

    def __init__(self, view: View, selection: Selection) -> None:
        self._view = view
        self._selection = selection
        self._done: dict[str, Record] = {}
        self._path: list[str] = []

    async def inspect(self, obj: Object) -> Record:
        uid = uid_of(obj)
        if uid in self._done:
            return self._done[uid]

        noted = Noted()
        self._path.append(uid)
        with self._view.noting(noted):
            try:
                record = await self._inspect(obj)
            except MALFORMED as error:
                self._view.note(describe_malformed(Ref.of(obj), error))
                record = Record(obj, Subject(Ref.of(obj)), is_malformed=True, is_notable=True)
        self._path.pop()

        record.noted = noted
        self._done[uid] = record
        return record

    async def _inspect(self, obj: Object) -> Record:
        view = self._view
        obj = await mark_restarts(obj, view) if is_a(obj, core.POD) else obj
        subject = Subject(Ref.of(obj), is_settled=summary_of(obj).is_settled or view.is_past)
        subject.workload = Ref.of(await view.workload_of(obj))
        checks = self._select_checks(obj)
        is_missed = self._selection.has_complaint or not view.has_programs
        record = Record(obj, subject, deferred=[] if is_missed else [e for e in checks if needs_complaint(e.id)])
        subject.observations = await self._observe(obj, [each for each in checks if each not in record.deferred])
        record.children = await view.or_gap(self._inspect_dependencies(record)) or []
        subject.dependencies = [child.subject for child, _ in record.children]
        if _list_troubled(subject.observations):
            await self._run_deferred(record)
            for child, _ in record.children:
                with view.noting(child.noted):
                    await self._run_deferred(child)
        if is_a(obj, core.POD):
            await self._describe_pod(obj, subject)
        elif workload_kind(obj):  # it depends on a Service only if that is a webhook which fails its pods
            services = (each.ref for each in subject.dependencies if each.ref.kind == "Service")
            subject.calls = [Call("", each, witness=Witness.LOG) for each in services]
        else:
            subject.calls = [each.call for each in subject.observations if each.call]
            behind = await path_behind(_list_troubled(subject.observations), view)
            workloads = [Ref.of(await view.workload_of(each)) for each in behind.pods]
            subject.reaches = frozenset([*workloads, *behind.servers])
        if subject.observations and is_a(obj, core.SERVICE):
            subject.ports = ports_of(obj)
            subject.usage = Usage.STANDBY if await may_be_unused(obj, view) else Usage.EXPECTED
        elif may_be_unreachable(obj) and not is_deleting(obj):
            subject.usage = Usage.OPTIONAL
        is_below = any(child.is_notable for child, _ in record.children)
        record.is_notable = bool(subject.observations) or is_below or not subject.is_settled
        return record

    async def _run_deferred(self, record: Record) -> None:
        found, record.deferred = await self._observe(record.obj, record.deferred), ()
        record.subject.observations = [*record.subject.observations, *found]
        if found and is_a(record.obj, core.POD):
            await self._describe_pod(record.obj, record.subject)

    async def _observe(self, obj: Object, checks: Sequence[Check]) -> list[Observation]:
        view, found = self._view, list[Observation]()
        for check in checks:
            try:
                async for seen in check.rule(obj, view):  # those before an error count too
                    found.append(replace(seen, check=check.id, rests_on=[*seen.rests_on, *check.rests_on]))
            except Unreadable as error:
                view.note_gap(error)
            except NotImplementedError as error:
                view.note(Message(t"the check {check.id} did not run: {error}"))
                view.has_gaps = True
            except MALFORMED as error:
                view.note(Message(t"the check {check.id} could not interpret the object: {error!r}"))
                view.has_gaps = True
        return found

    def _select_checks(self, obj: Object) -> list[Check]:
        ref = Ref.of(obj)
        checks = list(checks_for(ref.group, ref.kind))
        if self._view.is_past:
            return [each for each in checks if each.reads_usage]
        if is_deleting(obj):
            checks = [each for each in checks if each.in_deletion]
        if is_a(obj, core.POD) and is_component_pod(obj):
            checks = [each for each in checks if each.for_components]
        return checks

    async def _describe_pod(self, pod: Object, subject: Subject) -> None:
        view = self._view
        if view.is_past:
            return
        if is_deleting(pod) or is_component_pod(pod):
            subject.containers = Containers(frozenset(e.name for e in containers(pod) if e.status.get("ready")))
            return
        with suppress(Unreadable):  # the checks have noted it
            subject.calls = await list_failing_calls(pod, view)
            if any(map(points_elsewhere, subject.observations)):
                subject.reaches = await find_reach(pod, view)
        if subject.observations or subject.calls:
            subject.containers = await describe_containers(pod, view)

    async def _inspect_dependencies(self, record: Record) -> list[tuple[Record, int]]:
        """One pod stands for all in the same state, the largest group first."""
        view, obj, observations = self._view, record.obj, record.subject.observations
        lead = Lead(
            obj,
            is_settled=record.subject.is_settled,
            has_symptoms=any(map(points_elsewhere, observations)),
            has_problem=not all(map(is_weak_sign, observations)),
            is_part=controller_uid_of(obj) in self._path,
        )
        troubled = _list_troubled(observations)
        behind = await path_behind(troubled, view)
        replicas = [each for service in behind.services for each in await _list_replicas(service, troubled, view)]
        related = [*await self._selection.follow(lead, view), *behind.pods, *replicas, *behind.services]
        warned = await view.warned(namespace_of(obj)) if related else {}
        groups: defaultdict[Hashable, list[Object]] = defaultdict(list)
        for uid, each in {uid_of(each): each for each in related}.items():
            if uid not in self._path:
                is_alike = is_a(each, core.POD) and uid not in map(uid_of, replicas)
                groups[(await self._describe_state(each), uid in warned) if is_alike else uid].append(each)
        if groups and len(self._path) >= _DEPTH_MAX:
            raise Unreadable(Message(t"dependencies were followed only through {_DEPTH_MAX} objects"))
        found: list[tuple[Record, int]] = []
        room, left_out = self._selection.followed_max, 0
        for group in sorted(groups.values(), key=len, reverse=True):
            # An operator comes last, and its failure may be the reason why so many other objects fail.
            if room <= 0 and not is_operator_of(group[0], obj):
                left_out += len(group)
                continue
            child = await self.inspect(min(group, key=name_of))
            found.append((child, len(group) - 1 if is_a(child.obj, core.POD) else 0))
            room -= child.is_notable
        if left_out:
            view.note(Message(t"{left_out} more objects were not examined"))
        return found

    async def _describe_state(self, pod: Object) -> Hashable:
        view, status = self._view, status_of(pod)
        owner = owner_key(pod)
        conditions = [(each["type"], each.get("status"), each.get("reason")) for each in status.get("conditions") or ()]
        if is_healthy(pod) and not has_restarted(pod, view.now_s):
            return owner, is_deleting(pod), *conditions
        states = [
            (*each.state, each.waiting.get("reason"), (each.unexpected_end(view.now_s) or {}).get("exitCode"))
            for each in containers(pod)
        ]
        lost_node = ""
        with suppress(Unreadable):
            node = await view.get(core.NODE, node_name(pod))
            lost_node = "" if node and condition_is(node, "Ready") else node_name(pod)
        place = lost_node, rejection_of(pod).startswith("pod group"), labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH)
        return (
            owner,
            phase(pod),
            status.get("reason"),
            is_deleting(pod),
            *place,
            *claim_names(pod),
            *conditions,
            *states,
        )
