"""Shows users where their Ingress is served: status.loadBalancer.ingress."""

import logging
from collections.abc import Iterable, Sequence

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.networking import INGRESS
from kajitori.api.meta import Object, key_of, name_of, namespace_of, status_of
from kajitori.client.interface import Client, Disconnected, PatchType

logger = logging.getLogger(__name__)


def wanted_status(addresses: Iterable[str], forwarded: Sequence[int] = ()) -> list[Object]:
    """An Ingress has no conditions, so the `forwarded` ports on a sandbox's host are a last entry, without an `ip`."""
    entries: list[Object] = [{"ip": address} for address in addresses]
    if forwarded:
        entries.append({"hostname": "localhost", "ports": [{"port": port, "protocol": "TCP"} for port in forwarded]})
    return entries


def has_status(ingress: Object, wanted: list[Object]) -> bool:
    found = (status_of(ingress).get("loadBalancer") or {}).get("ingress") or []
    return [{name: value for name, value in entry.items() if value} for entry in found] == wanted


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
        logger.info("cannot update the status of Ingress %s: %s; retrying", key_of(ingress), error)
        return False
    return True
