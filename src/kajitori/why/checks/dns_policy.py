"""A pod uses the name of a Service, or waits for something, but its dnsPolicy bypasses the cluster's DNS."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.services import cluster_ips
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.addresses import UNRESOLVABLE, Address, addresses_of
from kajitori.why.facts.calls import call_of
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.errors import failure_of
from kajitori.why.facts.habits import find_wait
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import names_host
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View

_UNRESOLVED = re.compile(rf"{UNRESOLVABLE.pattern}|name resolution|EAI_AGAIN|lookup|host not found|[Ww]aiting for")
_IP = re.compile(r"\d+\.\d+\.\d+\.\d+|localhost")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    own = pod["spec"].get("dnsPolicy", "ClusterFirst")
    right = "ClusterFirstWithHostNet" if pod["spec"].get("hostNetwork") else "ClusterFirst"
    if own in (right, "ClusterFirstWithHostNet"):
        return
    for each in sorted(await addresses_of(pod, view), key=lambda one: not one.is_failing):
        if each.service and (own != "None" or each.is_failing) and not _needs_no_dns(each, view.now_s):
            commands = await edit_pods(view, pod, lambda spec: spec.update(dnsPolicy=right))
            about = {"container": each.container.name, "host": each.host, "policy": own, "right": right}
            case = "outside/repeated" if each.is_repeated and not each.is_failing else "outside"
            yield Observation(case, about, each.evidence, commands, call=call_of(each, view.now_s))
            return

    # Its addresses may be in its image, and its lookups go past the node's record.
    servers = (pod["spec"].get("dnsConfig") or {}).get("nameservers") or []
    if own == "None" and await _has_cluster_dns(servers, view):
        if not await _has_cluster_dns(servers[:1], view):
            evidence = [Evidence(Message("dnsConfig.nameservers"), ", ".join(servers))]
            yield Observation("not_first", {"server": servers[0]}, evidence)
        return
    for container in containers(pod):
        if line := await _find_sign(container, view, has_own_servers=own == "None"):
            evidence = [(await log_of(container, view)).evidence(line=line)]
            evidence.append(Evidence(Message("dnsConfig.nameservers"), ", ".join(servers)))
            yield Observation("waiting", {"container": container.name, "policy": own, "right": right}, evidence)


async def _has_cluster_dns(servers: list[str], view: View) -> bool:
    service = await view.find(core.SERVICE, "kube-dns", "kube-system")
    return not set(servers).isdisjoint(cluster_ips(service["spec"])) if service else False


async def _find_sign(container: Container, view: View, *, has_own_servers: bool) -> str:
    """Return the line in which a container only waits; with its own DNS servers, also one about a failed lookup."""
    wait = find_wait(await log_of(container, view), view.now_s) if container.is_running else None
    if wait and not _IP.search(wait.line):
        return wait.line
    failure = await failure_of(container, view) if has_own_servers else None
    return failure.line if failure and failure.is_lasting and _UNRESOLVED.search(failure.line) else ""


def _needs_no_dns(address: Address, now_s: float) -> bool:
    """Whether its errors arise after the name is resolved. An API server finds the IPs of Services by itself."""
    quoted = "\n".join(each.text for each in address.evidence)
    if not address.is_failing or _UNRESOLVED.search(quoted):
        return False
    return not names_host(quoted, address.host) or "refused" in quoted or not address.container.is_troubled(now_s)
