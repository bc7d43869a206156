"""Reads the ConfigMap in which an administrator names the trusted proxies. Without it, nobody is trusted."""

from ipaddress import IPv4Network, IPv6Network, collapse_addresses, ip_network

from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.notices import PROXY, Notice
from kajitori.network.envoy.resources.proxies import TrustedProxies

TRUSTED_PROXIES = ObjectKey("kube-system", "trusted-proxies")
RANGES_MAX = 256
"""Ranges under one key. Each filter chain has a copy of them."""
_FORWARDED_HEADERS, _PROXY_PROTOCOL = _KEYS = ("forwarded-headers", "proxy-protocol")


def read_trusted_proxies(config_map: Object | None) -> tuple[TrustedProxies, list[Notice]]:
    """An entry that cannot be used trusts nobody, and gets a notice."""
    data = (config_map or {}).get("data") or {}
    problems = [f"key {key} is ignored: the keys are {' and '.join(_KEYS)}" for key in data if key not in _KEYS]
    proxies = TrustedProxies(
        forwarded_headers=_read_ranges(_FORWARDED_HEADERS, data.get(_FORWARDED_HEADERS, ""), problems),
        proxy_protocol=_read_ranges(_PROXY_PROTOCOL, data.get(_PROXY_PROTOCOL, ""), problems),
    )
    return proxies, [Notice(TRUSTED_PROXIES, PROXY, problem, CONFIG_MAP.kind) for problem in problems]


def _read_ranges(key: str, text: str, problems: list[str]) -> tuple[str, ...]:
    entries = text.replace(",", " ").split()
    if len(entries) > RANGES_MAX:
        problems.append(f"{key}: only the first {RANGES_MAX} of {len(entries)} entries are used")
    networks = []
    for entry in entries[:RANGES_MAX]:
        try:
            if "%" in entry:  # Python accepts the zone of an IPv6 address, but Envoy does not
                raise ValueError(entry)
            networks.append(ip_network(entry))
        except ValueError:
            problems.append(
                f"{key}: {entry[:100]!r} is ignored: write an address (192.0.2.7) or a range (192.0.2.0/24)"
            )
    # Envoy rejects a listener that has the same range twice.
    ipv4 = collapse_addresses(one for one in networks if isinstance(one, IPv4Network))
    ipv6 = collapse_addresses(one for one in networks if isinstance(one, IPv6Network))
    return tuple(map(str, (*ipv4, *ipv6)))
