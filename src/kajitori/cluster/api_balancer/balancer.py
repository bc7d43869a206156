"""Routes a machine's connections to a healthy API server: the component `switch`, on 127.0.0.1:6444.

It runs on every machine of a cluster that can have several API servers: on joined ones, and on the first where the
store is the embedded etcd.

It is a process of its own, because the controllers of a server and `kubectl` on the machine need it while the node
agent is down, and because a busy kubelet should not delay their traffic.

Every server in use is asked about once a second whether it is ready. One that says no or falls silent loses its
connections, so that their clients change over, but only when another server is ready; without any other, a late
response is better than none. A late server is asked a second time, and keeps its connections if the other one is slow
too. The servers are learned from their identity leases, and remembered for this machine's next start.
"""

import asyncio
import logging
import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Protocol

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.client.servers import host_and_port
from kajitori.cluster.api_balancer.choice import rebalanced, remembered
from kajitori.cluster.api_balancer.relay import Relay
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import access_of
from kajitori.cluster.datadir.known_servers import KnownServers, read_servers, write_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.node_ip import on_own_network, primary_family
from kajitori.cluster.datadir.record import SWITCH_PORT, require_record
from kajitori.cluster.host.readiness import notify_ready
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import Clock, SystemClock, within
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.kit.services import run_until
from kajitori.kit.shielding import shielded

HOST, PORT = "127.0.0.1", SWITCH_PORT
CHECK_S = 0.8
"""The interval of checks. Together with the limit for a response, a silent server is left within three seconds."""
LATE_S = 0.6
"""After this time without a response, other servers are asked too."""
FAILURES_MAX = 5
"""A server that fails this many checks in a row is left for any that is ready, even a slow one."""
START_S = 0.2
"""The interval while no server has responded yet."""
AT_ONCE_S = 0.1
"""The pause before a check that a lost connection asks for."""
LEARN_S, LEARN_FIRST_S = 60.0, 5.0
"""The interval between two checks of all servers and their leases. The first check is soon, because the machine's own
server may just be starting. So is each further one while only one server is known."""

logger = logging.getLogger(__name__)


class Servers(Protocol):
    """Asks servers, by their addresses."""

    async def is_ready(self, server: str) -> bool: ...

    async def listed(self, server: str) -> Sequence[str]:
        """All servers, as this one knows them. Raises StatusError, Disconnected."""


class Connections(Protocol):
    """The connections that are open through this switch."""

    @property
    def servers(self) -> Collection[str]: ...

    def leave(self, server: str) -> None:
        """Close the connections to a server."""


class ApiBalancer:
    """Chooses the server for each new connection. `own` is the address of this machine's server, or empty, and `alias`
    the one by which other machines reach it. `remember` is called when other servers are known than before.
    `usable` selects the other servers that may be contacted."""

    def __init__(
        self,
        own: str,
        known: Iterable[str],
        servers: Servers,
        clock: Clock,
        remember: Callable[[Sequence[str]], None],
        *,
        alias: str = "",
        usable: Callable[[Sequence[str]], Sequence[str]] = tuple,
        rng: random.Random | None = None,
    ) -> None:
        self._usable = usable
        self._own = own
        self._alias = alias
        self._known = tuple(known)
        self._servers = servers
        self._clock = clock
        self._remember = remember
        self._rng = rng or random.Random()
        self._chosen = ""
        self._found = asyncio.Event()
        self._available = True
        self._failures: dict[str, int] = {}
        self._doubt = asyncio.Event()

    async def choose(self) -> str:
        """The server for a new connection; waits until there is one."""
        await self._found.wait()
        return self._chosen

    def lost(self, server: str) -> None:
        """A connection to this server failed or ended: it is asked soon whether it still serves."""
        self._doubt.set()

    async def watch_over(self, connections: Connections) -> None:
        """Check the servers in use, until cancelled."""
        while True:
            until_s = self._clock.monotonic() + (CHECK_S if self._chosen else START_S)
            await self._check(connections)
            try:
                await within(self._clock, max(until_s - self._clock.monotonic(), 0.0), self._doubt.wait())
            except TimeoutError:
                continue
            await self._clock.sleep(AT_ONCE_S)
            self._doubt.clear()

    async def _check(self, connections: Connections) -> None:
        """Leave the servers that do not serve for one that does."""
        used = sorted({*connections.servers, self._chosen} - {""}, key=self._order)
        asked = {server: asyncio.ensure_future(self._servers.is_ready(server)) for server in used}
        if used and await self._in_time(*asked.values()) and all(t.result() for t in asked.values()):
            self._log_availability(available=True)
            self._failures.clear()
            return
        # A server that fails at once is down or stopping. A late one may only share a slow etcd with all others.
        late = [server for server, task in asked.items() if not task.done()]
        better = asyncio.ensure_future(self._better(asked, late))
        try:
            failed = [server for server, task in asked.items() if not await task]
            self._failures = {server: self._failures.get(server, 0) + 1 for server in failed}
            if used and not failed:
                return
            found, slower = await better
        finally:
            better.cancel()
        if not found:
            self._log_availability(available=False)
            return
        left = [s for s in failed if s not in late or s in slower or self._failures[s] >= FAILURES_MAX]
        if self._chosen in ("", *left):
            self._lead_to(found)
        for server in left:
            connections.leave(server)

    async def _better(self, asked: Mapping[str, asyncio.Future[bool]], late: Sequence[str]) -> tuple[str, list[str]]:
        """A server that is ready, or "". It is asked again together with the late ones; the list has those that are
        then not ready in time although it is."""
        ready = [server for server, task in asked.items() if task.done() and task.result()]
        found = ready[0] if ready else await self._first([server for server in self._all if server not in asked])
        if not found:
            return next(iter([server for server in late if await shielded(asked[server])]), ""), []
        if not late:
            return found, []
        again = {server: asyncio.ensure_future(self._servers.is_ready(server)) for server in (found, *late)}
        try:
            if not (await self._in_time(again[found]) and again[found].result()):
                return found, []
            await self._in_time(*again.values())
            return found, [server for server in late if not (again[server].done() and again[server].result())]
        finally:
            for task in again.values():
                task.cancel()

    def _log_availability(self, *, available: bool) -> None:
        """Log when the last server falls silent, and when one responds again."""
        if available is not self._available:
            self._available = available
            word = f"{self._chosen} responds again" if available else f"no API server responds: {', '.join(self._all)}"
            logger.log(logging.INFO if available else logging.WARNING, "API servers: %s", word)

    def _order(self, server: str) -> tuple[bool, str]:
        """The machine's own server comes first."""
        return server != self._own, server

    async def _in_time(self, *responses: asyncio.Future[bool]) -> bool:
        try:
            await within(self._clock, LATE_S, asyncio.wait(responses))
        except TimeoutError:
            return False
        return True

    @property
    def _all(self) -> tuple[str, ...]:
        others = self._usable([server for server in self._known if server not in (self._own, self._alias)])
        return (self._own, *others) if self._own else tuple(others)

    def _lead_to(self, server: str) -> None:
        if server != self._chosen:
            logger.info("switched to API server %s from %s", server, self._chosen or "none")
        self._chosen = server
        self._found.set()

    async def _first(self, servers: Sequence[str]) -> str:
        """The machine's own server if it is ready, else the one that responds first; empty when none does."""
        if self._own in servers and await self._servers.is_ready(self._own):
            return self._own
        others = (server for server in servers if server != self._own)
        asked = {asyncio.ensure_future(self._servers.is_ready(server)): server for server in others}
        try:
            for response in asyncio.as_completed(asked):
                await response
                ready = (server for task, server in asked.items() if task.done() and task.result())
                if found := next(ready, ""):
                    return found
        finally:
            for task in asked:
                task.cancel()
        return ""

    async def learn(self) -> None:
        """Read the leases now and then, and share new connections with servers that have come, until cancelled."""
        await self._found.wait()
        responded: frozenset[str] = frozenset(self._all)
        await self._refresh()  # a machine that has just joined knows only one server, which may stop at any time
        await self._clock.sleep(LEARN_FIRST_S)
        while True:
            await self._refresh()
            every = self._all
            responses = await asyncio.gather(*map(self._servers.is_ready, every))
            ready = frozenset(server for server, response in zip(every, responses, strict=True) if response)
            self._lead_to(rebalanced(self._chosen, self._own, ready, responded, self._rng))
            responded = ready
            await self._clock.sleep(LEARN_S * (0.5 + self._rng.random()) if len(every) > 1 else LEARN_FIRST_S)

    async def _refresh(self) -> None:
        try:
            listed = await self._servers.listed(self._chosen)
        except (StatusError, Disconnected) as error:
            if self._available:
                logger.info("cannot refresh the list of API servers: %s", one_line(error))
            return
        if (known := remembered(listed, self._known)) != self._known:
            self._known = known
            self._remember(known)


async def run_switch(options: ComponentOptions, stopping: asyncio.Event) -> None:
    """Serve until `stopping` is set. Raises CommandError."""
    layout = Layout(options.data_dir)
    record = require_record(layout)
    clock = SystemClock()
    own = f"{HOST}:{record.port}" if record.role.is_server else ""
    outside = with_port(record.address, record.port) if own else ""
    known = read_servers(layout.servers)
    if not known and not own:
        raise CommandError(
            f"{layout.servers} lists no API server: run `kajitori down --purge --keep-volumes`, then join again"
        )

    def remember(servers: Sequence[str]) -> None:
        try:
            write_servers(layout.servers, servers)
        except OSError as error:
            logger.warning("cannot save the list of API servers: %s", one_line(error))

    def usable(servers: Sequence[str]) -> Sequence[str]:
        present = record
        with suppress(CommandError):
            present = require_record(layout)
        # A name is the user's own choice, and resolving it would block.
        names = [server for server in servers if not primary_family(present).is_address(host_and_port(server)[0])]
        return [*on_own_network(present, [server for server in servers if server not in names]), *names]

    servers = KnownServers(access_of(options, record.node_names[0]), clock)
    switch = ApiBalancer(own, known, servers, clock, remember, alias=outside, usable=usable)
    relay = Relay(switch.choose, switch.lost, clock, node_ranges=[each.nodes for each in record.ranges])
    try:
        # The first machine's further nodes have a loopback of their own, and reach the machine by its address.
        await relay.listen((HOST,) if record.role.has_joined else (HOST, record.api_address), PORT)
    except OSError as error:
        raise CommandError(f"cannot listen on port {PORT} ({error.strerror}): stop the process that uses it") from error

    async def notify() -> None:
        await switch.choose()
        notify_ready()
        await asyncio.Event().wait()

    try:
        await run_until(stopping, switch.watch_over(relay), switch.learn(), notify())
    finally:
        relay.close()
