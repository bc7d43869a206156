"""Resolves the names outside the cluster that ExternalName Services and `auth-url` point to.

Envoy could do this itself, but it would connect to whatever comes back, including the node's loopback addresses.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

from kajitori.api.meta import Object
from kajitori.kit.clock import Clock
from kajitori.network.envoy.resources.clusters import Upstream, address_in

REFRESH_S = 10.0
_THREADS = 16
_ADDRESSES_MAX = 64
_threads = ThreadPoolExecutor(_THREADS, "resolver")
"""Slow names must not block the agent's other threads."""


async def system_lookup(name: str) -> list[str]:
    """The host's resolver, with its /etc/hosts. Raises OSError or UnicodeError."""
    ask = asyncio.get_running_loop().run_in_executor
    found = await ask(_threads, socket.getaddrinfo, name, None, socket.AF_UNSPEC, socket.SOCK_STREAM)
    return [str(entry[4][0]) for entry in found]


class Resolver:
    """Each name is resolved by a task of its own, so that a slow one does not delay the others."""

    def __init__(
        self,
        clock: Clock,
        changed: Callable[[str], None],
        lookup: Callable[[str], Awaitable[list[str]]] = system_lookup,
        *,
        prefers_ipv6: bool = False,
    ) -> None:
        self._clock = clock
        self._changed = changed
        self._lookup = lookup
        self._version = 6 if prefers_ipv6 else 4
        self._wanted: frozenset[str] = frozenset()
        self._results: dict[str, Object] = {}
        self._news = asyncio.Event()

    def addresses_of(self, name: str) -> list[Object]:
        """The result as an EndpointSlice, perhaps with an `error`; nothing before the first lookup has ended."""
        return [self._results[name]] if name in self._results else []

    def want(self, upstreams: Iterable[Upstream]) -> None:
        wanted = frozenset(one.external for one in upstreams if one.external and not address_in(one.external))
        if wanted != self._wanted:
            self._wanted = wanted
            self._results = {name: result for name, result in self._results.items() if name in wanted}
            self._news.set()

    async def resolve_new(self) -> None:
        await asyncio.gather(*map(self._resolve, self._wanted - self._results.keys()))

    async def run(self) -> None:
        """Keep the wanted names resolved until cancelled."""
        tasks: dict[str, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as group:
            while True:
                self._news.clear()
                for name in tasks.keys() - self._wanted:
                    tasks.pop(name).cancel()
                for name in sorted(self._wanted - tasks.keys()):
                    tasks[name] = group.create_task(self._follow(name))
                await self._news.wait()

    async def _follow(self, name: str) -> None:
        while True:
            await self._resolve(name)
            await self._clock.sleep(REFRESH_S)

    async def _resolve(self, name: str) -> None:
        result: Object
        try:
            found = {address for text in await self._lookup(name) if (address := address_in(text))}
            preferred = {address for address in found if address.version == self._version} or found
            result = {"endpoints": [{"addresses": sorted(map(str, preferred))[:_ADDRESSES_MAX]}]}
        except (OSError, UnicodeError) as error:
            if getattr(error, "errno", None) == socket.EAI_AGAIN and name in self._results:
                return  # An outage of the DNS server leaves the addresses as they were.
            result = {"endpoints": [], "error": f"cannot be resolved: {getattr(error, 'strerror', None) or error}"}
        if name in self._wanted and result != self._results.get(name):
            self._results[name] = result
            self._changed(name)
