"""A pod's resolver settings, by its dnsPolicy (API reference: Pod, dnsPolicy and dnsConfig)."""

from collections.abc import Sequence
from itertools import accumulate
from pathlib import Path

from kajitori.api.meta import Object, namespace_of
from kajitori.kubelet.runtime.interface import DnsConfig

SERVERS_MAX, SEARCHES_MAX, SEARCH_LINE_MAX, DOMAIN_LENGTH_MAX = 3, 32, 2048, 253
"""Limits of the C library's resolvers. Some end the process when there is more."""
HOST_FILE = Path("/etc/resolv.conf")
RESOLVED_STUB = "127.0.0.53"
RESOLVED_FILE = Path("/run/systemd/resolve/resolv.conf")


def parse_resolv_conf(text: str) -> DnsConfig:
    """Parse a resolv.conf. DNS servers and options accumulate, but only the last `search` line counts."""
    servers: list[str] = []
    searches: list[str] = []
    options: list[str] = []
    for line in text.splitlines():
        without_comment = line.partition("#")[0].partition(";")[0]
        words = without_comment.split()
        if len(words) < 2:
            continue
        match words[0]:
            case "nameserver":
                servers.append(words[1])
            case "search":
                searches = [word.removesuffix(".") for word in words[1:] if word != "."]
            case "options":
                options += words[1:]
    return DnsConfig(tuple(servers), tuple(searches), tuple(_by_name(options).values()))


def read_host_dns(file: Path | None, resolved_file: Path = RESOLVED_FILE) -> DnsConfig:
    """Read the node's resolver settings from `file`; None gives empty settings.

    If /etc/resolv.conf points to systemd-resolved's stub, which pods cannot reach, `resolved_file` with the real
    servers is read instead. Any other file that an operator has chosen is used as it is.
    """
    if file is None:
        return DnsConfig()
    settings = _read(file)
    if file == HOST_FILE and RESOLVED_STUB in settings.servers and resolved_file.exists():
        return _read(resolved_file)
    return settings


def _read(file: Path) -> DnsConfig:
    return parse_resolv_conf(file.read_text(errors="replace")) if file.exists() else DnsConfig()


def pod_dns(
    pod: Object, host: DnsConfig, cluster_dns: Sequence[str], cluster_domain: str
) -> tuple[DnsConfig, tuple[str, ...]]:
    """Return the pod's resolver settings, and a warning for each limit at which they had to be truncated."""
    spec = pod["spec"]
    policy = spec.get("dnsPolicy") or "ClusterFirst"
    if policy == "ClusterFirst" and spec.get("hostNetwork"):
        policy = "Default"
    if policy in ("ClusterFirst", "ClusterFirstWithHostNet") and cluster_dns:
        suffixes = (f"{namespace_of(pod)}.svc.{cluster_domain}", f"svc.{cluster_domain}", cluster_domain)
        searches = (*suffixes, *host.searches) if cluster_domain else host.searches
        base = DnsConfig(tuple(cluster_dns), _unique(searches), ("ndots:5",))
    elif policy == "None":
        base = DnsConfig()
    else:
        base = host
    return _truncate_to_limits(_merge(base, spec.get("dnsConfig") or {}))


def _merge(base: DnsConfig, extra: Object) -> DnsConfig:
    """Add a pod's `dnsConfig` (`extra`) to the settings. Its options replace those with the same names."""
    options = _by_name(base.options)
    for option in extra.get("options") or ():
        value = option.get("value")
        options[option["name"]] = f"{option['name']}:{value}" if value else option["name"]
    return DnsConfig(
        _unique((*base.servers, *(extra.get("nameservers") or ()))),
        _unique((*base.searches, *(extra.get("searches") or ()))),
        tuple(options.values()),
    )


def _truncate_to_limits(wanted: DnsConfig) -> tuple[DnsConfig, tuple[str, ...]]:
    """Cut the DNS servers and search domains to the resolver's limits, and return a warning for each cut."""
    servers = wanted.servers[:SERVERS_MAX]
    short = [search for search in wanted.searches[:SEARCHES_MAX] if len(search) <= DOMAIN_LENGTH_MAX]
    # The length of the search line after each domain. Each counts a space, which the last one does not need.
    line_lengths = accumulate(len(search) + 1 for search in short)
    searches = tuple(search for search, end in zip(short, line_lengths, strict=True) if end - 1 <= SEARCH_LINE_MAX)
    omitted = []
    if servers != wanted.servers:
        omitted.append(
            "Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: "
            + " ".join(servers)
        )
    if searches != wanted.searches:
        omitted.append(
            "Search Line limits were exceeded, some search paths have been omitted, the applied search line is: "
            + " ".join(searches)
        )
    return DnsConfig(servers, searches, wanted.options), tuple(omitted)


def _by_name(options: Sequence[str]) -> dict[str, str]:
    """Options by name; the last one of a name counts."""
    return {option.partition(":")[0]: option for option in options}


def _unique(words: Sequence[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(words))
