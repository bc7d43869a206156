"""The addresses to which a container connects, from its environment, its command and its log."""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of, uid_of
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.logs import log_of
from kajitori.why.repairs import Command, patch, restart
from kajitori.why.view import Unreadable, View

_ADDRESSES_MAX, _TEXT_MAX = 20, 4000
_HOST = r"(?P<host>[a-z][a-z0-9-]{0,62}(?:\.[a-z0-9-]{1,63}){0,6})\.?(?::(?P<port>\d{1,5}))?(?![\w$({@.:-])"
_URL = re.compile(rf"\b(?P<scheme>[a-z][a-z0-9+]{{1,20}})://(?:[^@/\s]{{0,200}}@)?{_HOST}")
_NOT_HOSTS = ("file", "unix", "s3", "s3a", "gs", "sqlite", "secret", "vault")
_VARIABLE = re.compile(r"(HOST(NAME)?|ADDR(ESS)?|ENDPOINT|SERVERS?|BROKERS?|BACKEND|UPSTREAM|UR[LI])$", re.IGNORECASE)
_CALL = re.compile(
    rf"\b(?:nslookup|getent hosts|nc(?: -[a-z]+(?: ?\d+)?)+|(?:pg_isready|ping|redis-cli) -h) "
    rf"{_HOST}(?: (?P<after>\d+))?"
)
_UNRESOLVED = re.compile(
    r"(?:lookup|ENOTFOUND|EAI_AGAIN|translate host name|bad address|can't (?:resolve|find)|in upstream"
    rf"|UnknownHostException:|(?:not|to) resolve(?: host)?:?|[Uu]nknown (?:MySQL server )?host) "
    rf"['\"]?{_HOST.replace(':-]', '-]')}"
)
NETWORK_ERROR = re.compile(
    r"connection refused|ECONNREFUSED|timed? ?out|ETIMEDOUT|no such host|ENOTFOUND|EAI_AGAIN|NXDOMAIN|bad address"
    r"|(not|n't|to) (resolve|connect|translate|reach)|name resolution|not known|unknown ?host|unreachable|no route to"
    r"|host not found|waiting for",
    re.IGNORECASE,
)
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

    async def rewrite(self, view: View, host: str, port: int = 0) -> list[Command]:
        """Changes the address where it is written."""
        old = rf"(?<![\w.-]){re.escape(self.host)}" + (rf"([: ]){self.port}\b" if port else r"(?=$|[:/ ;,'\"])")
        new = rf"{host}\g<1>{port}" if port else host

        def changed(name: str, text: str) -> str:
            if port and name.upper().endswith("PORT") and text == str(self.port):
                return str(port)
            is_address = not name or "://" in text or _VARIABLE.search(name)
            # A scheme, a user and a path may be spelled like the host.
            return re.sub(rf"(?<![^/]/){old}(?!://|:[^/ ]*@)", new, text) if is_address else text

        def in_container(spec: Object) -> None:
            for each in spec.get("env") or ():
                each.update({"value": changed(each["name"], each["value"])} if "value" in each else {})
            for field in spec.keys() & {"command", "args"}:
                spec[field] = [changed("", word) if " " in word or "://" in word else word for word in spec[field]]

        if self.config_map is None:
            return await self.container.edit(view, in_container)
        data = {name: changed(name, text) for name, text in self.config_map["data"].items()}
        commands = patch(self.config_map, lambda each: each.update(data=data))
        return commands and commands + await restart(view, self.container.pod)


async def addresses_of(pod: Object, view: View) -> list[Address]:
    """Those of the containers that run or have failed. Raises Unreadable."""

    async def read() -> list[Address]:
        started = (each for each in containers(pod) if each.is_running or each.failure(view.now_s))
        return [address for each in started for address in await _of_container(each, view)]

    return await view.once(("addresses", uid_of(pod)), read)


async def _of_container(container: Container, view: View) -> list[Address]:
    log, written = await log_of(container, view), dict[str, tuple[int, list[Evidence], Object | None]]()
    variables = await _variables(container, view)
    for name, (text, config_map) in variables.items():
        for host, port in _in_variable(name, text[:_TEXT_MAX]):
            beside = variables.get(re.sub(r"HOST(NAME)?$", "PORT", name), ("", None))[0]
            port = port or (int(beside) if re.fullmatch(r"[0-9]{1,5}", beside) else 0)
            # The whole value may have a password.
            shown = [Evidence(f"address in the variable {name}", f"{host}:{port}" if port else host)]
            written.setdefault(host, (port, shown, config_map))
    line = " ".join([*(container.spec.get("command") or ()), *(container.spec.get("args") or ())])[:_TEXT_MAX]
    calls = [(each["host"], int(each["port"] or each["after"] or 0)) for each in _CALL.finditer(line)]
    for host, port in (*_in_urls(line), *calls):
        written.setdefault(host, (port, [Evidence("address in the command", f"{host}:{port}" if port else host)], None))
    errors = [each for each in log.lines if NETWORK_ERROR.search(each)]
    for match in filter(None, map(_UNRESOLVED.search, errors)):
        if not any(f"{match['host']}.".startswith(f"{known}.") for known in written):
            written[match["host"]] = (0, [], None)
    named = {host: [e for e in errors if re.search(rf"(?<![\w.-]){re.escape(host)}(?![\w-])", e)] for host in written}
    is_troubled, found = container.is_troubled(view.now_s), []
    is_suspect = (is_troubled and bool(errors) and not any(named.values())) or (
        container.is_init and container.is_running and not any(named.values())
    )
    for host, (port, evidence, config_map) in list(written.items())[:_ADDRESSES_MAX]:
        if host != "localhost":
            evidence += [Evidence(log.source, each) for each in (named[host] or (errors if is_suspect else []))[-1:]]
            place = await _resolve(host, container.pod, view)
            is_failing = bool(named[host]) or is_suspect
            found.append(Address(container, host, port, tuple(evidence), is_failing, *place, config_map))
    return found


async def _variables(container: Container, view: View) -> dict[str, tuple[str, Object | None]]:
    """The values, each with its ConfigMap. Secrets are not read."""
    found: dict[str, tuple[str, Object | None]] = {}
    for each in (*(container.spec.get("envFrom") or ()), *(container.spec.get("env") or ())):
        if "value" in each:
            found[each["name"]] = (each["value"], None)
        elif source := each.get("configMapRef") or (each.get("valueFrom") or {}).get("configMapKeyRef"):
            with suppress(Unreadable):
                config_map = await view.get(core.CONFIG_MAP, source.get("name", ""), namespace_of(container.pod))
                for key, text in ((config_map or {}).get("data") or {}).items():
                    if source.get("key", key) == key:
                        found[each.get("name") or each.get("prefix", "") + key] = (text, config_map)
    return found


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
    elif len(labels) == 2 and await view.get(core.SERVICE, labels[1], own):  # a pod of a headless Service
        name, namespace = labels[1], own
    elif len(labels) == 2 and (labels[1] == own or await _is_namespace(labels[1], view)):
        name, namespace = labels
    else:
        return "", "", None
    return namespace, name, await view.get(core.SERVICE, name, namespace)


async def _is_namespace(name: str, view: View) -> bool:
    with suppress(Unreadable):
        return await view.get(core.NAMESPACE, name) is not None
    return False
