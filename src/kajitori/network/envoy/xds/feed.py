"""The resources that Envoy is to have."""

import hashlib
import logging
from collections.abc import Mapping
from typing import Any

from kajitori.kit.clock import Clock
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.resources.parts import Parts
from kajitori.network.envoy.resources.table import changed_keys, merged
from kajitori.network.envoy.xds.conversation import (
    ALL_WANTED,
    CERTIFICATES,
    CLUSTERS,
    ENDPOINTS,
    KINDS,
    LISTENERS,
    ROUTES,
    SCOPES,
    Conversation,
    Item,
)
from kajitori.network.envoy.xds.encoding import encode_any
from kajitori.network.envoy.xds.route_encoding import RouteEncoder

logger = logging.getLogger(__name__)

Resource = dict[str, Any]
_Named = Mapping[str, frozenset[str]]
"""The parts that each index names."""
_NO_PARTS: _Named = {}


class Feed:
    """Resources are never altered: one that is the same object as before costs nothing."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._always: dict[str, Resource] = {}
        self.present: dict[str, dict[str, Item]] = {kind: {} for kind in KINDS}
        self._written: dict[str, Mapping[str, Resource]] = {kind: {} for kind in KINDS}
        """The resources of the last `write`."""
        self._routes = RouteEncoder()
        self._parts = Parts()
        self._conversations: list[Conversation] = []
        """The last one counts. There are two while one Envoy takes the place of another."""
        self._again = False

    def converse(self) -> Conversation:
        """A conversation with an Envoy that has just connected."""
        begun = Conversation(self.present, self._clock)
        self._conversations = [*self._going_on(), begun]
        return begun

    def _going_on(self) -> list[Conversation]:
        return [found for found in self._conversations if not found.is_over]

    @property
    def _conversation(self) -> Conversation | None:
        return next(reversed(self._going_on()), None)

    @property
    def refused(self) -> Mapping[str, str]:
        """The kinds of which Envoy rejects something, each with the reason."""
        return self._conversation.refused if self._conversation else {}

    @property
    def pending(self) -> list[str]:
        """The kinds of which Envoy does not have everything yet."""
        return self._conversation.pending if self._conversation else list(KINDS)

    def always(self, certificate: Resource) -> None:
        """Let Envoy have this certificate beside those of `write`."""
        self._always[certificate["name"]] = certificate

    def repeat(self) -> None:
        """Let the next `write` send again what Envoy has rejected."""
        self._again = True

    def write(self, resources: EnvoyResources) -> bool:
        """Make these the resources that Envoy is to have. Returns whether anything has changed."""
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
        if self._again:
            for conversation in self._going_on():
                conversation.repeat()
        self._again = False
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
        if gone and kind in ALL_WANTED:  # Envoy forgets others by itself, once nothing refers to them.
            self._note(kind, gone)
        return self._put(kind, {name: resources[name] for name in names if name in resources}, parts) or bool(gone)

    def _put(self, kind: str, resources: Mapping[str, Resource], parts: _Named = _NO_PARTS) -> bool:
        present, changed = self.present[kind], []
        for name, resource in resources.items():
            before = present.get(name)
            if before and before.source == resource:
                present[name] = Item(resource, before.body, before.version, before.parts)
                continue
            try:
                body = self._routes.encode(resource) if kind == ROUTES else encode_any(resource)
            except KeyError as missing:
                logger.error("%s is not updated (internal error): types.json lacks %s", name, missing)
                continue
            version = hashlib.blake2b(body, digest_size=8).hexdigest()
            present[name] = Item(resource, body, version, parts.get(name, frozenset()))
            if before is None or before.version != version:
                changed.append(name)
        if changed:
            self._note(kind, changed)
        return bool(changed)

    def _note(self, kind: str, names: list[str]) -> None:
        for conversation in self._going_on():
            conversation.note(kind, names)
