"""A node is not ready or does not exist, so the status of its pods is stale."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, condition_is, condition_of, is_deleting, labels_of, name_of
from kajitori.api.objects.components import OF_NODE, stopped_on
from kajitori.api.objects.machines import MACHINE_IP, SIMULATED, is_adoptable
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.errors import classify
from kajitori.why.facts.status import is_healthy
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_ERRORS = {"runtime": "container runtime is down|PLEG is not healthy", "network": "NetworkPluginNotReady"}
"""The messages of a running kubelet in the condition Ready."""


@check(core.POD, core.NODE, in_deletion=True, for_components=True)
async def find(obj: Object, view: View) -> Observations:
    is_pod = is_a(obj, core.POD)
    name = node_name(obj) if is_pod else name_of(obj)
    if not name or (is_pod and (is_terminal(obj) or (is_healthy(obj) and not is_deleting(obj)))):
        return
    if (node := await view.get(core.NODE, name)) is None:
        yield Observation("absent", {"node": name})
    elif not condition_is(node, "Ready") and not set(OF_NODE) & set(stopped_on(node)):
        error = (condition_of(node, "Ready") or {}).get("message") or "it has reported no status"
        case = classify(error, _ERRORS, "not_ready")
        is_server = LABEL_ROLE_CONTROL_PLANE in labels_of(node) and MACHINE_IP in annotations_of(node)
        if case == "not_ready" and is_server:
            case = "server_down"
        elif case == "not_ready" and is_adoptable(node) and SIMULATED not in labels_of(node):
            case = "not_adopted"
        yield Observation(case, {"node": name, "error": error}, root=Ref.of(node))
