"""Asks an API server for its kinds: in two requests if it has aggregated discovery, else in one per group version."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus

import orjson

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kinds import AGGREGATED, DISCOVERY, parse_group, parse_resource_list
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse


@dataclass(frozen=True, slots=True)
class Discovery:
    """The kinds that a server serves."""

    resources: list[Resource] = field(default_factory=list)
    """Each kind in all its versions, the preferred one first."""
    failed: dict[str, str] = field(default_factory=dict)
    """The group versions that could not be read, each with the reason."""

    def preferred(self) -> list[Resource]:
        """Each kind in its preferred version."""
        by_name: dict[str, Resource] = {}
        for resource in self.resources:
            by_name.setdefault(resource.qualified_name, resource)
        return list(by_name.values())


async def discover(client: Client) -> Discovery:
    """Read the kinds of all groups. Raises StatusError or Disconnected if not even the groups can be read."""
    core, groups = await asyncio.gather(_read(client, "/api"), _read(client, "/apis"))
    # A server without aggregated discovery lists only the groups, and not their kinds.
    if groups.get("kind") != AGGREGATED:
        return await _discover_each(client, groups.get("groups") or (), {"v1": "/api/v1"})
    discovery = Discovery()
    for group in (*(core.get("items") or ()), *(groups.get("items") or ())):
        discovery.resources.extend(parse_group(group))
        for version in group.get("versions") or ():
            if version.get("freshness") == "Stale":
                api_version = f"{group['metadata'].get('name', '')}/{version['version']}"
                discovery.failed[api_version] = f"stale GroupVersion discovery: {api_version}"
    return discovery


async def served_kinds(client: Client) -> list[Resource]:
    """Each kind in its preferred version, without those of unavailable groups."""
    return (await discover(client)).preferred()


async def discover_group(client: Client, group: str) -> Discovery:
    """Read the kinds of one API group. The result is empty if the group is not served. Raises like `discover`."""
    try:
        return await _discover_each(client, [await _read(client, f"/apis/{group}")], {})
    except NotFound:
        return Discovery()


async def _discover_each(client: Client, groups: Iterable[Object], core_paths: dict[str, str]) -> Discovery:
    """Read each version of these groups in a request of its own, the preferred version first."""
    paths = dict(core_paths)
    for group in groups:
        # The preferred version is in `versions` too. `paths` keeps it once, in the first position.
        for version in filter(None, (group.get("preferredVersion"), *group["versions"])):
            paths[version["groupVersion"]] = f"/apis/{version['groupVersion']}"
    documents = await asyncio.gather(*(_read(client, path) for path in paths.values()), return_exceptions=True)
    discovery = Discovery()
    for api_version, document in zip(paths, documents, strict=True):
        if isinstance(document, StatusError | Disconnected):
            discovery.failed[api_version] = str(document)
        elif isinstance(document, BaseException):
            raise document
        else:
            discovery.resources.extend(parse_resource_list(api_version, document))
    return discovery


async def _read(client: Client, path: str) -> Object:
    """Get a discovery document, in the aggregated form if the server has it. Raises StatusError, Disconnected."""
    status, headers, body = await client.raw("GET", path, headers={"Accept": f"{DISCOVERY},application/json"})
    if status != HTTPStatus.OK:
        raise error_of(WireResponse(status, headers, body))
    with suppress(orjson.JSONDecodeError):
        if isinstance(document := orjson.loads(body), dict):
            return document
    raise Disconnected(f"the response to GET {path} is not a discovery document")
