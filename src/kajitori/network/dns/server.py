"""The DNS server of a node: UDP and TCP listeners on the node's addresses."""

import asyncio
import contextlib
import importlib.util
import logging
import socket
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, cast, override

from kajitori.api.kinds.core import NAMESPACE
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.client.cache import Cache
from kajitori.client.interface import WatchEventType
from kajitori.kit.clock import Clock, within
from kajitori.kit.exposition import Metrics
from kajitori.kit.toggle import Toggle
from kajitori.network.detached.processes import DRAIN_S
from kajitori.network.dns.custom_rules_controller import CustomRulesController, Warn
from kajitori.network.dns.directory import CacheDirectory
from kajitori.network.dns.gateway_hosts import GatewayHosts
from kajitori.network.dns.ingress_hosts import IngressHosts
from kajitori.network.dns.metrics import DnsMetrics
from kajitori.network.dns.sockets import port_of
from kajitori.network.dns.transport import Server
from kajitori.network.dns.upstream import Upstream, UpstreamConfig
from kajitori.network.dns.zone_config import ZoneConfig
from kajitori.network.sync.service_slices import service_of

if TYPE_CHECKING:
    from kajitori.network.dns.answering import Answering
    from kajitori.network.dns.custom_rules import CustomRules
    from kajitori.network.dns.query_log import Peer

if importlib.util.find_spec("dns") is None:  # reported at the start, not at the first query
    raise ModuleNotFoundError("No module named 'dns'", name="dns")

logger = logging.getLogger(__name__)

_POLL_S = 0.05


@dataclass(frozen=True, slots=True)
class DnsServerConfig:
    sockets: Sequence[socket.socket]
    """Those of `sockets.listen`. Another process may read them too, and they stay open."""
    zone: ZoneConfig = field(default_factory=ZoneConfig)
    upstream: UpstreamConfig = field(default_factory=UpstreamConfig)
    resolvers: Callable[[], tuple[Server, ...]] | None = None
    """Returns the host's current resolvers, which replace those in `upstream`."""
    connections_max: int = 128
    """TCP connections at the same time; further ones are closed as soon as they are accepted."""
    idle_s: float = 10.0
    """How long a TCP connection may stay silent."""
    pending_max: int = 1024
    """Datagrams in work at the same time; further ones are dropped, and the client asks again."""
    query_log: Path | None = None
    """The file for logged queries, if the owner's rules ask for a log."""
    serves: Callable[[str], bool] = lambda address: True
    """Whether to respond to a client at this address; others get nothing."""
    record: Callable[[str, bytes, bytes, float], None] | None = None
    """Receives the client's address, the query and the response."""


class DnsServer:
    def __init__(self, config: DnsServerConfig, cache: Cache, clock: Clock, warn: Warn | None = None) -> None:
        """`warn` reports problems of the owner's rules. Without it, the server reads only Services and their
        EndpointSlices, and no namespaces, Ingresses, Gateways, routes or rules."""
        self._config = config
        self._clock = clock
        self._directory = CacheDirectory(cache, cache.informer(NAMESPACE) if warn else None)
        self._custom_rules = CustomRulesController(cache, self._customize, warn, config.zone.domain) if warn else None
        self._local_hosts = LocalHosts(cache) if warn else None
        self._upstream = Upstream(config.upstream, clock, config.resolvers)
        self._metrics = DnsMetrics()
        self.answering: Answering | None = None
        """None until the first query or custom rule."""
        self._importing = asyncio.Lock()
        self.metrics = Metrics()
        self._metrics.register(self.metrics, lambda: self.answering.responder.kept if self.answering else 0)
        self._connections = 0
        self.pending: set[asyncio.Task[None]] = set()
        """The datagrams in work."""
        self.port = port_of(config.sockets)
        self.ready = Toggle()
        """Set while queries are served from complete data."""

    async def run(self) -> None:
        """Serve until cancelled."""
        async with self.serving():
            await asyncio.get_running_loop().create_future()

    @contextlib.asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        """Serve during the block. Unless that is cancelled, its end waits for the queries in work."""
        services, slices = self._directory.services, self._directory.endpoint_slices
        informers = [services, slices, *([self._directory.namespaces] if self._directory.namespaces else [])]
        for informer in informers:
            await informer.synced()
        unsubscribe = [services.subscribe(self._note_service), slices.subscribe(self._note_slice)]
        unsubscribe += [informer.subscribe(self._note_other) for informer in informers[2:]]
        if self._local_hosts is not None:
            unsubscribe += self._local_hosts.subscribe(self._note_other)
        if self._custom_rules is not None:
            unsubscribe.append(await self._custom_rules.begin())
        try:
            with contextlib.ExitStack() as reading:
                for each in self._config.sockets:
                    reading.callback(await self._read(each))
                self.ready.set()
                addresses = dict.fromkeys(each.getsockname()[0] for each in self._config.sockets)
                logger.info("cluster DNS is listening on %s:%d", ", ".join(addresses), self.port)
                yield
            await self._drain()
        finally:
            self.ready.clear()
            if self.answering is not None:
                self.answering.close()
            for end in unsubscribe:
                end()

    async def _read(self, listener: socket.socket) -> Callable[[], None]:
        """Begin to read a socket. Returns the function that ends this."""
        if listener.type == socket.SOCK_STREAM:
            return (await asyncio.start_server(self._serve_connection, sock=listener.dup())).close
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: _Datagrams(self, self._config, listener), sock=listener.dup()
        )
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)  # libuv has let other programs share the port
        return transport.close

    async def _drain(self) -> None:
        until_s = self._clock.monotonic() + DRAIN_S
        while (self.pending or self._connections) and self._clock.monotonic() < until_s:
            await self._clock.sleep(_POLL_S)

    async def prepared(self) -> Answering:
        """The import runs in a thread, because it takes 50 ms."""
        if self.answering is None:
            async with self._importing:
                if self.answering is None:
                    await asyncio.to_thread(importlib.import_module, "kajitori.network.dns.answering")
                    self._made()
        return self._made()

    def _made(self) -> Answering:
        if self.answering is None:
            from kajitori.network.dns.answering import Answering

            config = self._config
            local_hosts = self._local_hosts.find_addresses if self._local_hosts else None
            self.answering = Answering(
                config.zone, self._directory, self._upstream, self._clock, self._metrics, config.query_log, local_hosts
            )
        return self.answering

    def _customize(self, custom_rules: CustomRules) -> None:
        self._made().customize(custom_rules)

    def _forget(self, service: ObjectKey | None) -> None:
        if self.answering is not None:
            self.answering.responder.forget(service)

    def _note_service(self, _kind: WatchEventType, service: Object, _old: Object | None) -> None:
        self._forget(key_of(service))

    def _note_slice(self, _kind: WatchEventType, piece: Object, old: Object | None) -> None:
        for owner in {service_of(each) for each in (piece, old) if each} - {None}:
            self._forget(owner)

    def _note_other(self, *_: object) -> None:
        self._forget(None)

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = writer.get_extra_info("peername")[0]
        if not self._config.serves(client) or self._connections >= self._config.connections_max:
            writer.close()
            return
        self._connections += 1
        try:
            answering = await self.prepared()
            while True:
                query = await within(self._clock, self._config.idle_s, _read_query(reader))
                began_s = answering.log.began_s()
                answer = answering.responder.respond_at_once(query, tcp=True, client=client)
                answer = answer or await answering.responder.respond(query, tcp=True, client=client)
                if answer is None:
                    return
                if self._config.record:
                    self._config.record(client, query, answer, answering.log.began_s() - began_s)
                if answering.log.is_on:
                    peer = writer.get_extra_info("peername")[:2]
                    answering.log.note(query, answer, peer, tcp=True, began_s=began_s)
                writer.write(len(answer).to_bytes(2, "big") + answer)
                await within(self._clock, self._config.idle_s, writer.drain())
        except TimeoutError, EOFError, OSError:
            return
        finally:
            self._connections -= 1
            writer.close()


async def _read_query(reader: asyncio.StreamReader) -> bytes:
    length = int.from_bytes(await reader.readexactly(2), "big")
    return await reader.readexactly(length)


class _Datagrams(asyncio.DatagramProtocol):
    def __init__(self, server: DnsServer, config: DnsServerConfig, listener: socket.socket) -> None:
        self._server = server
        self._listener = listener
        self._pending_max = config.pending_max
        self._serves = config.serves
        self._record = config.record
        self._pending = server.pending
        self._transport: asyncio.DatagramTransport | None = None

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    @override
    def datagram_received(self, data: bytes, address: Peer) -> None:
        assert self._transport is not None
        if not self._serves(address[0]):
            return
        answering = self._server.answering
        if answering and (answer := answering.responder.respond_at_once(data, tcp=False, client=address[0])):
            self._transport.sendto(answer, address)
            if self._record:
                self._record(address[0], data, answer, 0.0)
            if answering.log.is_on:
                answering.log.note(data, answer, address[:2], tcp=False, began_s=answering.log.began_s())
        elif len(self._pending) < self._pending_max:
            task = asyncio.get_running_loop().create_task(self._respond(data, address))
            self._pending.add(task)
            task.add_done_callback(self._pending.discard)

    async def _respond(self, data: bytes, address: Peer) -> None:
        answering = await self._server.prepared()
        began_s = answering.log.began_s()
        answer = await answering.responder.respond(data, tcp=False, client=address[0])
        if answer is not None:
            # Not through the transport, which closes as soon as a successor reads the socket.
            with contextlib.suppress(OSError):
                self._listener.sendto(answer, socket.MSG_DONTWAIT, address)
            if self._record:
                self._record(address[0], data, answer, answering.log.began_s() - began_s)
            if answering.log.is_on:
                answering.log.note(data, answer, address[:2], tcp=False, began_s=began_s)


class LocalHosts:
    """Resolves the local hosts of Ingresses and Gateways, so that a pod can call the URL that a browser uses."""

    def __init__(self, cache: Cache) -> None:
        self._ingresses = IngressHosts(cache)
        self._gateways = GatewayHosts(cache)

    def find_addresses(self, host: str) -> list[str]:
        """As on a shared port, the most specific hostname wins, and then an Ingress.

        The wildcard of an Ingress stands for one label, and that of a Gateway for any number.
        """
        labels = host.split(".")
        wildcards = [".".join(("*", *labels[start:])) for start in range(1, len(labels))]
        of_ingresses = (host, *wildcards[:1])
        for hostname in (host, *wildcards):
            if hostname in of_ingresses and (found := self._ingresses.find_addresses(hostname)):
                return found
            if found := self._gateways.find_addresses(hostname):
                return found
        return []

    def subscribe(self, changed: Callable[[], None]) -> list[Callable[[], None]]:
        """Returns what ends the subscriptions."""
        return [self._ingresses.subscribe(changed), *self._gateways.subscribe(changed)]
