"""Forwards queries for names outside the cluster to upstream resolvers."""

import asyncio
import logging
import secrets
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.client.trusted_cas import trusting
from kajitori.kit.clock import Clock, within
from kajitori.kit.shielding import shielded
from kajitori.network.dns.transport import Server, TlsClient, over_tcp, over_udp
from kajitori.network.dns.wire import truncated

logger = logging.getLogger(__name__)

_RESOLVED_STUB = "127.0.0.53"
CHECK_INTERVAL_S = 2.0
_CONCURRENCY_MAX = 1024


class Unreachable(Exception):
    """No resolver responded, or too many queries are in flight."""


@dataclass(frozen=True, slots=True)
class ForwardOptions:
    """The options of a `forward` directive."""

    with_host_resolvers: bool = False
    """Whether the host's resolvers follow the listed servers."""
    tls_names: tuple[tuple[Server, str], ...] = ()
    """The servers that are reached only over TLS, each with the name that its certificate must have."""
    tls_ca: str = ""
    force_tcp: bool = False
    prefer_udp: bool = False
    policy: str = "sequential"
    concurrency: int = 0
    """Replaces the default limit unless it is 0."""
    failover_rcodes: tuple[int, ...] = ()
    """Responses after which the next server is tried."""


_DEFAULTS = ForwardOptions()


@dataclass(frozen=True, slots=True)
class UpstreamConfig:
    servers: tuple[Server, ...] = ()
    timeout_s: float = 2.0
    """How long to wait for one resolver."""
    rest_s: float = 3.0
    """How long a resolver that did not respond is tried after the others. It is never skipped: the cause may be one
    slow name or one lost datagram."""
    concurrency: int = 256
    """Different queries in flight; further ones get SERVFAIL, and the client retries."""
    waiters_max: int = 128
    """Clients that may wait for one query in flight; further ones get SERVFAIL."""
    options: ForwardOptions = _DEFAULTS


def read_resolvers(
    own: Collection[Server] = (), root: Path = Path("/"), loopback: Server | None = None
) -> tuple[Server, ...]:
    """The host's resolvers, without our `own`, and with the real ones behind systemd-resolved's stub.

    `loopback` replaces a resolver that listens on the host's loopback, for nodes that do not share it.
    """
    found = _nameservers(root / "etc/resolv.conf")
    if _RESOLVED_STUB in found:
        found = _nameservers(root / "run/systemd/resolve/resolv.conf") or found
    reachable = [loopback if loopback and address.startswith("127.") else (address, 53) for address in found]
    return tuple(server for server in dict.fromkeys(reachable) if server not in own)


def _nameservers(path: Path) -> list[str]:
    try:
        return nameservers_in(path.read_text())
    except OSError:
        return []


def nameservers_in(resolv_conf: str) -> list[str]:
    words = [line.split() for line in resolv_conf.splitlines()]
    return [word[1] for word in words if len(word) > 1 and word[0] == "nameserver"]


class HostResolvers:
    """The host's current resolvers, read again from time to time: a laptop changes networks, and DHCP changes its
    mind."""

    def __init__(self, clock: Clock, read: Callable[[], tuple[Server, ...]]) -> None:
        """`read` calls `read_resolvers`."""
        self._clock = clock
        self._read = read
        self._looked_s = float("-inf")
        self._found: tuple[Server, ...] = ()

    def __call__(self) -> tuple[Server, ...]:
        now_s = self._clock.monotonic()
        if now_s - self._looked_s >= CHECK_INTERVAL_S:
            self._looked_s = now_s
            before, self._found = self._found, self._read()
            if before != self._found:
                names = ", ".join(address for address, _ in self._found) or "none"
                logger.info("resolvers of the host: %s", names)
        return self._found


@dataclass(slots=True)
class _PendingQuery:
    """A query in flight. Its result is None if it failed."""

    result: asyncio.Future[bytes | None]
    waiters: int = 0


class Upstream:
    """Passes a query on unchanged, and returns the response unchanged."""

    def __init__(
        self, config: UpstreamConfig, clock: Clock, servers: Callable[[], tuple[Server, ...]] | None = None
    ) -> None:
        """`servers` is called for each query, and replaces the servers in `config`."""
        self._config = config
        self._clock = clock
        self._servers = servers or (lambda: config.servers)
        self._flights: dict[tuple[bytes, bool], _PendingQuery] = {}
        self._resting_until_s: dict[Server, float] = {}
        self._turn = 0
        self._tls: dict[Server, TlsClient] = {}
        if names := config.options.tls_names:
            context = trusting(config.options.tls_ca.encode())
            self._tls = {server: TlsClient(server, name, context, clock) for server, name in names}

    def towards(self, servers: tuple[Server, ...], options: ForwardOptions) -> Upstream:
        """A client with these options for other resolvers; without servers, for the same ones."""
        concurrency = min(options.concurrency or self._config.concurrency, _CONCURRENCY_MAX)
        config = replace(self._config, servers=servers, options=options, concurrency=concurrency)
        if servers and not options.with_host_resolvers:
            return Upstream(config, self._clock)
        return Upstream(config, self._clock, lambda: (*servers, *self._servers()))

    def close(self) -> None:
        for client in self._tls.values():
            client.close()

    async def ask_whole(self, query: bytes) -> bytes:
        """Like `ask`, but retries over TCP when the response does not fit into a datagram (RFC 7766, 5)."""
        answer = await self.ask(query)
        return await self.ask(query, tcp=True) if truncated(answer) else answer

    async def ask(self, query: bytes, *, tcp: bool = False) -> bytes:
        """The first response of a resolver, with the ID of the query. Raises Unreachable.

        Equal queries share one exchange, so that a slow name takes one slot however often it is requested.
        """
        key = query[2:], tcp
        if (flight := self._flights.get(key)) is not None:
            if flight.waiters >= self._config.waiters_max:
                raise Unreachable(f"{flight.waiters} clients are already waiting for this name")
            flight.waiters += 1
            answer = await shielded(flight.result)
        elif len(self._flights) >= self._config.concurrency:
            raise Unreachable(f"{self._config.concurrency} queries are already in flight")
        else:
            flight = self._flights[key] = _PendingQuery(asyncio.get_running_loop().create_future())
            answer = None
            try:
                answer = await self._ask_each(query, tcp)
            finally:
                del self._flights[key]
                flight.result.set_result(answer)
        if answer is None:
            raise Unreachable("no resolver responded")
        return query[:2] + answer[2:]

    async def _ask_each(self, query: bytes, tcp: bool) -> bytes | None:
        answer = None
        for server in self._ordered():
            # A fresh ID, so that no client can forge the response to another one's query.
            exchange = self._exchange(server, secrets.token_bytes(2) + query[2:], tcp)
            try:
                answer = await within(self._clock, self._config.timeout_s, exchange)
            except (OSError, TimeoutError, EOFError) as error:
                if not self._is_in_backoff(server):
                    logger.info("resolver %s:%d: %s", *server, str(error) or type(error).__name__)
                    self._resting_until_s[server] = self._clock.monotonic() + self._config.rest_s
                continue
            self._resting_until_s.pop(server, None)
            if answer[3] & 0xF not in self._config.options.failover_rcodes:
                break
        return answer

    def _is_in_backoff(self, server: Server) -> bool:
        return self._clock.monotonic() < self._resting_until_s.get(server, float("-inf"))

    def _ordered(self) -> list[Server]:
        servers, policy = self._servers(), self._config.options.policy
        if len(servers) > 1 and policy != "sequential":
            self._turn = secrets.randbelow(len(servers)) if policy == "random" else (self._turn + 1) % len(servers)
            servers = servers[self._turn :] + servers[: self._turn]
        return sorted(servers, key=self._is_in_backoff)

    async def _exchange(self, server: Server, query: bytes, tcp: bool) -> bytes:
        options = self._config.options
        if server in self._tls:
            return await self._tls[server].exchange(query)
        if options.force_tcp or (tcp and not options.prefer_udp):
            return await over_tcp(server, query)
        answer = await over_udp(server, query)
        return await over_tcp(server, query) if options.prefer_udp and truncated(answer) else answer
