"""The addresses to which a container connects, from its environment, its command, its log and its network log."""

import re
from collections.abc import AsyncIterator, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice

from kajitori.api.kinds import core
from kajitori.api.meta import Object, key_of, name_of, namespace_of, uid_of
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.times import parse_timestamp
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import Container, containers, has_restarted, target_port
from kajitori.why.facts.controllers import is_platform
from kajitori.why.facts.habits import find_only_habit
from kajitori.why.facts.log_text import REPEATED, Log
from kajitori.why.facts.logs import NETWORK_ERROR, log_of
from kajitori.why.facts.mounts import config_map_mounts
from kajitori.why.facts.names import names_host, similar_object
from kajitori.why.facts.network_log import CLOCK_ERROR_S, RecordedFailure, failures_of, resolved_names, with_replicas
from kajitori.why.facts.services import healthy_pods_of, intended_port, pods_of, port_of, ready_endpoints, selects
from kajitori.why.facts.variables import variables_of
from kajitori.why.facts.writes import Write, recent_writes
from kajitori.why.repairs import Command, patch, restart
from kajitori.why.view import Unreadable, View

_ADDRESSES_MAX, _TEXT_MAX, _FILE_MAX = 20, 4000, 64 << 10
_HOST = (
    r"(?P<host>[a-z][a-z0-9_-]{0,62}(?:\.[a-z0-9-]{1,63}){0,6})"
    r"(?!\.(?:\\?['\"]|[<%])\w)"  # the name goes on with quotes or a placeholder
    r"\.?(?::(?P<port>\d{1,5}))?(?![\w$({@.:-])"
)
_URL = re.compile(rf"\b(?P<scheme>[a-z][a-z0-9+]{{1,20}})://(?:[^@/\s]{{0,200}}@)?{_HOST}")
_NOT_HOSTS = ("file", "unix", "s3", "s3a", "gs", "sqlite", "secret", "vault")
_VARIABLE = re.compile(r"(HOST(NAME)?|ADDR(ESS)?|ENDPOINT|SERVERS?|BROKERS?|BACKEND|UPSTREAM|UR[LI])$", re.IGNORECASE)
_CALL = re.compile(
    rf"\b(?:nslookup|getent hosts|nc(?: -(?![a-z]*l)[a-z]+(?: ?\d+)?)+|wait-for[\w.-]*"
    r"|(?:pg_\w+|psql|ping|redis-cli|mysql\w*|mariadb[\w-]*|mongo\w*)(?: [^;|&\n]{0,100}?)? (?:-h|--host))[ =]"
    rf"{_HOST}(?: (?:-p ?|--port[ =])?(?P<after>\d+))?"
)
_UNRESOLVED = re.compile(
    r"(?:lookup(?= \S+(?: on \S+:\d|: (?i:no such|temporary|try again|i/o|server mis)))|ENOTFOUND|EAI_AGAIN|bad address"
    r"|translate host name|can't (?:resolve|find)|in upstream|UnknownHostException:|Error -[235] connecting to"
    r"|(?:not|to) resolve(?: host:| host(?= ['\"])|(?= ['\"]))|getaddrinfo for"
    r"|[Uu]nknown (?:MySQL server )?host(?= (?:['\"]|\S+$))) "
    rf"['\"]?{_HOST.replace(':-]', '-]')}(?!://)"
)
UNRESOLVABLE = re.compile(
    r"(?i)no such host|\bENOTFOUND|NXDOMAIN|bad address|resolve|translate host|not known|unknown ?host"
)
PRIVATE_IP = re.compile(r"\b(?:10\.\d+|172\.(?:1[6-9]|2\d|3[01])|192\.168)\.\d+\.\d+\b")
_LOGGED = re.compile(r"(?<![\w.-])(?P<host>[a-z0-9][a-z0-9.-]{0,250}):(?P<port>\d{2,5})\b|\((?P<ip>[\d.]{7,15})\)")
_OPTION = re.compile(
    r"""(?i:host(?:name)?["']? ?[=: ] ?|(?:replica|slave)of |redis\()["']?(?P<host>[a-z][a-z0-9.-]{0,250})"""
    r"""(?:["']?,? ?(?:--)?(?:port\W{1,3})?(?P<port>\d{2,5})\b)?"""
)
_WAITS = re.compile(r"(?i)\b(until|while|wait\w*|retry\w*)\b")
_APART = re.compile(r"""['"](?: \([\w.:]+\))?, port[ =](?=\d)""")
"""The text that libpq and urllib3 print between a host and its port."""
_IDENTIFIER = re.compile(r"(?i)--[\w-]{0,60}(?:issuer|audiences?|jwks-uri)[= ]\S+")
"""A URL that is only a name."""
_DEFAULT_PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True, slots=True)
class Address:
    """`port` is 0 if it is unknown. With `is_failing`, the container's state or log suggests that it cannot connect.
    `service` is the Service that the host names, and None if there is none; `namespace` is empty for a host outside
    the cluster. `config_map` has the address, if the container's spec does not."""

    container: Container
    host: str
    port: int
    evidence: tuple[Evidence, ...]
    is_failing: bool
    namespace: str
    name: str
    service: Object | None
    config_map: Object | None
    is_logged: bool = False
    """An error in the log names this address, so `is_failing` is more than a suspicion."""
    is_lasting: bool = False
    """It `is_failing`, and the container is troubled or keeps logging the error."""
    failure: RecordedFailure | None = None
    is_only_recorded: bool = False
    """Only the network log shows that this is an address. Without `evidence`, it is configured nowhere."""
    is_repeated: bool = False
    """The container only repeats one line, which has this name."""
    trigger: Write | None = None
    """The change that would explain the `failure`: one to the Service or a policy while the container ran, or the one
    that gave the container this address."""

    @property
    def protocol(self) -> str:
        """That of a recorded connection, or else empty."""
        return self.failure.protocol if self.failure and self.failure.port else ""

    @property
    def server(self) -> Object | None:
        """The Service, or else the pod whose IP a recorded connection was for."""
        return self.service or (self.failure.target if self.failure else None)

    @property
    def caller(self) -> str:
        """The name of the container. The network log does not tell those of a pod apart."""
        possible = (each for each in containers(self.container.pod) if each.is_init == self.container.is_init)
        return self.container.name if self.evidence else " or ".join(each.name for each in possible)

    @property
    def quotations(self) -> list[Evidence]:
        return [self.failure.evidence, *self.evidence] if self.failure else list(self.evidence)

    @property
    def error(self) -> str:
        """What the container has logged about it."""
        return "\n".join(each.text for each in self.evidence if each.logged_by)

    @property
    def is_unresolved(self) -> bool:
        return bool((self.failure and not self.protocol) or UNRESOLVABLE.search(self.error))

    async def find_server(self, view: View) -> tuple[Object, tuple[str, int]] | None:
        """Return a pod to which the address leads, with the protocol and the port there."""
        if self.service is None:
            return (self.failure.target, (self.protocol, self.port)) if self.failure and self.failure.target else None
        port = port_of(self.service, self.port or intended_port(self.service, 0) or 0, self.protocol)
        server = next(iter(await healthy_pods_of(self.service, view)), None)
        if port and server and (number := target_port(port, server)):
            return server, (port.get("protocol", "TCP"), number)
        return None

    async def rewrite(self, view: View, host: str, port: int = 0) -> list[Command]:
        """Changes the address where it is written."""
        old = rf"(?<![\w.-]){re.escape(self.host)}" + (rf"([: ]){self.port}\b" if port else r"(?=$|[:/ ;,'\"])")
        new = rf"{host}\g<1>{port}" if port else host

        def changed(name: str, text: str) -> str:
            if port and self.evidence and name.upper().endswith("PORT") and text == str(self.port):
                return str(port)
            if port and self.port in _DEFAULT_PORTS.values():  # a URL may leave it out
                text = re.sub(rf"(?<=://){re.escape(self.host)}(?![\w.:@-])", f"{self.host}:{self.port}", text)
            is_address = not name or "://" in text or _VARIABLE.search(name)
            # A scheme, a user and a path may be spelled like the host.
            return re.sub(rf"(?<![^/]/){old}(?!://|:[^/ ]*@)", new, text) if is_address else text

        def in_container(spec: Object) -> None:
            for each in spec.get("env") or ():
                each.update({"value": changed(each["name"], each["value"])} if "value" in each else {})
            for field in spec.keys() & {"command", "args"}:
                spec[field] = [changed("", word) if " " in word or ":" in word else word for word in spec[field]]

        if self.config_map is None:
            return await self.container.edit(view, in_container)
        data = {name: changed(name, text) for name, text in self.config_map["data"].items()}
        commands = patch(self.config_map, lambda each: each.update(data=data))
        return commands and commands + await restart(view, self.container.pod)


async def addresses_of(pod: Object, view: View) -> list[Address]:
    """Those of the containers that run or have failed. Raises Unreadable."""
    return [each for each in await with_relayed_addresses(pod, view) if uid_of(each.container.pod) == uid_of(pod)]


async def with_relayed_addresses(pod: Object, view: View) -> list[Address]:
    """Also those in errors that the pod has only received, each with the container that has made the call."""

    async def read() -> list[Address]:
        started = _list_callers(pod, view.now_s)
        return [await _attribute(address, view) for each in started for address in await _of_container(each, view)]

    return await view.once(("addresses", uid_of(pod), has_restarted(pod, view.now_s)), read)


def _list_callers(pod: Object, now_s: float) -> list[Container]:
    """The containers that run or have failed, the troubled ones first."""
    started = (each for each in containers(pod) if each.is_running or each.failure(now_s))
    return sorted(started, key=lambda each: not each.is_troubled(now_s))


async def _list_configured_hosts(container: Container, view: View) -> list[str]:
    mentioned = (each[0] for each in await _mentioned(container, view))
    return list(dict.fromkeys([*await _written(container, view), *mentioned]))[:_ADDRESSES_MAX]


async def servers_named_by(pod: Object, view: View) -> list[Ref]:
    """Return the Services that a pod is configured with, has looked up, or has failed to reach. Raises Unreadable."""

    async def read() -> list[Ref]:
        every = containers(pod, with_completed=True)
        hosts = [host for each in every for host in await _list_configured_hosts(each, view)]
        hosts += [each["host"] for each in await resolved_names(pod, view)]
        hosts += [each.host for each in await failures_of(pod, view) or () if each.protocol != "UDP"]
        places = [await _resolve(each, pod, view) for each in dict.fromkeys(hosts)]
        return list(dict.fromkeys(Ref.to(core.SERVICE, name, namespace) for namespace, name, _ in places if name))

    return await view.once(("servers named by", uid_of(pod)), read)


async def _attribute(address: Address, view: View) -> Address:
    """Servers pass their errors on, so a logged address belongs to the nearest caller that is configured with it."""
    is_outside_cluster = not address.name
    if not address.is_logged or is_outside_cluster or _has_exited_over(address, view.now_s):
        return address
    callers, seen = [address.container], {uid_of(address.container.pod)}
    with suppress(Unreadable):
        for caller in islice(callers, _ADDRESSES_MAX):  # it grows meanwhile
            for host in await _list_configured_hosts(caller, view):
                namespace, name, service = await _resolve(host, caller.pod, view)
                if (namespace, name) == (address.namespace, address.name):
                    return replace(address, container=caller)
                servers = await pods_of(service, view) if service else []
                if servers and uid_of(servers[0]) not in seen:
                    seen.add(uid_of(servers[0]))
                    callers.extend(containers(servers[0]))
    return address


def _has_exited_over(address: Address, now_s: float) -> bool:
    """Whether its container has exited, and the address leads nowhere. It has then probably used that itself."""
    is_served = address.service and (not address.port or port_of(address.service, address.port))
    return not is_served and address.container.failure(now_s) is not None


async def with_failures(addresses: list[Address], pod: Object, view: View) -> list[Address]:
    """Attach the failures in the pod's network log to their addresses, and append the others. Raises Unreadable."""
    found = list(addresses)
    for failure in await with_replicas(pod, view):
        is_ongoing = failure.is_ongoing(view.now_s)
        is_udp = failure.protocol == "UDP"
        if (place := await _locate(failure, view)) is None or (is_udp and not is_ongoing):  # such as a try of HTTP/3
            continue
        namespace, name, service = place
        for at, each in enumerate(found):
            if is_udp and service and port_of(service, each.port or intended_port(service, 0) or 0, "TCP"):
                continue  # a written address has no protocol, and means TCP if it can
            is_same = (each.namespace, each.name) == (namespace, name) if failure.port else each.host == failure.host
            is_own = uid_of(each.container.pod) == uid_of(pod) and not each.failure
            if is_own and _leads_to_pod(each, failure):
                found[at] = replace(each, failure=failure)
                break
            if name and is_same and is_own and (not failure.port or each.port in (0, failure.port)):
                located = each if each.is_logged else replace(each, namespace=namespace, name=name)
                found[at] = replace(located, port=failure.port or each.port, failure=failure)
                break
        else:
            likeliest = max(containers(pod), key=lambda one: (one.is_troubled(view.now_s), not one.is_init))
            new = Address(likeliest, failure.host, failure.port, (), False, namespace, name, service, None)
            # A single attempt at an address that is configured nowhere is probably somebody's `kubectl exec`.
            if used := await _find_setting(new, view) or (is_ongoing and new):
                found.append(replace(used, failure=failure, is_only_recorded=True))
    return [replace(each, trigger=await _find_trigger(each, view)) if each.failure else each for each in found]


def _leads_to_pod(address: Address, failure: RecordedFailure) -> bool:
    """Whether the failed connection to a pod is one to the name of its headless Service."""
    service, pod = address.service, failure.target
    if not service or service["spec"].get("clusterIP") != "None" or not pod or pod["kind"] != core.POD.kind:
        return False
    return address.port == failure.port and selects(service, pod)


async def _find_trigger(address: Address, view: View) -> Write | None:
    failure, pod = address.failure, address.container.pod
    if failure is None or not failure.is_ongoing(view.now_s) or not address.container.started_at:
        return None
    if failure.type is FailureType.DENIED:
        ends = [pod, *((await pods_of(address.service, view))[:1] if address.service else ())]
        writes = [one for end in ends for one in await recent_writes(namespace_of(end), view) if one.is_policy_for(end)]
    else:
        service = Ref.to(core.SERVICE, address.name, address.namespace)
        recent = await recent_writes(service.namespace, view) if address.name else []
        writes = [each for each in recent if each.ref == service]
    started_s = parse_timestamp(address.container.started_at) + CLOCK_ERROR_S
    writes = [each for each in writes if started_s < each.time_s < failure.last_s + CLOCK_ERROR_S]
    writes = writes or await _find_introductions(address, view)
    return max(writes, key=lambda each: each.time_s, default=None)


async def _find_introductions(address: Address, view: View) -> list[Write]:
    """Return the writes to the caller's workload or ConfigMap that have replaced a value by one with this host."""
    pod = address.container.pod
    own = [Ref.of(each) for each in (await view.workload_of(pod), address.config_map) if each]
    host = re.compile(rf"(?<![\w.-]){re.escape(address.host)}(?![\w.-])")
    return [
        write
        for write in await recent_writes(namespace_of(pod), view)
        if write.ref in own and any("old" in each and host.search(str(each.get("new"))) for each in write.fields)
    ]


async def _locate(failure: RecordedFailure, view: View) -> tuple[str, str, Object | None] | None:
    """As `_resolve`. None if the destination is outside the cluster, or if a name has been created since."""
    if target := failure.target:
        return (*key_of(target), target) if target["kind"] == "Service" else ("", "", None)
    if failure.type is not FailureType.UNRESOLVED:
        return None
    name, *rest = failure.host.split(".")
    place = await _resolve(failure.host, failure.pod, view)
    if len(rest) == 1 and not place[0] and await similar_object(view, core.NAMESPACE, rest[0]):
        return rest[0], name, None
    has_domain = failure.host.partition(".svc.")[2] in ("", await view.cluster_domain())
    if not place[0] or name == "localhost":
        return None
    if (service := place[2]) and has_domain:
        # The name of a headless Service has addresses only while a pod is ready.
        is_empty = service["spec"].get("clusterIP") == "None" and not await ready_endpoints(service, view)
        return place if is_empty else None
    return place


async def _find_setting(address: Address, view: View) -> Address | None:
    """Return the address with the container whose settings have its host, if there is one."""
    host = re.escape(address.host)
    other_port = rf"(?![\w.]*:(?!{address.port}\b)\d)" if address.port else ""
    found = None
    for container in _list_callers(address.container.pod, view.now_s):
        for setting in await _read_settings(container, view):
            if re.search(rf"(?i)(?<![\w.-]){host}(?![\w-]){other_port}", setting.text):
                found = replace(address, container=container)
                # In a file or a command, only a scheme or a port shows that a word is an address.
                if setting.variable or re.search(rf"://{host}\b|\b{host}:\d", setting.text):
                    quotation = Evidence(Message(t"host in {setting.where}"), address.host, setting.variable)
                    return replace(found, evidence=(quotation,), config_map=setting.config_map)
    return found


async def _of_container(container: Container, view: View) -> list[Address]:
    log, written = await log_of(container, view), await _written(container, view)
    is_troubled, is_waiting = container.is_troubled(view.now_s), container.is_init and container.is_running
    errors = log.find_errors(NETWORK_ERROR, only_unresolved=not is_troubled)
    for host, port in _in_errors(errors, written):
        written.setdefault(host, (port, [], None))
    named = {host: [each for each in errors if names_host(each, host)] for host in written}
    places = {host: await _resolve(host, container.pod, view) for host in list(written)[:_ADDRESSES_MAX]}
    for host, port, quotation, config_map in await _mentioned(container, view):
        place = await _resolve(host, container.pod, view)
        if place[2] and not _host_of(place[2], places):
            written[host], places[host] = (port, [quotation], config_map), place
            named[host] = [each for each in errors if names_host(each, host)]
    for line in list(dict.fromkeys(reversed(errors)))[:_ADDRESSES_MAX]:
        # The address may be in a file or a Secret, and an error may give only its IP.
        async for service, port in _logged(line, container.pod, view):
            host = _host_of(service, places)
            if not host:
                is_local = namespace_of(service) == namespace_of(container.pod)
                host = name_of(service) if is_local else f"{name_of(service)}.{namespace_of(service)}"
                written[host], places[host] = (port, [], None), (namespace_of(service), name_of(service), service)
            written[host] = (written[host][0] or port, *written[host][1:])
            named[host] = named.get(host) or [line]
    repeated = await _find_in_only_habit(container, log, view) if not any(named.values()) else {}
    for host, (line, service) in repeated.items():
        if not _host_of(service, places):
            written[host], places[host] = (0, [], None), (namespace_of(service), host, service)
        named[_host_of(service, places)] = [each for each in errors if each.strip() == line]
    ends_with_error = log.current_error(is_strict=False) in errors
    is_suspect = (((is_troubled or ends_with_error) and bool(errors)) or is_waiting) and not any(named.values())
    goes_on = is_troubled or is_waiting or _do_errors_go_on(errors, container, log, names_host=not is_suspect)
    found = []
    for host, place in places.items():
        if host != "localhost":
            port, evidence, config_map = written[host]
            evidence += [Evidence(log.source, each) for each in (named[host] or (errors if is_suspect else []))[-1:]]
            is_logged = bool(named[host])
            is_failing = is_logged or is_suspect
            address = Address(container, host, port, tuple(evidence), is_failing, *place, config_map, is_logged)
            found.append(replace(address, is_lasting=is_failing and goes_on, is_repeated=address.name in repeated))
    return found


def _in_errors(errors: Sequence[str], known: Collection[str]) -> Iterator[tuple[str, int]]:
    """Yield the names that could not be resolved, unless they only extend a known one, and the hosts of URLs."""
    for match in filter(None, map(_UNRESOLVED.search, errors)):
        is_scheme = match.string.startswith("://", match.end("host"))
        if not is_scheme and not any(f"{match['host']}.".startswith(f"{each}.") for each in known):
            yield match["host"], int(match["port"] or 0)
    for line in errors[-_ADDRESSES_MAX:]:
        yield from _in_urls(line)


async def _find_in_only_habit(container: Container, log: Log, view: View) -> dict[str, tuple[str, Object]]:
    """Return the Services that a container names in the only line that it repeats, each with that line."""
    habit = find_only_habit(log, view.now_s)
    return (
        {name_of(each): (habit.line, each) for each in await _name_services(habit.line, container.pod, view)}
        if habit
        else {}
    )


async def _name_services(text: str, pod: Object, view: View) -> list[Object]:
    """Return the Services of other pods whose names are words of a text."""
    words, namespace = set(re.findall(r"[a-z][a-z0-9-]*", text)), namespace_of(pod)
    named = (each for each in await view.some(core.SERVICE, namespace) if name_of(each) in words)
    return [each for each in named if not selects(each, pod)]


def _do_errors_go_on(errors: Sequence[str], container: Container, log: Log, *, names_host: bool) -> bool:
    """Whether the network errors of a ready container are more than a passing incident."""
    if not errors or not (names_host or log.current_error(is_strict=True) in errors):
        return False
    signs = (errors[-1].strip() in log.statements[-2:], len(errors) >= REPEATED)
    return all(signs) if is_platform(container.pod) else any(signs)


def _join_command(container: Container) -> str:
    return _IDENTIFIER.sub("", container.command_text)


def _host_of(service: Object, places: dict[str, tuple[str, str, Object | None]]) -> str:
    return next((host for host, place in places.items() if place[2] and uid_of(place[2]) == uid_of(service)), "")


@dataclass(frozen=True, slots=True)
class _Setting:
    """A text that may have addresses. `where` describes it, and `variable` is its name if it is one."""

    where: str
    text: str
    config_map: Object | None = None
    variable: str = ""


async def _read_settings(container: Container, view: View) -> list[_Setting]:
    """Return the command, the variables and the mounted files."""
    found = [_Setting(Message("the command"), _join_command(container))]
    for name, each in (await variables_of(container, view, with_secrets=container.is_troubled(view.now_s))).items():
        config_map = None if each.is_secret else each.source
        found.append(_Setting(Message(t"the variable {name}"), each.value[:_TEXT_MAX], config_map, name))
    for mount in config_map_mounts(container):
        for name, text in (await mount.files(container.pod, view) or {}).items():
            config_map = await view.get(core.CONFIG_MAP, mount.source["name"], namespace_of(container.pod))
            without_comments = re.sub(r"(?m)^[ \t]*#.*", "", text[:_FILE_MAX])
            found.append(_Setting(Message(t"the file {name}"), without_comments, config_map))
    return found


async def _mentioned(container: Container, view: View) -> list[tuple[str, int, Evidence, Object | None]]:
    """The possible addresses in arguments, variables and mounted files. One counts only if it names a Service."""
    found: list[tuple[str, int, Evidence, Object | None]] = []
    for setting in await _read_settings(container, view):
        pairs = [(each["host"], int(each["port"])) for each in _LOGGED.finditer(setting.text) if each["host"]]
        pairs += [(each["host"], int(each["port"] or 0)) for each in _OPTION.finditer(setting.text)]
        for host, port in (each for each in (*pairs, *_in_urls(setting.text)) if not each[0][0].isdigit()):
            label = Message(t"address in {setting.where}")
            quotation = Evidence(label, f"{host}:{port}" if port else host, setting.variable)
            found.append((host, port, quotation, setting.config_map))
    return found[:_ADDRESSES_MAX] + (await _find_awaited(container, view) if container.is_init else [])


async def _find_awaited(init: Container, view: View) -> list[tuple[str, int, Evidence, Object | None]]:
    """A script can name a Service in more ways than a pattern knows, so any of its words counts."""
    text = f"{_join_command(init)[:_TEXT_MAX]} {(await log_of(init, view)).gist}"
    services = await _name_services(text, init.pod, view) if init.is_running and _WAITS.search(text) else []
    return [(each, 0, Evidence(Message("name in the command or log"), each), None) for each in map(name_of, services)]


async def _logged(line: str, pod: Object, view: View) -> AsyncIterator[tuple[Object, int]]:
    """The existing Services that an error names, with their ports. A DNS server is not what the client wants."""
    for each in islice(_LOGGED.finditer(_APART.sub(":", line)), 8):
        host, port = each["host"] or each["ip"], int(each["port"] or 0)
        if host[0].isdigit():
            services = await view.some(core.SERVICE, namespace_of(pod))
            service = next((one for one in services if one["spec"].get("clusterIP") == host), None)
        else:
            service = (await _resolve(host, pod, view))[2]
        if service and port != 53:
            yield service, port


async def _written(container: Container, view: View) -> dict[str, tuple[int, list[Evidence], Object | None]]:
    """The hosts in the variables and the command, each with its port, its evidence and its ConfigMap."""
    variables, written = await variables_of(container, view), dict[str, tuple[int, list[Evidence], Object | None]]()
    for name, (text, config_map, _) in variables.items():
        for host, port in _in_variable(name, text[:_TEXT_MAX]):
            beside = variables.get(re.sub(r"HOST(NAME)?$", "PORT", name), ("",))[0]
            port = port or (int(beside) if re.fullmatch(r"[0-9]{1,5}", beside) else 0)
            # The whole value may have a password.
            shown = [Evidence(Message(t"address in the variable {name}"), f"{host}:{port}" if port else host, name)]
            written.setdefault(host, (port, shown, config_map))
    line = _join_command(container)[:_TEXT_MAX]
    calls = [(each["host"], int(each["port"] or each["after"] or 0)) for each in _CALL.finditer(line)]
    for host, port in (*_in_urls(line), *calls):
        written.setdefault(
            host, (port, [Evidence(Message("address in the command"), f"{host}:{port}" if port else host)], None)
        )
    return written


def _in_urls(text: str) -> Iterator[tuple[str, int]]:
    for each in _URL.finditer(text):
        if each["scheme"] not in _NOT_HOSTS:
            yield each["host"], int(each["port"] or _DEFAULT_PORTS.get(each["scheme"], 0))


def _in_variable(name: str, text: str) -> Iterator[tuple[str, int]]:
    yield from _in_urls(text)
    if _VARIABLE.search(name):
        for each in filter(None, (re.fullmatch(_HOST, part.strip()) for part in text.split(","))):
            yield each["host"], int(each["port"] or 0)


async def _resolve(host: str, pod: Object, view: View) -> tuple[str, str, Object | None]:
    """The namespace, the name and the Service of a host, as the pod's search domains resolve it."""
    labels, own = host.split("."), namespace_of(pod)
    if any(host in each.get("hostnames", ()) for each in pod["spec"].get("hostAliases") or ()):
        return "", "", None
    if "svc" in labels[2:4]:
        name, namespace = labels[labels.index("svc", 2) - 2 :][:2]
    elif len(labels) == 1:
        name, namespace = host, own
    elif len(labels) > 2:
        return "", "", None
    elif labels[1] == pod["spec"].get("subdomain") or await view.get(core.SERVICE, labels[1], own):
        name, namespace = labels[1], own  # a pod of a headless Service
    elif labels[1] == own or await view.find(core.NAMESPACE, labels[1]) or await view.some(core.SERVICE, labels[1]):
        name, namespace = labels
    else:
        return "", "", None
    try:
        return namespace, name, await view.get(core.SERVICE, name, namespace)
    except Unreadable as error:
        if namespace == own:
            raise
        view.note(str(error))  # the users of one namespace may rarely read another
        return "", "", None
