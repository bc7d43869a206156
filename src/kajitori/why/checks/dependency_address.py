"""A container connects to a Service that does not exist, has no such port, or has no ready pod.

The addresses come from its variables, its command, its log and its network log. A scan needs a sign that the container
fails, unless the address just misses the name or the port of a Service."""

import re
from dataclasses import replace
from itertools import product

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, key_of, labels_of, name_of, namespace_of
from kajitori.api.objects.network_failures import FailureType
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import UNRESOLVABLE, Address, addresses_of
from kajitori.why.facts.calls import all_addresses, call_of
from kajitori.why.facts.containers import containers
from kajitori.why.facts.errors import failure_of
from kajitori.why.facts.logs import NETWORK_ERROR
from kajitori.why.facts.mounts import config_map_mounts
from kajitori.why.facts.names import (
    closest,
    elsewhere,
    is_typo,
    listed,
    names_host,
    pairs,
    services_elsewhere,
    similar_object,
    stem,
)
from kajitori.why.facts.network_log import failures_of
from kajitori.why.facts.services import (
    intended_port,
    pods_of,
    port_numbers,
    port_of,
    ready_endpoints,
    selector_of,
    selects,
    slices_of,
)
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.severity import is_error
from kajitori.why.facts.sockets import find_other_ports, sockets_of
from kajitori.why.facts.variables import is_newer
from kajitori.why.observations import Observation, Observations, Witness
from kajitori.why.repairs import create_headless_service, restart, template_of
from kajitori.why.view import View

_COMMON_PORTS = (80, 443, 8080)
_POD_LABEL = re.compile(r"(pod-name|-hash|-index)$")
"""Labels that controllers add, and that differ between the pods or revisions of a workload."""
_UNREACHABLE = re.compile(r"(?i)refused|timed? ?out|no route|unreachable")
_FOR_BROWSERS = re.compile(r"(?i)origin|cors|public|external|redirect")
"""In the name of a variable whose address the container does not connect to."""
_NO_CANDIDATE = ("absent", "absent/server", "ambiguous")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in await all_addresses(pod, view):
        found = await view.or_gap(_of_service(each, view) if each.service else _without_service(each, view))
        if found := found or await view.or_gap(_find_closed_port(each, view)):
            about = {"container": each.caller, "host": each.host, "name": each.name, "namespace": each.namespace}
            evidence = [*each.quotations, *found.evidence, *await _quote_exit(each, view)]
            found = replace(found, parameters={**about, **found.parameters}, evidence=evidence)
            missing = None if each.service else Ref.to(core.SERVICE, each.name, each.namespace)
            yield replace(found, case=await _refine(found, each, view), call=call_of(each, view.now_s), missing=missing)


async def _quote_exit(address: Address, view: View) -> list[Evidence]:
    """The error with which the container has exited, if that does not name the address."""
    has_exited = address.container.failure(view.now_s) and not address.is_failing
    failure = await failure_of(address.container, view) if has_exited else None
    return [failure.evidence] if failure else []


async def _refine(found: Observation, address: Address, view: View) -> str:
    """Return the variant of a case that fits the address and the way in which it is used."""
    call = call_of(address, view.now_s)
    is_passing = call is None or call.witness is Witness.PASSING_LINE
    if is_passing and await _is_near_miss(address, found, view):
        return f"{found.case.partition('/')[0]}/typo"
    if call is None:
        return found.case
    if call.protocol == "UDP" and found.case in ("port", "port/unsourced"):
        return "port/udp"
    if found.case != "elsewhere" or "." in address.host:
        return found.case
    is_in_variable = any(each.variable for each in address.evidence)
    is_quiet = not address.is_failing and not address.container.is_troubled(view.now_s)
    return "elsewhere/unlogged" if is_in_variable and is_quiet else "elsewhere/namesake"


async def _is_near_miss(address: Address, found: Observation, view: View) -> bool:
    """Whether the address looks mistyped even without an error."""
    pod = address.container.pod
    if any(_FOR_BROWSERS.search(each.variable) for each in address.evidence):
        return False
    if found.case == "misspelled" and address.failure:  # it has failed earlier, and is still wrong
        return True
    if found.case.startswith("misspelled"):  # beside the right name, or with a further word, it may name something else
        meant = str(found.parameters["meant"])
        return bool(closest(address.host, [meant])) and all(e.host != meant for e in await addresses_of(pod, view))
    if not found.case.startswith("port") or (address.service and selects(address.service, pod)):
        return False  # a server announces its own address, or listens on it
    # The port of a URL may only be implied, and replaced by another setting.
    program = await read_program(address.container, view)
    return address.port not in (80, 443) or names_host(program, address.host, address.port)


async def _without_service(address: Address, view: View) -> Observation | None:
    if not address.namespace:
        return await _outside(address, view)
    # An address that is only configured may be unused, and a word without a port need not be one.
    is_address = address.port or any("HOST" in each.variable.upper() for each in address.evidence)
    found = await _find_meant(address, view) if address.failure or address.is_failing or is_address else None
    if found and address.failure and call_of(address, view.now_s):
        return found
    if found and (found.case.startswith("misspelled") or await _may_be_needed(address, found, view)):
        # An error without a host may be about any address. An init container has only those that it needs.
        is_open = found.case in _NO_CANDIDATE and not address.is_logged and not address.container.is_init
        has_others = len(await addresses_of(address.container.pod, view)) > 1
        return replace(found, case=f"{found.case.partition('/')[0]}/unnamed") if is_open and has_others else found
    if found and found.case not in _NO_CANDIDATE:
        return found
    if not address.failure:  # the network log has its own note
        workload = Ref.of(await view.workload_of(address.container.pod))
        view.note(
            Message(
                t"{workload}: container {address.caller} has the address {address.host}, but there is no such Service"
            )
        )
    return None


async def _may_be_needed(address: Address, found: Observation, view: View) -> bool:
    if address.is_logged:
        return True
    container = address.container
    if not address.failure and not container.is_init and await failures_of(container.pod, view) is not None:
        return False  # the node would have seen the lookup fail
    is_stuck = container.is_stuck(view.now_s)
    return address.is_failing or (is_stuck and not await _has_other_reason(address, found, view))


async def _has_other_reason(address: Address, found: Observation, view: View) -> bool:
    failure = await failure_of(address.container, view) if found.case in _NO_CANDIDATE else None
    return bool(failure and is_error(failure.line) and not NETWORK_ERROR.search(failure.line))


async def _find_meant(address: Address, view: View) -> Observation:
    """Tries the nearest candidates first: in the pod, in the namespace, and in the cluster."""
    pod = address.container.pod
    own = namespace_of(pod)
    name = address.name
    if (address.namespace, name) == (own, pod["spec"].get("subdomain")):
        return _without_headless_service(address)
    if any(each.name == address.host != address.container.name and not each.is_init for each in containers(pod)):
        return await _renamed("sibling", address, "localhost", view)
    others = await services_elsewhere(view, name, pod)
    similar = await similar_object(view, core.SERVICE, name, address.namespace)
    if similar and (len(others) != 1 or is_typo(name, name_of(similar))):
        return await _renamed("misspelled", address, address.host.replace(name, name_of(similar), 1), view)
    if len(others) == 1:
        return await _renamed("elsewhere", address, f"{name}.{namespace_of(others[0])}", view, namespace_of(others[0]))
    services = await view.some(core.SERVICE, address.namespace)
    by_port = [each for each in services if address.port in port_numbers(each) and address.port not in _COMMON_PORTS]
    by_port = [each for each in by_port if name_of(each) in name or name in name_of(each)]
    if len(by_port) == 1:  # a weak likeness, which one failed lookup does not confirm
        renamed = await _renamed("misspelled", address, address.host.replace(name, name_of(by_port[0]), 1), view)
        return renamed if address.is_failing else replace(renamed, case="misspelled/alike")
    if address.host == name and (peer := await view.get(core.POD, name, own)) and peer["spec"].get("subdomain"):
        return await _renamed("pod", address, f"{name}.{peer['spec']['subdomain']}", view)
    root = Ref.to(core.SERVICE, name, address.namespace)
    if others:
        return Observation("ambiguous", {"others": listed(map(namespace_of, others))})
    existing = Evidence(Message(t"Services in {address.namespace}"), listed(map(name_of, services)))
    if orphan := await _find_orphan(address, services, view):
        return Observation(
            "absent/server",
            evidence=[existing, Evidence(Message("no Service selects the pods of"), str(orphan))],
            root=root,
        )
    return Observation("absent", evidence=[existing], root=root)


async def _find_orphan(address: Address, services: list[Object], view: View) -> Ref | None:
    """Return a workload or pod that looks like the server, and lacks a Service. The address is then hardly optional."""
    candidates = [
        each for kind in (apps.DEPLOYMENT, apps.STATEFUL_SET) for each in await view.some(kind, address.namespace)
    ]
    candidates += filter(None, [await view.find(core.POD, address.name, address.namespace)])
    for server in candidates:
        labels = labels_of(template_of(server))
        has_name = stem(name_of(server)) == stem(address.name) or address.name in labels.values()
        if has_name and not any(selects(e, server) for e in services):
            return Ref.of(server)
    return None


def _without_headless_service(address: Address) -> Observation:
    """The pod looks for its peers, and only a Service of exactly this name gives them DNS names."""
    shared = {key: value for key, value in labels_of(address.container.pod).items() if not _POD_LABEL.search(key)}
    commands = create_headless_service(address.name, address.namespace, shared) if shared else []
    return Observation("absent/server", commands=commands, root=Ref.to(core.SERVICE, address.name, address.namespace))


async def _outside(address: Address, view: View) -> Observation | None:
    """A name outside the cluster that begins with the name of a Service."""
    first, *rest = address.host.split(".")
    if not ({"svc", "cluster"} & set(rest) or (len(rest) == 1 and address.is_unresolved)):
        return None
    own = [e for e in await view.some(core.SERVICE, namespace_of(address.container.pod)) if name_of(e) == first]
    services = await elsewhere(view, core.SERVICE, first)
    meant = [each for each in services if namespace_of(each) in rest] or own or services
    if len(meant) != 1 or not (address.is_failing or "svc" not in rest[1:]):
        return None
    return await _renamed("malformed", address, f"{first}.{namespace_of(meant[0])}", view)


async def _of_service(address: Address, view: View) -> Observation | None:
    service, domain = address.service or {}, address.host.partition(".svc.")[2]
    if domain and domain != await view.cluster_domain() and address.is_unresolved:
        return await _renamed("malformed", address, address.host.removesuffix(f".{domain}"), view)
    is_headless = service["spec"].get("clusterIP") == "None"
    entry = port_of(service, address.port, address.protocol) or {}
    if service["spec"].get("type") == "ExternalName":
        return None
    if is_headless and isinstance(target := entry.get("targetPort"), int) and target != address.port:
        commands = await address.rewrite(view, address.host, target)
        return Observation("headless", {"port": address.port, "ports": target}, commands=commands)
    if address.port and not is_headless and not entry:
        port = intended_port(service, address.port)
        commands = await address.rewrite(view, address.host, port) if port else []
        # If its settings have the right port, the question is why the program does not use them.
        program = await read_program(address.container, view) if port and not commands else ""
        has_right_port = names_host(program, address.host, port)
        ports = (_describe_port(each["port"], each.get("protocol")) for each in service["spec"].get("ports") or ())
        about = {"port": _describe_port(address.port, address.protocol), "ports": listed(ports)}
        if has_right_port and (source := await _find_unread_file(address, port, view)):
            commands = await restart(view, address.container.pod)
            return Observation("outdated", about | {"source": source}, commands=commands)
        if has_right_port:
            return Observation("port/configured", about)
        return Observation("port" if address.evidence else "port/unsourced", about, commands=commands)
    # While a Service has pods that are not ready, those have their own findings.
    if address.failure and call_of(address, view.now_s) and selector_of(service) and not await pods_of(service, view):
        selector = Evidence(Message(t"selector of {name_of(service)}, which no pod has"), pairs(selector_of(service)))
        return Observation("unserved", evidence=[selector], root=Ref.of(service))
    if address.is_failing and not await ready_endpoints(service, view):
        return Observation("unserved", root=Ref.of(service))
    return await _of_endpoints(address, service, view) if address.is_failing else None


async def _find_unread_file(address: Address, port: int | None, view: View) -> Ref | None:
    """Return the mounted ConfigMap that has the host with this port, if it has changed since the container started."""
    container = address.container
    for mount in config_map_mounts(container):
        source = await view.find(core.CONFIG_MAP, mount.source.get("name", ""), namespace_of(container.pod))
        text = "\n".join(((source or {}).get("data") or {}).values())
        if source and is_newer(source, container) and names_host(text, address.host, port):
            return Ref.of(source)
    return None


async def _of_endpoints(address: Address, service: Object, view: View) -> Observation | None:
    first, name, errors = address.host.partition(".")[0], name_of(service), address.error
    if not selector_of(service) and _UNREACHABLE.search(errors) and key_of(service) != ("default", "kubernetes"):
        slices = await slices_of(service, view)
        ends = (end for each in slices for end in product(each.get("endpoints") or (), each.get("ports") or ()))
        endpoints = listed(f"{endpoint['addresses'][0]}:{port.get('port')}" for endpoint, port in ends)
        return Observation("manual", {"endpoints": endpoints}, root=Ref.of(service))
    if first != name and UNRESOLVABLE.search(errors):
        parts = ((each["spec"].get("hostname"), each["spec"].get("subdomain")) for each in await pods_of(service, view))
        names = [".".join(each) for each in parts if all(each)]
        if f"{first}.{name}" not in names:
            return Observation("member", {"names": listed(names)})
    return None


async def _find_closed_port(address: Address, view: View) -> Observation | None:
    """Also for a denial, because a policy is right to deny a port that the server does not have."""
    kind = address.failure.type if address.failure else None
    if kind not in (FailureType.REFUSED, FailureType.DENIED) or not (found := await address.find_server(view)):
        return None
    server, (protocol, port) = found
    if not (ports := await find_other_ports(server, (protocol, port), view)):
        return None
    about = {"port": _describe_port(port, protocol), "server": name_of(server), "ports": listed(ports)}
    root = Ref.of(address.service) if address.service else None
    if protocol == "TCP" and (sockets := await sockets_of(server, view)):
        return Observation("closed/service" if root else "closed", about, [sockets.evidence], root=root)
    return Observation("closed" if kind is FailureType.REFUSED else "closed/denied", about, root=root)


def _describe_port(number: int, protocol: str | None) -> str:
    return f"{number}/{protocol or 'TCP'}".removesuffix("/TCP")


async def _renamed(case: str, address: Address, meant: str, view: View, namespace: str = "") -> Observation:
    about = {"meant": meant, "namespace": namespace or address.namespace}
    return Observation(case, about, commands=await address.rewrite(view, meant))
