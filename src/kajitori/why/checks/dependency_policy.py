"""A NetworkPolicy blocks a container from a Service that it is configured to use, or from DNS.

A scan needs a sign that the container fails, unless a port or a label in the policy looks mistyped."""

import json
import re

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, status_of
from kajitori.api.objects.network_failures import FailureType
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import UNRESOLVABLE, Address, addresses_of, with_failures, with_relayed_addresses
from kajitori.why.facts.calls import call_of
from kajitori.why.facts.containers import containers
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.denials import denies_all_egress, find_denial
from kajitori.why.facts.names import pairs
from kajitori.why.facts.services import find_dns_service
from kajitori.why.facts.sockets import find_other_ports
from kajitori.why.observations import Observation, Observations
from kajitori.why.policies import applies_to
from kajitori.why.view import View

_CASES = {"port": "port", "label": "label", "unused": "label/peer", "": "blocked"}
"""By the flaw of a denial."""
_DROPPED = re.compile(r"(?i)timed? ?out|EAI_AGAIN|temporary failure")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    every = await with_failures(await with_relayed_addresses(pod, view), pod, view)
    namespace = namespace_of(pod)
    if not every or not status_of(pod).get("podIP"):
        return
    addresses = sorted(await addresses_of(pod, view), key=lambda each: not _is_in_question(each, view))
    if others := await find_other_policies(view, namespace, *(each.namespace for each in every if each.service)):
        for each in (one for one in addresses if one.is_failing and _DROPPED.search(one.error)):
            about = {"container": each.container.name, "host": each.host, "policies": others}
            yield Observation("other_plugin", about, each.evidence, call=call_of(each, view.now_s))
        return
    policies = [] if pod["spec"].get("hostNetwork") else await view.all(networking.NETWORK_POLICY, namespace)
    own = [each for each in policies if applies_to(each, pod)]
    isolating = [each for each in own if "Egress" in each["spec"].get("policyTypes", ())]
    rules = [rule for each in isolating for rule in each["spec"].get("egress") or ()]
    lacks_dns = isolating and not any(_may_allow_dns(each, namespace) for each in rules)
    if lacks_dns and addresses and await _needs_dns_rule(addresses, every, view):
        case = "dns" if _is_in_question(addresses[0], view) else "dns/idle"
        yield Observation(case, {"policy": name_of(isolating[0])}, addresses[0].evidence, root=Ref.of(isolating[0]))
        return
    for each in every:
        if found := await view.or_gap(_find_blocked(each, view)):
            yield found
    peers = (rule.get("to") for rule in rules if not _is_for_dns(rule))
    is_confined = isolating and all(each and not any("ipBlock" in one for one in each) for each in peers)
    for each in addresses:
        if is_confined and each.is_failing and not each.namespace:
            about = {"container": each.container.name, "host": each.host, "policy": name_of(isolating[0])}
            yield Observation(
                "outside", about, each.evidence, root=Ref.of(isolating[0]), call=call_of(each, view.now_s)
            )


def _is_in_question(address: Address, view: View) -> bool:
    """Whether a denial matters even if it looks intended."""
    callers = containers(address.container.pod) if address.failure else [address.container]
    return address.is_lasting or any(each.is_troubled(view.now_s) for each in callers)


async def _find_blocked(address: Address, view: View) -> Observation | None:
    client = address.container.pod
    is_denied = address.failure and address.failure.type is FailureType.DENIED
    if (address.is_only_recorded and not is_denied) or not (found := await address.find_server(view)):
        return None
    server, port = found
    denial = await find_denial(client, server, port, view)
    # A policy is right to deny a port that the server does not have.
    if denial is None or await find_other_ports(server, port, view):
        return None
    call = call_of(address, view.now_s)
    if address.is_only_recorded and not call and denial.flaw not in ("port", "label"):
        return None
    labels = {key: value for key, value in labels_of(denial.meant).items() if not key.endswith("-hash")}
    about = {"container": address.caller, "host": address.host, "port": port[1], "labels": pairs(labels) or "no label"}
    about |= {"client": name_of(await view.workload_of(client)), "meant": name_of(await view.workload_of(denial.meant))}
    about["address"] = f"{address.host}:{address.port}" if address.port else address.host
    rules = Evidence(Message(t"spec of {name_of(denial.policy)}"), json.dumps(denial.policy["spec"])[:400])
    own_labels = (denial.policy["spec"].get("podSelector") or {}).get("matchLabels") or {}
    about |= {"policy": name_of(denial.policy), "verdict": denial.value}
    case = _CASES[denial.flaw]
    if denial.flaw == "unused" and denial.value == pairs(own_labels):
        case = "label/unused"
    elif not denial.flaw and denies_all_egress(denial.policy) and not applies_to(denial.policy, client):
        case = "sealed"
    # A call that was only refused says nothing about the policy.
    denied = call if address.is_failing or is_denied else None
    return Observation(case, about, [*address.quotations, rules], root=Ref.of(denial.policy), call=denied)


def _is_for_dns(rule: Object) -> bool:
    return {each.get("port") for each in rule.get("ports") or ()} == {53}


async def _needs_dns_rule(addresses: list[Address], every: list[Address], view: View) -> bool:
    """Kajitori's DNS server is on the pod's node, which no policy blocks."""
    lines = (each.error for each in addresses if each.service or not each.namespace)
    is_logged = any(UNRESOLVABLE.search(each) or ":53:" in each for each in lines)
    # Connections to a configured name show that DNS works, whatever the log says of another name.
    has_dns = any(e.evidence and e.failure and e.failure.is_current and e.failure.port not in (0, 53) for e in every)
    return bool(await find_dns_service(view)) or (is_logged and not has_dns)


def _may_allow_dns(rule: Object, namespace: str) -> bool:
    if namespace != "kube-system" and all(each.keys() == {"podSelector"} for each in rule.get("to") or [{}]):
        return False
    ports = [each for each in rule.get("ports") or [{"protocol": "UDP"}] if each.get("protocol") == "UDP"]
    ranges = [(each.get("port", 53), each.get("endPort", each.get("port", 53))) for each in ports]
    return any(isinstance(first, str) or first <= 53 <= last or first == 5353 for first, last in ranges)
