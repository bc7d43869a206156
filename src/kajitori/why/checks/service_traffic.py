"""A Service has ready pods, but a NetworkPolicy or its internalTrafficPolicy keeps clients from them."""

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, condition_of, controller_kind_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import containers_of, node_name
from kajitori.network.policy.documents import Direction
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import port_number
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.names import listed
from kajitori.why.facts.services import may_be_unused, pods_of, ready_endpoints
from kajitori.why.facts.status import is_healthy, state_since
from kajitori.why.gate.risks import Risk
from kajitori.why.policies import End, policy_hop
from kajitori.why.view import View


@check(
    "network",
    core.SERVICE,
    isolated=Text(
        "Isolated",
        "NetworkPolicy {policy} isolates its pods, and no rule allows port {port} from any client",
        "add an ingress rule for the Service's clients and its targetPort",
        risk=Risk.PROTECTION,
    ),
    local=Text(
        "LocalTrafficPolicy",
        "internalTrafficPolicy is Local, so clients on {nodes} reach no pod",
        "set it to Cluster, or run a pod on every node",
        risk=Risk.INTENDED,
    ),
    unlisted=Text(
        "NoEndpoints",
        "its pods are ready, but it has no ready endpoint",
        "check that the controller manager is running",
    ),
)
async def find(service: Object, view: View) -> Findings:
    pods = [each for each in await pods_of(service, view) if is_healthy(each)]
    if not pods:
        return
    if not await ready_endpoints(service, view):
        since = (condition_of(pods[0], "Ready") or {}).get("lastTransitionTime") or ""
        yield Finding(
            "unlisted",
            state=state_since(max(since, service["metadata"]["creationTimestamp"]), view.now_s),
            is_symptom=True,
        )
    is_everywhere = controller_kind_of(pods[0]) == "DaemonSet"
    is_local = service["spec"].get("internalTrafficPolicy") == "Local" and not is_everywhere
    if is_local and (
        nodes := sorted({name_of(each) for each in await view.all(core.NODE)} - set(map(node_name, pods)))
    ):
        yield Finding("local", {"nodes": listed(nodes)}, is_latent=True)
    policies = await view.all(networking.NETWORK_POLICY, namespace_of(service))
    # The client is unknown, so only the ports of the rules count here.
    for_anyone = [
        e | {"spec": e["spec"] | {"ingress": [{"ports": r.get("ports")} for r in e["spec"].get("ingress") or ()]}}
        for e in policies
    ]
    declared = {"ports": [port for each in containers_of(pods[0]["spec"]) for port in each.get("ports") or ()]}
    closed = []
    for port in (ports := service["spec"].get("ports") or ()) if policies else ():
        protocol = port.get("protocol", "TCP")
        if number := port_number(declared, port.get("targetPort", port["port"]), protocol):
            hop = policy_hop(
                for_anyone, Direction.INGRESS, End(pods[0], status_of(pods[0])["podIP"]), None, (protocol, number)
            )
            closed += [(hop.name, number)] if hop.state == "broken" else []
    if closed and len(closed) == len(ports) and not await find_other_policies(view, namespace_of(service)):
        root = Ref.to(networking.NETWORK_POLICY, closed[0][0], namespace_of(service))
        yield Finding(
            "isolated",
            {"policy": root.name, "port": listed(number for _, number in closed)},
            root=root,
            is_latent=may_be_unused(service),
        )
