"""The invariants of every status that a node reports, real or simulated."""

from kajitori.api.meta import condition_is
from kajitori.api.objects.pods import TERMINAL, is_sidecar
from kajitori.kubelet.pods.status import known_status


def broken_in_status(spec, old, new):
    """Yields the invariants that the step from the status `old` to `new` breaks."""
    phase = new["phase"]
    inits = new.get("initContainerStatuses") or ()
    running = {each["name"] for each in (*inits, *new.get("containerStatuses", ())) if "running" in each["state"]}
    if old.get("phase") in TERMINAL and phase != old["phase"]:
        yield f"a terminal phase has changed to {phase}"
    if old.get("phase") not in TERMINAL and phase in TERMINAL and running:
        yield f"{phase} while {running} is shown as running"
    if phase != "Running" and condition_is({"status": new}, "Ready"):
        yield f"Ready while {phase}"
    is_restarting_all = condition_is({"status": new}, "AllContainersRestarting")
    if phase == "Running" and running & _plain_inits(spec) and not is_restarting_all:
        yield "Running while an init container is shown as running"


def broken_on_node(state, new):
    """The same, and also those that compare the status with the runtime's records."""
    old, phase = known_status(state), new["phase"]
    yield from broken_in_status(state.spec, old, new)
    running = {record.name for record in state.running()}
    if old.get("phase") not in TERMINAL and phase in TERMINAL and running:
        yield f"{phase} while {running} runs"
    if phase == "Running" and running & _plain_inits(state.spec) and not state.restarting_all:
        yield "Running while an init container runs"


def _plain_inits(spec):
    return {each["name"] for each in spec.get("initContainers") or () if not is_sidecar(each)}
