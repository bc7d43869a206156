"""How this machine reaches others: on the same link, or through a router."""

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.network.errors import CommandFailed
from kajitori.network.kernel.command import run
from kajitori.network.kernel.links import Link

USUAL_MTU = 1500


@dataclass(frozen=True, slots=True)
class NextHop:
    is_direct: bool
    """Whether the other machine is on the same link, so that it can be the next hop of a route."""
    mtu: int = USUAL_MTU
    source: str = ""
    """This machine's address towards the other one."""


def parse_ways(found: Iterable[Mapping[str, Any]], links: Mapping[str, Link]) -> dict[str, NextHop]:
    """The ways in the output of `ip -json route get`. This machine's own addresses are left out: another machine with
    such an address cannot be reached."""
    ways = {}
    for route in found:
        if route.get("type", "unicast") == "unicast":
            link = links.get(route["dev"])
            is_direct = "gateway" not in route and bool(link and link.finds_neighbours)
            ways[route["dst"]] = NextHop(is_direct, (link and link.mtu) or USUAL_MTU, route.get("prefsrc", ""))
    return ways


async def observe_ways(addresses: Collection[str], links: Mapping[str, Link]) -> dict[str, NextHop]:
    """The ways to these machines, without those to which no route leads."""
    if not addresses:
        return {}
    try:
        return parse_ways(await _ask(addresses), links)
    except CommandFailed:
        # One address without a route hides the others' results.
        ways: dict[str, NextHop] = {}
        for address in addresses if len(addresses) > 1 else ():
            ways |= await observe_ways([address], links)
        return ways


async def _ask(addresses: Iterable[str]) -> list[Mapping[str, Any]]:
    questions = "".join(f"route get {address}\n" for address in addresses)
    responses = await run("ip", "-json", "-batch", "-", stdin=questions)
    return [route for line in responses.splitlines() if line.strip() for route in json.loads(line)]
