"""Encodes route configurations, of which a change touches few virtual hosts and few routes."""

import logging
from collections.abc import Collection
from typing import Any, NamedTuple

from kajitori.kit import shortcuts
from kajitori.network.envoy.xds.encoding import TYPE_PREFIX, any_of, encode, field
from kajitori.network.envoy.xds.stream import ROUTES

logger = logging.getLogger(__name__)

Resource = dict[str, Any]

_CONFIGURATION = ROUTES.removeprefix(TYPE_PREFIX)
_HOST = "envoy.config.route.v3.VirtualHost"
_FEW_ROUTES = 16
"""Those of a host with no more are not remembered one by one."""


class _Host(NamedTuple):
    source: Resource
    body: bytes
    routes: dict[int, bytes]
    """The encoded routes by their identity in `source`."""


_UNKNOWN = _Host({}, b"", {})


class RouteEncoder:
    def __init__(self) -> None:
        self._hosts: dict[str, dict[str, _Host]] = {}
        """The hosts by the name of their configuration, then by their own."""
        self._spare: dict[str, _Host] = {}

    def keep(self, names: Collection[str]) -> None:
        """Forget other configurations. Their hosts stay until the next call: most move to a part with another name."""
        gone = [self._hosts.pop(name) for name in list(self._hosts) if name not in names]
        self._spare = {name: host for hosts in gone for name, host in hosts.items()}

    def encode(self, configuration: Resource) -> bytes:
        """A google.protobuf.Any."""
        before = self._hosts.get(configuration["name"]) or self._spare
        hosts = [_host(host, before.get(host["name"], _UNKNOWN)) for host in configuration.get("virtual_hosts", ())]
        if shortcuts.is_on("route-encoding"):
            self._hosts[configuration["name"]] = {host.source["name"]: host for host in hosts}
        rest = encode(_CONFIGURATION, {**configuration, "virtual_hosts": ()})
        return any_of(ROUTES, b"".join([rest, *(host.body for host in hosts)]))


def _host(host: Resource, before: _Host) -> _Host:
    """A host that cannot be encoded has no body: it shall not keep changes of the others from Envoy."""
    if host is before.source:
        return before
    routes = host.get("routes", ())
    try:
        bodies = [before.routes.get(id(route)) or encode(_HOST, {"routes": [route]}) for route in routes]
        body = b"".join([encode(_HOST, {**host, "routes": ()}), *bodies])
    except KeyError as missing:
        logger.error("%s is not served (internal error): types.json lacks %s", host["name"], missing)
        return _Host(host, b"", {})
    kept = dict(zip(map(id, routes), bodies, strict=True)) if len(routes) > _FEW_ROUTES else _UNKNOWN.routes
    return _Host(host, field(_CONFIGURATION, "virtual_hosts", body), kept)
