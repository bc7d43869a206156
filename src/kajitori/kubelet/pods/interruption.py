"""Decides whether a pod fails because its node or its sandbox stopped before its work was done.

The exit code does not show that: many programs exit with 0 on SIGTERM.
"""

from kajitori.api.objects.pods import is_sidecar
from kajitori.kubelet.pods.state import PodEnd, PodState
from kajitori.kubelet.pods.stops import StopReason
from kajitori.kubelet.runtime.interface import ContainerRecord

BY_SHUTDOWN = PodEnd("Terminated", "Pod was terminated in response to imminent node shutdown.")
BY_NODE_FAILURE = PodEnd("Terminated", "Pod's processes were gone when the node's container runtime started.")
BY_LOST_SANDBOX = PodEnd(reason="", message="")
"""This is no disruption, because the pod itself may have killed its sandbox."""

_VANISHED = (255, "Unknown")
"""containerd's exit code and reason for a running container that it no longer finds at its start."""


def end_after_interruption(state: PodState) -> PodEnd | None:
    """The end of a pod whose containers were interrupted and will not run again; None for any other pod."""
    if state.spec.get("restartPolicy") != "Never" and not state.is_leaving:
        return None  # the containers run again
    runs = _deciding_runs(state)
    if any(run.id in state.shut_down for run in runs):
        return BY_SHUTDOWN
    if state.sandbox is None and any((run.exit_code, run.reason) == _VANISHED for run in runs):
        return BY_NODE_FAILURE  # a power failure leaves no note
    if any(state.stops.get(run.id) is StopReason.LOST_SANDBOX for run in runs):
        return BY_LOST_SANDBOX
    return None


def _deciding_runs(state: PodState) -> list[ContainerRecord]:
    """The latest runs of the containers that decide the pod's result. A sidecar is always stopped by a signal."""
    inits = [each for each in state.spec.get("initContainers") or () if not is_sidecar(each)]
    runs = (state.latest(each["name"]) for each in (*inits, *state.spec["containers"]))
    return [run for run in runs if run is not None]
