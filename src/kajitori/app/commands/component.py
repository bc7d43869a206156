"""`kajitori component` stops and starts the scheduler, the controller manager or a kubelet."""

from contextlib import suppress
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import labels_of
from kajitori.api.objects.components import KUBELET, simulated_kubelet_patch
from kajitori.api.objects.machines import SIMULATED
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.host.processes import READ_AGAIN, ComponentState, is_component, read_state
from kajitori.cluster.host.stopped import Stoppable, stoppable_components
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system import signals
from kajitori.kit.waiting import poll, waiting_for

LIMIT_S, POLL_S = 60.0, 0.05


def set_stopped(data_dir: Path, name: str, node: str, *, is_stopped: bool) -> None:
    """Returns when the component has stopped or started. Raises CommandError."""
    layout = Layout(data_dir)
    record = require_record(layout)
    require_running(layout)
    component = Stoppable(name, node) if name == KUBELET else Stoppable(name)
    if component in stoppable_components(record):
        _request(layout, component, is_stopped=is_stopped)
    elif name != KUBELET:
        raise CommandError(f"this machine runs no {name}: run this on a server that has it enabled")
    elif _is_simulated(layout, record, node):
        ask(layout, lambda client: client.patch(NODE, node, simulated_kubelet_patch(is_stopped=is_stopped)))
    else:
        raise CommandError(f"this machine has no node {node}: see `kajitori node list`, and run this on its machine")


def _is_simulated(layout: Layout, record: ClusterRecord, node: str) -> bool:
    with suppress(NotFound):
        return record.runs_simulator and SIMULATED in labels_of(ask(layout, lambda client: client.get(NODE, node)))
    return False


def _ready_state(layout: Layout, name: str) -> ComponentState | None:
    state = read_state(layout, name)
    return state if state is not None and state.is_ready and is_component(state, layout) else None


def _request(layout: Layout, component: Stoppable, *, is_stopped: bool) -> None:
    """A node agent is restarted, with or without its kubelet. The other process only reads the request."""
    is_kubelet = component.name == KUBELET
    if is_kubelet and component.is_stopped(layout) == is_stopped:
        return
    if is_stopped and _ready_state(layout, component.process) is None:
        raise CommandError(
            f"the process {component.process} has not reported that it is ready: see `kajitori status`; after an "
            "upgrade, run `kajitori restart`"
        )
    signalled = _write_request(layout, component, is_stopped=is_stopped)

    def is_done() -> bool:
        if is_kubelet:
            state = _ready_state(layout, component.process)
            return state is not None and state.pid != signalled
        return (_ready_state(layout, component.key) is None) == is_stopped

    goal = f"the {component.name} to {'stop' if is_stopped else 'start'}"
    with waiting_for(goal, f"see `kajitori logs {component.process}`"):
        poll(is_done, LIMIT_S, POLL_S)


def _write_request(layout: Layout, component: Stoppable, *, is_stopped: bool) -> int | None:
    """Returns the pid that was signalled. A process that starts later reads the request by itself."""
    request = layout.stop_request(component.key)
    try:
        if is_stopped:
            replace_file(request, b"")
        else:
            request.unlink(missing_ok=True)
    except OSError as error:
        raise CommandError(about_file(error, request)) from error
    state = read_state(layout, component.process)
    if state is None or not is_component(state, layout):
        return None
    with suppress(ProcessLookupError):
        signals.send(state.pid, signals.SIGTERM if component.name == KUBELET else READ_AGAIN)
    return state.pid
