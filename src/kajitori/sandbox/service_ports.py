"""Keeps the node ports and LoadBalancer ports of a cluster's Services forwarded to the host's loopback."""

import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack
from dataclasses import asdict

from kajitori.api.meta import Object, key_of
from kajitori.api.services import load_balancer_addresses
from kajitori.client.events import WARNING, EventRecorder
from kajitori.client.informer import Informer
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.network.sync.changes import Changes
from kajitori.sandbox.control import Message
from kajitori.sandbox.ports import KINDS, Wanted

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=1.0, max_s=60.0)
_GATHER_S, _AGAIN_S = 0.2, 30.0
_UNPRIVILEGED, _FALLBACK, _FALLBACKS = 1024, 20_000, 10_000
_TYPES = ("NodePort", "LoadBalancer")


def wanted_ports(service: Object, node_ip: str) -> Iterator[Wanted]:
    """A port keeps its number if that is free and unprivileged; otherwise 80 becomes 20080, or the next free port."""
    for port in service["spec"].get("ports") or ():
        protocol = port.get("protocol") or "TCP"
        places = [("NodePort", node_ip, port.get("nodePort"))]
        if service["spec"].get("type") == "LoadBalancer":
            places += [("LoadBalancer", address, port["port"]) for address in load_balancer_addresses(service)[:1]]
        for kind, address, number in places:
            if number and protocol in KINDS:
                name, preferred = f"{kind} {key_of(service)}:{number}", number if number >= _UNPRIVILEGED else 0
                yield Wanted(name, protocol, address, number, preferred, _FALLBACK + number % _FALLBACKS)


class ServicePorts:
    """`forward` sends a request to the sandbox. Each Service gets an event with its address on the host."""

    def __init__(
        self,
        services: Informer,
        node_ip: str,
        forward: Callable[[Message], Awaitable[Message]],
        events: EventRecorder,
        clock: Clock,
    ) -> None:
        self._services, self._node_ip, self._forward, self._events = services, node_ip, forward, events
        self._changes = Changes(clock, _GATHER_S)
        self._reported: set[tuple[str, str]] = set()

    async def run(self) -> None:
        await self._services.synced()
        with ExitStack() as subscriptions:
            subscriptions.callback(self._services.subscribe(self._note))
            await self._changes.follow(self._sync, _RETRY, lambda error: logger.warning("port forwarding: %s", error))

    def _note(self, _kind: str, service: Object, old: Object | None) -> None:
        if any(each and each["spec"].get("type") in _TYPES for each in (service, old)):
            self._changes.mark()

    async def _sync(self) -> None:
        found = [(each, service) for service in self._services.list() for each in wanted_ports(service, self._node_ip)]
        owners = {each.name: service for each, service in found}
        response = await self._forward({"forward": "services", "wanted": [asdict(w) for w, _ in found], "avoid": []})
        news = [(each, "Normal", f"is at 127.0.0.1:{each['host_port']}") for each in response["forwards"]]
        news += [(each, WARNING, f"is not forwarded to the host: {why}") for each, why in response["failures"]]
        before, self._reported = self._reported, set()
        for port, kind, text in news:
            service, message = owners[port["name"]], f"{port['name']}/{port['protocol']} {text}"
            self._reported.add(key := (service["metadata"]["uid"], message))
            if key not in before:
                reason = "PortNotForwarded" if kind == WARNING else "PortForwarded"
                self._events.event({**service, "apiVersion": "v1", "kind": "Service"}, kind, reason, message)
        if response["failures"]:
            self._changes.mark_in(_AGAIN_S)
