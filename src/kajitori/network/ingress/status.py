"""Shows users where their Ingress is served: status.loadBalancer.ingress."""

import json
import logging
from collections.abc import Iterable, Mapping
from typing import Any

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object, key_of, name_of, namespace_of
from kajitori.api.networking import INGRESS
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.network.kernel.command import run

logger = logging.getLogger(__name__)


async def outside_address(family: int = 4) -> str:
    """The address under which other machines reach this one: the source address of its default route; "" without
    one."""
    routes = json.loads(await run("ip", "-json", f"-{family}", "route", "show", "default") or "[]")
    best = min(routes, key=lambda route: route.get("metric", 0), default=None)
    if best is None:
        return ""
    if source := best.get("prefsrc"):
        return str(source)
    links = json.loads(await run("ip", "-json", f"-{family}", "address", "show", "dev", best["dev"]) or "[]")
    return first_address(links)


def first_address(links: Iterable[Mapping[str, Any]]) -> str:
    """The first address with global scope, from the output of `ip -json address show`."""
    found = (address for link in links for address in link.get("addr_info") or ())
    return next((str(address["local"]) for address in found if address.get("scope") == "global"), "")


def wanted_status(addresses: Iterable[str]) -> list[Object]:
    return [{"ip": address} for address in addresses]


def has_status(ingress: Object, wanted: list[Object]) -> bool:
    found = ((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress") or []
    return [{"ip": entry.get("ip")} for entry in found] == wanted


async def write_status(client: Client, ingress: Object, wanted: list[Object]) -> bool:
    """Returns whether the status is written, or the Ingress is gone."""
    try:
        await client.patch(
            INGRESS,
            name_of(ingress),
            {"status": {"loadBalancer": {"ingress": wanted}}},
            namespace_of(ingress),
            patch_type=PatchType.MERGE,
            subresource="status",
        )
    except NotFound:
        return True
    except (StatusError, Disconnected) as error:
        logger.info("status of Ingress %s: %s; trying again", key_of(ingress), error)
        return False
    return True
