"""Applies the checks to an object, and to the objects on which it depends."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.kinds import apps, batch, core, networking
from kajitori.api.meta import Object, condition_is, controller_of, is_deleting, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_active, node_name, phase
from kajitori.why.check import Check, Rank, checks_for
from kajitori.why.explanation import STATES, Cause, Explanation, Ref
from kajitori.why.facts.addresses import addresses_of
from kajitori.why.facts.claims import claim_names
from kajitori.why.facts.containers import containers, has_restarted
from kajitori.why.facts.creation import owned_by
from kajitori.why.facts.scheduling import decision_of, is_unscheduled, rejection_of
from kajitori.why.facts.services import FRONTS, backends_of, pods_of, ready_endpoints
from kajitori.why.facts.status import REVISION_LABEL, is_healthy, status_of, summary_of
from kajitori.why.kinds import WORKLOADS, is_a, is_custom, workload_kind
from kajitori.why.view import Unreadable, View

_CHILDREN_MAX, _SCANNED_CHILDREN_MAX, _DEPTH_MAX = 5, 100, 12
_OWNED = (core.POD, *WORKLOADS, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, networking.INGRESS)
"""The kinds among which the children of a custom resource are searched."""


class Examination:
    """Examines each object once."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._done: dict[str, Explanation] = {}
        self._path: list[str] = []

    async def explain(self, obj: Object) -> Explanation:
        view, uid = self._view, uid_of(obj)
        if uid not in self._done:
            outer = view.notes, view.has_gaps
            view.notes, view.has_gaps = [], False
            self._path.append(uid)
            self._done[uid] = await self._explain(obj)
            self._path.pop()
            view.notes, view.has_gaps = outer
        return self._done[uid]

    async def _explain(self, obj: Object) -> Explanation:
        view, ref = self._view, Ref.of(obj)
        found = Explanation(ref.kind, ref.namespace, ref.name, notes=view.notes)
        is_settled, summary = summary_of(obj)
        checks = [each for each in checks_for(ref.group, ref.kind) if each.in_scans or not view.is_scan]
        checks = [each for each in checks if each.in_deletion or not is_deleting(obj)]
        found.causes = await self._apply([each for each in checks if each.rank < Rank.FALLBACK], obj)
        try:
            found.children = await self._children(obj, is_settled=is_settled)
        except Unreadable as error:
            view.note(str(error))
            view.has_gaps = True
        if not found.root_causes():
            found.causes = await self._apply([each for each in checks if each.rank is Rank.FALLBACK], obj)
        states = [each.state for each in found.causes] + [each.state for each in found.children]
        # That a pod is ready is known, whatever else may not be read.
        if view.has_gaps and not (is_a(obj, core.POD) and is_settled):
            states.append("unknown")
        found.state = max([*states, "healthy" if is_settled else "progressing"], key=STATES.index)
        found.ok = found.state == "healthy"
        found.summary = _summary(obj, found, summary, is_settled=is_settled, now_s=view.now_s)
        if is_a(obj, core.POD):
            found.node = node_name(obj)
            if is_unscheduled(obj) and not view.is_scan:
                found.decision = await decision_of(obj, view)
        return found

    async def _apply(self, checks: Sequence[Check], obj: Object) -> list[Cause]:
        view, found = self._view, list[tuple[Rank, Cause]]()
        for each in checks:
            try:
                async for finding in each.rule(obj, view):
                    found.append((each.rank, each.cause(finding, Ref.of((await view.owners(obj))[-1]), view)))
            except Unreadable as error:
                view.note(str(error))
                view.has_gaps = True
            except (LookupError, TypeError, AttributeError, ValueError) as error:  # anyone may write a status
                view.note(f"the check {each.id} could not interpret the object: {error!r}")
                view.has_gaps = True
        explained = {
            cause.parameters.get("container", "")
            for rank, cause in found
            if rank is Rank.SPECIFIC and cause.state == "broken" and not cause.is_symptom
        }
        is_overridden, causes = any(rank is Rank.OVERRIDING for rank, _ in found), []
        for rank, cause in found:
            part = cause.parameters.get("container", "")
            if rank is Rank.GENERAL and explained and (not part or explained & {part, ""}):
                continue
            is_moot = is_overridden and rank is not Rank.OVERRIDING
            if (shown := replace(cause, fix="", command="", is_symptom=True) if is_moot else cause) not in causes:
                causes.append(shown)
        return causes

    async def _children(self, obj: Object, *, is_settled: bool) -> list[Explanation]:
        """Those that are not healthy. One pod stands for all in the same state, the largest group first."""
        groups: defaultdict[Hashable, list[Object]] = defaultdict(list)
        for each in await self._related(obj, is_settled=is_settled):
            if uid_of(each) not in self._path:
                groups[await self._symptoms(each) if is_a(each, core.POD) else uid_of(each)].append(each)
        if groups and len(self._path) >= _DEPTH_MAX:
            raise Unreadable(f"dependencies were followed only through {_DEPTH_MAX} objects")
        found, left_out = list[Explanation](), 0
        for group in sorted(groups.values(), key=len, reverse=True):
            if len(found) == (_SCANNED_CHILDREN_MAX if self._view.is_scan else _CHILDREN_MAX):
                left_out += len(group)
            elif not (child := await self.explain(min(group, key=name_of))).ok:
                found.append(replace(child, similar=len(group) - 1))
            else:
                self._view.notes += [each for each in child.notes if each not in self._view.notes]
        if left_out:
            self._view.note(f"{left_out} more objects were not examined")
        return found

    async def _related(self, obj: Object, *, is_settled: bool) -> list[Object]:
        view = self._view
        if is_a(obj, core.POD):
            addresses = [] if is_deleting(obj) else await addresses_of(obj, view)
            used = [each.service for each in addresses if each.service and each.is_failing]
            return [each for each in used if not await ready_endpoints(each, view)]
        if workload_kind(obj):
            owned = [] if condition_is(obj, "Complete") else await owned_by(obj, view)
            if is_a(obj, batch.CRON_JOB):
                return owned[:1]
            if is_a(obj, apps.DEPLOYMENT):
                return [each for each in owned if each["spec"].get("replicas") != 0]
            # Pods that a settled workload has given up, such as evicted ones, are no fault of it.
            return [pod for pod in owned if is_active(pod) or not is_settled]
        if is_a(obj, core.SERVICE):
            pods = await pods_of(obj, view)
            return [] if any(map(is_healthy, pods)) else pods
        if is_a(obj, *FRONTS):
            return [one for e in backends_of(obj) if (one := await view.get(core.SERVICE, e.name, e.namespace))]
        if is_custom(Ref.of(obj).group) and namespace_of(obj):
            return [each for resource in _OWNED for each in await view.owned(resource, obj)]
        return []

    async def _symptoms(self, pod: Object) -> Hashable:
        view, status = self._view, status_of(pod)
        owner = (controller_of(pod) or {}).get("uid") or uid_of(pod)
        conditions = [(each["type"], each.get("status"), each.get("reason")) for each in status.get("conditions") or ()]
        if is_healthy(pod) and not has_restarted(pod, view.now_s):
            return owner, is_deleting(pod), *conditions
        states = [
            (*each.state, each.waiting.get("reason"), (each.failure(view.now_s) or {}).get("exitCode"))
            for each in containers(pod)
        ]
        lost_node = ""
        with suppress(Unreadable):
            node = await view.get(core.NODE, node_name(pod))
            lost_node = "" if node and condition_is(node, "Ready") else node_name(pod)
        place = lost_node, rejection_of(pod).startswith("pod group"), labels_of(pod).get(REVISION_LABEL)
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


def _summary(obj: Object, found: Explanation, summary: str, *, is_settled: bool, now_s: float) -> str:
    if found.ok or not is_settled:
        return summary or "shows no problem"
    if is_a(obj, core.POD) and has_restarted(obj, now_s):
        return f"{summary} and ready, but has restarted recently"
    below = [each.summary for each in found.walk() if each.kind == "Pod"]
    if workload_kind(obj) and below and all(each.endswith("restarted recently") for each in below):
        return f"{summary}, but containers have restarted recently"
    problem = {"broken": "has a problem", "unknown": "could not be checked completely"}.get(
        found.state, "is in progress"
    )
    if not summary or (summary.startswith(("is not", "has no", "is pending")) and found.state == "broken"):
        return summary or problem
    return f"{summary}, but {problem}"
