"""The scheduler, the controller manager, a kubelet or a node was stopped with `kajitori component stop`, or another
of Kajitori's components is stalled or not ready.

With several servers, a workload is affected only if the component is stopped or stalled on all of them."""

from contextlib import suppress
from dataclasses import replace

from kajitori.api.errors import Forbidden, NotFound, StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, condition_is, condition_of, is_deleting, labels_of, name_of
from kajitori.api.objects.components import (
    CONTROLLER_MANAGER,
    OF_NODE,
    PROCESS,
    SCHEDULER,
    STALLED,
    STOPPED_REASON,
    UNHEALTHY_REASON,
    WHOLE_NODE,
    is_component_pod,
    start_command,
    stopped_on,
)
from kajitori.api.objects.machines import MACHINE_IP, OF_FIRST_MACHINE, SIMULATED
from kajitori.api.objects.pods import is_ready, is_terminal, node_name
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.client.interface import Disconnected
from kajitori.kit.translations import Message
from kajitori.machines.facts import FACTS, facts_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import RECENT_S
from kajitori.why.facts.scheduling import is_unscheduled
from kajitori.why.facts.status import is_healthy
from kajitori.why.kinds import WORKLOADS, is_a
from kajitori.why.observations import UNDER_WAY, Observation, Observations, since
from kajitori.why.view import Unreadable, View

_CONTROLLERS = "controllers"
"""The process of the scheduler and the controller manager."""


@check(core.POD, core.NODE, *WORKLOADS, in_deletion=True, for_components=True)
async def find(obj: Object, view: View) -> Observations:
    if is_a(obj, core.NODE):
        for component in stopped_on(obj):
            yield await _stopped_on_node(component, obj, view)
    elif found := await (_of_pod(obj, view) if is_a(obj, core.POD) else _of_cluster(CONTROLLER_MANAGER, view)):
        yield found


def _stopped(component: str, node: Object | None, cluster_option: str) -> Observation:
    name = name_of(node) if node else ""
    about = {"node": name, "command": start_command(component, name) + cluster_option}
    return Observation(component.replace("-", "_"), about, root=Ref.of(node) if node else None)


async def _stopped_on_node(component: str, node: Object, view: View) -> Observation:
    """With several machines, the fix names the one on which to run it."""
    found, elsewhere = _stopped(component, node, view.cluster_option), _stopped(component, node, "")
    if MACHINE_IP not in annotations_of(node):
        return found
    if component in OF_NODE:
        has_joined = not OF_FIRST_MACHINE.fullmatch(name_of(node)) and FACTS in annotations_of(node)
        return replace(elsewhere, case=f"joined_{component}") if has_joined else found
    if await _of_cluster(component, view):
        return found
    return replace(elsewhere, case="on_one_server", parameters={**elsewhere.parameters, "component": component})


async def _of_pod(pod: Object, view: View) -> Observation | None:
    if is_unscheduled(pod) and pod["spec"].get("schedulerName") == "default-scheduler":
        return await _of_cluster(SCHEDULER, view)
    if is_component_pod(pod) and is_ready(pod):
        return _recent_restart(pod, view.now_s)
    if not node_name(pod) or is_terminal(pod):
        return None
    if is_healthy(pod) and not is_deleting(pod):
        return await _of_stopped_node(node_name(pod), view)
    own = labels_of(pod).get("component", "").removeprefix("kube-") if is_component_pod(pod) else ""
    with suppress(Unreadable):
        node = await view.get(core.NODE, node_name(pod))
        if node is None:
            return None
        for component in stopped_on(node):
            if component in (own, *OF_NODE):
                return await _stopped_on_node(component, node, view)
        if not condition_is(node, "Ready"):
            return None
    if is_component_pod(pod) and not is_ready(pod):
        ready = condition_of(pod, "Ready") or {}
        if ready.get("reason") == STALLED:
            return _stall("stalled", pod, ready)
        began = ready.get("lastTransitionTime") or pod["metadata"]["creationTimestamp"]
        return Observation("not_ready", {"pod": name_of(pod)}, period=since(began))
    return None


async def _of_stopped_node(name: str, view: View) -> Observation | None:
    """The pods of a stopped node look healthy until it becomes NotReady. Nothing else suggests that, so a node that
    cannot be read is not worth a note."""

    async def read() -> Object | None:
        if view.has_listed(core.NODE, "") or view.is_offline:
            return await view.find(core.NODE, name)
        with suppress(StatusError, Disconnected):
            return await view.client.get(core.NODE, name)
        return None

    node = await view.once(("stopped node", name), read)
    return await _stopped_on_node(WHOLE_NODE, node, view) if node and WHOLE_NODE in stopped_on(node) else None


def _stall(case: str, pod: Object, report: Object) -> Observation:
    """The root is the node, so that the components of one process share one finding."""
    about = {"process": annotations_of(pod)[PROCESS], "stall": report.get("message", "")}
    return Observation(case, about, root=Ref.to(core.NODE, node_name(pod)))


def _recent_restart(pod: Object, now_s: float) -> Observation | None:
    for container in pod["status"].get("containerStatuses") or ():
        ended = (container.get("lastState") or {}).get("terminated") or {}
        if ended.get("reason") == STALLED and now_s - parse_timestamp(ended["finishedAt"]) < RECENT_S:
            return replace(_stall("restarted", pod, ended), period=UNDER_WAY)
    return None


def _has_stalled_controllers(node: Object) -> bool:
    facts = facts_of(node)
    return facts is not None and _CONTROLLERS in facts.stalled


async def _of_cluster(component: str, view: View) -> Observation | None:
    async def read() -> Observation | None:
        nodes = await _list_nodes(view)
        servers = [
            each for each in nodes if LABEL_ROLE_CONTROL_PLANE in labels_of(each) or component in stopped_on(each)
        ]
        if servers and all(map(_has_stalled_controllers, servers)):
            return Observation("controllers_stalled", {"process": _CONTROLLERS}, root=Ref.of(servers[0]))
        if servers:
            is_stopped = all(component in stopped_on(each) for each in servers)
            return _stopped(component, servers[0], view.cluster_option) if is_stopped else None
        if nodes and SIMULATED in labels_of(nodes[0]) and not view.is_offline:  # no node agent reports for the server
            status = await view.client.get(core.COMPONENT_STATUS, component)
            reason = annotations_of(status).get(UNHEALTHY_REASON)
            if reason == STOPPED_REASON:
                return _stopped(component, None, view.cluster_option)
            if reason == STALLED:
                return Observation("controllers_stalled", {"process": _CONTROLLERS})
        return None

    async def read_if_allowed() -> Observation | None:
        try:
            return await read()
        except Forbidden, NotFound:
            return None
        except (StatusError, Disconnected) as error:
            raise view.record_failure(Message(t"the state of the {component} could not be read: {error}")) from None

    return await view.once(("stopped", component), read_if_allowed)


async def _list_nodes(view: View) -> list[Object]:
    """Those of the servers, or else the first one. Not all nodes are read for this."""
    if view.has_listed(core.NODE, "") or view.is_offline:
        return await view.some(core.NODE)
    servers = (await view.client.list(core.NODE, label_selector=LABEL_ROLE_CONTROL_PLANE)).items
    return servers or (await view.client.list(core.NODE, limit=1)).items
