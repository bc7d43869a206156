"""The size of the store, read when metrics are collected: `apiserver_storage_size_bytes` (upstream's name)."""

from collections.abc import Iterable

from kajitori.kit.clock import Clock, within
from kajitori.storage.interface import Storage, StorageError

# Other metrics must not wait for a store that does not respond.
TIMEOUT_S = 1.0


class StoreSize:
    """Shows no value while the size is unknown."""

    def __init__(self, storage: Storage, clock: Clock) -> None:
        self._storage = storage
        self._clock = clock
        self._bytes: int | None = None

    async def ask(self) -> None:
        try:
            self._bytes = await within(self._clock, TIMEOUT_S, self._storage.size_bytes())
        except StorageError, TimeoutError:
            self._bytes = None

    def gauge(self) -> Iterable[tuple[dict[str, str], float]]:
        return [] if self._bytes is None else [({"storage_cluster_id": "etcd-0"}, self._bytes)]
