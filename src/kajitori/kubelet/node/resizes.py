"""Admits in-place pod resizes (KEP-1287) while the node has capacity, and defers the others."""

from collections.abc import Callable, Iterable, Iterator, Mapping

from kajitori.api.meta import Object, condition_of
from kajitori.api.objects.pods import GUARANTEED, is_terminal, pod_requests, qos_class
from kajitori.kit.clock import Clock
from kajitori.kubelet.devices.cpu_manager import exclusive_counts
from kajitori.kubelet.node.preemption import to_push_out
from kajitori.kubelet.pods.granted import IN_PROGRESS, as_granted, as_reported, waiting_resize
from kajitori.kubelet.pods.resize_message import resize_message
from kajitori.kubelet.pods.resizing import DEFERRED, amounts_in_force, rejected
from kajitori.kubelet.pods.worker import PodWorker

_PINNED = 'Resize is infeasible for Guaranteed Pods alongside CPU Manager policy "static"'


class Resizes:
    """`workers` is the node's live table of pods by uid, `changed` is called when a pod's share may have changed."""

    def __init__(
        self,
        workers: Mapping[str, PodWorker],
        allocatable: Callable[[], Mapping[str, str]],
        clock: Clock,
        changed: Callable[[], None],
        push_out: Callable[[Iterable[Object]], object],
        *,
        static_cpus: bool = False,
    ) -> None:
        """`push_out` preempts pods for a critical one."""
        self._workers = workers
        self._allocatable = allocatable
        self._clock = clock
        self._changed = changed
        self._push_out = push_out
        self._static_cpus = static_cpus

    def holders(self, but: PodWorker | None = None) -> Iterator[Object]:
        """The pods that hold resources of the node, each with the amounts that it was granted."""
        for worker in self._workers.values():
            state = worker.state
            # A pod that has left the API holds nothing, though its containers may take a moment to end: the scheduler
            # has given its place away. Upstream's agent counts the same.
            is_gone = is_terminal(state.pod) or state.removed or (state.end and state.torn_down)
            if worker is not but and state.admitted and not is_gone:
                yield state.pod

    def judge(self, worker: PodWorker, pod: Object) -> Object:
        """Check whether the node can give the resources that the pod now asks for. Returns the pod with those that it
        has been granted."""
        state = worker.state
        if state.wanted is None and pod["spec"] == state.pod["spec"]:
            return pod
        held, generation = as_granted(pod, state.pod), pod["metadata"].get("generation")
        if self._static_cpus and exclusive_counts(pod) != exclusive_counts(held):
            if state.wanted is None or state.wanted["metadata"].get("generation") != generation:
                worker.record_event(
                    "Warning", "ResizeInfeasible", resize_message("infeasible", pod, generation, _PINNED)
                )
            state.resize_rejected, state.wanted = ("Infeasible", _PINNED), pod
            return held
        rejection = rejected(pod, self.holders(worker), self._allocatable()) if held["spec"] != pod["spec"] else None
        if rejection is None:
            state.resize_rejected = state.resize_waits_since_s = state.wanted = None
            if held["spec"] != pod["spec"]:
                state.resize_generation, state.resize_error = generation, ""
                worker.record_event("Normal", "ResizeStarted", resize_message("started", pod, generation))
        else:
            reported = state.wanted if state.resize_rejected else None
            if reported is None or reported["metadata"].get("generation") != generation:
                worker.record_event(
                    "Warning", "ResizeDeferred", resize_message(rejection[0], pod, generation, rejection[1])
                )
            state.resize_rejected, state.wanted = (DEFERRED, rejection[1]), pod
            others = list(self.holders(worker))
            self._push_out(to_push_out(pod, others, lambda left: rejected(pod, left, self._allocatable()) is None))
            if state.resize_waits_since_s is None:
                state.resize_waits_since_s = self._clock.monotonic()
        self._changed()
        return pod if rejection is None else held

    def recall(self, worker: PodWorker) -> None:
        """Remember the resources that an earlier agent has given to a pod. For others, which the pod was not granted or
        which were asked for since, it waits until `retry`."""
        state = worker.state
        state.resized = amounts_in_force(state.pod)
        if begun := condition_of(state.pod, IN_PROGRESS):
            state.resize_generation = begun.get("observedGeneration") or state.pod["metadata"].get("generation")
        state.resize_rejected = waiting_resize(state.pod)
        granted = as_reported(state.pod)
        if state.resize_rejected is not None or pod_requests(granted) != pod_requests(state.pod):
            state.wanted, state.pod = state.pod, granted
            state.resize_waits_since_s = self._clock.monotonic()

    def retry(self) -> None:
        """Re-evaluate the deferred resizes, because a pod was removed or has shrunk. The more important pod comes
        first, then the guaranteed one, then the one that has waited longest."""
        waiting = [worker for worker in self._workers.values() if worker.state.wanted is not None]
        for worker in sorted(waiting, key=_turn):
            if worker.state.wanted is not None:
                worker.update(self.judge(worker, worker.state.wanted))


def _turn(worker: PodWorker) -> tuple[int, bool, float]:
    pod = worker.state.pod
    return (
        -int(pod["spec"].get("priority") or 0),
        qos_class(pod) != GUARANTEED,
        worker.state.resize_waits_since_s or 0.0,
    )
