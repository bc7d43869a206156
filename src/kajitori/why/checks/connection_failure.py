"""The pod's node has recorded a name that did not resolve, or connections that were denied or refused.

The configuration must still explain the failure. One that has ended, or a denial that looks intended, is a note."""

import re
from dataclasses import replace

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_uid_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.objects.pods import is_ready, phase
from kajitori.api.times import parse_timestamp
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import Container, containers, declared_ports, target_port
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.denials import WRONG_LABEL, WRONG_PORT, find_denial
from kajitori.why.facts.names import listed, name_workload, pairs, services_elsewhere, similar_object
from kajitori.why.facts.network_log import Failure, failures_of
from kajitori.why.facts.services import pods_of, selector_of
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.sockets import sockets_of
from kajitori.why.facts.variables import variables_of
from kajitori.why.gate.risks import Risk
from kajitori.why.view import Unreadable, View, owner_uids

_REPLICAS_MAX = 3
_FAILURES_MAX = 20
_NOTES_MAX = 3
_REPEATED = 3
_START_S = 10
_ONGOING_S = 130
"""gRPC and TCP wait for up to two minutes between attempts."""
_RESOLVE = "{client} cannot resolve {address}: "
_REACH = "{client} cannot reach {address}: "


@check(
    "network",
    core.POD,
    misspelled=Text("NoService", _RESOLVE + "there is no such Service; there is {meant}", "use the name {meant}"),
    elsewhere=Text("NoService", _RESOLVE + "that Service is {meant}", "use the name {meant}", risk=Risk.NAMESPACE),
    absent=Text("NoService", _RESOLVE + "there is no such Service", "create the Service, or correct the address"),
    port=Text(
        "NoPort",
        _REACH + "Service {name} has the ports {ports}",
        "use one of the Service's ports, or correct the Service's port",
    ),
    selector=Text(
        "NoEndpoints",
        _REACH + "Service {name} selects {selector}, which no pod has",
        "correct the selector, or start its pods",
    ),
    closed=Text(
        "NotListening",
        _REACH + "it leads to port {port}, but {server} has the ports {ports}",
        "correct the targetPort or the address, or the port on which the application listens",
    ),
    policy_port=WRONG_PORT,
    policy_label=WRONG_LABEL,
    denied=Text("Isolated", _REACH + "{verdict}", "if this traffic is intended, allow it", risk=Risk.PROTECTION),
)
async def find(pod: Object, view: View) -> Findings:
    unexplained = []
    for failure in await _with_replicas(pod, view):
        user, settings = await _find_user(failure, view)
        is_ongoing = failure.count >= _REPEATED and failure.age_s < _ONGOING_S
        found = None
        # A single attempt at an address that is configured nowhere is probably somebody's `kubectl exec`.
        if user or is_ongoing:
            try:
                found = await _explain(failure, view, is_configured=bool(settings))
            except Unreadable as error:
                view.note(str(error))
        if found is None:
            unexplained.append(failure)
            continue
        about = {"client": await name_workload(pod, view), "address": failure.address, "host": failure.host}
        if user or len(pod["spec"]["containers"]) == 1:
            about["container"] = user.name if user else pod["spec"]["containers"][0]["name"]
        evidence = [failure.evidence, *settings, *found.evidence]
        yield replace(found, parameters={**about, **found.parameters}, evidence=evidence)
    for failure in unexplained[:_NOTES_MAX]:
        if not view.is_scan or failure.age_s < _ONGOING_S:
            view.note((await mask_for(pod, view)).hide(failure.evidence.text))


async def _with_replicas(pod: Object, view: View) -> list[Failure]:
    """Return the latest failure for each address. One pod is examined for its replicas, but with long-lived
    connections another may get all requests."""
    failures = None if phase(pod) == "Succeeded" else await failures_of(pod, view)
    if failures is None:
        return []
    if view.has_listed(core.POD, namespace_of(pod)):
        replicas = (await view.index(core.POD, namespace_of(pod), owner_uids)).get(controller_uid_of(pod), [])
        for other in [each for each in replicas if is_ready(each) and uid_of(each) != uid_of(pod)][:_REPLICAS_MAX]:
            failures += await failures_of(other, view) or []
    latest: dict[str, Failure] = {}
    for each in sorted(failures, key=lambda one: one.age_s):
        latest.setdefault(each.address, each)
    return list(latest.values())[:_FAILURES_MAX]


async def _find_user(failure: Failure, view: View) -> tuple[Container | None, list[Evidence]]:
    """Return the container whose configuration has the address, and the settings that have it."""
    other_port = rf"(?![\w.]*:(?!{failure.port}\b)\d)" if failure.port else ""
    written = re.compile(rf"(?i)(?<![\w.-]){re.escape(failure.host)}(?![\w-]){other_port}")
    for container in containers(failure.pod):
        program = await read_program(container, view)
        if written.search(program):
            settings = []
            for name, variable in (await variables_of(container, view)).items():
                if written.search(variable.value):
                    origin = f" from {Ref.of(variable.source)}" if variable.source else ""
                    settings.append(Evidence(f"host in the variable {name}{origin}", failure.host))
            # In a file or a command, only a scheme or a port shows that a word is an address.
            if not settings and re.search(rf"://{re.escape(failure.host)}\b|\b{re.escape(failure.host)}:\d", program):
                settings.append(Evidence("host in the command or a mounted file", failure.host))
            return container, settings[:2]
    return None, []


async def _explain(failure: Failure, view: View, *, is_configured: bool) -> Finding | None:
    if failure.type is FailureType.UNRESOLVED:
        return await _explain_name(failure, view, is_configured=is_configured)
    target = failure.target
    if target is None:
        return None
    if target["kind"] == "Pod":
        return await _explain_server(failure, target, failure.port, view, is_configured=is_configured)
    ports = {(each["port"], each["protocol"]): each for each in target["spec"].get("ports") or ()}
    if (failure.port, failure.protocol) not in ports:
        shown = listed(f"{number}/{protocol}".removesuffix("/TCP") for number, protocol in ports)
        return Finding("port", {"name": name_of(target), "ports": shown}, is_symptom=not is_configured)
    pods = await pods_of(target, view)
    if selector_of(target) and not pods and failure.age_s < _ONGOING_S:
        about = {"name": name_of(target), "selector": pairs(selector_of(target))}
        return Finding("selector", about, root=Ref.of(target), is_symptom=True)
    # Pods that are not ready have their own findings.
    server = next(filter(is_ready, pods), None)
    if server is None or failure.type is FailureType.UNSERVED:
        return None
    number = target_port(ports[failure.port, failure.protocol], server)
    return await _explain_server(failure, server, number, view, is_configured=is_configured) if number else None


async def _explain_name(failure: Failure, view: View, *, is_configured: bool) -> Finding | None:
    name, *rest = failure.host.split(".")
    own = namespace_of(failure.pod)
    namespace = rest[0] if rest else own
    if name == "localhost" or (len(rest) > 1 and rest[1] != "svc"):
        return None  # no name of a Service
    if await view.get(core.SERVICE, name, namespace):
        # It has been created since, unless the domain is wrong.
        is_right = ".".join(rest[2:]) in ("", await view.cluster_domain())
        return None if is_right else Finding("misspelled", {"meant": f"{name}.{namespace}"})
    if similar := await similar_object(view, core.SERVICE, name, namespace):
        return Finding("misspelled", {"meant": ".".join((name_of(similar), *rest))})
    is_foreign = len(rest) == 1 and not await view.get(core.NAMESPACE, namespace)
    if is_foreign and not await similar_object(view, core.NAMESPACE, namespace):
        return None  # such as `redis.io`
    if len(others := await services_elsewhere(view, name, failure.pod)) == 1:
        return Finding("elsewhere", {"meant": f"{name}.{namespace_of(others[0])}"})
    # Libraries probe for names of their own, such as that of a tracing agent.
    if not is_configured:
        return None
    root = Ref.to(core.SERVICE, name, namespace)
    # A program that tries once at its start, and then runs, does without that server.
    starts = [parse_timestamp(each.started_at) for each in containers(failure.pod) if each.started_at]
    is_probe = failure.count < _REPEATED and view.now_s - failure.age_s < max(starts, default=0) + _START_S
    is_current = failure.age_s < _ONGOING_S and not is_probe
    return Finding("absent", root=root) if is_current or _is_troubled(failure, view) else None


async def _explain_server(
    failure: Failure, server: Object, port: int, view: View, *, is_configured: bool
) -> Finding | None:
    if not status_of(server).get("podIP"):
        return None
    sockets = await sockets_of(server, view) if failure.protocol == "TCP" else None
    served = set(sockets.reachable) if sockets else {each["containerPort"] for each in declared_ports(server)}
    # A closed port comes first: a policy is right to deny a port that the server does not have.
    if served and port not in served and not (sockets and port in sockets.local):
        about: Object = {"port": port, "server": await name_workload(server, view), "ports": listed(sorted(served))}
        root = Ref.of(failure.target) if failure.target and failure.target is not server else None
        if sockets:  # service-port then finds the same for a Service, and can propose the right port
            return Finding("closed", about, [sockets.evidence], root=root, is_symptom=root is not None)
        return Finding("closed", about, root=root, state="broken" if failure.type is FailureType.REFUSED else "unknown")
    if failure.type is not FailureType.DENIED:
        return None
    denial = await find_denial(failure.pod, server, (failure.protocol, port), view)
    if denial is None:
        return None
    about = await denial.describe(failure.pod, view) | {"port": port}
    root = Ref.of(denial.policy)
    # A policy for another port on which the server listens keeps this one closed on purpose.
    is_other_port = denial.flaw == "port" and any(str(each) in denial.value.split(", ") for each in served)
    if denial.flaw in ("port", "label") and not is_other_port:
        return Finding(f"policy_{denial.flaw}", about, root=root)
    if denial.flaw == "unused" and is_configured:
        return Finding("policy_label", about, root=root, state="unknown")
    # Nothing in the policies looks wrong, so the denial matters only if the pod fails.
    if not denial.flaw and _is_troubled(failure, view):
        return Finding("denied", about, root=root, state="unknown")
    return None


def _is_troubled(failure: Failure, view: View) -> bool:
    return any(each.is_troubled(view.now_s) for each in containers(failure.pod))
