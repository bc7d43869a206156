"""Options that say how nodes get their pod networks."""

from collections.abc import Mapping, Sequence
from ipaddress import ip_network

from kajitori.cluster.datadir.address_ranges import ranges_of
from kajitori.cluster.datadir.flags import Flags
from kajitori.configuration.section import BadConfiguration
from kajitori.network.family import family_of

_ONE = "node-cidr-mask-size"
_USUAL: Mapping[int, int] = {4: 24, 6: 64}


def cluster_cidrs(flags: Flags) -> tuple[str, ...]:
    """The cluster's pod networks, one for each address family. Raises CommandError."""
    return tuple(each.pods for each in ranges_of(nodes="", services="", pods=flags.text("cluster-cidr")))


def prefix_lengths(flags: Flags, pod_cidrs: Sequence[str]) -> tuple[int, ...]:
    """The prefix length of a node's part of each network. Raises BadConfiguration."""
    if len(pod_cidrs) > 1 and flags.text(_ONE):
        raise BadConfiguration(f"--{_ONE}: this cluster is dual-stack: use --{_ONE}-ipv4 and --{_ONE}-ipv6 instead")
    return tuple(_prefix_length(flags, cidr) for cidr in pod_cidrs)


def _prefix_length(flags: Flags, cidr: str) -> int:
    network, family = ip_network(cidr), family_of(cidr).number
    own = f"{_ONE}-ipv{family}"
    option = own if flags.text(own) else _ONE
    length = flags.number(option, _USUAL[family])
    # Upstream's controllers reject more than 2^16 networks of nodes too.
    longest = min(network.max_prefixlen - 2, network.prefixlen + 16) if family == 6 else network.max_prefixlen - 2
    if not network.prefixlen <= length <= longest:
        raise BadConfiguration(f"--{option} {length}: must be from {network.prefixlen} to {longest} within {cidr}")
    return length
