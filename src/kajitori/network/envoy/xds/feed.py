"""The resources that Envoy is to have."""

import hashlib
import logging
from collections.abc import Mapping
from typing import Any

from kajitori.kit.clock import Clock
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.xds.conversation import (
    ALL_WANTED,
    CERTIFICATES,
    CLUSTERS,
    ENDPOINTS,
    KINDS,
    LISTENERS,
    ROUTES,
    Conversation,
    Item,
)
from kajitori.network.envoy.xds.encoding import TYPE_PREFIX, any_of, encode, encode_any, field

logger = logging.getLogger(__name__)

Resource = dict[str, Any]
_Hosts = dict[int, tuple[Resource, bytes]]


class Feed:
    """Resources are never altered: one that is the same object as before costs nothing."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._always: dict[str, Resource] = {}
        self.present: dict[str, dict[str, Item]] = {kind: {} for kind in KINDS}
        self._hosts: dict[str, _Hosts] = {}
        """The encoded virtual hosts of each route configuration, by the identity of the host, which is held so that
        nothing else gets the same one."""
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
        routes = {resources.routes["name"]: resources.routes, **resources.more_routes}
        self._hosts = {name: hosts for name, hosts in self._hosts.items() if name in routes}
        changes = [
            self._replace(CLUSTERS, resources.clusters),
            self._replace(ENDPOINTS, resources.endpoints),
            self._replace(CERTIFICATES, {**self._always, **resources.certificates}),
            self._replace(ROUTES, routes),
            self._replace(LISTENERS, {listener["name"]: listener for listener in resources.listeners}),
        ]
        if self._again:
            for conversation in self._going_on():
                conversation.repeat()
        self._again = False
        return any(changes)

    def write_endpoints(self, endpoints: Mapping[str, Resource]) -> None:
        """Change the endpoints of these clusters alone."""
        self._put(ENDPOINTS, endpoints)

    def _replace(self, kind: str, resources: Mapping[str, Resource]) -> bool:
        present = self.present[kind]
        gone = [name for name in present if name not in resources]
        for name in gone:
            del present[name]
        if gone and kind in ALL_WANTED:  # Envoy forgets others by itself, once nothing refers to them.
            self._note(kind, gone)
        return self._put(kind, resources) or bool(gone)

    def _put(self, kind: str, resources: Mapping[str, Resource]) -> bool:
        present, changed = self.present[kind], []
        for name, resource in resources.items():
            before = present.get(name)
            if before and before.source is resource:
                continue
            try:
                body = self._encoded(name, resource)
            except KeyError as missing:
                logger.error("%s is not updated (internal error): types.json lacks %s", name, missing)
                continue
            version = hashlib.blake2b(body, digest_size=8).hexdigest()
            present[name] = Item(resource, body, version)
            if before is None or before.version != version:
                changed.append(name)
        if changed:
            self._note(kind, changed)
        return bool(changed)

    def _note(self, kind: str, names: list[str]) -> None:
        for conversation in self._going_on():
            conversation.note(kind, names)

    def _encoded(self, name: str, resource: Resource) -> bytes:
        """The routes of all hosts are one resource, of which a change touches few parts."""
        hosts = resource.get("virtual_hosts")
        if hosts is None:
            return encode_any(resource)
        before = self._hosts.get(name, {})
        after = self._hosts[name] = {id(host): before.get(id(host)) or (host, _host(host)) for host in hosts}
        rest = {key: value for key, value in resource.items() if key != "virtual_hosts"}
        kind = ROUTES.removeprefix(TYPE_PREFIX)
        return any_of(ROUTES, b"".join([encode(kind, rest), *(body for _, body in after.values())]))


def _host(host: Resource) -> bytes:
    """Nothing for a host that cannot be encoded: it shall not keep changes of the others from Envoy."""
    try:
        body = encode("envoy.config.route.v3.VirtualHost", host)
    except KeyError as missing:
        logger.error("%s is not served (internal error): types.json lacks %s", host["name"], missing)
        return b""
    return field(ROUTES.removeprefix(TYPE_PREFIX), "virtual_hosts", body)
