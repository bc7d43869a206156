"""Rules that send queries to other resolvers: CoreDNS's plugin `forward` (coredns.io/plugins/forward)."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from ipaddress import ip_address

import dns.rcode

from kajitori.client.trusted_cas import trusting
from kajitori.network.dns.answers import Name
from kajitori.network.dns.arguments import Line, Zones, read_number, read_rcode, read_zones, within
from kajitori.network.dns.transport import Server
from kajitori.network.dns.upstream import ForwardOptions, nameservers_in

_TLS_SCHEME, _TLS_PORT = "tls://", 853
_SERVERS_MAX = 15
_POLICIES = ("random", "round_robin", "sequential")
_DEFAULTS = ForwardOptions()


@dataclass(frozen=True, slots=True)
class Forward:
    """The servers to query for names below `zone`; no servers stand for the host's resolvers."""

    zone: Name
    servers: tuple[Server, ...] = ()
    exceptions: Zones = ()
    options: ForwardOptions = _DEFAULTS
    next_rcodes: tuple[dns.rcode.Rcode, ...] = ()
    """Responses after which the next rule is tried."""
    is_closed: bool = False
    """The rule was rejected: its names get SERVFAIL, so that they reach no resolver that the user did not choose."""

    def covers(self, name: Name) -> bool:
        return name.is_subdomain(self.zone) and (name == self.zone or not within(name, self.exceptions))


def read_forward(line: Line) -> tuple[Forward, ...]:
    """forward FROM TO... { OPTIONS }"""
    zones, targets = read_zones([line.words[0]]), list(_targets(line))
    if not 0 < len(targets) <= _SERVERS_MAX:
        raise ValueError(f"it needs between 1 and {_SERVERS_MAX} servers")
    given = {child.words[0]: child.words[1:] for child in line.children}
    server_name = given["tls_servername"][0] if "tls_servername" in given else ""
    servers: list[Server] = []
    tls_names: list[tuple[Server, str]] = []
    for target in filter(None, targets):
        if target.startswith(_TLS_SCHEME):
            server, name = _tls_server(target)
            tls_names.append((server, name or server_name or server[0]))
        else:
            server = read_server(target)
        servers.append(server)
    if not tls_names and given.keys() & {"tls", "tls_servername"}:
        line.warn(f"its TLS options have no effect, because no server starts with {_TLS_SCHEME}")
    if (policy := given.get("policy", ("sequential",))[0]) not in _POLICIES:
        raise ValueError(f"policy must be one of {', '.join(_POLICIES)}")
    options = ForwardOptions(
        with_host_resolvers=bool(servers) and "" in targets,
        tls_names=tuple(tls_names),
        tls_ca=_ca(line, given.get("tls", ())),
        force_tcp="force_tcp" in given,
        prefer_udp="prefer_udp" in given,
        policy=policy,
        concurrency=read_number(given.get("max_concurrent", ("0",))[0]),
        failover_rcodes=tuple(map(read_rcode, _all(line, "failover"))),
    )
    next_rcodes = tuple(map(read_rcode, _all(line, "next")))
    rule = Forward(line.zone, tuple(servers), read_zones(_all(line, "except")), options, next_rcodes)
    return tuple(replace(rule, zone=zone) for zone in zones)


def _all(line: Line, option: str) -> list[str]:
    return [word for child in line.children if child.words[0] == option for word in child.words[1:]]


def _targets(line: Line) -> Iterator[str]:
    """The servers as text, with files resolved; an empty text stands for the host's resolvers."""
    for word in line.words[1:]:
        if "://" not in word and line.has_file(word):
            yield from nameservers_in(line.file(word))
        else:
            yield "" if word.startswith("/") and word.endswith("/resolv.conf") else word


def _tls_server(text: str) -> tuple[Server, str]:
    """tls://ADDRESS[%SERVER_NAME][:PORT]"""
    address, _, rest = text.removeprefix(_TLS_SCHEME).partition("%")
    name = rest.partition("]")[0].partition(":")[0]
    return read_server(address + rest.removeprefix(name), _TLS_PORT), name


def _ca(line: Line, files: Sequence[str]) -> str:
    """tls [CERT KEY] [CA]"""
    if len(files) > 1:
        raise ValueError("client certificates are not supported")
    if not files:
        return ""
    text = line.file(files[0])
    try:
        trusting(text.encode() or b"-")
    except ValueError:
        raise ValueError(f"{files[0]} contains no certificate in PEM format") from None
    return text


def read_server(text: str, default_port: int = 53) -> Server:
    """ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT, with or without dns://."""
    plain = text.removeprefix("dns://")
    if "://" in plain:
        raise ValueError(f"{text} has an unsupported protocol")
    address, port = plain, str(default_port)
    if plain.startswith("["):
        address, _, rest = plain[1:].partition("]")
        port = rest.removeprefix(":") or port
    elif plain.count(":") == 1:
        address, _, port = plain.partition(":")
    if not port.isdecimal() or not 0 < int(port[:9]) < 1 << 16:
        raise ValueError(f"{text} has an invalid port")
    try:
        return str(ip_address(address)), int(port)
    except ValueError:
        raise ValueError(f"{text} is not an IP address") from None
