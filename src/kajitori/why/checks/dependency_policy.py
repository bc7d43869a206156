"""A NetworkPolicy blocks a container from a Service that it is configured to use, or from DNS.

A scan needs a sign that the container fails, unless a port or a label in the policy looks mistyped."""

import json
import re
from contextlib import suppress

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import node_name
from kajitori.api.selectors import from_label_selector
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import UNRESOLVABLE, Address, addresses_of, with_relayed_addresses
from kajitori.why.facts.containers import target_port
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.denials import WRONG_LABEL, WRONG_PORT, find_denial
from kajitori.why.facts.names import pairs
from kajitori.why.facts.services import intended_port, pods_of, port_of, selector_of
from kajitori.why.facts.sockets import lacks_port
from kajitori.why.facts.status import is_healthy
from kajitori.why.gate.risks import Risk
from kajitori.why.view import Unreadable, View

_CASES = {"port": "port", "label": "label", "unused": "label", "": "blocked"}
"""By the flaw of a denial."""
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
    port=WRONG_PORT,
    label=WRONG_LABEL,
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
    every = await with_relayed_addresses(pod, view)
    namespace = namespace_of(pod)
    if not every or not status_of(pod).get("podIP"):
        return
    addresses = [each for each in await addresses_of(pod, view) if _is_in_question(each, view)]
    if others := await find_other_policies(view, namespace, *(each.namespace for each in every if each.service)):
        for each in (one for one in addresses if one.is_failing and _DROPPED.search(str(one.evidence))):
            about = {"container": each.container.name, "host": each.host, "policies": others}
            yield Finding("other_plugin", about, each.evidence, state="unknown")
        return
    policies = await view.all(networking.NETWORK_POLICY, namespace)
    own = [e for e in policies if from_label_selector(e["spec"].get("podSelector") or {}).matches(labels_of(pod))]
    isolating = [each for each in own if "Egress" in each["spec"].get("policyTypes", ())]
    rules = [rule for each in isolating for rule in each["spec"].get("egress") or ()]
    lacks_dns = (
        isolating and not pod["spec"].get("hostNetwork") and not any(_may_allow_dns(e, namespace) for e in rules)
    )
    if lacks_dns and addresses and await _needs_dns_rule(addresses, view):
        yield Finding("dns", {"policy": name_of(isolating[0])}, addresses[0].evidence, root=Ref.of(isolating[0]))
        return
    is_confined = isolating and all(
        rule.get("to") and not any("ipBlock" in e for e in rule["to"]) for rule in rules if not _is_for_dns(rule)
    )
    for each in addresses:
        if is_confined and each.is_failing and not each.namespace and not pod["spec"].get("hostNetwork"):
            about = {"container": each.container.name, "host": each.host, "policy": name_of(isolating[0])}
            yield Finding("outside", about, each.evidence, root=Ref.of(isolating[0]))
    for each in every:
        if each.service and (found := await _check_service(each, each.service, view)):
            yield found


def _is_in_question(address: Address, view: View) -> bool:
    return address.is_failing or address.container.is_troubled(view.now_s) or not view.is_scan


async def _check_service(address: Address, service: Object, view: View) -> Finding | None:
    client = address.container.pod
    port = port_of(service, address.port or intended_port(service, 0) or 0)
    server = next(filter(is_healthy, await pods_of(service, view)), None)
    if not port or not server or not _crosses_policies(client, server):
        return None
    number = target_port(port, server) or 0
    denial = await find_denial(client, server, (port.get("protocol", "TCP"), number), view) if number else None
    # A policy is right to deny a port that the server does not have.
    if denial is None or await lacks_port(server, number, view):
        return None
    if denial.flaw not in ("port", "label") and not _is_in_question(address, view):
        return None
    about = await denial.describe(client, view) | {"container": address.container.name, "port": number}
    about |= {"host": address.host, "address": f"{address.host}:{port['port']}"}
    rules = Evidence(f"spec of {name_of(denial.policy)}", json.dumps(denial.policy["spec"])[:400])
    # A policy that merely selects no pod may be for another workload, which is scaled to zero.
    own_labels = (denial.policy["spec"].get("podSelector") or {}).get("matchLabels") or {}
    is_guess = denial.flaw == "unused" and denial.value == pairs(own_labels)
    is_certain = not is_guess and (address.is_failing or not view.is_scan)
    return Finding(
        _CASES[denial.flaw],
        about,
        [*address.evidence, rules],
        root=Ref.of(denial.policy),
        state="broken" if is_certain else "unknown",
    )


def _crosses_policies(client: Object, server: Object) -> bool:
    """Traffic between a pod and itself or its node is always allowed."""
    ips = {status_of(each).get("podIP") for each in (client, server)}
    has_node_end = any(each["spec"].get("hostNetwork") for each in (client, server))
    return len(ips - {None}) == 2 and not (has_node_end and node_name(client) == node_name(server))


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
