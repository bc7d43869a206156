"""Finds the objects that the server may have created although their responses were lost."""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Sequence
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, controller_uid_of, labels_of
from kajitori.api.resource import Resource
from kajitori.api.selectors import from_label_set
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock

LISTS_MAX = 10
"""Attempts to reach the server, which take half a minute."""
BACKOFF = Backoff(initial_s=0.1, max_s=5.0)

See = Callable[[Resource, Sequence[Object]], Awaitable[None]]


@dataclass
class _Search:
    """The failed creations of one owner, and the labels that they have in common."""

    labels: set[tuple[str, str]]
    failed: int = 0
    """The number of creations that have failed so far."""
    covered: int = 0
    """How many of these failures need no further list request."""
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class LostResponses:
    """Lists the objects that failed create requests may have created, and passes them to `see`.

    Creations that fail together share one list request. The server reads the whole namespace for a label selector, so a
    list for each of hundreds of pods would stall it just after its restart.
    """

    def __init__(self, client: Client, clock: Clock, see: See) -> None:
        self._client = client
        self._clock = clock
        self._see = see
        self._searches: WeakValueDictionary[Hashable, _Search] = WeakValueDictionary()

    async def see_all_like(self, resource: Resource, obj: Object, namespace: str | None) -> None:
        """List the objects with the labels of `obj`, whose creation got no response, and pass them to `see`.

        The list is requested after this call begins, so it contains `obj` if the server did create it.
        """
        labels = set(labels_of(obj).items())
        # The creations of one owner share a search. Without an owner, those with equal labels do.
        owner = controller_uid_of(obj) or frozenset(labels)
        search = self._searches.setdefault((resource.qualified_name, namespace, owner), _Search(labels))
        # One list must find the objects of all these failures, so it selects only by the labels that they share.
        search.labels &= labels
        search.failed += 1
        this_failure = search.failed
        async with search.lock:
            # No list is needed if another one began after this failure, while this call waited for the lock.
            if search.covered < this_failure:
                search.covered = await self._list(resource, namespace, search)

    async def _list(self, resource: Resource, namespace: str | None, search: _Search) -> int:
        """List the objects with the search's labels, with retries, and pass them to `see`.

        Returns the new value of `search.covered`. If every attempt fails, that includes only the failures from before
        the first attempt, so that each later failure gets its own attempts.
        """
        earliest = search.failed
        for attempt in range(1, LISTS_MAX + 1):
            # Read before the request: a creation that fails during it may be missing from the response.
            failed, selector = search.failed, str(from_label_set(dict(search.labels)))
            try:
                found = await self._client.list(resource, namespace, label_selector=selector)
            except Disconnected, StatusError:
                await self._clock.sleep(BACKOFF.delay_s(attempt))
            else:
                await self._see(resource, found.items)
                return failed
        return earliest
