"""The Secrets that Ingresses or Gateways name: certificates through one watch, each other one through its own."""

import logging
from collections.abc import Callable, Iterable

from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object, ObjectKey
from kajitori.client.cache import Cache, Informer
from kajitori.network.envoy.resources.model import MISSING
from kajitori.network.sync.single_objects import OBJECTS_MAX, SingleObjects

logger = logging.getLogger(__name__)

TLS_SECRETS = "type=kubernetes.io/tls"


class Secrets:
    def __init__(self, cache: Cache, changed: Callable[..., None], *, one_by_one: bool = False) -> None:
        """`one_by_one` is for an identity that may not read all certificates of the cluster."""
        self.common: tuple[Informer, ...] = () if one_by_one else (cache.informer(SECRET, field_selector=TLS_SECRETS),)
        """The watch of all certificates, if there is one."""
        self._single = SingleObjects(cache, SECRET, changed)

    def get(self, key: ObjectKey) -> Object | None:
        return self._certificate(key) or self._single.get(key)

    @property
    def left_out(self) -> frozenset[ObjectKey]:
        """Wanted Secrets that are not watched, because there are too many."""
        return self._single.left_out

    def why_missing(self, key: ObjectKey) -> str:
        """The reason why `get` finds no such Secret, and the remedy."""
        if key not in self._single.left_out:
            return MISSING
        return f"this node watches at most {OBJECTS_MAX} Secrets; use fewer certificates, each for several hosts"

    def _certificate(self, key: ObjectKey) -> Object | None:
        return next((informer.get(key) for informer in self.common), None)

    def want(self, keys: Iterable[ObjectKey]) -> None:
        """Watch those of these Secrets that the common watch does not show, and stop watching all others."""
        wanted = [key for key in keys if self._certificate(key) is None]
        if (count := len(wanted)) > OBJECTS_MAX:
            logger.warning(
                "%d Secrets are missing or contain no certificate; %d of them are watched", count, OBJECTS_MAX
            )
        self._single.want(wanted)

    async def synced(self) -> None:
        """Wait until `get` finds each Secret that is watched by itself, if it exists."""
        await self._single.synced()
