"""`kajitori component` for a whole process: the API server, etcd, or a node with its containers.

The supervisor does not restart a process while its request exists. All functions raise CommandError.
"""

import asyncio
from contextlib import suppress

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.objects.components import APISERVER, ETCD, STOPPED, WHOLE_NODE
from kajitori.client.interface import Client
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import supervisor_of
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.stopped_api import stopped_api
from kajitori.cluster.host.processes import READ_AGAIN, STOP_LIMIT_S, is_component, read_state, stop_limit_s
from kajitori.cluster.host.stopped import Stoppable, start_command, stopped_components
from kajitori.kit.console import warn
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system import signals
from kajitori.kit.waiting import poll, waiting_for

START_LIMIT_S, POLL_S = 240.0, 0.05
RESPONSE_LIMIT_S = 5.0


def write_request(layout: Layout, component: Stoppable, *, is_stopped: bool) -> None:
    request = layout.stop_request(component.key)
    try:
        if is_stopped:
            replace_file(request, b"")
        else:
            request.unlink(missing_ok=True)
    except OSError as error:
        raise CommandError(about_file(error, request)) from error


def stop_process(layout: Layout, record: ClusterRecord, component: Stoppable) -> None:
    """End the process. A node loses its power: nothing on it gets a signal that it could handle."""
    write_request(layout, component, is_stopped=True)
    is_node = component.name == WHOLE_NODE
    signalled: set[int] = set()

    def is_held() -> bool:
        state = read_state(layout, component.process)
        if state is not None and state.pid not in signalled and is_component(state, layout):
            signalled.add(state.pid)  # the supervisor may just have started another process
            with suppress(ProcessLookupError):
                signals.send(state.pid, signals.SIGKILL if is_node else signals.SIGTERM)
        return state is not None and state.is_held

    with waiting_for(f"{component.process} to stop", f"see `kajitori logs {component.process}`"):
        poll(is_held, stop_limit_s(record) + STOP_LIMIT_S, POLL_S)
    if is_node:
        _cut_power(layout, record, component.process)
        _report_stopped_nodes(layout, record)


def _cut_power(layout: Layout, record: ClusterRecord, node: str) -> None:
    from kajitori.cluster.nodes.teardown import power_off_node
    from kajitori.network.errors import NetworkError

    try:
        asyncio.run(power_off_node(layout, record, node))
    except (NetworkError, OSError) as error:
        raise CommandError(f"node {node} was not stopped completely: {one_line(error)}; run this again") from error


def start_process(layout: Layout, record: ClusterRecord, component: Stoppable) -> None:
    """Let the supervisor start the process. Returns when it is ready, or when it runs if what it needs is stopped."""
    write_request(layout, component, is_stopped=False)
    if (supervisor := supervisor_of(layout)) is not None:
        with suppress(ProcessLookupError):
            signals.send(supervisor, READ_AGAIN)
    needed = "" if component.name == ETCD else stopped_api(layout)

    def has_started() -> bool:
        state = read_state(layout, component.process)
        return state is not None and is_component(state, layout) and (state.is_ready or bool(needed))

    with waiting_for(f"{component.process} to start", f"see `kajitori logs {component.process}`"):
        poll(has_started, START_LIMIT_S, POLL_S)
    if needed:
        warn(f"{component.process} will not be ready until you run `{start_command(layout, needed)}`")
    elif component.name in (APISERVER, ETCD):
        _report_stopped_nodes(layout, record)


def _report_stopped_nodes(layout: Layout, record: ClusterRecord) -> None:
    """Annotate the stopped nodes for `why` and the dashboard, if the API responds. Their agents undo that."""
    nodes = [each.process for each in stopped_components(layout, record) if each.name == WHOLE_NODE]

    async def annotate(client: Client) -> None:
        for node in nodes:
            with suppress(NotFound):
                await client.patch(NODE, node, {"metadata": {"annotations": {STOPPED: WHOLE_NODE}}})

    if nodes and not stopped_api(layout):
        try:
            ask(layout, lambda client: asyncio.wait_for(annotate(client), RESPONSE_LIMIT_S))
        except CommandError, TimeoutError:
            names = ", ".join(nodes)
            warn(f"the stop of {names} could not be recorded in the API, so only `kajitori status` will show it")
