"""Keeps a group of the sandbox's forwards equal to the ports of API objects, and reports each in an event."""

import logging
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import asdict

from kajitori.api.meta import Object
from kajitori.client.events import WARNING, EventRecorder
from kajitori.client.informer import Informer
from kajitori.cluster.sandbox.control import Message
from kajitori.cluster.sandbox.object_ports import ObjectPort
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=1.0, max_s=60.0)
_GATHER_S, _AGAIN_S = 0.2, 30.0


def node_group(node: str) -> str:
    """The group of the host ports of a node's pods."""
    return f"pods of {node}"


def replacement(group: str, ports: Iterable[ObjectPort] = ()) -> Message:
    """The request that makes these the forwards of a group."""
    return {"forward": group, "wanted": [asdict(each.wanted) for each in ports], "avoid": []}


class PortSync:
    """`forward` sends a request to the sandbox. Forwards outlive this process, so a restart breaks no connection."""

    def __init__(
        self,
        group: str,
        forward: Callable[[Message], Awaitable[Message]],
        events: EventRecorder,
        clock: Clock,
        problems: Problems | None = None,
    ) -> None:
        self._group, self._forward, self._events = group, forward, events
        self._changes = Changes(clock, _GATHER_S)
        self._duty = Duty(f"forwarding of {group}", logger, clock, problems)
        self._forwarded: list[ObjectPort] | None = None
        self._reported: set[tuple[str, str]] = set()
        self.on_forwarded: Callable[[list[Message]], None] = lambda _forwards: None
        """Gets all forwards of the group after each change."""

    def mark(self) -> None:
        """The ports may have changed."""
        self._changes.mark()

    async def run(self, ports: Callable[[], Iterable[ObjectPort]]) -> None:
        await self._changes.follow(lambda: self._sync(list(ports())), _RETRY, self._duty)

    async def follow(self, objects: Informer, ports_of: Callable[[Object], Iterable[ObjectPort]]) -> None:
        def note(_kind: str, new: Object, old: Object | None) -> None:
            if any(ports_of(new)) or (old and any(ports_of(old))):
                self.mark()

        await objects.synced()
        unsubscribe = objects.subscribe(note)
        try:
            await self.run(lambda: (port for each in objects.list() for port in ports_of(each)))
        finally:
            unsubscribe()

    async def _sync(self, ports: list[ObjectPort]) -> None:
        if ports == self._forwarded:
            return
        self._forwarded = None
        response = await self._forward(replacement(self._group, ports))
        self.on_forwarded(response["forwards"])
        owners = {each.wanted.name: each.owner for each in ports}
        news = [(each, "Normal", f"is at 127.0.0.1:{each['host_port']}") for each in response["forwards"]]
        news += [(each, WARNING, f"is not forwarded to the host: {why}") for each, why in response["failures"]]
        before, self._reported = self._reported, set()
        for port, kind, text in news:
            owner, message = owners[port["name"]], f"{port['name']}/{port['protocol']} {text}"
            self._reported.add(key := (owner["metadata"]["uid"], message))
            if key not in before:
                self._events.event(owner, kind, "PortNotForwarded" if kind == WARNING else "PortForwarded", message)
        if response["failures"]:
            self._changes.mark_in(_AGAIN_S)
        else:
            self._forwarded = ports
