"""Applies the checks to an object, and to the objects on which it depends."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import replace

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
from kajitori.why.check import Check, Rank, checks_for
from kajitori.why.explanation import STATES, Cause, Explanation, Ref
from kajitori.why.facts.claims import claim_names
from kajitori.why.facts.containers import containers, has_restarted, mark_node_restarts
from kajitori.why.facts.network_log import note_failures
from kajitori.why.facts.scheduling import decision_of, is_unscheduled, rejection_of
from kajitori.why.facts.status import is_healthy, summary_of
from kajitori.why.kinds import has_pod_spec, is_a, workload_kind
from kajitori.why.related import can_do_without, dependencies, is_operator_of, parts_of
from kajitori.why.view import Unreadable, View

_CHILDREN_MAX, _SCANNED_CHILDREN_MAX, _DEPTH_MAX = 5, 100, 12


_MALFORMED = (LookupError, TypeError, AttributeError, ValueError)


class Examination:
    """Examines each object once."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._done: dict[tuple[str, bool], Explanation] = {}
        self._path: list[str] = []

    async def explain(self, obj: Object, *, is_needed: bool = False) -> Explanation:
        """With `is_needed`, a scan also reports its latent findings."""
        view, uid = self._view, uid_of(obj)
        with_latent = is_needed or not view.is_scan
        if (uid, with_latent) not in self._done:
            outer = view.notes, view.has_gaps
            view.notes, view.has_gaps = [], False
            self._path.append(uid)
            try:
                found = await self._explain(obj, with_latent)
            except _MALFORMED as error:  # no server has validated the objects of a dump
                view.note(f"{Ref.of(obj)} could not be interpreted: {error!r}")
                found = Explanation(*Ref.of(obj)[1:], summary="is malformed", notes=view.notes, state="unknown")
            self._done[uid, with_latent] = found
            self._path.pop()
            view.notes, view.has_gaps = outer
        return self._done[uid, with_latent]

    async def _explain(self, obj: Object, with_latent: bool) -> Explanation:
        view, ref = self._view, Ref.of(obj)
        found = Explanation(ref.kind, ref.namespace, ref.name, notes=view.notes, objects=await view.owners(obj))
        obj = await mark_node_restarts(obj, view) if is_a(obj, core.POD) else obj
        is_settled, summary = summary_of(obj)
        checks = [each for each in checks_for(ref.group, ref.kind) if each.in_scans or not view.is_scan]
        checks = [each for each in checks if each.in_deletion or not is_deleting(obj)]
        if is_a(obj, core.POD) and is_component_pod(obj):  # the other checks are about containers
            checks = [each for each in checks if each.rank is Rank.OVERRIDING]
        found.causes = await self._apply([each for each in checks if each.rank < Rank.FALLBACK], obj, with_latent)
        children = self._children(obj, is_settled=is_settled, has_causes=bool(found.causes))
        found.children = await view.or_gap(children) or []
        if any(each.state == "broken" and not each.is_symptom for each in found.root_causes()):
            found.children = [each for each in found.children if each.state != "unknown"]  # doubts would distract
        if not found.root_causes():
            found.causes = await self._apply([each for each in checks if each.rank is Rank.FALLBACK], obj, with_latent)
        elif any(map(_has_finding, found.children)):
            found.causes = [each.as_symptom() if each.is_symptom else each for each in found.causes]
        states = [each.state for each in found.causes] + [each.state for each in found.children]
        # That a pod is ready is known, whatever else may not be read.
        if view.has_gaps and not (is_a(obj, core.POD) and is_settled):
            states.append("unknown")
        found.state = max([*states, "healthy" if is_settled else "progressing"], key=STATES.index)
        found.ok = found.state == "healthy"
        found.summary = _summary(obj, found, summary, is_settled=is_settled, now_s=view.now_s)
        if is_a(obj, core.POD):
            found.node = node_name(obj)
            await note_failures(obj, found.causes, view)
            if is_unscheduled(obj) and not view.is_scan:
                found.decision = await decision_of(obj, view)
        return found

    async def _apply(self, checks: Sequence[Check], obj: Object, with_latent: bool) -> list[Cause]:
        view, found = self._view, list[tuple[Rank, Cause]]()
        for each in checks:
            if found and found[0][0] is Rank.WAITING:
                break
            try:
                async for finding in each.rule(obj, view):
                    if with_latent or not finding.is_latent:
                        found.append((each.rank, await each.report(finding, obj, view)))
            except Unreadable as error:
                view.note_gap(error)
            except NotImplementedError as error:
                view.note(f"the check {each.id} did not run: {error}")
                view.has_gaps = True
            except _MALFORMED as error:  # anyone may write a status
                view.note(f"the check {each.id} could not interpret the object: {error!r}")
                view.has_gaps = True
        explained = {
            cause.parameters.get("container", "")
            for rank, cause in found
            if rank is Rank.SPECIFIC and cause.state == "broken" and not cause.is_symptom
        }
        certain = {e.parameters.get("container", "") for _, e in found if e.state == "broken" and not e.is_symptom}
        is_overridden, causes = any(rank is Rank.OVERRIDING for rank, _ in found), []
        for rank, cause in found:
            part = cause.parameters.get("container", "")
            if rank is Rank.GENERAL and explained and (not part or explained & {part, ""}):
                continue
            is_moot = (is_overridden and rank is not Rank.OVERRIDING) or (cause.is_symptom and certain & {part, ""})
            if (shown := cause.as_symptom() if is_moot else cause) not in causes:
                causes.append(shown)
        return causes

    async def _children(self, obj: Object, *, is_settled: bool, has_causes: bool) -> list[Explanation]:
        """Those that are not healthy. One pod stands for all in the same state, the largest group first."""
        groups: defaultdict[Hashable, list[Object]] = defaultdict(list)
        is_part = controller_uid_of(obj) in self._path
        related = await dependencies(obj, self._view, is_settled=is_settled, is_part=is_part)
        if has_causes:  # an object that works may keep failed parts, such as its earlier revisions
            related = [*related, *await parts_of(obj, self._view)]
        warned = await self._view.warned(namespace_of(obj)) if related else {}
        for each in related:
            if (uid := uid_of(each)) not in self._path:
                groups[(await self._symptoms(each), uid in warned) if is_a(each, core.POD) else uid].append(each)
        if groups and len(self._path) >= _DEPTH_MAX:
            raise Unreadable(f"dependencies were followed only through {_DEPTH_MAX} objects")
        found, left_out = list[Explanation](), 0
        for group in sorted(groups.values(), key=len, reverse=True):
            is_full = len(found) >= (_SCANNED_CHILDREN_MAX if self._view.is_scan else _CHILDREN_MAX)
            # An operator comes last, and its failure may be the reason why so many other objects fail.
            if is_full and not is_operator_of(group[0], obj):
                left_out += len(group)
                continue
            is_needed = has_pod_spec(obj) and is_a(group[0], core.SERVICE)
            child = await self.explain(min(group, key=name_of), is_needed=is_needed)
            if not child.ok and (_has_finding(child) or not await can_do_without(obj, self._view)):
                found.append(replace(child, similar=len(group) - 1 if child.kind == "Pod" else 0))
            else:
                self._view.notes += [each for each in child.notes if each not in self._view.notes]
        if left_out:
            self._view.note(f"{left_out} more objects were not examined")
        return found

    async def _symptoms(self, pod: Object) -> Hashable:
        view, status = self._view, status_of(pod)
        owner = controller_uid_of(pod) or uid_of(pod)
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


def _has_finding(found: Explanation) -> bool:
    return any(each.state != "progressing" for each in found.root_causes())


def _summary(obj: Object, found: Explanation, summary: str, *, is_settled: bool, now_s: float) -> str:
    if found.ok or not is_settled:
        return summary or "shows no problem"
    if is_a(obj, core.POD) and has_restarted(obj, now_s):
        return f"{summary} and ready, but has restarted recently"
    below = [each.summary for each in found.walk() if each.kind == "Pod"]
    if workload_kind(obj) and below and all(each.endswith("restarted recently") for each in below):
        return f"{summary}, but containers have restarted recently"
    doubt = "may have a problem" if _has_finding(found) else "could not be checked completely"
    problem = {"broken": "has a problem", "unknown": doubt}.get(found.state, "is in progress")
    if not summary or (summary.startswith(("is not", "has no", "is pending")) and found.state == "broken"):
        return summary or problem
    return f"{summary}, but {problem}"
