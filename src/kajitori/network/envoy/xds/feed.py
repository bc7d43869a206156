"""The desired resources of Envoy, encoded and versioned, and the xDS streams that deliver them."""

import hashlib
import logging
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

import orjson

from kajitori.kit.clock import Clock
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.resources.parts import Parts
from kajitori.network.envoy.resources.table import changed_keys, merged
from kajitori.network.envoy.xds.encoding import TYPE_PREFIX, any_of, encode, encode_any, field
from kajitori.network.envoy.xds.route_encoding import RouteEncoder
from kajitori.network.envoy.xds.stream import (
    CERTIFICATES,
    CLUSTERS,
    ENDPOINTS,
    KINDS,
    LISTENERS,
    ROUTES,
    SCOPES,
    WILDCARD_KINDS,
    DeltaStream,
    Item,
)

logger = logging.getLogger(__name__)

Resource = dict[str, Any]
_Named = Mapping[str, frozenset[str]]
"""The parts that each index names."""
_NO_PARTS: _Named = {}
_ASSIGNMENT = ENDPOINTS.removeprefix(TYPE_PREFIX)
_LOCALITY = "envoy.config.endpoint.v3.LocalityLbEndpoints"
_CACHED_MAX = 16_384


class Feed:
    """Callers must not mutate resources: one that is the same object as before is not compared or encoded."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._always: dict[str, Resource] = {}
        self.present: dict[str, dict[str, Item]] = {kind: {} for kind in KINDS}
        self._written: dict[str, Mapping[str, Resource]] = {kind: {} for kind in KINDS}
        """The resources of the last `write`."""
        self._routes = RouteEncoder()
        self._parts = Parts()
        self._streams: list[DeltaStream] = []
        """The status is that of the newest. There are two while one Envoy replaces another."""
        self._should_resend = False

    def open_stream(self) -> DeltaStream:
        """The stream of an Envoy that has just connected."""
        opened = DeltaStream(self.present, self._clock)
        self._streams = [*self._open_streams(), opened]
        return opened

    def _open_streams(self) -> list[DeltaStream]:
        return [found for found in self._streams if not found.is_closed]

    @property
    def _stream(self) -> DeltaStream | None:
        return next(reversed(self._open_streams()), None)

    @property
    def rejected(self) -> Mapping[str, str]:
        """The kinds of which Envoy rejects something, each with the reason."""
        return self._stream.rejected if self._stream else {}

    @property
    def pending(self) -> list[str]:
        """The kinds of which Envoy does not have everything yet."""
        return self._stream.pending if self._stream else list(KINDS)

    def always(self, certificate: Resource) -> None:
        """Serve this certificate in addition to those of `write`."""
        self._always[certificate["name"]] = certificate

    def resend_nacked(self) -> None:
        """Make the next `write` resend the resources that Envoy has NACKed."""
        self._should_resend = True

    def write(self, resources: EnvoyResources) -> bool:
        """Replace the desired resources. Returns whether anything has changed."""
        index, parts, scopes = self._parts.split(resources.routes)
        routes = {index["name"]: index, **parts, **resources.more_routes}
        self._routes.keep(routes)
        changes = [
            self._replace(CLUSTERS, resources.clusters),
            self._replace(ENDPOINTS, resources.endpoints),
            self._replace(CERTIFICATES, {**self._always, **resources.certificates}),
            self._replace(SCOPES, scopes),
            self._replace(ROUTES, routes, {index["name"]: frozenset(parts)}),
            self._replace(LISTENERS, {listener["name"]: listener for listener in resources.listeners}),
        ]
        if self._should_resend:
            for stream in self._open_streams():
                stream.resend_nacked()
        self._should_resend = False
        return any(changes)

    def write_endpoints(self, endpoints: Mapping[str, Resource]) -> None:
        """Change the endpoints of these clusters alone."""
        self._put(ENDPOINTS, {name: found for name, found in endpoints.items() if name in self.present[ENDPOINTS]})

    def _replace(self, kind: str, resources: Mapping[str, Resource], parts: _Named = _NO_PARTS) -> bool:
        names = sorted(changed_keys(self._written[kind], resources))
        self._written[kind] = merged(resources, {})
        gone = [name for name in names if name not in resources and name in self.present[kind]]
        for name in gone:
            del self.present[kind][name]
        if gone and kind in WILDCARD_KINDS:  # Envoy forgets others by itself, once nothing refers to them.
            self._mark_changed(kind, gone)
        return self._put(kind, {name: resources[name] for name in names if name in resources}, parts) or bool(gone)

    def _put(self, kind: str, resources: Mapping[str, Resource], parts: _Named = _NO_PARTS) -> bool:
        present, changed = self.present[kind], []
        for name, resource in resources.items():
            before = present.get(name)
            if before and before.source == resource:
                present[name] = Item(resource, before.body, before.version, before.parts)
                continue
            try:
                body = self._encode(kind, resource)
            except KeyError as missing:
                logger.error("%s is not updated (internal error): types.json lacks %s", name, missing)
                continue
            version = hashlib.blake2b(body, digest_size=8).hexdigest()
            present[name] = Item(resource, body, version, parts.get(name, frozenset()))
            if before is None or before.version != version:
                changed.append(name)
        if changed:
            self._mark_changed(kind, changed)
        return bool(changed)

    def _encode(self, kind: str, resource: Resource) -> bytes:
        if kind == ROUTES:
            return self._routes.encode(resource)
        return encode_endpoints(resource) if kind == ENDPOINTS else encode_any(resource)

    def _mark_changed(self, kind: str, names: list[str]) -> None:
        for stream in self._open_streams():
            stream.mark_changed(kind, names)


def encode_endpoints(assignment: Resource) -> bytes:
    """Return a ClusterLoadAssignment as a google.protobuf.Any.

    Envoy takes a cluster's endpoints only as a whole, although a change touches few. So each is encoded once."""
    parts = [encode(_ASSIGNMENT, {**assignment, "endpoints": ()})]
    for locality in assignment.get("endpoints", ()):
        rest = encode(_LOCALITY, {**locality, "lb_endpoints": ()})
        endpoints = [_encode_endpoint(orjson.dumps(each).decode()) for each in locality["lb_endpoints"]]
        parts.append(field(_ASSIGNMENT, "endpoints", b"".join([rest, *endpoints])))
    return any_of(ENDPOINTS, b"".join(parts))


@lru_cache(maxsize=_CACHED_MAX)
def _encode_endpoint(text: str) -> bytes:
    """A locality's field for one LbEndpoint, which is given as JSON because a dictionary cannot be a key."""
    return encode(_LOCALITY, {"lb_endpoints": [orjson.loads(text)]})
