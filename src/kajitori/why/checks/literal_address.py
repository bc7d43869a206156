"""A container cannot connect to localhost or to a fixed IP address, where it should use the name of a Service."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.api.objects.pods import containers_of
from kajitori.why.check import check
from kajitori.why.facts.addresses import PRIVATE_IP, addresses_of
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.context import context_of
from kajitori.why.facts.errors import LoggedError, failure_of, recognized
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed, names_host
from kajitori.why.facts.services import port_numbers, selects
from kajitori.why.facts.sockets import sockets_of
from kajitori.why.facts.variables import variables_of
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.view import View

_LOOPBACK = re.compile(r"(?:localhost|127\.0\.0\.1|\[?::1\]?)(?![\w.])(?:(?::| |.{1,80}?\bport\W{1,2})(\d{2,5})\b)?")
_SOCKET = re.compile(r"\.s\.PGSQL\.(\d+)")
"""Without a host, libpq connects to this socket."""
_LISTENING = re.compile(r"(?i)bind|listen")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        logged = await failure_of(each, view)
        failure = logged or await _find_last_error(each, view)
        if not failure or failure.known != "connection":
            continue
        line = re.sub(r'(client|server|host): "?[\w.:]+"?(,|$)', "", failure.line)  # nginx also names its own end
        failure = failure._replace(line=_SOCKET.sub(r"localhost:\1", line))
        is_local = _LOOPBACK.search(failure.line) or await _has_only_local_hosts(each, failure.line, view)
        if found := await (_loopback if is_local else _fixed)(each, failure, view):
            if found.case == "unread" and not (logged and logged.is_lasting):
                yield replace(found, case="unread/once")
            elif logged:
                yield found


async def _find_last_error(container: Container, view: View) -> LoggedError | None:
    """Return the last line of the log, if it is an error."""
    log = await log_of(container, view) if container.is_running else None
    return recognized(log.source, log.statements[-1:]) if log and log.has_error else None


async def _has_only_local_hosts(container: Container, error: str, view: View) -> bool:
    """For an error that names no address, as that of a plain socket in Python."""
    if not re.search(r"(?i)\[Errno 111\] Connection refused\W*$|ConnectException: Connection refused$", error):
        return False
    return not any(each.container.name == container.name for each in await addresses_of(container.pod, view))


async def _loopback(container: Container, failure: LoggedError, view: View) -> Observation | None:
    pod, variables = container.pod, await variables_of(container, view)
    inherited = await variables_of(Container(pod, {**container.spec, "env": []}, {}, is_init=False), view)
    local = {name: e for name, e in variables.items() if _LOOPBACK.search(e.value) and not _LISTENING.search(name)}
    if any(name in inherited and not _LOOPBACK.search(inherited[name].value) for name in local):
        return None  # variable-conflict reports this
    texts = (failure.line, *(each.value for each in local.values()))
    port = next((int(match[1]) for text in texts for match in _LOOPBACK.finditer(text) if match[1]), 0)
    port = port or _port_beside(container, {name: each.value for name, each in variables.items()}, local)
    own = {each["name"]: [e["containerPort"] for e in each.get("ports") or ()] for each in containers_of(pod["spec"])}
    if not port or pod["spec"].get("hostNetwork") or any(port in each for each in own.values()):
        return None
    about, services = {"container": container.name, "port": port}, await view.some(core.SERVICE, namespace_of(pod))
    meant = [e for e in services if port in port_numbers(e) and not selects(e, pod)]
    evidence = [failure.evidence, *(await context_of(container, failure, view)).evidence]
    for service in map(name_of, meant):
        if not local and (names := [name for name, each in variables.items() if names_host(each.value, service, port)]):
            return Observation("unread", about | {"service": service, "variable": names[0]}, evidence)
    if meant:
        return Observation("loopback", about | {"service": listed(map(name_of, meant))}, evidence)
    others = [number for name, numbers in own.items() if name != container.name for number in numbers]
    sockets = await sockets_of(pod, view) if len(own) > 1 and not others else None
    if sockets and port not in sockets.reachable | sockets.local:
        others = sorted((sockets.reachable | sockets.local) - set(own[container.name]))
    if others:
        period = since(status_of(pod).get("startTime"))
        return Observation("sibling", about | {"ports": listed(others)}, evidence, period=period)
    return None


def _port_beside(container: Container, values: Mapping[str, str], hosts: Iterable[str]) -> int:
    """The port for a variable that has only a host: in its twin, such as DB_PORT, or after it in the command."""
    for name in hosts:
        if re.fullmatch(r"[0-9]{2,5}", twin := values.get(re.sub(r"HOST(NAME)?$", "PORT", name), "")):
            return int(twin)
        if match := re.search(rf"\$[({{]?{re.escape(name)}[)}}]?\"?[: ]([0-9]{{2,5}})\b", container.command_text):
            return int(match[1])
    return 0


async def _fixed(container: Container, failure: LoggedError, view: View) -> Observation | None:
    namespace, variables = namespace_of(container.pod), await variables_of(container, view)
    for address in PRIVATE_IP.findall(failure.line):
        for name in (name for name, each in variables.items() if address in PRIVATE_IP.findall(each.value)):
            known = [each["spec"].get("clusterIP") for each in await view.all(core.SERVICE, namespace)]
            known += [status_of(each).get("podIP") for each in await view.all(core.POD, namespace)]
            if address not in known:
                about = {"container": container.name, "address": address, "variable": name}
                return Observation("fixed", about, [failure.evidence])
    return None
