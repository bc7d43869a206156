"""`kajitori component` and `kajitori status` in the playground, where annotations of Nodes stop the components."""

from collections.abc import Sequence
from contextlib import suppress

from kajitori.api.errors import BadRequest, StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import name_of
from kajitori.api.objects.components import (
    APISERVER,
    CONTROLLER_MANAGER,
    KUBELET,
    OF_NODE,
    SCHEDULER,
    STOPPABLE,
    STOPPED,
    WHOLE_NODE,
    simulated_stop_patch,
    start_command,
    stopped_on,
)
from kajitori.api.objects.machines import SIMULATED_PREFIX
from kajitori.client.interface import Client
from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.sim.node import failure_of

CONTROL_PLANE_NODE = f"{SIMULATED_PREFIX}1"
_USAGE = Message("Usage: kajitori component stop|start apiserver|scheduler|controller-manager|kubelet NODE|node NODE")


async def set_stopped(client: Client, name: str, node: str, *, is_stopped: bool) -> None:
    """Raises StatusError."""
    if name not in (APISERVER, *STOPPABLE, WHOLE_NODE) or (name in OF_NODE) != bool(node):
        raise BadRequest(
            Message("the component must be apiserver, scheduler, controller-manager, or kubelet or node with a name")
        )
    if name in OF_NODE:
        await client.patch(NODE, node, simulated_stop_patch(name, is_stopped=is_stopped))
        return
    others = set(stopped_on(await client.get(NODE, CONTROL_PLANE_NODE))) - {*OF_NODE, name}
    stopped = ",".join(sorted(others | {name} if is_stopped else others))
    await client.patch(NODE, CONTROL_PLANE_NODE, {"metadata": {"annotations": {STOPPED: stopped or None}}})


async def is_apiserver_stopped(client: Client) -> bool:
    """The page and the lessons need the playground's API server, so it is stopped only for its other clients."""
    with suppress(StatusError):
        return APISERVER in stopped_on(await client.get(NODE, CONTROL_PLANE_NODE))
    return False


async def require_apiserver(call: Call) -> None:
    """Raises Failure with kubectl's message while the playground's API server is stopped."""
    if call.context.containers and await is_apiserver_stopped(call.context.client):
        command = start_command(APISERVER, "")
        advice = call.context.translate(Message(t"The API server is stopped: run `{command}`."))
        raise Failure(f"The connection to the server was refused - did you specify the right host or port?\n{advice}")


async def run_component(call: Call, arguments: Sequence[str]) -> int:
    if {"-h", "--help"} & set(arguments):
        call.out(f"{_USAGE}\n")
        return 0
    if len(arguments) not in (2, 3) or arguments[0] not in ("stop", "start"):
        raise Failure(_USAGE, 2)
    verb, name, node = (*arguments, "")[:3]
    try:
        await set_stopped(call.context.client, name, node, is_stopped=verb == "stop")
    except StatusError as error:
        raise Failure("Error: " + str(error)) from None
    title = f"{name} of {node}" if name == KUBELET else f"{name} {node}".strip()
    call.out(f"{title} {'stopped' if verb == 'stop' else 'started'}\n")
    return 0


async def run_status(call: Call, arguments: Sequence[str]) -> int:
    if arguments:
        raise Failure(Message("Usage: kajitori status"), 2)
    nodes = {name_of(each): each for each in (await call.context.client.list(NODE)).items}

    def state(name: str, node: str) -> str:
        stopped = stopped_on(nodes[node]) if node in nodes else []
        if name == KUBELET and WHOLE_NODE in stopped:
            return f"stopped with its node: run `{start_command(WHOLE_NODE, node)}`"
        if name in stopped:
            return f"stopped: run `{start_command(name, node)}`"
        return (name == KUBELET and failure_of(nodes[node])) or "running"

    rows = {name: state(name, CONTROL_PLANE_NODE) for name in (APISERVER, CONTROLLER_MANAGER, SCHEDULER)}
    rows |= {f"{KUBELET} {node}": state(KUBELET, node) for node in nodes}
    call.out("\n".join((*aligned([("COMPONENT", "STATUS"), *rows.items()]), "")))
    return int(any(each != "running" for each in rows.values()))
