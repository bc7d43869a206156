"""The decoded form of the newest pending pods. Their binding and first status follow soon, and need not decode them."""

from kajitori.api.meta import Object
from kajitori.apiserver.watch_cache.entry import CachedEvent, Entry
from kajitori.kit.cache import BoundedCache

PODS_MAX, BYTES_MAX = 2048, 8192


class PendingPods:
    """The pods are shared and must not be changed. Those of one template also share their spec."""

    def __init__(self) -> None:
        self._pods: BoundedCache[Entry, Object] = BoundedCache(PODS_MAX)
        self.get = self._pods.get

    def follow(self, event: CachedEvent, pod: Object | None) -> None:
        """`pod` is the event's object, if it is known in decoded form."""
        if event.previous is not None:
            self._pods.pop(event.previous, None)
        if pod is None or event.entry is None or len(event.entry.body) > BYTES_MAX:
            return
        if (pod.get("status") or {}).get("phase") == "Pending":
            self._pods[event.entry] = pod
