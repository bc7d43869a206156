"""The ClusterTrustBundles of projected volumes. They are watched only while a pod of this node needs one."""

from collections.abc import Callable

from kajitori.api.kinds.certificates import CLUSTER_TRUST_BUNDLE
from kajitori.api.meta import Object
from kajitori.api.objects.trust_bundles import missing_message, selected, trust_anchors
from kajitori.api.served import is_served, served
from kajitori.client.cache import Cache
from kajitori.client.informer import Informer
from kajitori.client.interface import WatchEventType
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.volumes.payload import MissingPart

_SYNC_WAIT_S = 5.0


class TrustBundles:
    """`on_change(pod_uid)` is called when a bundle that the pod selects, or has selected, changes."""

    def __init__(self, cache: Cache, clock: Clock, on_change: Callable[[str], None]) -> None:
        self._cache = cache
        self._clock = clock
        self._on_change = on_change
        self._informer: Informer | None = None
        self._sources: dict[str, list[Object]] = {}
        """The sources in use, by the UID of their pod."""

    async def anchors(self, pod_uid: str, source: Object) -> bytes:
        """The content of the source's file. Raises MissingPart."""
        if not is_served(CLUSTER_TRUST_BUNDLE):
            raise MissingPart("the clusterTrustBundle source needs the feature gate ClusterTrustBundle")
        if source not in (known := self._sources.setdefault(pod_uid, [])):
            known.append(source)
        if (informer := self._informer) is None:
            informer = self._informer = self._cache.informer(served(CLUSTER_TRUST_BUNDLE), owner=self)
            informer.subscribe(self._changed)
        try:
            await within(self._clock, _SYNC_WAIT_S, informer.synced())
        except TimeoutError:
            raise MissingPart("ClusterTrustBundle informer has not yet synced") from None
        if not (found := selected(source, informer.list())) and not source.get("optional"):
            raise MissingPart(missing_message(source))
        return trust_anchors(found)

    def forget(self, pod_uid: str) -> None:
        self._sources.pop(pod_uid, None)
        if not self._sources and self._informer is not None:
            self._cache.drop([self._informer])
            self._informer = None

    def _changed(self, _kind: WatchEventType, new: Object, old: Object | None) -> None:
        for pod_uid, sources in tuple(self._sources.items()):
            if any(selected(source, (new, old or new)) for source in sources):
                self._on_change(pod_uid)
