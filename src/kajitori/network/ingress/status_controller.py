"""Keeps the addresses in the status of all Ingresses current: those of all machines that serve them."""

import logging
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial

from kajitori.api.meta import Object, ObjectKey
from kajitori.client.cache import Cache
from kajitori.client.interface import Client
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty
from kajitori.network.envoy.control.peers import PeerAddresses
from kajitori.network.ingress.own_ingresses import OwnIngresses
from kajitori.network.ingress.status import has_status, wanted_status, write_status
from kajitori.network.sync.changes import Changes
from kajitori.network.sync.status_writes import Writes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=0.5, max_s=30.0)
_INTERVAL_S = 0.02


class IngressStatusController:
    """`own` are the addresses of the node `own_name`, one for each address family."""

    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        own_name: str,
        own: Sequence[str],
        *,
        is_outside: bool = False,
        virtual_ip: str = "",
        forwarded: Sequence[int] = (),
    ) -> None:
        """With `is_outside`, the machine's addresses take the place of `own`, once its Node has them. `forwarded`
        are the HTTP and the HTTPS port on the host of a sandbox."""
        self._client = client
        self._duty = Duty("publishing the addresses of Ingresses", logger, clock)
        self._ingresses = OwnIngresses(cache)
        self._wanted: list[Object] = []
        self._due: dict[ObjectKey, None] = {}
        """Ingresses that may lack the wanted status."""
        self._others = PeerAddresses(cache, own_name)
        self._own = tuple(own)
        self._virtual = (virtual_ip,) if virtual_ip else ()
        self._is_outside = is_outside
        self._forwarded = forwarded
        self._changes = Changes(clock, _INTERVAL_S)
        self._writes = Writes[ObjectKey](clock, self._changes)

    async def run(self) -> None:
        """Runs until cancelled."""
        with ExitStack() as subscriptions:
            subscriptions.callback(await self._ingresses.follow(self._note, with_status=True))
            subscriptions.callback(self._others.subscribe(self._changes.mark))
            await self._changes.follow(self._sync, _RETRY, self._duty)

    def _note(self, key: ObjectKey) -> None:
        self._due[key] = None
        self._changes.mark()

    async def _sync(self) -> None:
        own = self._own
        if self._is_outside:
            own = await self._others.own() or own
        wanted = wanted_status(dict.fromkeys((*self._virtual, *own, *await self._others.find())), self._forwarded)
        ours = self._ingresses.ours
        keys = self._due if wanted == self._wanted else sorted(ours)
        self._wanted = wanted
        self._due = {key: None for key in keys if key in ours and not has_status(ours[key], wanted)}
        await self._writes.make({key: partial(write_status, self._client, ours[key], wanted) for key in self._due})
