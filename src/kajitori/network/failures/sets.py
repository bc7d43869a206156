"""The nftables rules that count failed connections in dynamic sets, and the reading of those sets.

An update of a full set ends its rule. So no rule here accepts, drops or rejects: its verdict would be skipped.
"""

import json
from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple

from kajitori.api.objects.network_failures import KEPT_S
from kajitori.network.family import IPFamily
from kajitori.network.kernel.command import run
from kajitori.network.layout import POD_BRIDGE, TABLE_PREFIX
from kajitori.network.policy import table as policy

TABLE = f"{TABLE_PREFIX}failures"
SET_SIZE = 4096
_SHARE = "limit rate over 6/minute burst 128 packets"
"""The new elements that one client may add to a set, so that its port scan leaves room for other pods."""


class Record(StrEnum):
    """A set of connections. NAME-share has each client's allowance, and NAME-missed those with uncounted packets."""

    REFUSED = f"{policy.RECORDING}refused"
    UNSERVED = f"{policy.RECORDING}unserved"
    DENIED = f"{policy.RECORDING}denied"
    SENT = f"{policy.RECORDING}sent"
    """Connections to pods of other nodes, where a policy may deny them."""

    @property
    def table(self) -> str:
        return policy.TABLE if self in (Record.DENIED, Record.SENT) else TABLE


class Element(NamedTuple):
    """`key` has the client, or for a connection the fields of `_key`."""

    key: tuple[str, ...]
    packets: int
    age_s: int


def refusal_rules(family: IPFamily, service_ranges: Iterable[str]) -> str:
    """Return a transaction that replaces the table for refusals. It sees packets just before the proxy's filter."""
    table = f"table {family.nft} {TABLE}"
    # The proxy has already translated the address of each Service port that has an endpoint.
    unserved = "\n".join(f"{family.nft} daddr {each} jump {Record.UNSERVED}" for each in service_ranges)
    return f"""\
add {table}
delete {table}
{table} {{
{_declare(Record.REFUSED, family)}
{_declare(Record.UNSERVED, family)}
  chain request {{
    {unserved}
  }}
  chain opening {{
    ct state new iifname "{POD_BRIDGE}" goto request
    oifname != "{POD_BRIDGE}" return
    tcp flags syn,ack / syn,ack delete @{Record.REFUSED} {{ {_key(Record.REFUSED, family)} }}
    tcp flags rst ct direction reply jump {Record.REFUSED}
  }}
  chain forward {{
    type filter hook forward priority filter - 1; policy accept;
    ct status & assured == 0 jump opening
  }}
}}
"""


def denial_rules(family: IPFamily, pod_cidr: str) -> str:
    """Return a transaction that adds the recording to a new table of policies."""
    where = f"{family.nft} {policy.TABLE}"
    client = policy.client(family)
    is_denied = f"{client} {pod_cidr} {client} . {policy.server(family)} != @{policy.SELF} ct direction original"
    is_leaving = f'ct state new iifname "{POD_BRIDGE}" oifname != "{POD_BRIDGE}" {family.nft} daddr {pod_cidr}'
    return f"""\
table {where} {{
{_declare(Record.DENIED, family)}
{_declare(Record.SENT, family)}
}}
insert rule {where} {policy.REJECT} {is_denied} jump {Record.DENIED}
add rule {where} {policy.FORWARD} {is_leaving} jump {Record.SENT}
"""


def _key(record: Record, family: IPFamily) -> str:
    """Return the client, the address and port that it used, the endpoint, and the protocol. `nft` allows no sixth
    field, so SENT has the endpoint's port instead of the protocol."""
    last = "ct reply proto-src" if record is Record.SENT else "meta l4proto"
    dialed = f"ct original {family.nft} daddr . ct original proto-dst"
    return f"{policy.client(family)} . {dialed} . {policy.server(family)} . {last}"


def _declare(record: Record, family: IPFamily) -> str:
    """Declare a record's sets, and a chain of its name that counts a packet."""
    address = family.address_type
    client = policy.client(family)
    last = "inet_service" if record is Record.SENT else "inet_proto"
    bounds = f"flags dynamic,timeout; timeout {KEPT_S}s; size {SET_SIZE};"
    key = _key(record, family)
    miss = f"update @{record}-missed {{ {client} }} return"
    # A lookup that matches would count the packet a second time, so this one is negated.
    is_over_share = f"{key} != @{record} update @{record}-share {{ {client} {_SHARE} }}"
    steps = (f"{is_over_share} {miss}", f"update @{record} {{ {key} counter }} return", miss)
    # `nft` knows the type of a port only after a match of one protocol.
    rules = "\n".join(f"meta l4proto {protocol} {step}" for protocol in ("tcp", "udp", "sctp") for step in steps)
    return f"""\
  set {record} {{ type {address} . {address} . inet_service . {address} . {last}; {bounds} }}
  set {record}-share {{ type {address}; {bounds} }}
  set {record}-missed {{ type {address}; {bounds} }}
  chain {record} {{
    {rules}
  }}"""


async def list_set(family: IPFamily, table: str, name: str) -> list[Element]:
    """Return a set's elements, with protocols as numbers. Raises CommandFailed."""
    listing = json.loads(await run("nft", "--json", "--numeric-protocol", "list", "set", family.nft, table, name))
    found = []
    for each in listing["nftables"][-1]["set"].get("elem") or ():
        # In its last moment, an element may be listed without its details.
        element = each.get("elem", {}) if isinstance(each, dict) else {}
        if element.get("expires"):
            key = [element["val"]] if isinstance(element["val"], str) else element["val"]["concat"]
            packets = element.get("counter", {}).get("packets", 0)
            found.append(Element(tuple(map(str, key)), packets, KEPT_S - element["expires"]))
    return found
