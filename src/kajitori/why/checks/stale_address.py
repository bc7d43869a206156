"""A container keeps using the IP address that a name had when it looked it up, although nothing has that any more."""

import re
from collections.abc import AsyncIterator

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.objects.services import cluster_ips
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.addresses import PRIVATE_IP, Address, addresses_of
from kajitori.why.facts.containers import pod_ips
from kajitori.why.facts.errors import failure_of
from kajitori.why.facts.network_log import failures_of, find_by_ip
from kajitori.why.facts.services import pods_of, port_numbers
from kajitori.why.observations import Call, Observation, Observations, Witness
from kajitori.why.repairs import restart
from kajitori.why.view import View

_PRIVATE = re.compile(rf"({PRIVATE_IP.pattern}):(\d{{2,5}})\b")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for address in await addresses_of(pod, view):
        async for ip, port, evidence in _list_dead_ends(address, view):
            if port in port_numbers(address.service or {}) and await _has_moved(address, view):
                about = {"container": address.container.name, "address": ip, "host": address.host}
                case, witness = ("resolved/logged", Witness.LOG) if evidence.logged_by else ("resolved", Witness.CHANGE)
                call = Call(address.container.name, None, port, "TCP", address.host, witness)
                yield Observation(case, about, [evidence, *address.evidence[:1]], await restart(view, pod), call=call)
                return


async def _list_dead_ends(address: Address, view: View) -> AsyncIterator[tuple[str, int, Evidence]]:
    """Yield the IPs and ports that its container keeps calling, and that belong to no Service or pod."""
    container = address.container
    if address.service is None or not container.is_running:
        return
    for failure in await failures_of(container.pod, view) or ():
        if failure.type is FailureType.UNSERVED and failure.target is None and failure.is_ongoing(view.now_s):
            yield failure.host, failure.port, failure.evidence
    error = await failure_of(container, view)
    for ip, port in _PRIVATE.findall(error.line) if error and error.is_lasting and error.known == "connection" else ():
        if error and _is_beside(ip, address) and await find_by_ip(ip, address.namespace, view) is None:
            yield ip, int(port), error.evidence


def _is_beside(ip: str, address: Address) -> bool:
    """Whether it is in the same /16 as the Service or the pod, and so hardly that of a server outside the cluster."""
    known = (*cluster_ips((address.service or {})["spec"]), *pod_ips(address.container.pod))
    return any(each.split(".")[:2] == ip.split(".")[:2] for each in known)


async def _has_moved(address: Address, view: View) -> bool:
    """Whether the Service, or a pod of a headless one, is younger than the container."""
    assert address.service is not None
    is_headless = address.service["spec"].get("clusterIP") == "None"
    holders = await pods_of(address.service, view) if is_headless else [address.service]
    return any(each["metadata"]["creationTimestamp"] > (address.container.started_at or "") for each in holders)
