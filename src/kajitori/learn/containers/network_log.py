"""The failed lookups and connections of one pod, in the form in which a real node reports them."""

from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.api.objects.network_failures import KEPT_S, FailureType, NetworkFailure
from kajitori.kit.clock import Clock

ADDRESSES_MAX = 256
"""Beyond that, the address whose last failure is the oldest is dropped."""


class Address(NamedTuple):
    """A name that was looked up has the port 0 and the protocol DNS."""

    host: str
    port: int = 0
    protocol: str = "DNS"


class _Failures(NamedTuple):
    type: FailureType
    attempts: int
    last_s: float


class NetworkLog:
    def __init__(self, clock: Clock) -> None:
        self._now = clock.monotonic
        self._began_s = self._now()
        self._by_address: dict[Address, _Failures] = {}

    def note(self, address: Address, failure: FailureType | None) -> None:
        """Count an attempt. A success, which has no `failure`, withdraws the earlier failures."""
        earlier = self._by_address.pop(address, None)
        if failure is None:
            return
        attempts = earlier.attempts if earlier and earlier.type is failure else 0
        self._by_address[address] = _Failures(failure, attempts + 1, self._now())
        if len(self._by_address) > ADDRESSES_MAX:
            del self._by_address[next(iter(self._by_address))]

    def report(self) -> Object:
        """Return the failures of the last ten minutes, the latest first."""
        now_s = self._now()
        items = [
            NetworkFailure(
                type=each.type,
                host=address.host,
                port=address.port,
                protocol=address.protocol,
                count=each.attempts,
                ageSeconds=int(now_s - each.last_s),
            )
            for address, each in reversed(self._by_address.items())
            if now_s - each.last_s < KEPT_S
        ]
        incomplete = [f"only the last {ADDRESSES_MAX} addresses are kept"] if len(items) == ADDRESSES_MAX else []
        return {"recorded": True, "sinceSeconds": int(now_s - self._began_s), "items": items, "incomplete": incomplete}
