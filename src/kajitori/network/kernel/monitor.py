"""Reports changes of the kernel's state in this namespace: nftables, links, addresses, routes.

Other programs flush tables, remove links and restart firewalls without asking. A subscriber that needs a certain state
compares it at each call. It is also called now and then without an event, as events may be lost. Changes of nftables by
this process itself are not reported, for it knows them, and a comparison of a large table takes long.
"""

import asyncio
import contextlib
import logging
import socket
from collections.abc import Callable, Iterable, Iterator

from kajitori.kit.clock import Clock, within
from kajitori.network.kernel.command import has_started
from kajitori.network.kernel.netlink import NetlinkHeader

logger = logging.getLogger(__name__)

OnChange = Callable[[], None]

INTERVAL_S = 2.0
"""The least time between two calls: pods that come and go change the kernel's state all the time."""
EVERY_S = 60.0
SETTLE_S = 0.1
"""How long after an event its author is determined: a program may have changed the kernel before we know its process
id."""
READ_BYTES = 1 << 16
# linux/netlink.h, linux/rtnetlink.h, linux/netfilter/nfnetlink.h: a bit for each group of messages
_NETFILTER = 12
_LINKS = 0x1
_ADDRESSES_AND_ROUTES = {4: 0x10 | 0x40, 6: 0x100 | 0x400}
_NFTABLES = 1 << (7 - 1)


class KernelChanges:
    """Run it in the namespace that is to be observed. A burst of events makes one call."""

    def __init__(self, clock: Clock, families: Iterable[int] = (4,)) -> None:
        routing = sum(_ADDRESSES_AND_ROUTES[family] for family in families)
        self._sources = ((socket.NETLINK_ROUTE, _LINKS | routing), (_NETFILTER, _NFTABLES))
        self._clock = clock
        self._happened = asyncio.Event()
        self._by_others = False
        self._authors: set[int] = set()
        """Process ids of programs that have changed nftables."""
        self._looks: list[OnChange] = []

    def subscribe(self, on_change: OnChange) -> Callable[[], None]:
        """Call `on_change` after changes. Returns a function that ends the subscription."""
        self._looks.append(on_change)
        return lambda: self._looks.remove(on_change)

    async def run(self) -> None:
        with self._listening():
            while True:
                with contextlib.suppress(TimeoutError):
                    await within(self._clock, EVERY_S, self._changed_by_others())
                for on_change in tuple(self._looks):
                    on_change()
                await self._clock.sleep(INTERVAL_S)

    async def _changed_by_others(self) -> None:
        while not self._by_others:
            await self._happened.wait()
            await self._clock.sleep(SETTLE_S)
            self._happened.clear()
            self._by_others |= not all(map(has_started, self._authors))
            self._authors.clear()
        self._by_others = False

    @contextlib.contextmanager
    def _listening(self) -> Iterator[None]:
        loop = asyncio.get_running_loop()
        with contextlib.ExitStack() as stack:
            for family, groups in self._sources:
                source = stack.enter_context(socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, family))
                source.setblocking(False)
                source.bind((0, groups))
                loop.add_reader(source, self._drain, source)
                stack.callback(loop.remove_reader, source)
            yield

    def _drain(self, source: socket.socket) -> None:
        """Only the author of a message matters: it names the socket that asked for the change, and the socket of `nft`
        has the number of its process. Messages that were lost for lack of buffer space (ENOBUFS) may be anybody's."""
        try:
            while data := source.recv(READ_BYTES):
                if source.proto == _NETFILTER:
                    self._authors.add(NetlinkHeader.parse(data).port_id)
                else:
                    self._by_others = True
        except BlockingIOError:
            pass
        except OSError:
            self._by_others = True
        self._happened.set()
