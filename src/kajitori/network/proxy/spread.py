"""The shared rules for Service ports that have only cluster IPs, which are most ports of most clusters.

They share a map for each protocol, endpoints by destination and number, and a chain for each count of endpoints. So a
changed endpoint changes elements of a map. After a change of rules the kernel would validate the chains of all
Services, and `nft` would read them first.
"""

from collections.abc import Collection, Sequence

from kajitori.network.family import IPFamily
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.proxy.endpoints import Endpoint
from kajitori.network.proxy.table import ENDPOINTS, SERVICE_IPS, endpoint_key


def spread(
    addresses: Collection[str], protocol: str, port: int, endpoints: Sequence[Endpoint], family: IPFamily
) -> Ruleset:
    """Rules that send each connection to one of the endpoints, with equal probability, or drop it without any."""
    keys = [f"{ip} . {protocol} . {port}" for ip in addresses]
    if not endpoints:
        return Ruleset(maps={SERVICE_IPS: dict.fromkeys(keys, "drop")})
    # All ports with this protocol and number of endpoints share one chain. It picks a random number, and looks up the
    # endpoint in a map by the destination address, the port and that number.
    chain, table = f"any-{protocol}-{len(endpoints)}", ENDPOINTS[protocol]
    rule = f"dnat {family.nft} to {endpoint_key(family, protocol, len(endpoints))} map @{table}"
    targets = {
        f"{ip} . {port} . {number}": f"{endpoint.ip} . {endpoint.port}"
        for ip in addresses
        for number, endpoint in enumerate(endpoints)
    }
    return Ruleset({chain: (rule,)}, {SERVICE_IPS: dict.fromkeys(keys, f"goto {chain}"), table: targets})
