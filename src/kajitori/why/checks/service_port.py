"""The pods of a Service do not listen on its targetPort. Without their sockets, the check uses the ports that they
declare or are given."""

import re
from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_uid_of, status_of
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import containers, declared_ports, is_scraped, probe_targets, target_port
from kajitori.why.facts.differences import compare_with_siblings
from kajitori.why.facts.habits import START_MAX_S, is_advancing
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.services import as_part, healthy_pods_of
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.sockets import sockets_of
from kajitori.why.facts.status import GRACE_S
from kajitori.why.gate.risks import Risk
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.repairs import patch
from kajitori.why.view import View


@check(core.SERVICE)
async def find(service: Object, view: View) -> Observations:
    # The first pod of each owner, which other checks read too.
    pods = {controller_uid_of(e): e for e in reversed(await healthy_pods_of(service, view))}
    tops = {Ref.of(await view.workload_of(pod)): pod for pod in list(pods.values())[:5]}
    ports = service["spec"].get("ports") or []
    for workload in tops if ports else ():
        found = [await _check_port(service, index, workload, tops, view) for index in range(len(ports))]
        for port, seen in zip(ports, found, strict=True):
            if seen:
                # A gateway opens a port only for a route.
                is_spare = seen.case == "closed" and not all(found) and _is_spare(port, tops[workload])
                yield replace(seen, case="closed/spare" if is_spare else seen.case, parts=[as_part(service, port)])


def _is_spare(port: Object, pod: Object) -> bool:
    number = target_port(port, pod) or 0
    return is_scraped(number, pod) or any(each["containerPort"] == number for each in declared_ports(pod))


async def _check_port(
    service: Object, index: int, workload: Ref, tops: dict[Ref, Object], view: View
) -> Observation | None:
    """`tops` has one pod of each workload of the Service."""
    pod = tops[workload]
    ports = service["spec"]["ports"]
    target = ports[index].get("targetPort", ports[index]["port"])
    protocol = ports[index].get("protocol", "TCP")
    declared = declared_ports(pod)
    sockets = await sockets_of(pod, view)
    number = target_port(ports[index], pod)
    own = {each["containerPort"] for each in declared if each.get("protocol", "TCP") == protocol}
    other = next(
        (e.get("protocol", "TCP") for e in declared if target in (e["containerPort"], e.get("name"))), protocol
    )
    is_udp_only = protocol == "UDP" and not _has_tcp_port(ports, target)
    if is_udp_only and sockets and number in sockets.reachable - sockets.udp:
        other, own = "TCP", set()
    is_seen = sockets is not None and protocol == "TCP"
    actual = set(sockets.reachable) if sockets and is_seen else own
    if number in actual or (number and not declared and not is_seen and other == protocol):
        return None
    about = {"port": ports[index]["port"], "target": target, "workload": workload}
    about |= {"protocol": protocol, "other": other, "ports": listed(sorted(actual))}
    evidence = [sockets.evidence] if sockets else []
    if other != protocol and number not in own:
        return Observation("protocol", about, evidence, patch(service, partial(_set, index, "protocol", other)))
    if sockets and number in sockets.local:
        return Observation("loopback", about, evidence, root=workload)
    if _served_by_another(pod, tops.values(), target, protocol):
        return Observation("mixed" if number else "mixed/unlisted", about, evidence)
    main = {each for each in actual if not is_scraped(each, pod)}
    if number and not is_seen:
        if await _is_given(pod, number, view):
            return None
        is_complete = main and all(each.get("ports") for each in pod["spec"]["containers"])
        return Observation(
            "undeclared" if is_complete else "undeclared/auxiliary", about, evidence, risk=Risk.UNCONFIRMED
        )
    if number and not actual and not (sockets and sockets.local):
        return await _explain_silence(pod, Observation("silent", about, evidence, root=workload), view)
    if number in own and not main <= own:
        about["ports"] = listed(sorted(actual - own))
        evidence += await _describe_program(pod, number, view)
        return Observation("disagrees", about, evidence, root=workload, risk=Risk.GUESS)
    # One of several declared ports may only be down.
    is_clear = len(main) == len(ports) == len(tops) == 1 and not {number, *main} <= own
    commands = patch(service, partial(_set, index, "targetPort", min(main))) if is_clear else []
    return Observation(
        "closed" if number else "unnamed", about, evidence, commands, risk=None if is_clear else Risk.GUESS
    )


async def _describe_program(pod: Object, number: int | None, view: View) -> list[Evidence]:
    """Quote what runs in the container that declares a port."""
    for each in containers(pod):
        if any(port["containerPort"] == number for port in each.spec.get("ports") or ()):
            siblings = await compare_with_siblings(pod, each.name, view)
            return [each.quote_command_by_name(), *siblings]
    return []


async def _is_given(pod: Object, number: int, view: View) -> bool:
    """Whether a container gets this port in its arguments, variables, files or probes, which need not be declared. A
    port after the name of another host does not count."""
    own_port = re.compile(rf"""(?m)(?:^|[\s="',]|(?:^|[\s="'/+*]|0\.0\.0\.0|\]|\)):){number}(?![\w.])""")
    for container in containers(pod):
        probed = [each.get("port") for each in probe_targets(container.spec)]
        if number in probed or own_port.search(await read_program(container, view)):
            return True
    return False


async def _explain_silence(pod: Object, finding: Observation, view: View) -> Observation:
    """Without a readiness probe, a pod is ready before it listens."""
    main = next(each for each in containers(pod) if each.spec == pod["spec"]["containers"][0])
    evidence = [
        *finding.evidence,
        main.quote_command(),
        (await log_of(main, view)).evidence(),
    ]
    is_starting = is_advancing(await log_of(main, view), view.now_s)
    period = since(status_of(pod).get("startTime"), START_MAX_S if is_starting else GRACE_S)
    return replace(finding, evidence=evidence, period=period)


def _has_tcp_port(ports: Iterable[Object], target: int | str) -> bool:
    return any(each.get("protocol", "TCP") == "TCP" and each.get("targetPort") == target for each in ports)


def _served_by_another(pod: Object, pods: Iterable[Object], target: int | str, protocol: str) -> bool:
    ports = (port for other in pods if other is not pod for port in declared_ports(other))
    return any(
        target in (each["containerPort"], each.get("name")) and each.get("protocol", "TCP") == protocol
        for each in ports
    )


def _set(index: int, key: str, value: object, service: Object) -> None:
    service["spec"]["ports"][index][key] = value
