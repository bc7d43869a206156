"""A NetworkPolicy blocks a container from a Service that it is configured to use, or from DNS."""

import json
import re
from contextlib import suppress

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import containers_of
from kajitori.api.selectors import from_label_selector
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.connections import connection_hops
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import UNRESOLVABLE, Address, addresses_of
from kajitori.why.facts.containers import port_number
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.services import intended_port, pods_of, port_of, selector_of
from kajitori.why.facts.status import is_healthy
from kajitori.why.gate.risks import Risk
from kajitori.why.policies import End
from kajitori.why.view import Unreadable, View

_DROPPED = re.compile(r"(?i)timed? ?out|EAI_AGAIN|temporary failure")


@check(
    "network",
    core.POD,
    blocked=Text(
        "Isolated",
        "container {container} cannot reach {host}: {verdict}",
        "allow this traffic with a further policy",
        risk=Risk.PROTECTION,
    ),
    other_plugin=Text(
        "OtherPolicies",
        "container {container} cannot reach {host}, on which these may decide: {policies}",
        "ask the network plugin for its verdict",
    ),
    dns=Text(
        "Isolated",
        "NetworkPolicy {policy} restricts the pod's egress, and no rule allows DNS",
        "allow egress to port 53",
        risk=Risk.PROTECTION,
    ),
    outside=Text(
        "Isolated",
        "container {container} cannot reach {host}, because NetworkPolicy {policy} allows no egress out of the cluster",
        "add an egress rule with an ipBlock for that host, and its port",
        risk=Risk.PROTECTION,
    ),
)
async def find(pod: Object, view: View) -> Findings:
    addresses, ip, namespace = await addresses_of(pod, view), status_of(pod).get("podIP"), namespace_of(pod)
    addresses = [e for e in addresses if e.is_failing or e.container.is_troubled(view.now_s) or not view.is_scan]
    if not addresses or not ip:
        return
    if others := await find_other_policies(view, namespace, *(each.namespace for each in addresses if each.service)):
        for each in (one for one in addresses if one.is_failing and _DROPPED.search(str(one.evidence))):
            about = {"container": each.container.name, "host": each.host, "policies": others}
            yield Finding("other_plugin", about, each.evidence, state="unknown")
        return
    policies = {namespace: await view.all(networking.NETWORK_POLICY, namespace)}
    own = [
        e
        for e in policies[namespace]
        if from_label_selector(e["spec"].get("podSelector") or {}).matches(labels_of(pod))
    ]
    isolating = [each for each in own if "Egress" in each["spec"].get("policyTypes", ())]
    rules = [rule for each in isolating for rule in each["spec"].get("egress") or ()]
    lacks_dns = (
        isolating and not pod["spec"].get("hostNetwork") and not any(_may_allow_dns(e, namespace) for e in rules)
    )
    if lacks_dns and await _needs_dns_rule(addresses, view):
        yield Finding("dns", {"policy": name_of(isolating[0])}, addresses[0].evidence, root=Ref.of(isolating[0]))
        return
    is_confined = isolating and all(
        rule.get("to") and not any("ipBlock" in e for e in rule["to"]) for rule in rules if not _is_for_dns(rule)
    )
    for each in addresses:
        if is_confined and each.is_failing and not each.namespace and not pod["spec"].get("hostNetwork"):
            about = {"container": each.container.name, "host": each.host, "policy": name_of(isolating[0])}
            yield Finding("outside", about, each.evidence, root=Ref.of(isolating[0]))
        if not each.service or not (port := port_of(each.service, each.port or intended_port(each.service, 0) or 0)):
            continue
        policies[each.namespace] = await view.all(networking.NETWORK_POLICY, each.namespace)
        servers = await pods_of(each.service, view) if any(policies.values()) else []
        for server in [one for one in servers if is_healthy(one)][:1]:
            protocol, target = port.get("protocol", "TCP"), port.get("targetPort") or port["port"]
            numbers = (port_number(one, target, protocol) for one in containers_of(server["spec"]))
            if not (number := next(filter(None, numbers), 0)):
                continue
            egress, *ingress = connection_hops(
                policies, await _end(pod, view), await _end(server, view), (protocol, number)
            )
            for hop in (hop for hop in (egress, *ingress) if hop.state == "broken"):
                about = {"container": each.container.name, "host": each.host, "verdict": hop.message}
                direction = "egress" if hop is egress else "ingress"
                spec = next(one["spec"] for one in policies[hop.namespace] if name_of(one) == hop.name)
                yield Finding(
                    "blocked",
                    about,
                    [*each.evidence, Evidence(f"{direction} of {hop.name}", json.dumps(spec.get(direction, []))[:400])],
                    root=Ref.to(networking.NETWORK_POLICY, hop.name, hop.namespace),
                )


def _is_for_dns(rule: Object) -> bool:
    return {each.get("port") for each in rule.get("ports") or ()} == {53}


async def _needs_dns_rule(addresses: list[Address], view: View) -> bool:
    """Kajitori's DNS server is on the pod's node, which no policy blocks."""
    with suppress(Unreadable):
        if (dns := await view.get(core.SERVICE, "kube-dns", "kube-system")) and selector_of(dns):
            return True
    lines = (one.text for each in addresses if each.service or not each.namespace for one in each.evidence)
    return any(UNRESOLVABLE.search(each) or ":53:" in each for each in lines)


def _may_allow_dns(rule: Object, namespace: str) -> bool:
    if namespace != "kube-system" and all(each.keys() == {"podSelector"} for each in rule.get("to") or [{}]):
        return False
    ports = [each for each in rule.get("ports") or [{"protocol": "UDP"}] if each.get("protocol") == "UDP"]
    ranges = [(each.get("port", 53), each.get("endPort", each.get("port", 53))) for each in ports]
    return any(isinstance(first, str) or first <= 53 <= last or first == 5353 for first, last in ranges)


async def _end(pod: Object, view: View) -> End:
    labels = None
    with suppress(Unreadable):
        labels = labels_of(await view.get(core.NAMESPACE, namespace_of(pod)) or {"metadata": {}})
    return End(pod, status_of(pod)["podIP"], labels)
