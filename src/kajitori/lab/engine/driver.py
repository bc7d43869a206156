"""The course of a run, the same in both modes: arrivals, node failures, dropped pods and restarts."""

import heapq
import math
from collections import Counter
from collections.abc import Callable, Sequence

from kajitori.api.kinds.pod_groups import min_count, pod_group_of
from kajitori.api.meta import Object, ObjectKey, key_of, name_of, namespace_of
from kajitori.kit.clock import VirtualClock
from kajitori.lab.engine.backend import START_S, Backend
from kajitori.lab.engine.ledger import EVICTED, PENDING, PREEMPTED, SUCCEEDED, Ledger, Record
from kajitori.lab.inputs.arrivals import Handling, Workload

QUIET_S = 900.0
"""A run without a `duration` ends when nothing is due and no pod has changed for this long. It is longer than the
default toleration of a failed node and a Job's longest backoff."""
RESTARTS_MAX = 100
"""Without a limit, a pod that is always evicted before it finishes would keep a run from ending."""

NodeEvent = tuple[float, int, str]
"""The time, 1 for a failure or -1 for its end, and the node."""


class Driver:
    """`on_instant` is called after each instant; it may raise to end the run."""

    def __init__(self, backend: Backend, clock: VirtualClock, ledger: Ledger, on_instant: Callable[[], None]) -> None:
        self._backend, self._clock, self._ledger, self._on_instant = backend, clock, ledger, on_instant
        ledger.on_end = self._ended
        self._owned: dict[tuple[str, str], tuple[Object, Handling, int]] = {}
        """The pods that the experiment created and that have not ended: as submitted, and with their restarts."""
        self._follow_ups: list[tuple[Object, Handling, int]] = []
        self._deadlines: list[tuple[float, int, str]] = []
        self._failures: Counter[str] = Counter()
        self._gangs: dict[ObjectKey, Object] = {}
        self._submitted = self._regrouped = 0
        self.arrived = 0
        self.last_arrival_s = 0.0

    async def run(self, workload: Workload, events: Sequence[NodeEvent], duration_s: float) -> float:
        """Returns the time at which the run ended."""
        backend, clock, ledger, arrivals = self._backend, self._clock, self._ledger, workload.arrivals
        for obj in workload.setup.values():
            await backend.create(obj)
        agenda, now_s, event_s = sorted(events, reverse=True), 0.0, 0.0
        while True:
            planned_s = min(
                now_s if self._follow_ups else math.inf,
                arrivals[self.arrived].time_s if self.arrived < len(arrivals) else math.inf,
                agenda[-1][0] if agenda else math.inf,
                self._next_deadline_s(),
            )
            now_s = min(planned_s, clock.next_due_s() - START_S)
            if duration_s < math.inf and now_s > duration_s:
                return duration_s
            is_quiet = now_s > max(ledger.changed_s, ledger.busy_until_s, event_s) + QUIET_S
            if is_quiet and planned_s == duration_s == math.inf:
                return ledger.changed_s
            await backend.jump_to(START_S + now_s)
            while agenda and agenda[-1][0] <= now_s:
                event_s, change, node = agenda.pop()
                await self._change_node(node, change)
            # The order in which pods end within one instant differs between the modes.
            follow_ups, self._follow_ups = sorted(self._follow_ups, key=lambda each: key_of(each[0])), []
            groups = await self._regroup([pod for pod, _, restarts in follow_ups if restarts])
            for pod, handling, restarts in follow_ups:
                await self._submit(pod, handling, restarts, now_s, groups.get(pod_group_of(pod), ""))
            while self.arrived < len(arrivals) and arrivals[self.arrived].time_s <= now_s:
                for obj in arrivals[self.arrived].objects():
                    await self._submit(obj, arrivals[self.arrived].handling, 0, now_s)
                self.arrived, self.last_arrival_s = self.arrived + 1, now_s
            await backend.schedule()
            if self._next_deadline_s() <= now_s:
                while self._next_deadline_s() <= now_s:
                    await backend.drop(heapq.heappop(self._deadlines)[2])
                await backend.schedule()
            self._on_instant()

    async def _change_node(self, node: str, change: int) -> None:
        """A node in overlapping failures returns when the last one ends."""
        had_failed = self._failures[node] > 0
        self._failures[node] += change
        if (self._failures[node] > 0) != had_failed:
            await self._backend.set_failed(node, not had_failed)

    async def _regroup(self, restarted: Sequence[Object]) -> dict[ObjectKey | None, str]:
        """The names of new PodGroups for the restarted members of each gang, whose other members may finish first."""
        names: dict[ObjectKey | None, str] = {}
        for key, count in Counter(map(pod_group_of, restarted)).items():
            if key and (group := self._gangs.get(key)):
                self._regrouped += 1
                names[key] = f"{key.name[:230]}.restart-{self._regrouped}"
                spec = {"schedulingPolicy": {"gang": {"minCount": min(count, min_count(group))}}}
                metadata = {"name": names[key], "namespace": key.namespace}
                await self._backend.create(group | {"metadata": metadata, "spec": spec})
        return names

    async def _submit(self, obj: Object, handling: Handling, restarts: int, now_s: float, group: str = "") -> None:
        if obj["kind"] != "Pod":
            if obj["kind"] == "PodGroup" and min_count(obj):
                self._gangs[key_of(obj)] = obj
            await self._backend.create(obj)
            return
        pod = _restarted(obj, restarts, group) if restarts else obj
        self._owned[namespace_of(pod), name_of(pod)] = obj, handling, restarts
        uid = await self._backend.create(pod)
        if handling.patience_s < math.inf:
            self._submitted += 1
            heapq.heappush(self._deadlines, (now_s + handling.patience_s, self._submitted, uid))

    def _next_deadline_s(self) -> float:
        """When the next pod that is still pending gives up."""
        while self._deadlines:
            record = self._ledger.open.get(self._deadlines[0][2])
            if record and record.outcome == PENDING:
                return self._deadlines[0][0]
            heapq.heappop(self._deadlines)
        return math.inf

    def _ended(self, record: Record) -> None:
        if (owned := self._owned.pop((record.namespace, record.name), None)) is None:
            return
        pod, handling, restarts = owned
        if record.outcome in (PREEMPTED, EVICTED) and handling.restarts and restarts < RESTARTS_MAX:
            self._follow_ups.append((pod, handling, restarts + 1))
        elif record.outcome == SUCCEEDED and handling.successors:
            self._follow_ups.append((handling.successors[0], handling._replace(successors=handling.successors[1:]), 0))


def _restarted(pod: Object, restarts: int, group: str) -> Object:
    spec = {name: given for name, given in pod["spec"].items() if name != "nodeName"}
    spec |= {"schedulingGroup": {"podGroupName": group}} if group else {}
    return pod | {"metadata": pod["metadata"] | {"name": f"{name_of(pod)[:230]}.restart-{restarts}"}, "spec": spec}
