"""A container waits for something that can start only after it: a later container, its own pod, or its own client."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, status_of
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import Address, addresses_of
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import names_host
from kajitori.why.facts.services import healthy_pods_of, pods_of, selects
from kajitori.why.facts.status import is_healthy
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.view import View

_LOOPBACK = re.compile(r"(?:localhost|127\.0\.0\.1)\b.{0,30}?\b(\d{2,5})\b")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if is_healthy(pod):
        return
    period = since(status_of(pod).get("startTime"))
    for each in (each for each in containers(pod) if each.is_init and each.is_troubled(view.now_s)):
        if found := await _find_later_container(each, view):
            yield Observation(
                "later", {"container": each.name, "port": found[0], "other": found[1]}, found[2], period=period
            )
    for address in await _find_awaited(pod, view):
        about = {"container": address.container.name, "host": address.host}
        servers = await pods_of(address.service or {}, view)
        if _leads_to(address, pod):
            yield Observation("own", about, address.evidence, period=period)
        elif servers and (back := [each for each in await _find_awaited(servers[0], view) if _leads_to(each, pod)]):
            about["other"] = str(Ref.of(await view.workload_of(servers[0])))
            yield Observation("mutual", about, [*address.evidence[:1], *back[0].evidence[:1]], period=period)


async def _find_awaited(pod: Object, view: View) -> list[Address]:
    """The failing addresses of Services without a ready pod. A headless one is peer-deadlock's."""
    return [
        each
        for each in await addresses_of(pod, view)
        if _is_awaited(each) and each.service and each.container.is_troubled(view.now_s)
        if each.service["spec"].get("clusterIP") != "None" and not each.service["spec"].get("publishNotReadyAddresses")
        if not await healthy_pods_of(each.service, view)
    ]


def _is_awaited(address: Address) -> bool:
    """An application may know its own URL without calling it, so its error has to name the host."""
    return address.is_failing and (address.container.is_init or names_host(address.error, address.host))


def _leads_to(address: Address, pod: Object) -> bool:
    return address.service is not None and selects(address.service, pod)


async def _find_later_container(init: Container, view: View) -> tuple[str, str, list[Evidence]] | None:
    log, command = await log_of(init, view), init.command_text
    for port in _LOOPBACK.findall(f"{log.gist}\n{command}"):
        for other in init.pod["spec"]["containers"]:
            if re.search(rf"\b{port}\b", str([other.get(field) for field in ("ports", "command", "args")])):
                return port, other["name"], [init.quote_command(), log.evidence()]
    return None
