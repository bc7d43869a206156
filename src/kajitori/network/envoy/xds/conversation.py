"""What Envoy is sent, and when: one stream of the delta protocol (envoy.service.discovery.v3).

The order matters. Clusters and their endpoints come first, then the routes and listeners that refer to them; a cluster
is removed only after the last reference. So a change never sends a request to a cluster that Envoy does not know.
Likewise the parts of a route configuration (`resources/parts.py`) come before the index that names them, and are
removed after the last such index. Further changes wait until Envoy has answered, and then go together.
"""

import asyncio
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from kajitori.kit.clock import Clock, within
from kajitori.network.envoy.xds.encoding import TYPE_PREFIX

CLUSTERS = f"{TYPE_PREFIX}envoy.config.cluster.v3.Cluster"
ENDPOINTS = f"{TYPE_PREFIX}envoy.config.endpoint.v3.ClusterLoadAssignment"
CERTIFICATES = f"{TYPE_PREFIX}envoy.extensions.transport_sockets.tls.v3.Secret"
SCOPES = f"{TYPE_PREFIX}envoy.config.route.v3.ScopedRouteConfiguration"
ROUTES = f"{TYPE_PREFIX}envoy.config.route.v3.RouteConfiguration"
LISTENERS = f"{TYPE_PREFIX}envoy.config.listener.v3.Listener"
KINDS = (CLUSTERS, ENDPOINTS, CERTIFICATES, SCOPES, ROUTES, LISTENERS)
ALL_WANTED = frozenset({CLUSTERS, SCOPES, LISTENERS})
"""Envoy asks for all of these, and for others by name."""
_WARMING_S = 5.0
"""How long routes wait for the endpoints of new clusters."""


@dataclass(frozen=True, slots=True)
class Item:
    """A resource, and its encoded form (google.protobuf.Any)."""

    source: Mapping[str, Any]
    body: bytes
    version: str
    parts: frozenset[str] = frozenset()
    """The route configurations that Envoy must have before this one."""


@dataclass(frozen=True, slots=True)
class Response:
    kind: str
    nonce: str
    items: Mapping[str, Item] = field(default_factory=dict)
    removed: Collection[str] = ()


class Conversation:
    def __init__(self, present: Mapping[str, Mapping[str, Item]], clock: Clock) -> None:
        """`present` has the resources by kind and name."""
        self._clock = clock
        self._present = present
        self._wanted: dict[str, set[str]] = {}
        self._due: dict[str, dict[str, None]] = {kind: {} for kind in KINDS}
        self._waiting: set[str] = set()
        """Kinds of which an Envoy that starts awaits a response, even an empty one."""
        self._gone: dict[str, dict[str, None]] = {SCOPES: {}, CLUSTERS: {}}
        """Resources to remove once nothing refers to them."""
        self._held: set[str] = set()
        """Route configurations of which Envoy has a version."""
        self._unused: set[str] = set()
        """Scopes that no index has named since they were sent."""
        self._unanswered: dict[str, Response] = {}
        self._warming: set[str] = set()
        """Clusters that wait for their endpoints in Envoy."""
        self._warm_at_s = 0.0
        """When routes wait for these no longer."""
        self._refused: dict[str, dict[str, str]] = {kind: {} for kind in KINDS}
        self._news = asyncio.Event()
        self._count = 0
        self.is_over = False
        """Whether Envoy has closed the connection."""

    @property
    def refused(self) -> Mapping[str, str]:
        """What Envoy said against the resources of a kind. One may be at fault, or several. Those that it is no longer
        to have do not count."""
        found = {}
        for kind, names in self._refused.items():
            if reasons := [reason for name, reason in names.items() if name in self._present[kind]]:
                found[kind] = reasons[0]
        return found

    @property
    def pending(self) -> list[str]:
        """The kinds of which Envoy does not have everything yet."""
        missing = [kind for kind in KINDS if kind in self._unanswered or kind in self._waiting or self._to_send(kind)]
        return missing or [kind for kind in KINDS if kind not in self._wanted and kind in ALL_WANTED]

    def note(self, kind: str, names: Iterable[str]) -> None:
        """These resources are new, changed or removed."""
        self._owe(kind, names)
        self._news.set()

    def repeat(self) -> None:
        """Send again what was rejected: the rest of a response may be good."""
        for kind, names in self._refused.items():
            self._owe(kind, names)
            names.clear()
        self._news.set()

    def hear(self, request: Mapping[str, Any]) -> None:
        """Take in a request: a response to a response, a wish for more resources, or both."""
        kind = request.get("type_url", "")
        if kind not in KINDS:
            return
        sent = self._unanswered.get(kind)
        if sent and sent.nonce == request.get("response_nonce"):
            del self._unanswered[kind]
            self._take_answer(sent, request.get("error_detail"))
        is_first = kind not in self._wanted
        wanted = self._wanted.setdefault(kind, set())
        dropped = request.get("resource_names_unsubscribe", ())
        wanted.difference_update(dropped)
        asked = request.get("resource_names_subscribe", ())
        wanted.update(asked)
        known = request.get("initial_resource_versions", {})
        if kind == ROUTES:
            self._held.difference_update(dropped)
            self._held.update(known)
        if is_first and kind in ALL_WANTED:
            if not known:
                self._waiting.add(kind)
            asked = [*self._present[kind], *(name for name in known if name not in self._present[kind])]
        present = self._present[kind]
        self._owe(kind, [name for name in asked if name not in present or known.get(name) != present[name].version])
        self._news.set()

    async def say(self) -> Response:
        """The next response. Waits until there is one."""
        while (response := self._next()) is None:
            self._news.clear()
            if not self._warming:
                await self._news.wait()
                continue
            try:
                await within(self._clock, max(self._warm_at_s - self._clock.monotonic(), 0.0), self._news.wait())
            except TimeoutError:
                self._warming.clear()
        return response

    def _owe(self, kind: str, names: Iterable[str]) -> None:
        for name in names:
            is_gone = kind in self._gone and name not in self._present[kind]
            (self._gone if is_gone else self._due)[kind][name] = None

    def _take_answer(self, sent: Response, error: Mapping[str, Any] | None) -> None:
        names = (*sent.items, *sent.removed)
        for name in names:
            self._refused[sent.kind].pop(name, None)
        if error:
            self._refused[sent.kind].update(dict.fromkeys(names, error.get("message", "")))
        elif sent.kind == ROUTES:
            self._held.update(self._wanted[ROUTES].intersection(sent.items))
        if error or sent.kind == ENDPOINTS:
            self._warming.difference_update(names)

    def _next(self) -> Response | None:
        early = self._early()
        for kind in KINDS:
            if kind == ROUTES and (self._warming or not self._unanswered.keys().isdisjoint((CLUSTERS, ENDPOINTS))):
                return None
            if kind == LISTENERS and early and not self.refused:
                break
            kept = early if kind == ROUTES else {}
            names = [name for name in self._to_send(kind) if name not in kept]
            # Envoy answers to a new cluster only when it has the endpoints.
            if kind not in self._unanswered and (names or kind in self._waiting):
                self._due[kind] = kept
                return self._respond(kind, names)
        # An Envoy that connects again may have older routes, and asks for clusters and scopes first.
        if self._unanswered or ROUTES not in self._wanted:
            return None
        return self._removal(has_index=not early and self._present[SCOPES].keys().isdisjoint(self._refused[ROUTES]))

    def _early(self) -> dict[str, None]:
        """The route configurations that are due, but of which Envoy lacks a part."""
        present = self._present[ROUTES]
        return {name: None for name in self._to_send(ROUTES) if name in present and present[name].parts - self._held}

    def _removal(self, *, has_index: bool) -> Response | None:
        """Until Envoy has the newest routes of the Ingresses, older ones may lead to what is gone."""
        for kind, names in self._gone.items():
            free = [name for name in names if has_index or (kind == SCOPES and name in self._unused)]
            for name in free:
                del names[name]
            if gone := [name for name in free if name not in self._present[kind]]:
                return self._respond(kind, gone)
        return None

    def _to_send(self, kind: str) -> list[str]:
        wanted = self._wanted.get(kind)
        if wanted is None:
            return []
        return [name for name in self._due[kind] if kind in ALL_WANTED or name in wanted]

    def _respond(self, kind: str, names: Iterable[str]) -> Response:
        self._count += 1
        self._waiting.discard(kind)
        present = self._present[kind]
        items = {name: present[name] for name in names if name in present}
        response = Response(kind, str(self._count), items, [name for name in names if name not in present])
        if kind == CLUSTERS:
            followed = [name for name, item in items.items() if item.source.get("type") == "EDS"]
            if not self._warming:
                self._warm_at_s = self._clock.monotonic() + _WARMING_S
            self._warming.update(followed)
            # Envoy waits for the endpoints of a changed cluster, though it does not ask for them again.
            self._due[ENDPOINTS].update(dict.fromkeys(followed))
        elif kind == SCOPES:
            self._unused.update(items.keys() - self._held)
            for names_in_envoy in (self._unused, self._held, self._wanted.get(ROUTES, set())):
                names_in_envoy.difference_update(response.removed)
        elif kind == ROUTES:
            self._unused.difference_update(*(item.parts for item in items.values()))
        self._unanswered[kind] = response
        return response
