"""Finds the objects for DNS responses in the informers' memory."""

from collections.abc import Iterable

from kajitori.api.kinds.core import SERVICE
from kajitori.api.meta import Object, ObjectKey, spec_of
from kajitori.api.objects.services import cluster_ips
from kajitori.client.cache import Cache, Informer
from kajitori.network.addresses import canonical
from kajitori.network.sync.service_slices import ServiceSlices, service_of

_BY_IP = "dns-cluster-ip"
_BY_ENDPOINT = "dns-endpoint-address"


class CacheDirectory:
    """A `zone.Directory` over a cache. Without `namespaces`, only namespaces that have a Service are known."""

    def __init__(self, cache: Cache, namespaces: Informer | None = None) -> None:
        self.namespaces = namespaces
        self.services = cache.informer(SERVICE)
        self.services.add_index(_BY_IP, _service_addresses)
        self._slices = ServiceSlices(cache)
        self.endpoint_slices = self._slices.informer
        self.endpoint_slices.add_index(_BY_ENDPOINT, _endpoint_addresses)

    def service(self, key: ObjectKey) -> Object | None:
        return self.services.get(key)

    def slices(self, key: ObjectKey) -> Iterable[Object]:
        return self._slices.of(key)

    def services_at(self, ip: str) -> Iterable[Object]:
        return self.services.by_index(_BY_IP, ip)

    def slices_with(self, ip: str) -> Iterable[Object]:
        return self.endpoint_slices.by_index(_BY_ENDPOINT, ip)

    def has_namespace(self, name: str) -> bool:
        if self.namespaces is None:
            return bool(self.services.list(name))
        return self.namespaces.get(ObjectKey("", name)) is not None


def _service_addresses(service: Object) -> Iterable[str]:
    return [canonical(ip) for ip in cluster_ips(spec_of(service))]


def _endpoint_addresses(piece: Object) -> Iterable[str]:
    if service_of(piece) is None:
        return ()
    return {canonical(ip) for entry in piece.get("endpoints") or () for ip in entry.get("addresses") or ()}
