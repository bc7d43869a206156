"""`kajitori component` stops and starts a component of the control plane, a kubelet, or a whole node."""

from contextlib import suppress
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import labels_of
from kajitori.api.objects.components import APISERVER, ETCD, KUBELET, OF_NODE, WHOLE_NODE, simulated_stop_patch
from kajitori.api.objects.machines import SIMULATED
from kajitori.app.commands.component_process import start_process, stop_process, write_request
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.etcd.stopped_api import stopped_api
from kajitori.cluster.host.processes import READ_AGAIN, ComponentState, is_component, read_state
from kajitori.cluster.host.stopped import (
    Stoppable,
    start_command,
    stoppable_components,
    stopped_components,
)
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.system import signals
from kajitori.kit.waiting import poll, waiting_for

LIMIT_S, POLL_S = 60.0, 0.05


def set_stopped(data_dir: Path, name: str, node: str, *, is_stopped: bool) -> None:
    """Returns when the component has stopped or started. Raises CommandError."""
    layout = Layout(data_dir)
    record = require_record(layout)
    require_running(layout)
    own = (each for each in stoppable_components(record) if each.name == name)
    component = next((each for each in own if name not in OF_NODE or each.process == node), None)
    if component is not None:
        _set_own(layout, record, component, is_stopped=is_stopped)
    elif name not in OF_NODE:
        raise CommandError(_describe_absent(record, name))
    elif _is_simulated(layout, record, node):
        ask(layout, lambda client: client.patch(NODE, node, simulated_stop_patch(name, is_stopped=is_stopped)))
    else:
        raise CommandError(f"this machine has no node {node}: see `kajitori node list`, and run this on its machine")


def start_all(layout: Layout, record: ClusterRecord) -> None:
    """Start the stopped components of a running machine, those that others depend on first. Raises CommandError."""
    for component in stopped_components(layout, record):
        _set_own(layout, record, component, is_stopped=False)
        progress(f"{component.arguments} started")


def _set_own(layout: Layout, record: ClusterRecord, component: Stoppable, *, is_stopped: bool) -> None:
    if not component.is_whole_process:
        _request(layout, component, is_stopped=is_stopped)
    elif is_stopped:
        stop_process(layout, record, component)
    else:
        start_process(layout, record, component)


def _describe_absent(record: ClusterRecord, name: str) -> str:
    if name == APISERVER and record.store == "memory":
        return (
            "this API server keeps all objects in its memory, so a stop would lose them: "
            "create another cluster with `--store sqlite`"
        )
    if name == ETCD and record.role.is_server:
        where = "external etcd: stop that where it runs" if record.has_external_etcd else f"{record.store}, not in etcd"
        return f"this cluster keeps its objects in {where}; a cluster that is created with `--store etcd` runs etcd"
    return f"this machine runs no {name}: run this on a server that has it enabled"


def _is_simulated(layout: Layout, record: ClusterRecord, node: str) -> bool:
    if record.runs_simulator and (api := stopped_api(layout)):
        raise CommandError(f"a simulated node's state is in the API: first run `{start_command(layout, api)}`")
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
    if is_kubelet and (node := Stoppable(WHOLE_NODE, component.process)).is_stopped(layout):
        raise CommandError(f"the whole node is stopped: first run `{start_command(layout, node.arguments)}`")
    is_api_stopped = bool(stopped_api(layout))
    if is_stopped and not is_api_stopped and _ready_state(layout, component.process) is None:
        raise CommandError(
            f"the process {component.process} has not reported that it is ready: see `kajitori status`; after an "
            "upgrade, run `kajitori restart`"
        )
    write_request(layout, component, is_stopped=is_stopped)
    signalled = _signal(layout, component)
    if is_api_stopped and (is_kubelet or not is_stopped):
        return  # it cannot become ready yet

    def is_done() -> bool:
        if is_kubelet:
            state = _ready_state(layout, component.process)
            return state is not None and state.pid != signalled
        return (_ready_state(layout, component.key) is None) == is_stopped

    goal = f"the {component.name} to {'stop' if is_stopped else 'start'}"
    with waiting_for(goal, f"see `kajitori logs {component.process}`"):
        poll(is_done, LIMIT_S, POLL_S)


def _signal(layout: Layout, component: Stoppable) -> int | None:
    """Returns the pid that was signalled. A process that starts later reads the request by itself."""
    state = read_state(layout, component.process)
    if state is None or not is_component(state, layout):
        return None
    with suppress(ProcessLookupError):
        signals.send(state.pid, signals.SIGTERM if component.name == KUBELET else READ_AGAIN)
    return state.pid
