"""The last status of a pod that has ended: nothing in it still waits (upstream's `TerminatePod`)."""

from kajitori.api.meta import Object
from kajitori.api.objects.pods import TERMINAL, is_sidecar, is_static
from kajitori.kubelet.pods.state import LOST_EXIT_CODE, LOST_REASON

NEVER_SEEN = "The container could not be located when the pod was terminated"


def final_status(pod: Object, status: Object, *, was_initializing: bool = False) -> Object:
    """Return the final status of a pod that has ended.

    Containers that should have run, but have no recorded exit, are marked as terminated with ContainerStatusUnknown. A
    pod without a terminal phase becomes Failed, unless it is a static pod, which may be started again.

    `was_initializing` means that ending the pod stopped an init container. Even an exit code of 0 then does not show
    that the main containers were due to run.
    """
    inits, mains = status.get("initContainerStatuses") or [], status["containerStatuses"]
    final = dict(status)
    if not was_initializing and _reached_main_containers(pod["spec"], inits, mains):
        final["containerStatuses"] = [_ended(container) for container in mains]
    if inits:
        # Init containers after the last one that has started were never due to run, and stay waiting.
        # The first init container counts as due even if it has not started.
        due_count = max((number for number, init in enumerate(inits, 1) if _has_begun(init)), default=1)
        final["initContainerStatuses"] = [*map(_ended, inits[:due_count]), *inits[due_count:]]
    if status["phase"] not in TERMINAL and not is_static(pod):
        final["phase"] = "Failed"
    return final


def _reached_main_containers(spec: Object, inits: list[Object], mains: list[Object]) -> bool:
    """Whether the main containers were due to run: one has begun, or the last init container was done.

    `inits` and `mains` are container statuses. A sidecar is done once it has started.
    """
    if not inits or any(map(_has_begun, mains)):
        return True
    last, state = spec["initContainers"][-1], inits[-1]["state"]
    if is_sidecar(last):
        return "running" in state and bool(inits[-1].get("started"))
    runs = (state.get("terminated"), (inits[-1].get("lastState") or {}).get("terminated"))
    return any(run is not None and run.get("exitCode") == 0 for run in runs)


def _has_begun(container: Object) -> bool:
    """Whether a container status shows any run: a current one, or an earlier one in `lastState`."""
    return "waiting" not in container["state"] or "terminated" in (container.get("lastState") or {})


def _ended(container: Object) -> Object:
    """Return a container status as terminated. One without a recorded exit gets the reason ContainerStatusUnknown."""
    if "terminated" in container["state"]:
        return container
    end = {"exitCode": LOST_EXIT_CODE, "reason": LOST_REASON, "message": NEVER_SEEN}
    return container | {"state": {"terminated": end}}
