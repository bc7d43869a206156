"""Reads the ConfigMap in which an administrator names the trusted proxies. Without it, nobody is trusted."""

from ipaddress import IPv4Network, IPv6Network, collapse_addresses, ip_interface

from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.notices import PROXY, Notice
from kajitori.network.envoy.resources.proxies import TrustedProxies

TRUSTED_PROXIES = ObjectKey("kube-system", "trusted-proxies")
RANGES_MAX = 256
"""Ranges under one key. Each filter chain has a copy of them."""
_NOTICES_MAX = 20
_FORWARDED_HEADERS, _PROXY_PROTOCOL = _KEYS = ("forwarded-headers", "proxy-protocol")


def read_trusted_proxies(config_map: Object | None) -> tuple[TrustedProxies, list[Notice]]:
    """A line that has an invalid word trusts nobody, and gets a notice."""
    data = (config_map or {}).get("data") or {}
    problems = [f"key {key} is ignored: the keys are {' and '.join(_KEYS)}" for key in data if key not in _KEYS]
    proxies = TrustedProxies(
        forwarded_headers=_read_ranges(_FORWARDED_HEADERS, data.get(_FORWARDED_HEADERS, ""), problems),
        proxy_protocol=_read_ranges(_PROXY_PROTOCOL, data.get(_PROXY_PROTOCOL, ""), problems),
    )
    return proxies, [Notice(TRUSTED_PROXIES, PROXY, problem, CONFIG_MAP.kind) for problem in problems[:_NOTICES_MAX]]


def _read_ranges(key: str, text: str, problems: list[str]) -> tuple[str, ...]:
    networks: list[IPv4Network | IPv6Network] = []
    for number, line in enumerate(text.splitlines(), 1):
        words = line.partition("#")[0].replace(",", " ").split()
        try:
            # A word such as `not` or `//` may be meant to exclude the addresses beside it.
            networks += [_parse_range(word) for word in words]
        except ValueError as error:
            problems.append(f"{key}: line {number} is ignored, because {error}")
    if len(networks) > RANGES_MAX:
        problems.append(f"{key}: only the first {RANGES_MAX} of {len(networks)} entries are used")
        del networks[RANGES_MAX:]
    # Envoy rejects a listener that has the same range twice.
    ipv4 = collapse_addresses(one for one in networks if isinstance(one, IPv4Network))
    ipv6 = collapse_addresses(one for one in networks if isinstance(one, IPv6Network))
    return tuple(map(str, (*ipv4, *ipv6)))


def _parse_range(word: str) -> IPv4Network | IPv6Network:
    """Raises ValueError with the reason and the fix."""
    invalid = f"{word[:100]!r} is no address (192.0.2.7) or range (192.0.2.0/24): correct it, or put # before a comment"
    if "%" in word:  # Python accepts the zone of an IPv6 address, but Envoy does not
        raise ValueError(invalid)
    try:
        interface = ip_interface(word)
    except ValueError:
        raise ValueError(invalid) from None
    if interface.ip != interface.network.network_address:
        raise ValueError(
            f"{word} has host bits set: write {interface.ip} for that address, or {interface.network} for its network"
        )
    return interface.network
