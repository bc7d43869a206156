"""Reads back the table that an earlier process left in the kernel, so that a restarted one changes only what is wrong.

This also keeps the sets for session affinity: clients stay with their endpoints while the node agent restarts.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from kajitori.network.kernel.tables.kernel_table import TableForm
from kajitori.network.kernel.tables.ruleset import Ruleset, count_rules
from kajitori.network.proxy.table import (
    BASE_CHAINS,
    CLUSTER_IPS,
    ENDPOINTS,
    HAIRPIN,
    SERVICE_RANGES,
    TABLE,
    TableConfig,
    clients,
    skeleton,
    version,
)

_PROTOCOLS = {6: "tcp", 17: "udp", 132: "sctp"}


def form_of(config: TableConfig) -> TableForm:
    return TableForm(
        TABLE,
        "Services",
        skeleton(config),
        lambda listing: parse_table(listing, config),
        "services",
        config.family,
    )


def parse_table(listing: Iterable[Mapping[str, Any]], config: TableConfig) -> Ruleset | None:
    """The ruleset in the output of `nft -json list table`; None when the table was made for other settings or by
    another version, or has lost fixed rules."""
    listing = list(listing)
    chains = count_rules(listing)
    maps: dict[str, dict[str, str]] = {}
    elements: dict[str, frozenset[str]] = {HAIRPIN: frozenset()}
    client_sets = {}
    for item in listing:
        if verdicts := item.get("map"):
            entries = verdicts.get("elem") or ()
            if verdicts["name"] in ENDPOINTS.values():
                maps[verdicts["name"]] = {_joined(key): _joined(value) for key, value in entries}
            else:
                maps[verdicts["name"]] = {_key(key): _verdict(value) for key, value in entries}
        elif members := item.get("set"):
            if members["name"] == HAIRPIN:
                elements[HAIRPIN] = frozenset(_key(key) for key in members.get("elem") or ())
            elif members["name"] == SERVICE_RANGES:
                elements[SERVICE_RANGES] = frozenset(_range(each, config) for each in members.get("elem") or ())
            elif members["name"] == CLUSTER_IPS:
                elements[CLUSTER_IPS] = frozenset(members.get("elem") or ())
            else:
                # The kernel fills a set of clients for session affinity, so only its declaration is ours.
                client_sets[members["name"]] = clients(config.family)
    # The table has a chain whose name identifies the settings and the version that made it.
    if version(config) not in chains or not all(chains.get(name) for name in BASE_CHAINS):
        return None
    ours = {name: rules for name, rules in chains.items() if name not in BASE_CHAINS and name != version(config)}
    return Ruleset(ours, maps, elements, client_sets)


def _key(element: Any) -> str:
    """Convert a concatenated key from nft's JSON to the text of our rules, such as `10.96.0.1 . tcp . 443`."""
    parts = element["concat"]
    texts = [str(part) for part in parts]
    # The protocol, if the key has one, is next to last. nft shows it as a number on hosts without /etc/protocols.
    if len(parts) >= 2:
        texts[-2] = _PROTOCOLS.get(parts[-2], texts[-2])
    return " . ".join(texts)


def _range(element: Any, config: TableConfig) -> str:
    """Convert an element of an address set from nft's JSON to text: a CIDR, or `first-last`."""
    if isinstance(element, str):  # nft lists a single address without a prefix length
        return f"{element}/{config.family.bits}"
    if prefix := element.get("prefix"):
        return f"{prefix['addr']}/{prefix['len']}"
    return "-".join(element["range"])


def _joined(element: Any) -> str:
    return " . ".join(map(str, element["concat"]))


def _verdict(value: Mapping[str, Any]) -> str:
    """Convert a verdict from nft's JSON to text: `{"goto": {"target": "x"}}` gives `goto x`."""
    name, argument = next(iter(value.items()))
    return f"{name} {argument['target']}" if isinstance(argument, Mapping) else str(name)
