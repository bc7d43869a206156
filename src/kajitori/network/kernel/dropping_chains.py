"""Finds the chains of other programs that drop every packet which no rule accepts.

They drop by their policy or by a rule without any condition, perhaps in a chain that every packet jumps to.
`iptables-legacy` has tables of its own in the kernel, which `nft` does not show.
"""

import json
import os
import shutil
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Any

from kajitori.api.objects.firewalls import FIREWALLD, IPTABLES, NFTABLES, UFW
from kajitori.network.family import FAMILIES, IPFamily
from kajitori.network.kernel.command import run
from kajitori.network.layout import TABLE_PREFIX, ClusterNetwork

HOOKS = ("forward", "input", "output")
_REJECTIONS = frozenset({"drop", "reject"})
_IPTABLES = {family.nft: family.iptables for family in FAMILIES.values()}

Place = tuple[str, str, str]
"""Family, table and name of a chain."""


@dataclass(frozen=True, slots=True)
class DroppingChain:
    family: str
    table: str
    name: str
    is_legacy: bool = False

    @property
    def is_iptables(self) -> bool:
        """Whether iptables owns the chain, so that only its own tool may change it."""
        return self.family in _IPTABLES and self.table == "filter" and self.name in {hook.upper() for hook in HOOKS}

    @property
    def tool(self) -> str:
        """The variant of iptables that owns the chain."""
        return _IPTABLES[self.family] + ("-legacy" if self.is_legacy else "")

    def families(self, network: ClusterNetwork) -> tuple[IPFamily, ...]:
        """Those of the cluster's address families whose packets the chain sees."""
        found = (FAMILIES[number] for number in network.families)
        return tuple(family for family in found if self.family in (family.nft, "inet"))


async def dropping_chains() -> list[tuple[str, DroppingChain]]:
    """The chains that drop, each with its hook."""
    listing: list[Mapping[str, Any]] = json.loads(await run("nft", "-json", "list", "chains"))["nftables"]
    found = []
    for item in listing:
        chain = item.get("chain", {})
        if chain.get("hook") not in HOOKS or chain["table"].startswith(TABLE_PREFIX):
            continue
        whole = [item]
        if chain.get("policy") != "drop":
            whole = await _read((chain["family"], chain["table"], chain["name"]))
        found += [(chain["hook"], dropping) for dropping in find_dropping(whole, chain["hook"])]
    for family in legacy_families():
        rules = await run(f"{family.iptables}-legacy", "-w", "-S")
        for hook in find_legacy_dropping(rules):
            found.append((hook, DroppingChain(family.nft, "filter", hook.upper(), is_legacy=True)))
    return found


class Filtering(Enum):
    """How other programs filter the packets for the host itself."""

    NONE = auto()
    BY_RULES = auto()
    """They have rules, which may drop some."""
    BY_DEFAULT = auto()
    """They drop all that no rule accepts."""


@dataclass(frozen=True, slots=True)
class InputFirewall:
    filtering: Filtering = Filtering.NONE
    program: str = ""
    """For a firewall that drops by default, the program that manages it."""


async def input_firewall() -> InputFirewall:
    """Raises NetworkError."""
    found = InputFirewall()
    for item in json.loads(await run("nft", "-json", "list", "chains"))["nftables"]:
        chain = item.get("chain", {})
        if (chain.get("hook"), chain.get("type")) != ("input", "filter") or chain["table"].startswith(TABLE_PREFIX):
            continue
        whole = await _read((chain["family"], chain["table"], chain["name"]))
        if dropping := find_dropping(whole, "input"):
            names = [each["chain"]["name"] for each in whole if "chain" in each]
            return InputFirewall(Filtering.BY_DEFAULT, _program_of(dropping[0], names))
        if any("rule" in each for each in whole):
            found = InputFirewall(Filtering.BY_RULES)
    for family in legacy_families():
        rules = await run(f"{family.iptables}-legacy", "-w", "-S")
        if "input" in find_legacy_dropping(rules):
            chain = DroppingChain(family.nft, "filter", "INPUT", is_legacy=True)
            return InputFirewall(Filtering.BY_DEFAULT, _program_of(chain, rules.split()))
        if "\n-A INPUT " in rules:
            found = InputFirewall(Filtering.BY_RULES)
    return found


def _program_of(chain: DroppingChain, further_chains: Collection[str]) -> str:
    if chain.table == FIREWALLD:
        return FIREWALLD
    if any(name.startswith(UFW) for name in further_chains):
        return UFW
    return IPTABLES if chain.is_iptables else NFTABLES


async def _read(place: Place) -> list[Mapping[str, Any]]:
    """A chain with its rules, and the chains that every packet jumps to."""
    found: list[Mapping[str, Any]] = []
    places = [place]
    for each in places:
        items = json.loads(await run("nft", "-json", "list", "chain", *each))["nftables"]
        found += items
        places += {target for item in items if (target := _target(item.get("rule"))) and target not in places}
    return found


def find_dropping(chains: Iterable[Mapping[str, Any]], hook: str = "forward") -> list[DroppingChain]:
    """The base chains at a hook that drop, from the output of `nft -json list`; without rules, by their policy."""
    chains = list(chains)
    rules = [item["rule"] for item in chains if "rule" in item]
    rejecting = {_place(rule) for rule in rules if _rejects(rule)}
    leads = [(_place(rule), target) for rule in rules if (target := _target(rule))]
    rejecting = _with_leading(rejecting, leads)
    found = [
        (chain["family"], chain["table"], chain["name"], chain.get("policy"))
        for chain in (item["chain"] for item in chains if "chain" in item)
        if chain.get("hook") == hook and chain["family"] in ("ip", "ip6", "inet")
    ]
    return [DroppingChain(*place) for *place, policy in found if policy == "drop" or tuple(place) in rejecting]


def find_legacy_dropping(listing: str) -> list[str]:
    """The hooks whose chains drop, from what `iptables -S` prints."""
    rejecting, leads = set[str](), list[tuple[str, str]]()
    for words in map(str.split, listing.splitlines()):
        if words[:1] == ["-P"] and words[2] == "DROP":
            rejecting.add(words[1])
        elif words[:1] == ["-A"] and words[2:3] in (["-j"], ["-g"]):  # A rule that only counts has no more words.
            if words[3] in ("DROP", "REJECT"):
                rejecting.add(words[1])
            leads.append((words[1], words[3]))
    rejecting = _with_leading(rejecting, leads)
    return [hook for hook in HOOKS if hook.upper() in rejecting]


def legacy_families() -> list[IPFamily]:
    """The families for which `iptables-legacy` filters packets in this network namespace."""
    found = []
    for family in FAMILIES.values():
        names = Path(f"/proc/net/{family.nft}_tables_names")
        if (
            os.access(names, os.R_OK)
            and "filter" in names.read_text().split()
            and shutil.which(f"{family.iptables}-legacy")
        ):
            found.append(family)
    return found


def _with_leading[T](rejecting: set[T], leads: Iterable[tuple[T, T]]) -> set[T]:
    """These chains, and those from which every packet jumps to one of them."""
    while more := {chain for chain, target in leads if target in rejecting} - rejecting:
        rejecting |= more
    return rejecting


def _place(rule: Mapping[str, Any]) -> Place:
    return rule["family"], rule["table"], rule["chain"]


def _verdict(rule: Mapping[str, Any]) -> Mapping[str, Any]:
    """The verdict of a rule that has no condition, or nothing."""
    parts = [part for part in rule["expr"] if part.keys().isdisjoint(("counter", "log"))]
    return parts[0] if len(parts) == 1 else {}


def _rejects(rule: Mapping[str, Any]) -> bool:
    """Whether the rule lets nothing pass. Targets of iptables differ from its conditions only by their type."""
    verdict = _verdict(rule)
    foreign = verdict.get("xt") or {}
    return not _REJECTIONS.isdisjoint(verdict) or (foreign.get("type"), foreign.get("name")) == ("target", "REJECT")


def _target(rule: Mapping[str, Any] | None) -> Place | None:
    """The chain to which a rule sends every packet."""
    verdict = _verdict(rule) if rule else {}
    lead = verdict.get("jump") or verdict.get("goto")
    return (rule["family"], rule["table"], lead["target"]) if rule and lead else None
