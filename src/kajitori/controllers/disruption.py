"""Writes the status of PodDisruptionBudgets: how many pods may be evicted now. The eviction endpoint counts it down."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from kajitori.api.errors import NotFound
from kajitori.api.kinds.apps import DEPLOYMENT, REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.core import POD, REPLICATION_CONTROLLER
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import (
    Object,
    ObjectKey,
    controller_of,
    is_deleting,
    key_of,
    labels_of,
    name_of,
    namespace_of,
    set_condition,
    uid_of,
)
from kajitori.api.objects.pods import is_ready, is_terminal
from kajitori.api.selectors import from_label_selector, from_label_set
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped, own
from kajitori.controllers.label_matches import Selectors, selected_pods, selector_of
from kajitori.controllers.replicas import replicas_of, resolve

# An eviction that was granted no longer counts if the pod's deletion has not begun within this time.
EVICTION_PENDING_MAX_S = 120.0


UNMANAGED = (
    "Some pods that this budget selects have no controller, so they are excluded from the calculation. Set "
    ".spec.minAvailable to an integer to account for them."
)
BUILTIN = {
    ("apps", "ReplicaSet"): REPLICA_SET,
    ("apps", "StatefulSet"): STATEFUL_SET,
    ("", "ReplicationController"): REPLICATION_CONTROLLER,
}
"""Kinds that have a size, and an informer here."""


class UnknownScale(Exception):
    """The number of pods that a controller wants is unknown; the message is for the condition and the event."""


@dataclass(frozen=True, slots=True)
class Budget:
    expected: int
    desired_healthy: int


def needs_scale(budget: Object) -> bool:
    """Whether the budget depends on the wanted number of pods; it does not when minAvailable is a whole number."""
    least = budget["spec"].get("minAvailable")
    return budget["spec"].get("maxUnavailable") is not None or isinstance(least, str)


def budget_status(budget: Object, pods: Sequence[Object], scale: int) -> Budget:
    """The budget's numbers. `scale` is the number of pods that their controllers want."""
    spec = budget["spec"]
    if spec.get("maxUnavailable") is not None:
        return Budget(scale, max(0, scale - resolve(spec["maxUnavailable"], scale, up=True)))
    least = spec.get("minAvailable", 1)
    if isinstance(least, str):
        return Budget(scale, resolve(least, scale, up=True))
    return Budget(len(pods), int(least))


def status_of(budget: Object, pods: Sequence[Object], verdict: Budget, now_s: float) -> tuple[Object, float | None]:
    """The status, and the seconds until a pending eviction expires."""
    old = budget.get("status") or {}
    pending, again_s = _pending(old.get("disruptedPods") or {}, pods, now_s)
    healthy = sum(is_ready(p) and not is_deleting(p) and name_of(p) not in pending for p in pods)
    allowed = max(0, healthy - verdict.desired_healthy) if verdict.expected > 0 else 0
    status: Object = {
        "currentHealthy": healthy,
        "desiredHealthy": verdict.desired_healthy,
        "expectedPods": verdict.expected,
        "disruptionsAllowed": allowed,
        "observedGeneration": budget["metadata"].get("generation", 0),
    }
    if pending:
        status["disruptedPods"] = pending
    ok = ("True", "SufficientPods") if allowed else ("False", "InsufficientPods")
    status["conditions"] = _conditions(status | {"conditions": old.get("conditions")}, *ok, "", now_s)
    return status, again_s


def failed_status(budget: Object, message: str, now_s: float) -> Object:
    """The status when the budget cannot be evaluated: no pod may be evicted, and the observed generation stays."""
    status = {**(budget.get("status") or {}), "disruptionsAllowed": 0}
    for count in ("currentHealthy", "desiredHealthy", "expectedPods"):
        status.setdefault(count, 0)
    status["conditions"] = _conditions(status, "False", "SyncFailed", message, now_s)
    return status


def _conditions(status: Object, value: str, reason: str, message: str, now_s: float) -> list[Object]:
    conditions = [dict(c) for c in status.get("conditions") or ()]
    condition: Object = {
        "type": "DisruptionAllowed",
        "status": value,
        "reason": reason,
        "message": message,
    }
    if seen := status.get("observedGeneration"):
        condition["observedGeneration"] = seen
    set_condition(conditions, condition, timestamp(now_s))
    return conditions


def _pending(disrupted: Object, pods: Sequence[Object], now_s: float) -> tuple[Object, float | None]:
    present = {name_of(pod) for pod in pods if not is_deleting(pod)}
    left = {
        name: since
        for name, since in disrupted.items()
        if name in present and parse_timestamp(since) + EVICTION_PENDING_MAX_S > now_s
    }
    waits = [parse_timestamp(since) + EVICTION_PENDING_MAX_S - now_s for since in left.values()]
    return left, min(waits, default=None)


class DisruptionController(Controller):
    name = "disruption-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.budgets = context.informer(POD_DISRUPTION_BUDGET)
        self.pods = context.informer(POD)
        self._selectors = Selectors(self.budgets, selector_of)
        self.events = context.recorder("controllermanager")
        for resource in (DEPLOYMENT, REPLICA_SET, STATEFUL_SET, REPLICATION_CONTROLLER):
            context.informer(resource)

    def sources(self) -> Iterable[Source]:
        return (
            own(POD_DISRUPTION_BUDGET),
            mapped(POD, self._selectors.matching, changed=_matters, only=self.budgets.beside()),
            *(
                mapped(resource, self._depending_on, changed=_resized, only=self.budgets.beside())
                for resource in (DEPLOYMENT, REPLICA_SET, STATEFUL_SET, REPLICATION_CONTROLLER)
            ),
        )

    def _depending_on(self, owner: Object) -> list[ObjectKey]:
        """The budgets that count the size of this controller, because they cover one of its pods."""
        given = owner["spec"].get("selector")
        selector = from_label_set(given) if owner["apiVersion"] == "v1" else from_label_selector(given)
        selected = selected_pods(self.pods, namespace_of(owner), selector)
        pods = {frozenset(labels_of(pod).items()): pod for pod in selected}
        budgets = (self.budgets.get(key) for pod in pods.values() for key in self._selectors.matching(pod))
        return [key_of(budget) for budget in budgets if budget and needs_scale(budget)]

    async def reconcile(self, key: ObjectKey) -> float | None:
        budget = self.budgets.get(key)
        if budget is None:
            return None
        pods = selected_pods(self.pods, key.namespace, selector_of(budget))
        now_s = self.clock.now()
        if not pods:
            self.events.event(budget, "Normal", "NoPods", "No matching pods found")
        try:
            scale = await self._scale(budget, pods) if needs_scale(budget) else 0
        except UnknownScale as error:
            message = f"Failed to calculate the number of expected pods: {error}"
            self.events.event(budget, "Warning", "CalculateExpectedPodCountFailed", message)
            await self.writes.update_status(POD_DISRUPTION_BUDGET, budget, failed_status(budget, str(error), now_s))
            return None
        status, again_s = status_of(budget, pods, budget_status(budget, pods, scale), now_s)
        self._report_undeleted(budget, pods, status.get("disruptedPods") or {})
        await self.writes.update_status(POD_DISRUPTION_BUDGET, budget, status)
        return again_s

    def _report_undeleted(self, budget: Object, pods: Sequence[Object], pending: Object) -> None:
        lapsed = (budget.get("status") or {}).get("disruptedPods", {}).keys() - pending.keys()
        for pod in pods:
            if name_of(pod) in lapsed and not is_deleting(pod):
                message = f"Pod was expected by PDB {key_of(budget)} to be deleted but it wasn't"
                self.events.event(pod, "Warning", "NotDeleted", message)

    async def _scale(self, budget: Object, pods: Sequence[Object]) -> int:
        """The sum of the sizes of the pods' controllers, each counted once. Pods without a controller are left out."""
        seen: set[str] = set()
        wanted: dict[str, int] = {}
        unmanaged = False
        for pod in pods:
            owner = controller_of(pod)
            if owner is None:
                unmanaged = True
            elif owner["uid"] not in seen:
                seen.add(owner["uid"])
                found = await self._replicas(namespace_of(pod), owner)
                if found is None:
                    raise UnknownScale(f'found no controllers for pod "{name_of(pod)}"')
                wanted[found[0]] = found[1]
        if unmanaged:
            self.events.event(budget, "Warning", "UnmanagedPods", UNMANAGED)
        return sum(wanted.values())

    async def _replicas(self, namespace: str, owner: Object) -> tuple[str, int] | None:
        """Uid and size of the pods' controller; None when it is gone. A Deployment replaces its ReplicaSets."""
        builtin = BUILTIN.get((owner["apiVersion"].rpartition("/")[0], owner["kind"]))
        if builtin is not None:
            found = self.context.get(builtin, ObjectKey(namespace, owner["name"]))
            if found is None or uid_of(found) != owner["uid"]:
                return None
            above = controller_of(found)
            if above is not None and above["kind"] == "Deployment":
                deployment = self.context.get(DEPLOYMENT, ObjectKey(namespace, above["name"]))
                if deployment is not None and uid_of(deployment) == above["uid"]:
                    return uid_of(deployment), replicas_of(deployment)
            return uid_of(found), replicas_of(found)
        resource = self.context.kinds.by_kind(owner["apiVersion"], owner["kind"])
        if resource is None:
            raise UnknownScale(f"no kind {owner['kind']} in {owner['apiVersion']} is served")
        try:
            scale = await self.client.get(resource, owner["name"], namespace, subresource="scale")
        except NotFound as error:
            if error.details and error.details.get("name") == owner["name"]:
                return None
            raise UnknownScale(f"{resource.qualified_name} does not implement the scale subresource") from error
        if uid_of(scale) != owner["uid"]:
            return None
        return owner["uid"], int(scale["spec"].get("replicas") or 0)


def _matters(new: Object, old: Object) -> bool:
    def facts(pod: Object) -> tuple[object, ...]:
        return labels_of(pod), is_ready(pod), is_deleting(pod), is_terminal(pod), controller_of(pod)

    return facts(new) != facts(old)


def _resized(new: Object, old: Object) -> bool:
    return replicas_of(new) != replicas_of(old)
