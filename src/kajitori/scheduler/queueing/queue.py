"""The scheduling queue: pods without a node, by rank and then by age.

A known pod is in exactly one of these states (upstream's names):

- active (`_is_ready`): `pop` returns it in its turn, unless its namespace is held.
- in flight: it was returned by `pop` or `take`. The caller must call `remove`, `failed` or `failed_with_error`; the
  queue never returns it on its own.
- unschedulable (`_unschedulable`): it waits for a change in `wakes_on`, for an update of the pod, or for the timeout.
  A gated pod is here too, and its gate is checked whenever it would become active.
- backoff (has a timer, and is not unschedulable): it becomes active at `not_before_s`. While no pod is active, it can
  be popped earlier, unless its last attempt ended in an error. With `keeps_order`, freed capacity ends the backoff:
  otherwise it would go to whichever pod was rejected longest ago, and a tenant that loses once would keep losing.

Changes that happen during the attempt of the last popped pod are recorded in `_missed`, and requeue it if it fails.
`UNSCHEDULABLE_MAX_S` is the safety net for any other lost wakeup.

Unschedulable pods that the same events help form a group. A woken group releases one pod at a time, so that capacity
for one pod does not cause thousands of attempts.
"""

import asyncio
import heapq
from collections import Counter
from collections.abc import Callable, Container, Hashable
from dataclasses import dataclass
from functools import partial
from math import floor, inf
from typing import NamedTuple

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer
from kajitori.scheduler.framework import Change, Event, Filter
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.queueing.waiting_group import Order, Turn, WaitingGroup

BACKOFF = Backoff(initial_s=1.0, max_s=10.0)
UNSCHEDULABLE_MAX_S = 300.0
"""A pod that waits for a change is tried again after this time in any case, as upstream does: a safety net."""
WINDOW_S = 1.0
"""Back-offs that end within the same window count as equal: then the more important pod is first."""
RETRY_MIN_S = 2.0**-9
"""The shortest delay of `retry_after`, so that a plugin cannot keep virtual time from advancing."""
_NOTHING = Change(0)
_FREES_CAPACITY = Change.NODE | Change.POD_LEFT

Rank = Callable[[PodView], float]
Gate = Callable[[PodView], Change | None]
"""Returns None when a pod may be tried; otherwise the changes that may alter that."""
Helps = Callable[[PodView, tuple[Filter, ...], Event], bool]
"""Whether an event may help a pod that these plugins rejected."""
Alike = Callable[[PodView, tuple[Filter, ...]], Hashable | None]
"""A key shared by pods that the same events help; None for a pod that is like no other."""


class _BackoffEntry(NamedTuple):
    window: int
    """The end of the backoff, in units of WINDOW_S."""
    order: Order
    uid: str


class Tries(NamedTuple):
    count_so_far: int
    """The attempts for a pod, the current one included."""
    waited_s: float
    """The time since it entered the queue."""


FIRST_TRY = Tries(1, 0.0)


@dataclass(slots=True)
class _QueuedPod:
    """A waiting pod. It failed `attempts` times, and may be tried again from `not_before_s` (monotonic) on."""

    pod: PodView
    order: Order
    since_s: float
    attempts: int = 0
    errors: int = 0
    """The number of latest attempts in a row that ended in an error."""
    not_before_s: float = 0.0
    releases: int = 0
    """The queue's count of events that freed capacity, at the last attempt."""
    wakes_on: Change = Change.ANY
    rejected_by: tuple[Filter, ...] = ()
    gated: bool = False
    group: Hashable = None
    """The pod's group while it is unschedulable."""


class SchedulingQueue:
    """The pods that wait for a node. It holds each pod once, so it is bounded by the number of pods."""

    def __init__(
        self,
        clock: Clock,
        backoff: Backoff = BACKOFF,
        gate: Gate = lambda _: None,
        helps: Helps = lambda *_: True,
        rank: Rank = lambda pod: -pod.priority,
        alike: Alike = lambda *_: None,
        *,
        tenant: Callable[[PodView], Hashable] = lambda _: None,
        share: Callable[[Hashable], float] = lambda _: 0.0,
        unschedulable_max_s: float = UNSCHEDULABLE_MAX_S,
        keeps_order: bool = False,
    ) -> None:
        self._clock = clock
        self._keeps_order = keeps_order
        self._releases = 0
        """The number of events that freed capacity; counted only with `keeps_order`."""
        self.times_out: Callable[[tuple[Filter, ...]], bool] = lambda _: True
        """Whether `unschedulable_max_s` applies to a pod that these plugins rejected."""
        self._alarms: dict[str, Timer] = {}
        """At most one per pod: the retry that a plugin has asked for."""
        self._backoff = backoff
        self._gate = gate
        self._helps = helps
        self._rank = rank
        self._alike = alike
        self._tenant = tenant
        self._share = share
        self._unschedulable_max_s = unschedulable_max_s
        self._known: dict[str, _QueuedPod] = {}
        self._ready: dict[Hashable, list[Turn]] = {}
        """A heap per tenant. Entries of pods that are no longer ready are skipped."""
        self._is_ready: set[str] = set()
        self._holds: dict[str, int] = {}
        """The number of reasons for which each namespace is held."""
        self._passed_over: dict[str, dict[str, None]] = {}
        """The active pods whose turn came while their namespace was held, by namespace."""
        self._backing_off: list[_BackoffEntry] = []
        """A heap by the end of the backoff. Entries of pods that are not in `_is_backing_off` are skipped."""
        self._is_backing_off: set[str] = set()
        """The pods in backoff that may be popped early."""
        self._unschedulable: set[str] = set()
        self._groups: dict[Hashable, WaitingGroup] = {}
        """The unschedulable pods, grouped by the events that help them: thousands may wait for the same."""
        self._released: dict[Hashable, str] = {}
        """The pod that each woken group has released, until it is tried."""
        self._timers: dict[str, Timer] = {}
        """At most one per pod: the end of its backoff, or its timeout as unschedulable."""
        self._sequence = 0
        self._wakeup = asyncio.Event()
        self._deciding = ""
        self._missed = Change(0)
        """The changes since `_deciding` was popped."""
        self.incoming: Counter[tuple[str, str]] = Counter()
        """Counts of the pods that entered a state, by state and event, with upstream's labels."""

    def __len__(self) -> int:
        return len(self._known)

    def __contains__(self, uid: object) -> bool:
        return uid in self._known

    def pod(self, uid: str) -> PodView | None:
        """The latest version of a known pod, in whatever state; None for any other."""
        waiting = self._known.get(uid)
        return waiting.pod if waiting else None

    def close(self) -> None:
        """Cancel all timers, so that no waiting pod becomes ready by itself any more."""
        for timers in (self._timers, self._alarms):
            for timer in timers.values():
                timer.cancel()
            timers.clear()

    def pending(self) -> dict[str, int]:
        """The number of pods in each state, with upstream's names of the states."""
        gated = sum(self._known[uid].gated for uid in self._unschedulable)
        # Each pod in backoff has a timer. The other timers are the timeouts of unschedulable pods.
        unschedulable_timers = sum(uid in self._timers for uid in self._unschedulable)
        return {
            "active": len(self._is_ready),
            "backoff": len(self._timers) - unschedulable_timers,
            "unschedulable": len(self._unschedulable) - gated,
            "gated": gated,
        }

    def waiting(self) -> list[PodView]:
        """Return the pods that are active, in backoff, unschedulable or gated: all but those being scheduled."""
        uids = self._is_ready | self._unschedulable | self._timers.keys()  # each pod in backoff has a timer
        return [self._known[uid].pod for uid in uids]

    def attempts(self, uid: str) -> Tries:
        """How often the pod has been tried, and how long it has waited."""
        waiting = self._known.get(uid)
        return Tries(waiting.attempts + 1, self._clock.monotonic() - waiting.since_s) if waiting else FIRST_TRY

    def rejecting(self) -> Counter[tuple[str, str]]:
        """The number of unschedulable pods by rejecting plugin and by the name of the pods' scheduler."""
        counts: Counter[tuple[str, str]] = Counter()
        for uid in self._unschedulable:
            waiting = self._known[uid]
            counts.update((plugin.name, waiting.pod.scheduler) for plugin in waiting.rejected_by)
        return counts

    def put(self, pod: PodView) -> None:
        """Add a pod that has no node, or update a known one. A changed spec retries an unschedulable pod."""
        waiting = self._known.get(pod.uid)
        if waiting is None:
            self._known[pod.uid] = _QueuedPod(pod, self._next_order(pod), self._clock.monotonic())
            self._make_ready(pod.uid, "UnscheduledPodAdd")
            return
        # Any update of a gated pod may open its gate, so it counts as a change.
        spec_changed = waiting.gated or waiting.pod.spec != pod.spec
        if waiting.wakes_on & Change.POD_CAME:
            # The pod's own labels matter only to plugins that look at the labels of pods.
            spec_changed = spec_changed or waiting.pod.labels != pod.labels
        waiting.pod = pod
        if spec_changed:
            self._release_successor(pod.uid)
            if pod.uid in self._unschedulable:
                self._retry(pod.uid, "UnscheduledPodUpdate")

    def remove(self, uid: str) -> None:
        """Drop a pod that has a node or is gone."""
        self._dequeue(uid)
        self._release_successor(uid)
        self._known.pop(uid, None)
        if alarm := self._alarms.pop(uid, None):
            alarm.cancel()

    def something_changed(self, event: Event | Change, but: Container[Hashable] = ()) -> None:
        """Requeue the unschedulable pods that this change in the cluster may help.

        `but` has the uids of pods to leave waiting. The caller must have passed them to `separate_from_group`.
        """
        event = Event(event) if isinstance(event, Change) else event
        # Remember the change for the pod that is being scheduled now. The test avoids a union of flags, which is slow.
        if event.change not in self._missed:
            self._missed |= event.change
        if self._keeps_order and event.change & _FREES_CAPACITY:
            self._releases += 1
            self._end_all_backoffs(event.name)
        if not self._groups:
            return
        for key, group in list(self._groups.items()):  # a copy, because a release can end a group
            if key not in but and self._may_help(event, group):
                group.wake(event.name)
                self._release(key)

    def _end_all_backoffs(self, event: str) -> None:
        while self._backing_off:
            uid = heapq.heappop(self._backing_off).uid
            if uid in self._is_backing_off:
                self._make_ready(uid, event)

    def _may_help(self, event: Event, group: WaitingGroup) -> bool:
        """Whether an event may help the pods of a group. The same events help all of them, so only one is checked."""
        waiting = self._known[next(reversed(group.members))]
        if not waiting.wakes_on & event.change:
            return False
        return waiting.gated or self._helps(waiting.pod, waiting.rejected_by, event)

    def _release(self, key: Hashable) -> None:
        """Requeue the next pod of a group of similar unschedulable pods, after an event has woken that group.

        A group releases one pod at a time, so nothing happens while its last released pod has not been tried. Gated
        pods are skipped.
        """
        while key not in self._released and key in self._groups:
            group = self._groups[key]
            uid = group.release()
            if not uid:
                return
            self._retry(uid, group.event)
            if key == uid:
                return  # the pod is a group of its own; if its gate has put it back, this loop would never end
            is_gated = uid in self._unschedulable
            if not is_gated:
                self._released[key] = uid

    def separate_from_group(self, uid: str) -> None:
        """Put an unschedulable pod into a group of its own, so that each event is checked against this very pod."""
        self._release_successor(uid)
        if uid in self._unschedulable:
            self._ungroup(uid)
            self._group(uid, uid)

    async def get(self) -> PodView:
        """Wait for the next pod to schedule."""
        while (pod := self.pop()) is None:
            await self.changed()
        return pod

    async def changed(self) -> None:
        """Wait until a pod may be ready. Call it after `pop` has returned None."""
        self._wakeup.clear()
        await self._wakeup.wait()

    def pop(self) -> PodView | None:
        """The next pod to schedule; None if no pod is ready."""
        uid = self._next()
        while uid and self._holds and (namespace := self._known[uid].pod.namespace) in self._holds:
            self._passed_over.setdefault(namespace, {})[uid] = None
            self._release_successor(uid)  # which may be in another namespace
            uid = self._next()
        if not uid:
            return None
        self._dequeue(uid)
        self._release_successor(uid)
        # Collect the changes during this attempt, so that `failed` can retry the pod if it has missed one.
        self._deciding, self._missed = uid, _NOTHING
        return self._known[uid].pod

    def put_back(self, uid: str) -> None:
        """Make a pod active in the position that it has, without counting an attempt."""
        waiting = self._known[uid]
        self._is_ready.add(uid)
        heapq.heappush(self._ready.setdefault(self._tenant(waiting.pod), []), Turn(waiting.order, uid))
        self._wakeup.set()

    def hold(self, namespace: str) -> None:
        """Let the pods of other namespaces pass those of this one, until `release` was called as often."""
        self._holds[namespace] = self._holds.get(namespace, 0) + 1

    def release(self, namespace: str) -> None:
        """Undo one `hold`."""
        self._holds[namespace] -= 1
        if not self._holds[namespace]:
            del self._holds[namespace]
            for uid in self._passed_over.pop(namespace, ()):
                if uid in self._is_ready:
                    self.put_back(uid)

    def take(self, uid: str) -> PodView | None:
        """Take a specific pod from the queue, whatever its state and position.

        Returns None if it is unknown or gated.
        """
        waiting = self._known.get(uid)
        if waiting is None or self._gate(waiting.pod) is not None:
            return None
        waiting.gated = False
        self._dequeue(uid)
        self._release_successor(uid)
        return waiting.pod

    def activate(self, uid: str, event: str) -> None:
        """Retry an unschedulable pod after its backoff."""
        if uid in self._unschedulable:
            self._retry(uid, event)

    def retry_after(self, pod: PodView, delay_s: float) -> None:
        """Retry a waiting pod after the delay, whatever it waits for. A later call replaces an earlier one."""
        # This rejects NaN as well as infinity.
        if not delay_s < inf:
            raise ValueError(f"retry_after() got {delay_s!r}: pass a number of seconds")
        if pod.uid in self._known:
            if alarm := self._alarms.get(pod.uid):
                alarm.cancel()
            self._alarms[pod.uid] = self._clock.call_later(max(delay_s, RETRY_MIN_S), partial(self._alarm, pod.uid))

    def _alarm(self, uid: str) -> None:
        """Make a pod active when the delay of `retry_after` has passed, if it is still unschedulable."""
        del self._alarms[uid]
        if uid in self._unschedulable:
            self._make_ready(uid, "ForceActivate")

    def _next(self) -> str:
        """The uid of the next pod: an active one, or else the first that may leave its backoff early; "" for none."""
        return self._next_active() or self._next_from_backoff()

    def _next_active(self) -> str:
        """Pop the uid of the first active pod of the tenant with the smallest share; "" if no pod is active.

        The QueueSort plugin defines the tenants and their shares of the cluster. By default there is only one tenant.
        """
        for tenant, heap in list(self._ready.items()):
            while heap and heap[0].uid not in self._is_ready:
                heapq.heappop(heap)
            if not heap:
                del self._ready[tenant]
        if not self._ready:
            return ""
        if len(self._ready) == 1:
            (tenant,) = self._ready  # its share need not be computed
        else:
            # Between tenants with equal shares, the one whose first pod is ahead in the queue's order wins.
            tenant = min(self._ready, key=lambda each: (self._share(each), self._ready[each][0]))
        return heapq.heappop(self._ready[tenant]).uid

    def _next_from_backoff(self) -> str:
        """End the backoff that would end first, and return that pod's uid; "" if no pod may leave its backoff early."""
        while self._backing_off:
            uid = heapq.heappop(self._backing_off).uid
            if uid in self._is_backing_off:
                self._make_ready(uid, "PopFromBackoffQ")
                if uid in self._is_ready:  # unless its gate has held it back
                    return uid
        return ""

    def failed(
        self, pod: PodView, wakes_on: Change, rejected_by: tuple[Filter, ...] = (), *, for_all: bool = False
    ) -> None:
        """Mark a pod as unschedulable until a change in `wakes_on`.

        A change that frees capacity for one pod wakes all that wait for the same. With `for_all`, the first pod that
        finds the capacity taken sends the others of its group back to wait.
        """
        previous_order = self._known[pod.uid].order if pod.uid in self._known else None
        waiting = self._failed(pod, error=False)
        if waiting is None or previous_order is None:
            return
        waiting.wakes_on, waiting.rejected_by = wakes_on, rejected_by
        key = self._key_of(waiting)
        # A change during the attempt found the pod in flight. Without a retry, that wakeup would be lost.
        missed = pod.uid == self._deciding and bool(self._missed & wakes_on)
        if for_all and not missed and (next_uid := self._released.pop(key, None)):
            # The group has already released its next pod, which would fail too: put it back. All pods of the group
            # count as tried, so this one keeps its position among them.
            waiting.order = previous_order
            if group := self._groups.get(key):
                group.sleep()
            self._dequeue(next_uid)
            self._mark_unschedulable(next_uid, key)
        self._mark_unschedulable(pod.uid, key)
        self.incoming["unschedulable", "ScheduleAttemptFailure"] += 1
        if missed:
            self._retry(pod.uid, "ScheduleAttemptFailure")

    def failed_with_error(self, pod: PodView) -> None:
        """Retry after the back-off: something else went wrong, such as a binding that the server did not accept."""
        if self._failed(pod, error=True) is not None:
            self._retry(pod.uid, "ScheduleAttemptFailure")

    def _failed(self, pod: PodView, *, error: bool) -> _QueuedPod | None:
        """Count a failed attempt, and start the backoff. Returns the pod's entry; None if it was removed meanwhile."""
        waiting = self._known.get(pod.uid)
        if waiting is not None:
            self._release_successor(pod.uid)
            waiting.attempts += 1
            waiting.errors = waiting.errors + 1 if error else 0
            # Without any backoff, a pod whose attempt always ends in an error would be retried without a pause.
            backoff = BACKOFF if error and not self._backoff.initial_s else self._backoff
            failure_count = waiting.errors if error else waiting.attempts
            waiting.not_before_s = self._clock.monotonic() + backoff.delay_s(failure_count)
            waiting.releases = self._releases
            waiting.order = self._next_order(waiting.pod)
            self._dequeue(pod.uid)
        return waiting

    def _next_order(self, pod: PodView) -> Order:
        """The sort key for a pod that enters the queue now: its rank, the time, and a sequence number for ties."""
        self._sequence += 1
        return self._rank(pod), self._clock.monotonic(), self._sequence

    def _release_successor(self, uid: str) -> None:
        """Let a woken group release its next pod, if `uid` is the pod that it released last.

        A group releases one pod at a time. Call this whenever a pod is tried, changed or removed; otherwise the rest of
        its group would wait until the next event.
        """
        waiting = self._known.get(uid)
        if waiting and self._released.get(waiting.group) == uid:
            del self._released[waiting.group]
            self._release(waiting.group)

    def _dequeue(self, uid: str) -> None:
        """Take the pod out of the active, backoff and unschedulable states, and cancel its timer. It stays known."""
        self._is_ready.discard(uid)
        self._is_backing_off.discard(uid)
        if uid in self._unschedulable:
            self._unschedulable.discard(uid)
            self._ungroup(uid)
        if timer := self._timers.pop(uid, None):
            timer.cancel()

    def _group(self, uid: str, key: Hashable) -> None:
        """Add an unschedulable pod to the group `key` of pods that wait for the same events."""
        waiting = self._known[uid]
        waiting.group = key
        if key not in self._groups:
            self._groups[key] = WaitingGroup()
        self._groups[key].add(uid, waiting.order)

    def _ungroup(self, uid: str) -> None:
        key = self._known[uid].group
        del self._groups[key].members[uid]
        if not self._groups[key].members:
            del self._groups[key]

    def _key_of(self, waiting: _QueuedPod) -> Hashable:
        """Return the key of the group in which an unschedulable pod waits.

        Pods that the same events help share a key. Any other pod waits alone, and the key is its uid.
        """
        alike = self._alike(waiting.pod, waiting.rejected_by)
        return waiting.pod.uid if alike is None else (waiting.wakes_on, self._tenant(waiting.pod), alike)

    def _mark_unschedulable(self, uid: str, key: Hashable) -> None:
        """Put the pod into a group, and start the timeout after which it is retried in any case."""
        self._unschedulable.add(uid)
        self._group(uid, key)
        waiting = self._known[uid]
        has_timeout = self._unschedulable_max_s < inf
        # A pod that no change can help needs no timeout, because it cannot have missed a wakeup.
        if waiting.wakes_on and has_timeout and self.times_out(waiting.rejected_by):
            retry = partial(self._retry, uid, "UnschedulableTimeout")
            self._timers[uid] = self._clock.call_later(self._unschedulable_max_s, retry)

    def _retry(self, uid: str, event: str) -> None:
        """Make the pod active, at once or after the rest of its backoff."""
        self._dequeue(uid)
        waiting = self._known[uid]
        delay_s = waiting.not_before_s - self._clock.monotonic()
        # With `keeps_order`, capacity that was freed since the last attempt ends the backoff, except after an error.
        is_capacity_freed = waiting.releases < self._releases and not waiting.errors
        if delay_s <= 0 or is_capacity_freed:
            self._make_ready(uid, event)
            return
        self.incoming["backoff", event] += 1
        self._timers[uid] = self._clock.call_later(delay_s, lambda: self._make_ready(uid, "BackoffComplete"))
        # Only a pod without errors may be popped early, when no other pod is active.
        if not waiting.errors:
            self._is_backing_off.add(uid)
            self._push_backoff(uid, waiting)
            self._wakeup.set()

    def _push_backoff(self, uid: str, waiting: _QueuedPod) -> None:
        """Add a pod to the heap of backoffs, from which `pop` takes pods early while none is active."""
        if len(self._backing_off) > 2 * len(self._known) + 64:
            # The entry of a pod whose backoff has ended stays in the heap. Drop those, or it would grow without bound.
            self._backing_off = [entry for entry in self._backing_off if entry.uid in self._is_backing_off]
            heapq.heapify(self._backing_off)
        # Backoffs that end within the same window count as equal, so that the more important pod comes first.
        window = floor(waiting.not_before_s / WINDOW_S)
        heapq.heappush(self._backing_off, _BackoffEntry(window, waiting.order, uid))

    def _make_ready(self, uid: str, event: str) -> None:
        """Make the pod active, unless its gate holds it back. `event` is the cause, for the metrics."""
        self._dequeue(uid)
        waiting = self._known[uid]
        # The gate returns None if the pod may be tried, and otherwise the changes that may open it.
        gate_wakes_on = self._gate(waiting.pod)
        waiting.gated = gate_wakes_on is not None
        if gate_wakes_on is not None:
            waiting.wakes_on = gate_wakes_on
            # This pod will not be tried. If its group has released it, the next pod must be released in its place.
            self._release_successor(uid)
            # A gated pod waits in a group of its own, whose key is its uid.
            self._mark_unschedulable(uid, key=uid)
            self.incoming["gated", event] += 1
            return
        self.put_back(uid)
        self.incoming["active", event] += 1
