"""Lets the cluster's traffic pass firewalld, by asking it: from version 2.2 on, only firewalld may change its table.

The cluster's bridges, and with several machines their addresses, join the zone `trusted`. Only the runtime
configuration changes, and the node repeats this after a reload. Added entries are recorded, so that the administrator's
entries stay.
"""

import asyncio
import contextlib
import json
import shutil
from collections.abc import Collection
from pathlib import Path

from kajitori.kit.files import replace_file
from kajitori.network.errors import CommandFailed, CommandMissing
from kajitori.network.kernel.command import run
from kajitori.network.kernel.dropping_chains import DroppingChain
from kajitori.network.layout import POD_BRIDGE, ClusterNetwork

RECORD = Path("/run/kajitori/firewalld.json")
_TRUSTED = ("firewall-cmd", "--zone=trusted")


def is_firewalld(chain: DroppingChain) -> bool:
    return chain.table == "firewalld" and shutil.which("firewall-cmd") is not None


def wanted_entries(network: ClusterNetwork, machines: Collection[str]) -> set[str]:
    """Entries of the zone, as `interface=NAME` or `source=ADDRESS`."""
    sources = (*machines, *network.pod_cidrs, *network.node_cidrs) if machines else ()
    return {f"interface={POD_BRIDGE}", f"interface={network.bridge}", *(f"source={each}" for each in sources)}


def parse_zone(listing: str) -> set[str]:
    """The entries in the output of `firewall-cmd --list-all`."""
    rows = (line.strip().partition(":") for line in listing.splitlines())
    return {
        f"{name.removesuffix('s')}={value}"
        for name, _, values in rows
        if name in ("interfaces", "sources")
        for value in values.split()
    }


async def open_firewalld(network: ClusterNetwork, machines: Collection[str] | None, record: Path = RECORD) -> bool:
    """Returns whether anything changed. Without `machines`, nothing is removed. Raises CommandFailed."""
    wanted, own = wanted_entries(network, machines or ()), _recorded(record)
    stale = set() if machines is None else own - wanted
    if not stale and await _are_in_rules(wanted):
        return False
    present = await _present()
    missing = wanted - present
    if missing:
        replace_file(record, json.dumps(sorted(own | missing)).encode())
        await _change("add", missing)
    if stale:
        await _change("remove", stale & present)
        replace_file(record, json.dumps(sorted((own | missing) - stale)).encode())
    return bool(missing or stale)


async def close_firewalld(record: Path = RECORD) -> None:
    if own := _recorded(record):
        try:
            present = await _present()
        except CommandFailed, CommandMissing:  # firewalld has stopped, and its runtime configuration is gone
            present = set()
        await _change("remove", own & present)
    await asyncio.to_thread(record.unlink, missing_ok=True)


async def _are_in_rules(entries: Collection[str]) -> bool:
    """A cheap check: this runs after every change of the host's network, and firewall-cmd is slow."""
    rules = await run("nft", "list", "table", "inet", "firewalld")
    words = {word.strip('",') for line in rules.splitlines() if "trusted" in line for word in line.split()}
    return all(entry.partition("=")[2] in words for entry in entries)


async def _present() -> set[str]:
    return parse_zone(await run(*_TRUSTED, "--list-all"))


async def _change(verb: str, entries: Collection[str]) -> None:
    """firewall-cmd changes one kind of entry per call."""
    for kind in ("interface=", "source="):
        if options := [f"--{verb}-{entry}" for entry in sorted(entries) if entry.startswith(kind)]:
            await run(*_TRUSTED, *options)


def _recorded(record: Path) -> set[str]:
    with contextlib.suppress(FileNotFoundError, ValueError):
        return set(json.loads(record.read_text()))
    return set()
