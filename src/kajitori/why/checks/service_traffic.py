"""A Service has ready pods, but a NetworkPolicy or its internalTrafficPolicy keeps clients from them."""

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, condition_of, controller_kind_of, labels_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import node_name
from kajitori.network.policy.documents import Direction
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import target_port
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.denials import denies_all_egress, selects_nothing
from kajitori.why.facts.names import closest, listed, pairs
from kajitori.why.facts.services import healthy_pods_of, ready_endpoints
from kajitori.why.facts.sockets import find_other_ports
from kajitori.why.hops import place_of
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.policies import End, policy_hop
from kajitori.why.view import View


@check(core.SERVICE)
async def find(service: Object, view: View) -> Observations:
    pods = await healthy_pods_of(service, view)
    if not pods:
        return
    if not await ready_endpoints(service, view):
        ready_at = (condition_of(pods[0], "Ready") or {}).get("lastTransitionTime") or ""
        yield Observation("unlisted", period=since(max(ready_at, service["metadata"]["creationTimestamp"])))
    is_everywhere = controller_kind_of(pods[0]) == "DaemonSet"
    is_local = service["spec"].get("internalTrafficPolicy") == "Local" and not is_everywhere
    if is_local and (
        nodes := sorted({name_of(each) for each in await view.all(core.NODE)} - set(map(node_name, pods)))
    ):
        yield Observation("local", {"nodes": listed(nodes)})
    policies = await view.all(networking.NETWORK_POLICY, namespace_of(service))
    # The client is unknown, so only the ports of the rules count here.
    for_anyone = [
        e | {"spec": e["spec"] | {"ingress": [{"ports": r.get("ports")} for r in e["spec"].get("ingress") or ()]}}
        for e in policies
    ]
    closed = []
    for port in (ports := service["spec"].get("ports") or ()) if policies else ():
        protocol = port.get("protocol", "TCP")
        if number := target_port(port, pods[0]):
            step = policy_hop(
                for_anyone, Direction.INGRESS, End(pods[0], status_of(pods[0])["podIP"]), None, (protocol, number)
            )
            # A policy is right to deny a port that the pods do not have.
            if step.case == "isolated" and not await find_other_ports(pods[0], (protocol, number), view):
                closed.append((place_of(step).name, number))
    if closed and len(closed) == len(ports) and not await find_other_policies(view, namespace_of(service)):
        root = Ref.to(networking.NETWORK_POLICY, closed[0][0], namespace_of(service))
        about = {"policy": root.name, "port": listed(number for _, number in closed)}
        is_sealed = any(name_of(each) == root.name and denies_all_egress(each) for each in policies)
        isolated = Observation("sealed" if is_sealed else "isolated", about, root=root)
        found = await _find_stray_policy(pods[0], policies, view) or isolated
        yield found


async def _find_stray_policy(pod: Object, policies: list[Object], view: View) -> Observation | None:
    """Finds a policy that selects no pod, and whose selector shows that it is meant for this one."""
    for policy in (each for each in policies if each["spec"].get("ingress")):
        selector = (policy["spec"].get("podSelector") or {}).get("matchLabels") or {}
        is_similar = any(closest(value, [labels_of(pod).get(key, "")]) for key, value in selector.items())
        if is_similar and await selects_nothing(selector, namespace_of(pod), view):
            about = {"policy": name_of(policy), "selector": pairs(selector), "labels": pairs(labels_of(pod))}
            return Observation("unselected", about, root=Ref.of(policy))
    return None
