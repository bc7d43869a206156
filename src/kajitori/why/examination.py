"""The one way from a question to findings: inspect the selected objects, decide, and put the verdicts into words."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Protocol

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.pods import node_name
from kajitori.kit.translations import Message
from kajitori.why.cases import cases_of
from kajitori.why.decision import Verdict, decide
from kajitori.why.explanation import Distance, Evidence, Ref
from kajitori.why.facts.containers import has_restarted
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.differences import compare_with_siblings, compare_with_template, list_unusual_settings
from kajitori.why.facts.network_log import note_failures
from kajitori.why.facts.scheduling import decision_of, is_unscheduled
from kajitori.why.facts.status import summary_of
from kajitori.why.findings import Cause, Explanation, Origin
from kajitori.why.gate.review import Advice, Proposal, review_fix
from kajitori.why.inspection import MALFORMED, Inspection, Record, describe_malformed
from kajitori.why.kinds import is_a, workload_kind
from kajitori.why.observations import Observation
from kajitori.why.related import can_do_without
from kajitori.why.selection import Selection
from kajitori.why.subjects import Basis, Subject
from kajitori.why.translations import as_clause
from kajitori.why.view import Noted, View
from kajitori.why.wording import describe, fill_template, mask_parameters, quote

_EVIDENCE_MAX = 8000


class Simulation(Protocol):
    """A cluster in which manifests are only tried."""

    def basis_of(self, seen: Observation, subject: Subject) -> Basis: ...

    def note_unverified(self, owner: Ref, check: str, message: str) -> None: ...


async def examine(selection: Selection, view: View, simulation: Simulation | None = None) -> list[Explanation]:
    """Return an explanation of each selected object."""
    return await explain_records(await inspect_all(selection, view), view, simulation=simulation)


async def inspect_all(selection: Selection, view: View) -> list[Record]:
    view.subject_count = max(view.subject_count, len(selection.objects))
    inspection = Inspection(view, selection)
    records = [await inspection.inspect(each) for each in selection.objects]
    for each in records:
        each.subject.has_complaint = selection.has_complaint
    return records


async def explain_records(
    records: Sequence[Record],
    view: View,
    clients: Sequence[Subject] = (),
    simulation: Simulation | None = None,
) -> list[Explanation]:
    """What is observed about one of them counts for the others, such as a failing call to a Service. So do the calls
    of further `clients`."""
    subjects = [*(each.subject for each in records), *clients]
    report = _Report(view, decide(subjects, view.now_s, simulation.basis_of if simulation else None), simulation)
    return [await report.explain(each) for each in records]


async def explain_observation(seen: Observation, view: View) -> Cause:
    """Return the finding about something that the user has named, and that is no object of the cluster: a step of a
    request, a denied request, or a manifest."""
    subject = Subject(seen.root or Ref("", "", "", ""), [seen], has_complaint=True)
    (verdict,) = decide([subject], view.now_s)[subject]
    return await _word_verdict(verdict, subject, None, (), view)


async def _word_verdict(
    verdict: Verdict, subject: Subject, obj: Object | None, differences: Sequence[Evidence], view: View
) -> Cause:
    """Masks what it quotes about an object, and passes its fix through the gate."""
    seen = verdict.observation
    case, mask = cases_of(seen.check)[seen.case], await mask_for(obj, view)
    owner = await view.workload_of(obj) if obj else None
    parameters = mask_parameters(seen, mask)
    is_certain = verdict.allows_command and not case.is_unrecognized
    proposal = Proposal(seen.commands, owner, is_certain, seen.risk or case.risk, seen.denied)
    advice = Advice() if verdict.follows else await review_fix(proposal, mask, view)
    # The name of a missing object may come from a log, as a part of a password that was taken for a host.
    root = seen.root if seen.root and mask.hide(seen.root.name) == seen.root.name else None
    quoted = (each for each in (*seen.evidence, *differences) if each.text)
    destination = (seen.call.host, seen.call.port) if seen.call else None
    reaches = subject.reaches if verdict.distance is Distance.SYMPTOM else frozenset()
    return Cause(
        verdict,
        seen.category or case.category,
        seen.reason or case.reason,
        fill_template(case.message, parameters),
        "" if verdict.follows else fill_template(case.fix, parameters),
        seen.check,
        case.name,
        parameters,
        [each._replace(text=quote(each.text, mask)[:_EVIDENCE_MAX]) for each in quoted],
        advice.command,
        root or (Ref.of(owner) if owner else None),
        risk=advice.risk,
        owner=advice.owner,
        is_unrecognized=case.is_unrecognized or verdict.lacks_cause,
        origin=Origin(destination, seen.signature, reaches),
    )


class _Report:
    """Writes the explanation of each record once."""

    def __init__(
        self, view: View, verdicts: Mapping[Subject, Sequence[Verdict]], simulation: Simulation | None
    ) -> None:
        self._view = view
        self._simulation = simulation
        self._verdicts = verdicts
        self._done: dict[Record, Explanation] = {}

    async def explain(self, record: Record) -> Explanation:
        if record in self._done:
            return self._done[record]

        # The explanation has the notes of the inspection, and those that arise while it is written.
        noted = Noted(list(record.noted.notes), record.noted.has_gaps)
        ref = record.subject.ref
        found = Explanation(*ref[1:], summary=Message("is malformed"), notes=noted.notes, has_gap=True)
        if not record.is_malformed:
            with self._view.noting(noted):
                try:
                    found = await self._explain(record)
                except MALFORMED as error:
                    self._view.note(describe_malformed(ref, error))

        self._done[record] = found
        return found

    async def _explain(self, record: Record) -> Explanation:
        view, obj, is_settled = self._view, record.obj, record.subject.is_settled
        found = Explanation(*record.subject.ref[1:], is_settled, notes=view.notes, objects=await view.owners(obj))
        found.causes = await self._list_causes(record)
        found.children = await self._list_children(record)
        # Beside a certain origin, doubts about other dependencies would distract.
        if any(each.state == "broken" and not each.is_symptom for each in found.root_causes()):
            found.children = [each for each in found.children if each.state != "unknown"]
        # That a pod is ready is known, whatever else may not be read.
        found.has_gap = view.has_gaps and not (is_a(obj, core.POD) and is_settled)
        found.summary = _summarize(obj, found, view)
        if is_a(obj, core.POD) and not view.is_past:
            found.node = node_name(obj)
            await note_failures(obj, {each.text for cause in found.causes for each in cause.evidence}, view)
            if is_unscheduled(obj):
                found.decision = await decision_of(obj, view)
        return found

    async def _list_causes(self, record: Record) -> list[Cause]:
        """Also notes what is history, what breaks nothing, and what was only simulated."""
        view, subject, causes = self._view, record.subject, list[Cause]()
        for verdict in sorted(self._verdicts[subject], key=lambda each: (not each.is_obstacle, each.distance)):
            if verdict.is_shown:
                differences = [] if view.is_past else await self._find_differences(verdict, record.obj)
                cause = await _word_verdict(verdict, subject, record.obj, differences, view)
                causes += [] if cause in causes else [cause]
            elif verdict.is_history or verdict.is_note or verdict.is_unverified:
                message = describe(verdict.observation, await mask_for(record.obj, view))
                self._note(verdict, subject.workload or subject.ref, as_clause(message))
        return causes

    def _note(self, verdict: Verdict, owner: Ref, message: str) -> None:
        if verdict.is_unverified and self._simulation:
            self._simulation.note_unverified(owner, verdict.observation.check, message)
        elif verdict.is_remark:
            self._view.note(message)
        elif verdict.is_history:
            self._view.note(Message(t"{owner}, earlier: {message}"))
        else:
            self._view.note(Message(t"{owner}: {message} (not seen to break anything)"))

    async def _find_differences(self, verdict: Verdict, obj: Object) -> list[Evidence]:
        """No fix of the template helps a pod that has other settings, so that difference is always shown."""
        container = verdict.observation.container
        if not is_a(obj, core.POD) or not container or verdict.follows or verdict.state == "progressing":
            return []
        found = await compare_with_template(obj, container, self._view)
        if verdict.needs_differences:
            found += await compare_with_siblings(obj, container, self._view)
            found += list_unusual_settings(obj, container)
        return found

    async def _list_children(self, record: Record) -> list[Explanation]:
        """Those that are not healthy. The notes of the others become those of their parent."""
        view, found = self._view, list[Explanation]()
        for child_record, similar in record.children:
            child = await self.explain(child_record)
            if not child.ok and (_has_finding(child) or not await can_do_without(record.obj, view)):
                found.append(replace(child, similar=similar))
            else:
                view.notes += [each for each in child.notes if each not in view.notes]
        return found


def _has_finding(found: Explanation) -> bool:
    return any(each.state != "progressing" for each in found.root_causes())


def _summarize(obj: Object, found: Explanation, view: View) -> str:
    """Return what the object's status says, and what contradicts that."""
    if view.is_past:
        return Message("shows no problem") if found.ok else Message("had a problem")
    status, now_s = summary_of(obj), view.now_s
    if found.ok or not status.is_settled:
        return status.text or Message("shows no problem")

    if _has_only_restarted(obj, now_s):
        return Message(t"{status.text} and ready, but has restarted recently")
    pods = [each.objects for each in found.walk() if each.kind == "Pod"]
    if workload_kind(obj) and pods and all(each and _has_only_restarted(each[0], now_s) for each in pods):
        return status.text + Message(", but containers have restarted recently")

    if found.state == "broken":
        if status.is_negative:
            return status.text
        alone, added = Message("has a problem"), Message(", but has a problem")
    elif found.state != "unknown":
        alone, added = Message("is in progress"), Message(", but is in progress")
    elif _has_finding(found):
        alone, added = Message("may have a problem"), Message(", but may have a problem")
    else:
        alone, added = Message("could not be checked completely"), Message(", but could not be checked completely")
    return status.text + added if status.text else alone


def _has_only_restarted(obj: Object, now_s: float) -> bool:
    return is_a(obj, core.POD) and summary_of(obj).is_settled and has_restarted(obj, now_s)
