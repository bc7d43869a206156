"""Blocks IPv6 between the pods of a cluster without IPv6, because every interface still has a link-local address.

By these addresses a pod would reach its neighbours past all NetworkPolicies, which know pods by their other addresses.
And one that advertised itself as a router would get the connections of its neighbours and of the machine
(CVE-2020-10749).
"""

import logging

from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV6, kernel_families
from kajitori.network.kernel.command import nft
from kajitori.network.layout import POD_BRIDGE, TABLE_PREFIX, ClusterNetwork

logger = logging.getLogger(__name__)

TABLE = f"{TABLE_PREFIX}neighbours"
RULES = f"""\
add table ip6 {TABLE}
delete table ip6 {TABLE}
table ip6 {TABLE} {{
  chain forward {{
    type filter hook forward priority filter; policy accept;
    iifname "{POD_BRIDGE}" oifname "{POD_BRIDGE}" drop
  }}
  chain input {{
    type filter hook input priority filter; policy accept;
    iifname "{POD_BRIDGE}" icmpv6 type nd-router-advert drop
  }}
}}
"""


async def close_ipv6(network: ClusterNetwork) -> None:
    """A kernel that cannot do this is reported, because the cluster works without it."""
    if IPV6.number in network.families or IPV6 not in kernel_families():
        return
    try:
        await nft(RULES)
    except CommandFailed as error:
        logger.warning("pods can bypass NetworkPolicies over IPv6 link-local addresses: %s", error)
