"""The server's state of one delta xDS stream (envoy.service.discovery.v3), which decides what Envoy is sent and when.

Each kind (type URL) is in one of three states:

- unsubscribed: Envoy has sent no request for it, and gets no response.
- idle: no response is in flight. Queued changes are sent as soon as the order below allows.
- in flight: one response awaits its ACK or NACK, which is the request with its nonce. Later changes are coalesced by
  name into the next response. A request with another nonce can only change the subscriptions.

Order ("make before break"): clusters and their endpoints come before the routes and listeners that refer to them, and
a cluster is removed only after those have been sent and nothing is in flight. Likewise the parts of a route
configuration (`resources/parts.py`) come before the index that names them, and are removed after the last such index.

A NACK applies to the whole response. Its resources are sent again when they change, or after `resend_nacked`.

gRPC loses messages only with the whole stream, so nothing is retransmitted, and an ACK has no timeout. Envoy then opens
a new stream and lists what it has in `initial_resource_versions`, from which a new `DeltaStream` finds the difference.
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
WILDCARD_KINDS = frozenset({CLUSTERS, SCOPES, LISTENERS})
"""Envoy subscribes to all resources of these kinds, and to others by name."""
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


class DeltaStream:
    def __init__(self, present: Mapping[str, Mapping[str, Item]], clock: Clock) -> None:
        """`present` has the desired resources by kind and name. Its owner calls `mark_changed` after each change."""
        self._clock = clock
        self._present = present
        self._subscribed: dict[str, set[str]] = {}
        """The subscribed names. A kind has an entry from its first request on; that of a wildcard kind is ignored."""
        self._unsent: dict[str, dict[str, None]] = {kind: {} for kind in KINDS}
        """Names to send, in order. Contents are read when the response is built, so they are never stale."""
        self._awaiting_initial: set[str] = set()
        """Wildcard kinds for which a starting Envoy needs a first response, even an empty one."""
        self._removals: dict[str, dict[str, None]] = {SCOPES: {}, CLUSTERS: {}}
        """Names to remove once nothing refers to them. One that is desired again by then is skipped."""
        self._acked_routes: set[str] = set()
        """Route configurations of which Envoy has ACKed or reported some version, not necessarily the newest."""
        self._unused_scopes: set[str] = set()
        """Scopes that no index has named since they were sent. They can be removed even if the index was NACKed."""
        self._in_flight: dict[str, Response] = {}
        """The response of each kind that awaits its ACK or NACK."""
        self._warming: set[str] = set()
        """Clusters that wait for their endpoints in Envoy. No routes or listeners are sent while there is one."""
        self._warming_deadline_s = 0.0
        """When `_warming` is cleared anyway. Clusters that are added meanwhile do not extend it."""
        self._nacked: dict[str, dict[str, str]] = {kind: {} for kind in KINDS}
        """Envoy's error for each name of a NACKed response, until a later ACK for that name or `resend_nacked`."""
        self._changed = asyncio.Event()
        self._last_nonce = 0
        self.is_closed = False
        """Whether Envoy has closed the connection."""

    @property
    def rejected(self) -> Mapping[str, str]:
        """An error from Envoy for each kind with a NACKed resource that is still desired."""
        found = {}
        for kind, names in self._nacked.items():
            if reasons := [reason for name, reason in names.items() if name in self._present[kind]]:
                found[kind] = reasons[0]
        return found

    @property
    def pending(self) -> list[str]:
        """The kinds with unsent or unacknowledged changes, or else the wildcard kinds without a subscription."""
        missing = [
            kind for kind in KINDS if kind in self._in_flight or kind in self._awaiting_initial or self._to_send(kind)
        ]
        return missing or [kind for kind in KINDS if kind not in self._subscribed and kind in WILDCARD_KINDS]

    def mark_changed(self, kind: str, names: Iterable[str]) -> None:
        """These resources are new, changed or removed."""
        self._enqueue(kind, names)
        self._changed.set()

    def resend_nacked(self) -> None:
        """Queue the NACKed resources again, because a NACKed response may also have had valid ones."""
        for kind, names in self._nacked.items():
            self._enqueue(kind, names)
            names.clear()
        self._changed.set()

    def receive(self, request: Mapping[str, Any]) -> None:
        """Process a DeltaDiscoveryRequest: an ACK or NACK, a change of the subscriptions, or both."""
        kind = request.get("type_url", "")
        if kind not in KINDS:
            return
        sent = self._in_flight.get(kind)
        if sent and sent.nonce == request.get("response_nonce"):
            del self._in_flight[kind]
            self._acknowledge(sent, request.get("error_detail"))
        is_first = kind not in self._subscribed
        subscribed = self._subscribed.setdefault(kind, set())
        unsubscribed = request.get("resource_names_unsubscribe", ())
        subscribed.difference_update(unsubscribed)
        requested = request.get("resource_names_subscribe", ())
        subscribed.update(requested)
        known = request.get("initial_resource_versions", {})
        if kind == ROUTES:
            self._acked_routes.difference_update(unsubscribed)
            self._acked_routes.update(known)
        if is_first and kind in WILDCARD_KINDS:
            if not known:
                self._awaiting_initial.add(kind)
            requested = [*self._present[kind], *(name for name in known if name not in self._present[kind])]
        present = self._present[kind]
        self._enqueue(
            kind, [name for name in requested if name not in present or known.get(name) != present[name].version]
        )
        self._changed.set()

    async def next_response(self) -> Response:
        """The next response. Waits until there is one."""
        while (response := self._next()) is None:
            self._changed.clear()
            if not self._warming:
                await self._changed.wait()
                continue
            try:
                await within(
                    self._clock, max(self._warming_deadline_s - self._clock.monotonic(), 0.0), self._changed.wait()
                )
            except TimeoutError:
                self._warming.clear()
        return response

    def _enqueue(self, kind: str, names: Iterable[str]) -> None:
        for name in names:
            is_removal = kind in self._removals and name not in self._present[kind]
            (self._removals if is_removal else self._unsent)[kind][name] = None

    def _acknowledge(self, sent: Response, error: Mapping[str, Any] | None) -> None:
        names = (*sent.items, *sent.removed)
        for name in names:
            self._nacked[sent.kind].pop(name, None)
        if error:
            self._nacked[sent.kind].update(dict.fromkeys(names, error.get("message", "")))
        elif sent.kind == ROUTES:
            self._acked_routes.update(self._subscribed[ROUTES].intersection(sent.items))
        if error or sent.kind == ENDPOINTS:
            self._warming.difference_update(names)

    def _next(self) -> Response | None:
        blocked = self._blocked_routes()
        for kind in KINDS:
            if kind == ROUTES and (self._warming or not self._in_flight.keys().isdisjoint((CLUSTERS, ENDPOINTS))):
                return None
            if kind == LISTENERS and blocked and not self.rejected:
                break
            kept = blocked if kind == ROUTES else {}
            names = [name for name in self._to_send(kind) if name not in kept]
            # Envoy ACKs a new cluster only once it has the endpoints, so kinds must not wait for each other here.
            if kind not in self._in_flight and (names or kind in self._awaiting_initial):
                self._unsent[kind] = kept
                return self._respond(kind, names)
        # A reconnecting Envoy may have older routes, and subscribes to clusters and scopes first.
        if self._in_flight or ROUTES not in self._subscribed:
            return None
        return self._removal(has_index=not blocked and self._present[SCOPES].keys().isdisjoint(self._nacked[ROUTES]))

    def _blocked_routes(self) -> dict[str, None]:
        """The unsent route configurations that name a part which Envoy does not have yet."""
        present = self._present[ROUTES]
        return {
            name: None for name in self._to_send(ROUTES) if name in present and present[name].parts - self._acked_routes
        }

    def _removal(self, *, has_index: bool) -> Response | None:
        """Until Envoy has the newest index, its routes may still refer to removed clusters and scopes."""
        for kind, names in self._removals.items():
            free = [name for name in names if has_index or (kind == SCOPES and name in self._unused_scopes)]
            for name in free:
                del names[name]
            if gone := [name for name in free if name not in self._present[kind]]:
                return self._respond(kind, gone)
        return None

    def _to_send(self, kind: str) -> list[str]:
        subscribed = self._subscribed.get(kind)
        if subscribed is None:
            return []
        return [name for name in self._unsent[kind] if kind in WILDCARD_KINDS or name in subscribed]

    def _respond(self, kind: str, names: Iterable[str]) -> Response:
        self._last_nonce += 1
        self._awaiting_initial.discard(kind)
        present = self._present[kind]
        items = {name: present[name] for name in names if name in present}
        response = Response(kind, str(self._last_nonce), items, [name for name in names if name not in present])
        if kind == CLUSTERS:
            eds_clusters = [name for name, item in items.items() if item.source.get("type") == "EDS"]
            if not self._warming:
                self._warming_deadline_s = self._clock.monotonic() + _WARMING_S
            self._warming.update(eds_clusters)
            # Envoy waits for the endpoints of a changed cluster, though it does not subscribe to them again.
            self._unsent[ENDPOINTS].update(dict.fromkeys(eds_clusters))
        elif kind == SCOPES:
            self._unused_scopes.update(items.keys() - self._acked_routes)
            for names_in_envoy in (self._unused_scopes, self._acked_routes, self._subscribed.get(ROUTES, set())):
                names_in_envoy.difference_update(response.removed)
        elif kind == ROUTES:
            self._unused_scopes.difference_update(*(item.parts for item in items.values()))
        self._in_flight[kind] = response
        return response
